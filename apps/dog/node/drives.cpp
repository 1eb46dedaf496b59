#include "apps/dog/node/drives.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <thread>

#include "apps/dog/node/safety.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"

namespace sd::dog {

using client::DiskChange;
using client::DiskState;

static std::string_view drive_state_name(DiskState state) {
  constexpr std::array names{"starting", "used", "emptying", "leaving", "refused", "gone"};
  return state < DiskState::count_ ? names.at(static_cast<std::size_t>(state)) : "unknown";
}

Table::Cell drive_state_cell(DiskState state) {
  const Tone tone = state >= DiskState::refused ? Tone::bad : Tone::warning;
  return {std::string(drive_state_name(state)), state == DiskState::used ? Tone::good : tone};
}

static std::vector<client::NodeDrive> drives_of(Client& node) {
  try {
    return node.report<client::NodeDriveList>(client::NodeDrives{}).drives;
  } catch (const NotSupported&) {
    const auto list = node.report<client::NodeDiskList>(client::NodeDisks{});
    std::vector<client::NodeDrive> drives;
    drives.reserve(list.disks.size());
    for (const client::NodeDisk& disk : list.disks) drives.push_back({disk});
    return drives;
  }
}

std::vector<DrivesOfNode> list_drives(const Options& options, Client& client, const std::string& name, bool all) {
  std::vector<DrivesOfNode> targets;
  if (name.empty() && !all) {
    auto list = drives_of(client);
    return {{client.where(), std::move(list), cluster_report(client).node}};
  }
  const auto report = cluster_report(client);
  for (const client::NodeEntry& node : report.nodes) {
    if (!name.empty() || !node.up || node.vnodes == 0) continue;
    Client other = client_of(options, node);
    targets.push_back({node.address, drives_of(other), node.id});
  }
  if (!name.empty()) {
    const client::NodeEntry& node = find_node(options, client, report, name);
    Client other = client_of(options, node);
    targets.push_back({node.address, drives_of(other), node.id});
  }
  return targets;
}

json drive_json(const client::NodeDisk& disk) {
  json one{{"path", client::printable(disk.path)}, {"state", drive_state_name(disk.state)}, {"objects", disk.objects}};
  one["free"] = disk.total > 0 ? json(disk.free) : json(nullptr);
  one["size"] = disk.total > 0 ? json(disk.total) : json(nullptr);
  one["reason"] = disk.why.empty() ? json(nullptr) : json(client::printable(disk.why));
  return one;
}

std::string whole_path(const std::string& path) {
  std::string whole = std::filesystem::path(path).lexically_normal().string();
  while (whole.size() > 1 && whole.back() == '/') whole.pop_back();
  if (whole.empty() || whole.front() != '/')
    throw CommandError(exit_code::usage,
                       fmt::format("'{}' is not an absolute path; give the drive's directory as the node sees it",
                                   client::printable(path)));
  return whole;
}

DriveNode::DriveNode(const Options& options, Client& client, const std::string& name)
    : options_(options), cluster_(client) {
  if (name.empty() && options.names_several_nodes)
    throw CommandError(exit_code::usage, "name the drive's NODE: dog has several addresses, and any of them may reply");
  const auto report = cluster_report(client);
  id_ = report.node;
  address_ = client.where();
  if (!name.empty()) {
    const client::NodeEntry& node = find_node(options, client, report, name);
    other_.emplace(client_of(options, node));
    id_ = node.id;
  }
  if (const auto at = std::ranges::find(report.nodes, id_, &client::NodeEntry::id); at != report.nodes.end())
    address_ = at->address;
  text_ = client.names().text(id_, address_);
}

bool DriveNode::is_on_this_machine() const {
  const auto at = runtime::parse_address(address_, {});
  const auto is_same = [&](const runtime::OwnAddress& own) { return own.endpoint.address == at->address; };
  return at && (runtime::is_loopback(*at) || std::ranges::any_of(runtime::own_addresses(), is_same));
}

std::optional<client::NodeDisk> DriveNode::find(const std::string& path) {
  std::optional<client::NodeDisk> last;
  const auto list = client().report<client::NodeDiskList>(client::NodeDisks{});
  for (const client::NodeDisk& disk : list.disks)
    if (disk.path == path) last = disk;
  return last;
}

client::NodeDisk DriveNode::await(const std::string& path, const std::function<bool(const client::NodeDisk&)>& done,
                                  std::chrono::seconds timeout) {
  const auto end = Clock::now() + timeout;
  for (client::NodeDisk last{path, DiskState::starting, {}};;
       std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    last = find(path).value_or(last);
    if (done(last) || Clock::now() >= end) return last;
  }
}

client::NodeDisk DriveNode::change(const DriveOrder& order) {
  const std::string path = whole_path(order.path);
  const DiskChange change = order.change;
  if (const auto before = change == DiskChange::unplug_now ? find(path) : std::nullopt;
      before && before->objects > 0 && before->state < DiskState::refused) {
    constexpr std::uint32_t reservation_s = 15;  // the loss of the drive ends it
    expect_safe(ask_safety(options_, cluster_, {client::Intent::unplug, {id_}, reservation_s, order.force}),
                fmt::format("dropping {} of {}", client::printable(path), text_), order.force);
  }
  client().call(client::NodeDiskChange{path, change, order.setup, order.force});
  const bool adds = change == DiskChange::plug || change == DiskChange::fill;
  const auto done = [&](const client::NodeDisk& disk) {
    return disk.state >= DiskState::refused || !disk.why.empty() || (adds && disk.state == DiskState::used) ||
           (change == DiskChange::drain && disk.objects == 0);
  };
  if (order.wait) return await(path, done);
  return await(path, done, std::chrono::seconds(adds || change == DiskChange::unplug_now ? 10 : 1));
}

static std::string drive_outcome_text(const client::NodeDisk& disk) {
  switch (disk.state) {
    case DiskState::starting: return "is being added; see: dog node md info";
    case DiskState::used:
      return "is in use and receives its share of the objects." +
             (disk.total == 0 ? "" : " Its size is " + client::format_size(disk.total) + ".");
    case DiskState::emptying:
      return disk.objects == 0 ? "is empty." : "is being drained: its objects move to the node's other drives.";
    case DiskState::leaving: return "is being drained. It can be unmounted when `dog node md info` shows it as gone.";
    case DiskState::gone: return "is no longer in use: " + client::printable(disk.why) + ".";
    default: return {};
  }
}

void DriveNode::report(const client::NodeDisk& disk, DiskChange change) const {
  if (options_.json) {
    json out = drive_json(disk);
    out["node"] = address_;
    fmt::print("{}\n", out.dump(2));
  } else if (const std::string outcome = drive_outcome_text(disk); !outcome.empty()) {
    fmt::print("{}: {} {}\n", text_, client::printable(disk.path), outcome);
  }
  const bool adds = change == DiskChange::plug || change == DiskChange::fill;
  if (disk.state < DiskState::refused && !disk.why.empty())
    throw CommandError(exit_code::failed, fmt::format("{}: {} cannot be drained yet: {}", text_, disk.path, disk.why));
  if (disk.state == DiskState::refused || (adds && disk.state == DiskState::gone))
    throw CommandError(exit_code::failed, fmt::format("{}: {} cannot be used: {}", text_, disk.path, disk.why));
}

}  // namespace sd::dog
