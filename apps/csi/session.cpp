#include "apps/csi/session.hpp"

#include <algorithm>
#include <thread>

#include "apps/csi/names.hpp"
#include "runtime/os/clock.hpp"

namespace sd::csi {

namespace {

using client::SdError;
constexpr int connect_timeout_ms = 3000;

std::shared_ptr<const secure::Keys> load_keys(const secure::KeyPaths& paths) {
  if (paths.empty()) return nullptr;
  auto keys = secure::Keys::load(paths);
  if (!keys) refuse(Code::UNAUTHENTICATED, "{}. Correct the driver's Secret", keys.error());
  return *keys;
}

runtime::ClusterClient client_from(std::size_t first, const ClusterAccess& access,
                                   const std::shared_ptr<const secure::Keys>& keys) {
  auto nodes = access.nodes;
  std::ranges::rotate(nodes, nodes.begin() + first % nodes.size());
  return runtime::ClusterClient({std::move(nodes), connect_timeout_ms, access.timeout_s * 1000, keys});
}

Code code_of(SdError error) {
  switch (error) {
    case SdError::no_vdi:
    case SdError::no_tag: return Code::NOT_FOUND;
    case SdError::vdi_exist: return Code::ALREADY_EXISTS;
    case SdError::invalid_parms: return Code::INVALID_ARGUMENT;
    case SdError::no_space:
    case SdError::halt: return Code::RESOURCE_EXHAUSTED;
    case SdError::vdi_locked:
    case SdError::read_only:
    case SdError::no_support: return Code::FAILED_PRECONDITION;
    default: return Code::UNAVAILABLE;
  }
}

}  // namespace

Session::Session(const ClusterAccess& access)
    : keys_(load_keys(access.keys)),
      client_(client_from(access.first, access, keys_)),
      retry_{.timeout_ms = access.timeout_s * 1000} {
  // No VDI has this name. A node says so only if it is current, knows registered holders, and sees an admin's key.
  auto probe = client_.call(client::VdiUnregisterHolder{}, {}, retry_);
  const auto is_used = [&](const auto& node) { return fmt::format("{}:{}", node.host, node.port) == client_.where(); };
  const auto used = [&] { return std::ranges::find_if(access.nodes, is_used) - access.nodes.begin(); };
  // One listed node may be unformatted, or have another key or release. The client has already skipped busy ones.
  const auto refused = [&] {
    return !probe && probe.error().code && probe.error().code != SdError::no_vdi &&
           probe.error().code != SdError::again;
  };
  for (std::size_t asked = 1; asked < access.nodes.size() && refused(); ++asked) {
    client_ = client_from(used() + 1, access, keys_);
    probe = client_.call(client::VdiUnregisterHolder{}, {}, retry_);
  }
  access.first = used();
  if (probe || probe.error().code == SdError::no_vdi) return;
  const runtime::ClusterError& error = probe.error();
  if (error.code == SdError::no_support)
    refuse(Code::FAILED_PRECONDITION, "the driver needs release 0.3 or later on all nodes; upgrade the cluster");
  const bool rejected = error.message.contains("authentication") || error.message.contains("closed the connection: ");
  if (rejected || error.code == SdError::invalid_parms)
    refuse(rejected ? Code::UNAUTHENTICATED : Code::PERMISSION_DENIED,
           "{}. Put an admin's key of this cluster into the driver's Secret", error.message);
  fail(error);
}

void Session::fail(const runtime::ClusterError& error) {
  throw Refusal(error.code ? code_of(*error.code) : Code::UNAVAILABLE, error.message);
}

bool Session::call(const client::SdRequest& request, std::initializer_list<SdError> accepted) {
  const auto reply = client_.call(request, {}, retry_);
  if (!reply && !(reply.error().code && std::ranges::count(accepted, *reply.error().code) > 0)) fail(reply.error());
  return reply.has_value();
}

std::string Session::data(const client::SdRequest& request) {
  auto reply = value_of(client_.call(request, {}, on_this_node));
  auto* data = std::get_if<client::Data>(&reply);
  if (!data) fail(client_.invalid_reply());
  return std::move(data->bytes);
}

std::optional<client::VdiEntry> Session::find(const std::string& name) {
  auto page = report<client::VdiPage>(client::VdiList{0, name, true});
  return page.vdis.empty() ? std::nullopt : std::optional(std::move(page.vdis.front()));
}

client::VdiEntry Session::volume(const std::string& id) {
  if (auto found = is_volume_id(id) ? find(id) : std::nullopt) return *found;
  refuse(Code::NOT_FOUND, "there is no volume '{}'; see `dog vdi list`", id);
}

client::VdiEntry Session::snapshot(const std::string& id) {
  if (auto found = is_snapshot_id(id) ? find(id) : std::nullopt) return *found;
  refuse(Code::NOT_FOUND, "there is no snapshot '{}'; see `dog vdi tree`", id);
}

std::vector<client::RegistrationEntry> Session::registrations(const std::string& volume) {
  return report<client::HolderPage>(client::VdiHolders{0, volume}).entries.at(0).registered;
}

void Session::await_cut(const std::string& name) {
  const auto is_cut = [&] {
    return is_snapshot_id(name) ? snapshot(name).ready : !volume(name).status.details.awaits_cut;
  };
  const Time deadline = runtime::steady_now() + milliseconds(retry_.timeout_ms);
  for (; !is_cut(); std::this_thread::sleep_for(std::chrono::milliseconds(20)))
    if (runtime::steady_now() >= deadline)
      refuse(Code::ABORTED, "'{}' is not complete yet; if this persists, run `dog cluster check`", name);
}

runtime::ClusterClient Session::client_of(const client::NodeEntry& node) const {
  return runtime::ClusterClient(
      {{runtime::split_address(node.address, {}).value()}, connect_timeout_ms, connect_timeout_ms, keys_, false});
}

}  // namespace sd::csi
