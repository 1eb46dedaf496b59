#include "runtime/backup/vdi_client.hpp"

#include <fmt/format.h>
#include <chrono>
#include <thread>
#include "core/api/internal_vdis.hpp"
#include "core/base/ids.hpp"

namespace sd::backup {

static int exit_code_for(client::SdError error) {
  using client::SdError;
  switch (error) {
    case SdError::vdi_exist:
    case SdError::oid_exist: return exit_code::exists;
    case SdError::no_space:
    case SdError::full_vdi: return exit_code::full;
    case SdError::no_vdi:
    case SdError::no_obj:
    case SdError::no_tag:
    case SdError::no_base_vdi:
    case SdError::not_found: return exit_code::missing;
    case SdError::wait_for_format: return exit_code::unformatted;
    case SdError::again: return exit_code::not_now;
    case SdError::vdi_locked: return exit_code::in_use;
    case SdError::network_error:
    case SdError::ver_mismatch:
    case SdError::system_error: return exit_code::system;
    default: return exit_code::failed;
  }
}

void throw_rejection(client::SdError error, const std::string& message) {
  if (error == client::SdError::eio) throw IoError(exit_code::failed, message);
  if (error == client::SdError::no_support) throw NotSupported(exit_code::failed, message);
  throw CommandError(exit_code_for(error), message);
}

std::string VdiClient::bytes(client::ResponseResult result) {
  if (auto* data = std::get_if<client::Data>(&result)) return std::move(data->bytes);
  throw invalid_reply();
}

static client::VdiEntry entry_of(const client::VdiPage& page, const std::string& name) {
  if (page.vdis.empty())
    throw CommandError(exit_code::missing, fmt::format("VDI '{}' not found; see `dog vdi list`", name));
  return page.vdis.front();
}

client::VdiEntry find_vdi(VdiClient& client, const std::string& name) {
  if (name.empty()) throw CommandError(exit_code::usage, "the VDI name is empty");
  return entry_of(client.report<client::VdiPage>(client::VdiList{0, name}), name);
}

client::VdiEntry find_changed(VdiClient& client, const std::string& name, const std::string& done) try {
  return entry_of(client.report_until_done<client::VdiPage>(client::VdiList{0, name}), name);
} catch (const CommandError& error) {
  // `not_now` would promise that nothing was done.
  throw CommandError(error.code == exit_code::not_now ? exit_code::system : error.code,
                     fmt::format("{}, but its current state is unknown: {}", done, error.what()));
}

bool is_still_there(VdiClient& client, const client::VdiEntry& vdi) {
  const auto page = client.report_until_done<client::VdiPage>(client::VdiList{0, vdi.name});
  if (page.vdis.empty()) return false;
  const std::uint64_t now = page.vdis.front().taken;
  return now == vdi.taken || now == 0 || vdi.taken == 0;  // an older sheep does not tell it of a disk
}

void expect_still_there(VdiClient& client, const client::VdiEntry& vdi) {
  if (!is_still_there(client, vdi))
    throw CommandError(
        exit_code::failed,
        fmt::format(
            "'{}' was deleted, replaced or rolled back during the operation, so the data may be a mix of two VDIs",
            vdi.name));
}

std::vector<client::VdiEntry> all_vdis(VdiClient& client, bool hidden) {
  auto vdis = runtime::join_pages(client.pages<client::VdiPage>(client::VdiList{}));
  if (!hidden) std::erase_if(vdis, [](const auto& vdi) { return client::is_hidden_name(vdi.name); });
  return vdis;
}

// A snapshot that was just taken. A concurrent rename changes its name, but not its number.
static client::VdiEntry find_snapshot(VdiClient& client, const std::string& name, std::uint32_t vid) try {
  return find_changed(client, name, fmt::format("the snapshot '{}' was taken", name));
} catch (const CommandError& error) {
  if (error.code != exit_code::missing) throw;
  const auto vdis = client.report_until_done<client::VdiPage>(client::VdiList{vid, {}}).vdis;
  if (vdis.empty() || vdis.front().vid != vid || vdis.front().deleting || !vdis.front().snapshot) throw;
  return vdis.front();
}

client::VdiEntry take_snapshot(VdiClient& client, const std::string& vdi, const std::string& tag) {
  const auto result = client.call(client::VdiSnapshot{vdi, tag});
  const auto* id = std::get_if<client::VdiId>(&result);
  const std::string name = vdi + "@" + tag;
  while (true) {
    const auto snapshot = find_snapshot(client, name, id ? id->vdi_id : 0);
    if (snapshot.ready) return snapshot;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

void delete_permanently(VdiClient& client, const std::string& vdi) try {
  client.call(client::VdiDelete{vdi, true, 0});
} catch (const NotSupported&) {
  client.call(client::VdiDelete{vdi, true});
}

void roll_back_permanently(VdiClient& client, const std::string& vdi, const std::string& tag) try {
  client.call_until_done(client::GroupRollback{{vdi}, tag, false, 0});
} catch (const NotSupported&) {
  client.call_until_done(client::VdiRollback{vdi, tag});
}

client::VdiTreePage whole_tree(VdiClient& client) {
  return runtime::join_pages(client.pages<client::VdiTreePage>(client::VdiTree{}));
}

std::vector<client::VdiTreeNode> vdi_tree(VdiClient& client) { return whole_tree(client).nodes; }

std::map<std::string, std::string> attributes_of(VdiClient& client, const std::string& vdi) {
  std::map<std::string, std::string> attributes;
  for (auto& entry : client.report<client::AttributeList>(client::VdiAttributes{vdi}).attributes)
    attributes.emplace(std::move(entry.key), std::move(entry.value));
  return attributes;
}

std::string cluster_id(VdiClient& client) {
  return id_text(client.report<client::ClusterReport>(client::ClusterStatus{}).uuid);
}

}  // namespace sd::backup
