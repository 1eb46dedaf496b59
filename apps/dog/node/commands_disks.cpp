// The disks of a node: which it has, and how one is added, emptied or taken out while the node runs.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <thread>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

namespace {

using client::DiskChange;
using client::DiskState;
constexpr std::string_view state_names[] = {"starting", "used", "emptying", "leaving", "refused", "gone"};

std::string_view name_of(DiskState state) {
  return state < DiskState::count_ ? state_names[static_cast<std::size_t>(state)] : "unknown";
}

Table::Cell state_cell(DiskState state) {
  const Tone tone = state == DiskState::used ? Tone::good : state >= DiskState::refused ? Tone::bad : Tone::warning;
  return {std::string(name_of(state)), tone};
}

std::vector<client::NodeDrive> drives_of(Client& node) {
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

// Of the node that `name` is, or of the one that `dog` talks to.
struct Target {
  std::string address;
  std::vector<client::NodeDrive> drives;
  NodeId id = 0;
};

std::vector<Target> disks_of(const Options& options, Client& client, const std::string& name, bool all) {
  std::vector<Target> targets;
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

json as_json(const client::NodeDisk& disk) {
  json one{{"path", client::printable(disk.path)}, {"state", name_of(disk.state)}, {"objects", disk.objects}};
  one["free"] = disk.total > 0 ? json(disk.free) : json(nullptr);
  one["size"] = disk.total > 0 ? json(disk.total) : json(nullptr);
  one["reason"] = disk.why.empty() ? json(nullptr) : json(client::printable(disk.why));
  return one;
}

void info(const Options& options, Client& client, const std::string& name, bool all) {
  const std::vector<Target> targets = disks_of(options, client, name, all);
  if (options.json) {
    json out = json::array();
    for (const Target& target : targets)
      for (const client::NodeDrive& disk : target.drives) {
        json one = as_json(disk);
        one["store"] = disk.store.empty() ? json(nullptr) : json(client::printable(disk.store));
        one["node"] = client::printable(target.address);
        one["node_name"] = client.names().as_json(target.id);
        out.push_back(std::move(one));
      }
    fmt::print("{}\n", out.dump(2));
    return;
  }
  using Align = Table::Align;
  Table table({{"NODE"},
               {"DRIVE"},
               {"STATE"},
               {"OBJECTS", Align::right},
               {"FREE", Align::right},
               {"SIZE", Align::right},
               {"REASON"},
               {"STORE"}});
  for (const Target& target : targets)
    for (const client::NodeDrive& disk : target.drives)
      table.add({{client.names().text(target.id, target.address)},
                 {disk.path},
                 state_cell(disk.state),
                 {std::to_string(disk.objects)},
                 disk.total > 0 ? size_cell(disk.free) : Table::Cell{"-"},
                 disk.total > 0 ? size_cell(disk.total) : Table::Cell{"-"},
                 {disk.why},
                 {disk.store}});
  print(options, table);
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

// What became of the disk, as soon as that is `done`, or after `patience`.
client::NodeDisk outcome(Client& node, const std::string& path,
                         const std::function<bool(const client::NodeDisk&)>& done, std::chrono::seconds patience) {
  const auto end = std::chrono::steady_clock::now() + patience;
  client::NodeDisk last{path, DiskState::starting, {}, 0, 0, 0};
  while (true) {
    const auto list = node.report<client::NodeDiskList>(client::NodeDisks{});
    // The newest of that name counts.
    for (const client::NodeDisk& disk : list.disks)
      if (disk.path == path) last = disk;
    if (done(last) || std::chrono::steady_clock::now() >= end) return last;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

void change(const Options& options, Client& client, const std::string& path, const std::string& name, DiskChange change,
            bool wait, const client::DriveSetup& setup = {}) {
  const std::string whole = whole_path(path);
  std::optional<Client> other;
  if (!name.empty()) other.emplace(client_of(options, find_node(options, client, cluster_report(client), name)));
  Client& node = other ? *other : client;
  node.call(client::NodeDiskChange{whole, change, setup});

  const bool adds = change == DiskChange::plug || change == DiskChange::fill;
  const auto done = [&](const client::NodeDisk& disk) {
    return disk.state >= DiskState::refused || !disk.why.empty() || (adds && disk.state == DiskState::used) ||
           (change == DiskChange::drain && disk.objects == 0);
  };
  const bool quick = adds || change == DiskChange::unplug_now;
  const client::NodeDisk disk =
      outcome(node, whole, done, wait ? std::chrono::hours(24 * 365) : std::chrono::seconds(quick ? 10 : 1));
  if (options.json) {
    fmt::print("{}\n", as_json(disk).dump(2));
  } else {
    const std::string shown = client::printable(whole);
    switch (disk.state) {
      case DiskState::starting: fmt::print("{} is being added; see: dog node md info\n", shown); break;
      case DiskState::used: fmt::print("{} is in use and receives its share of the objects.\n", shown); break;
      case DiskState::emptying:
        fmt::print("{} {}\n", shown,
                   disk.objects == 0 ? "is empty." : "is being drained: its objects move to the node's other drives.");
        break;
      case DiskState::leaving:
        fmt::print("{} is being drained. It can be unmounted when `dog node md info` shows it as gone.\n", shown);
        break;
      case DiskState::gone: fmt::print("{} is no longer in use: {}.\n", shown, client::printable(disk.why)); break;
      default: break;
    }
  }
  if (disk.state < DiskState::refused && !disk.why.empty())
    throw CommandError(exit_code::failed, fmt::format("{} cannot be drained yet: {}", whole, disk.why));
  if (disk.state == DiskState::refused || (adds && disk.state == DiskState::gone))
    throw CommandError(exit_code::failed, fmt::format("{} cannot be used: {}", whole, disk.why));
}

void salvage(const Options& options, Client& client, const std::string& path, const std::string& name) {
  const std::string whole = whole_path(path);
  std::optional<Client> other;
  if (!name.empty()) other.emplace(client_of(options, find_node(options, client, cluster_report(client), name)));
  Client& node = other ? *other : client;
  node.call(client::NodeDiskChange{whole, DiskChange::plug, {.salvage = true}});
  const auto has_ended = [](const client::NodeDisk& disk) { return disk.state != DiskState::starting; };
  const client::NodeDisk disk = outcome(node, whole, has_ended, std::chrono::hours(24 * 365));
  if (options.json) fmt::print("{}\n", as_json(disk).dump(2));
  if (disk.state != DiskState::gone)
    throw CommandError(exit_code::failed, fmt::format("{} is not salvaged: {}", whole, disk.why));
  if (!options.json)
    fmt::print("{}: {}. `dog vdi loss` lists what is left.\n", client::printable(whole), client::printable(disk.why));
}

void dismiss(const Options& options, Client& client, const std::string& drive, const std::string& name) {
  std::optional<Client> other;
  if (!name.empty()) other.emplace(client_of(options, find_node(options, client, cluster_report(client), name)));
  Client& node = other ? *other : client;
  // A drive is listed as the node was told of it, or by a number if its path is not known.
  const auto list = node.report<client::NodeDiskList>(client::NodeDisks{});
  const bool as_listed = !drive.starts_with('/') || std::ranges::count(list.disks, drive, &client::NodeDisk::path) > 0;
  const std::string path = as_listed ? drive : whole_path(drive);
  node.call(client::DismissDrive{path});
  if (options.json)
    fmt::print("{}\n", json({{"path", client::printable(path)}, {"dismissed", true}}).dump(2));
  else
    fmt::print("{} is dismissed and no longer causes a warning. Remove it from the node's configuration too.\n",
               client::printable(path));
}

}  // namespace

void add_disk_commands(CLI::App& app, const Options& options, Client& client) {
  auto* md =
      app.get_subcommand("node")->add_subcommand("md", "Manage the data drives of a node")->require_subcommand(1);
  const auto path = std::make_shared<std::string>(), name = std::make_shared<std::string>();
  const auto add = [&](const char* word, const char* what) {
    auto* sub = md->add_subcommand(word, what);
    sub->add_option("DRIVE", *path, "Absolute path of the drive's directory or device on the node")->required();
    sub->add_option("NODE", *name, "Node name, address or ID; default: the contacted node");
    return sub;
  };

  auto* sub = md->add_subcommand("info", "List drives with their state, free space and store");
  const auto all = std::make_shared<bool>(false);
  sub->add_flag("-A,--all", *all, "Show all nodes that are up");
  sub->add_option("NODE", *name, "Node name, address or ID; default: the contacted node");
  sub->footer(examples({{"dog node md info", "the contacted node"}, {"dog node md info --all", "all nodes"}}));
  sub->callback([&options, &client, name, all] { info(options, client, *name, *all); });

  const auto setup = std::make_shared<client::DriveSetup>();
  const auto size = std::make_shared<std::string>();
  sub = add("plug", "Add a data drive, given as an empty directory on it or as a block device");
  sub->add_option("--store", setup->store, "Store for a directory; default: the node's. A device gets an extent store")
      ->check(CLI::IsMember({"plain", "tree", "extent"}));
  sub->add_option("--store-size", *size, "Size of an extent store in a directory, such as 500G; default: the node's");
  sub->add_flag("--wipe", setup->wipe,
                "First destroy the contents of the device, or the extent store in the directory");
  sub->footer(examples({{"dog node md plug /mnt/disk2/sheep", "objects are rebalanced onto the drive"},
                        {"dog node md plug /dev/vg0/sheep1", "an extent store on a whole device"}}));
  sub->callback([&options, &client, path, name, setup, size] {
    // 0 would select the default; the node refuses 1.
    if (!size->empty()) setup->size = std::max<std::uint64_t>(size_argument(*size, "size"), 1);
    change(options, client, *path, *name, DiskChange::plug, false, *setup);
  });

  const auto at_once = std::make_shared<bool>(false), wait = std::make_shared<bool>(false);
  sub = add("unplug", "Move a drive's objects to the node's other drives, then remove it");
  sub->add_flag("--now", *at_once, "Remove it immediately; its objects are recovered from other nodes");
  sub->add_flag("--wait", *wait, "Wait until the drive is removed");
  sub->footer(examples({{"dog node md unplug /mnt/disk2/sheep --wait", "the drive can be unmounted afterwards"}}));
  sub->callback([&options, &client, path, name, at_once, wait] {
    change(options, client, *path, *name, *at_once ? DiskChange::unplug_now : DiskChange::unplug, *wait);
  });

  sub = add("salvage", "Fill lost data from a stale drive, or from a drive or data directory of another node");
  sub->footer(examples({{"dog node md salvage /dev/sdf", "the drive of a node that was declared lost"}}));
  sub->callback([&options, &client, path, name] { salvage(options, client, *path, *name); });

  sub = add("dismiss", "End the warning about a failed, missing or refused drive that will not be replaced");
  sub->footer(examples({{"dog node md dismiss /mnt/disk2/sheep 10.0.0.4", "the node continues without the drive"}}));
  sub->callback([&options, &client, path, name] { dismiss(options, client, *path, *name); });

  sub = add("drain", "Move a drive's objects to the node's other drives, and keep it empty");
  sub->add_flag("--wait", *wait, "Wait until the drive is empty");
  sub->footer(examples({{"dog node md drain /mnt/disk2/sheep", "follow the progress with: dog node md info"}}));
  sub->callback(
      [&options, &client, path, name, wait] { change(options, client, *path, *name, DiskChange::drain, *wait); });

  sub = add("undrain", "Let a drained drive store objects again");
  sub->footer(examples({{"dog node md undrain /mnt/disk2/sheep", "objects move back to it"}}));
  sub->callback([&options, &client, path, name] { change(options, client, *path, *name, DiskChange::fill, false); });
}

}  // namespace sd::dog
