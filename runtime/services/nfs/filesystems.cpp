#include "runtime/services/nfs/filesystems.hpp"

#include <algorithm>
#include <chrono>
#include <thread>

#include "core/client/protocol.hpp"
#include "runtime/client/client_connection.hpp"

namespace sd::nfs {

namespace {

constexpr int timeout_ms = 5000;
constexpr std::chrono::milliseconds seal_interval{10}, seal_patience{30000};

std::expected<client::VdiPage, std::string> list(runtime::ClientConnection& connection, const client::VdiList& which) {
  auto answer = connection.call(which);
  if (!answer) return std::unexpected(std::move(answer.error().message));
  const auto* data = std::get_if<client::Data>(&*answer);
  auto page = data ? client::bincode::from_bytes<client::VdiPage>(data->bytes) : std::nullopt;
  if (!page) return std::unexpected("the node sent a malformed reply");
  return std::move(*page);
}

}  // namespace

std::expected<Found, std::string> find_filesystems(const Endpoint& node) {
  auto connection = runtime::ClientConnection::open(node, timeout_ms);
  if (!connection) return std::unexpected(std::move(connection.error()));
  Found found;
  auto space = connection->call(client::StatSheep{});
  if (!space) return std::unexpected(std::move(space.error().message));
  if (const auto* info = std::get_if<client::NodeInfo>(&*space)) found.space = {info->store_size, info->store_free, 0};
  for (std::uint32_t from = 0;;) {
    const auto page = list(*connection, {from, {}});
    if (!page) return std::unexpected(page.error());
    for (const client::VdiEntry& vdi : page->vdis) {
      const auto name = filesystem_on(vdi.name);
      if (vdi.deleting || !name) continue;
      auto read = connection->call(client::VdiRead{vdi.name, 0, blocks_size});
      if (!read) return std::unexpected(std::move(read.error().message));
      const auto* bytes = std::get_if<client::Data>(&*read);
      const auto blocks = bytes ? decode_blocks(std::as_bytes(std::span(bytes->bytes))) : std::nullopt;
      if (!blocks) continue;  // it is just being made
      found.filesystems.push_back({0, *name, blocks->label, {}});
      if (blocks->request > blocks->answer.request)
        found.requests.push_back({found.filesystems.back(), blocks->request});
    }
    if (page->next_vid <= from) break;
    from = page->next_vid;
  }
  for (Filesystem& one : found.filesystems) {
    if (!is_snapshot(one.name)) continue;
    const auto origin = std::ranges::find(found.filesystems, origin_of(one.name), &Filesystem::name);
    one.label = snapshot_label(origin == found.filesystems.end() ? one.label : origin->label, one.label.id);
  }
  return found;
}

void tell_used(const Endpoint& node, const std::string& name, const Used& used) {
  auto connection = runtime::ClientConnection::open(node, timeout_ms);
  if (connection) connection->call(client::VdiWrite{disk_of(name), used_offset, false, {}}, encode(used));
}

void tell_answer(const Endpoint& node, const std::string& name, const Answer& answer) {
  auto connection = runtime::ClientConnection::open(node, timeout_ms);
  if (connection) connection->call(client::VdiWrite{disk_of(name), answer_offset, true, {}}, encode(answer));
}

std::expected<void, std::string> snapshot_data(const Endpoint& node, const std::string& name) {
  auto connection = runtime::ClientConnection::open(node, static_cast<int>(seal_patience.count()));
  if (!connection) return std::unexpected(std::move(connection.error()));
  const std::string origin = origin_of(name);
  connection->call(client::VdiDelete{data_disk_of(name)});  // if one stays, the next call fails
  auto taken = connection->call(client::VdiSnapshot{data_disk_of(origin), name.substr(origin.size() + 1)});
  if (!taken) return std::unexpected(std::move(taken.error().message));
  for (auto left = seal_patience / seal_interval; left > 0; --left) {
    const auto page = list(*connection, {0, data_disk_of(name)});
    if (!page) return std::unexpected(page.error());
    if (!page->vdis.empty() && page->vdis.front().ready) return {};
    std::this_thread::sleep_for(seal_interval);
  }
  return std::unexpected("timed out waiting for its data VDI to become durable; run `dog cluster check`");
}

}  // namespace sd::nfs
