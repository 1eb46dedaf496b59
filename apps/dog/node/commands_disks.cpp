// The disks of a node: which it has, and how one is added, emptied or taken out while the node runs.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/commands.hpp"
#include "apps/dog/node/drives.hpp"
#include "apps/dog/node/safety.hpp"
#include "apps/dog/output/table.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

namespace {

using client::DiskChange;
using client::DiskState;

void info(const Options& options, Client& client, const std::string& name, bool all) {
  const std::vector<DrivesOfNode> targets = list_drives(options, client, name, all);
  if (options.json) {
    json out = json::array();
    for (const DrivesOfNode& target : targets)
      for (const client::NodeDrive& disk : target.drives) {
        json one = drive_json(disk);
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
  for (const DrivesOfNode& target : targets)
    for (const client::NodeDrive& disk : target.drives)
      table.add({{client.names().text(target.id, target.address)},
                 {disk.path},
                 drive_state_cell(disk.state),
                 {std::to_string(disk.objects)},
                 disk.total > 0 ? size_cell(disk.free) : Table::Cell{"-"},
                 disk.total > 0 ? size_cell(disk.total) : Table::Cell{"-"},
                 {disk.why},
                 {disk.store}});
  print(options, table);
}

void salvage(const Options& options, Client& client, const std::string& path, const std::string& name) {
  const std::string whole = whole_path(path);
  DriveNode target(options, client, name);
  Client& node = target.client();
  node.call(client::NodeDiskChange{whole, DiskChange::plug, {.salvage = true}});
  const auto has_ended = [](const client::NodeDisk& disk) { return disk.state != DiskState::starting; };
  const client::NodeDisk disk = target.await(whole, has_ended);
  if (options.json) fmt::print("{}\n", drive_json(disk).dump(2));
  if (disk.state != DiskState::gone)
    throw CommandError(exit_code::failed, fmt::format("{} is not salvaged: {}", whole, disk.why));
  if (!options.json)
    fmt::print("{}: {}. `dog vdi loss` lists what is left.\n", client::printable(whole), client::printable(disk.why));
}

void dismiss(const Options& options, Client& client, const std::string& drive, const std::string& name) {
  DriveNode target(options, client, name);
  Client& node = target.client();
  // A drive is listed as the node was told of it, or by a number if its path is not known.
  const auto list = node.report<client::NodeDiskList>(client::NodeDisks{});
  const bool as_listed = !drive.starts_with('/') || std::ranges::count(list.disks, drive, &client::NodeDisk::path) > 0;
  const std::string path = as_listed ? drive : whole_path(drive);
  node.call(client::DismissDrive{path});
  if (options.json)
    fmt::print("{}\n", json({{"path", client::printable(path)}, {"dismissed", true}}).dump(2));
  else
    fmt::print(
        "{}: {} is dismissed and no longer causes a warning. Keep it until `dog cluster check` reports no other "
        "problem: it may hold the only copy of some data.\n",
        target.text(), client::printable(path));
}

void change(const Options& options, Client& client, const std::string& name, const DriveOrder& order) {
  DriveNode node(options, client, name);
  node.report(node.change(order), order.change);
}

}  // namespace

void add_disk_commands(CLI::App& app, const Options& options, Client& client) {
  auto* md =
      app.get_subcommand("node")->add_subcommand("md", "Manage the data drives of a node")->require_subcommand(1);
  const auto path = std::make_shared<std::string>(), name = std::make_shared<std::string>();
  const auto add = [&](const char* word, const char* what) {
    auto* sub = md->add_subcommand(word, what);
    sub->add_option("DRIVE", *path, "Absolute path of the drive's directory or device on the node")->required();
    sub->add_option("NODE", *name, node_of_drive_help);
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
    change(options, client, *name, {.path = *path, .setup = *setup});
  });

  const auto at_once = std::make_shared<bool>(false), wait = std::make_shared<bool>(false);
  sub = add("unplug", "Move a drive's objects to the node's other drives, then remove it");
  sub->add_flag("--now", *at_once, "Remove it immediately; its objects are recovered from other nodes");
  sub->add_flag("--wait", *wait, "Wait until the drive is removed");
  sub->footer(examples({{"dog node md unplug /mnt/disk2/sheep --wait", "the drive can be unmounted afterwards"}}));
  const auto force = std::make_shared<bool>(false);
  add_force_flag(sub, *force)->needs("--now");
  sub->callback([&options, &client, path, name, at_once, wait, force] {
    change(options, client, *name, {*path, *at_once ? DiskChange::unplug_now : DiskChange::unplug, *wait, *force});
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
      [&options, &client, path, name, wait] { change(options, client, *name, {*path, DiskChange::drain, *wait}); });

  sub = add("undrain", "Let a drained drive store objects again");
  sub->footer(examples({{"dog node md undrain /mnt/disk2/sheep", "objects move back to it"}}));
  sub->callback([&options, &client, path, name] { change(options, client, *name, {*path, DiskChange::fill}); });
}

}  // namespace sd::dog
