// dog drive: the drives of all nodes, and adding, replacing and removing one in a single step.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <memory>

#include "apps/dog/commands.hpp"
#include "apps/dog/node/drives.hpp"
#include "apps/dog/node/safety.hpp"
#include "apps/dog/setup/new_drive.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

namespace drive_commands {

using client::DiskChange;
using client::DiskState;

struct Arguments {
  std::string path, new_path, node;
  bool wipe = false, now = false, force = false;
};

// A node that does not reply has a row without a drive.
std::vector<DrivesOfNode> drives_of_all(const Options& options, Client& client) {
  std::vector<DrivesOfNode> nodes;
  const client::NodeDrive unknown{{"", DiskState::count_, "the node does not reply"}};
  for (const auto& answer : ask_all_nodes<client::NodeDriveList>(options, cluster_report(client), client::NodeDrives{}))
    if (answer.node.vnodes > 0)
      nodes.push_back(
          {answer.node.address, answer.report ? answer.report->drives : std::vector{unknown}, answer.node.id});
  return nodes;
}

void list(const Options& options, Client& client, const std::string& name) {
  using Align = Table::Align;
  Table table({{"NODE"}, {"DRIVE"}, {"SERIAL"}, {"SIZE", Align::right}, {"FREE", Align::right}, {"STATE"}});
  json out = json::array();
  for (const DrivesOfNode& node :
       name.empty() ? drives_of_all(options, client) : list_drives(options, client, name, true))
    for (const client::NodeDrive& drive : node.drives) {
      const bool is_data_directory = &drive == node.drives.data();
      if (is_data_directory && drive.state == DiskState::emptying && drive.objects == 0) continue;
      json& one = out.emplace_back(drive_json(drive));
      one["serial"] = text_or_null(drive.serial);
      one["store"] = text_or_null(drive.store);
      one["node"] = node.address;
      one["node_name"] = client.names().as_json(node.id);
      Table::Cell state = drive_state_cell(drive.state);
      state.exact = state.text;
      if (!drive.why.empty()) state.text += ": " + drive.why;
      const auto known = [&](std::uint64_t bytes) { return drive.total > 0 ? size_cell(bytes) : text_cell(""); };
      const std::string label = client.names().of(node.id).name;
      table.add({{label.empty() ? node.address : label},
                 {drive.path},
                 text_cell(drive.serial),
                 known(drive.total),
                 known(drive.free),
                 state});
    }
  options.json ? fmt::print("{}\n", out.dump(2)) : print(options, table);
}

// As the node lists it: it may know a device of this machine by another name.
std::string listed_name(DriveNode& node, const std::string& path) {
  if (!path.starts_with('/')) return path;
  if (!node.is_on_this_machine() || node.find(whole_path(path))) return whole_path(path);
  const auto list = node.client().report<client::NodeDiskList>(client::NodeDisks{});
  std::error_code error;
  const auto real = std::filesystem::canonical(path, error);
  for (const client::NodeDisk& drive : list.disks)
    if (!real.empty() && std::filesystem::canonical(drive.path, error) == real) return drive.path;
  return whole_path(path);
}

// A drive that is in use already counts as added, so that the commands can be repeated.
client::NodeDisk add(DriveNode& node, const std::string& path, bool wipe) {
  const std::string name = listed_name(node, whole_path(path));
  if (const auto known = node.find(name); known && known->state == DiskState::used) return *known;
  const DriveOrder order{.path = name, .wait = true, .setup = {.wipe = wipe}};
  const client::NodeDisk drive = node.change(order);
  const bool lacks_access = drive.why.contains("Permission denied") || drive.why.contains("is not writable");
  if (!lacks_access || !node.is_on_this_machine() || ::geteuid() != 0) return drive;
  give_to_service(Machine::find(), examine_new_drive(name, wipe));
  return node.change(order);
}

client::NodeDisk remove(DriveNode& node, const std::string& path, const Arguments& arguments) {
  const std::string name = listed_name(node, path);
  if (const auto known = node.find(name); known && known->state >= DiskState::refused) {
    node.client().call(client::DismissDrive{name});
    return {name, DiskState::gone, known->why};
  }
  return node.change({name, arguments.now ? DiskChange::unplug_now : DiskChange::unplug, true, arguments.force});
}

// A node whose weight follows its size gets the share that suits its new drives.
void finish(DriveNode& node, const client::NodeDisk& drive, DiskChange change) {
  node.report(drive, change);
  node.client().call_until_done(client::Reweight{});
}

void replace(const Options& options, Client& client, const Arguments& arguments) {
  DriveNode node(options, client, arguments.node);
  const std::string old_name = listed_name(node, arguments.path);
  if (!node.find(old_name))
    throw CommandError(exit_code::missing,
                       fmt::format("{} has no drive {}; see `dog drive list`", node.text(), old_name));
  const client::NodeDisk added = add(node, arguments.new_path, arguments.wipe);
  if (added.state != DiskState::used || added.path == old_name) return finish(node, added, DiskChange::plug);
  if (!options.json) node.report(added, DiskChange::plug);
  std::fflush(stdout);
  finish(node, remove(node, old_name, arguments), DiskChange::unplug);
}

}  // namespace drive_commands

void add_drive_commands(CLI::App& app, const Options& options, Client& client) {
  namespace own = drive_commands;
  const auto a = std::make_shared<own::Arguments>();
  auto* group = app.add_subcommand("drive", "List, add, replace and remove the drives of nodes")->require_subcommand(1);
  const auto add_wipe_flag = [&](CLI::App* sub) {
    sub->add_flag("--wipe", a->wipe, "First destroy the contents of the new device");
  };

  auto* sub = group->add_subcommand("list", "List the drives of all nodes that are up")->alias("ls");
  sub->add_option("NODE", a->node, "Show only this node");
  sub->footer(examples({{"dog drive list", "with serial number, size and state"}}));
  sub->callback([&options, &client, a] { own::list(options, client, a->node); });

  sub = group->add_subcommand("add", "Add a block device, or an empty directory on a drive; the node remembers it");
  sub->add_option("DRIVE", a->path, "Absolute path on the node")->required();
  sub->add_option("NODE", a->node, node_of_drive_help);
  add_wipe_flag(sub);
  sub->footer(examples({{"dog drive add /dev/nvme2n1", "as root on the node, it also sets the device's permissions"}}));
  sub->callback([&options, &client, a] {
    DriveNode node(options, client, a->node);
    own::finish(node, own::add(node, a->path, a->wipe), client::DiskChange::plug);
  });

  sub = group->add_subcommand("replace", "Add a drive, then remove a working or failed one");
  sub->add_option("OLD", a->path, "The drive to remove, as `dog drive list` shows it")->required();
  sub->add_option("NEW", a->new_path, "Absolute path of the new drive on the node")->required();
  sub->add_option("NODE", a->node, node_of_drive_help);
  add_wipe_flag(sub);
  sub->footer(
      examples({{"dog drive replace /dev/nvme1n1 /dev/nvme2n1", "returns when the old drive can be taken out"}}));
  sub->callback([&options, &client, a] { own::replace(options, client, *a); });

  sub = group->add_subcommand(
      "remove", "Move a drive's objects to the node's other drives and remove it, or forget a failed one");
  sub->add_option("DRIVE", a->path, "The drive, as `dog drive list` shows it")->required();
  sub->add_option("NODE", a->node, node_of_drive_help);
  sub->add_flag("--now", a->now, "Remove it immediately; its objects are recovered from other nodes");
  add_force_flag(sub, a->force)->needs("--now");
  sub->footer(examples({{"dog drive remove /dev/nvme1n1 node3", "returns when the drive can be taken out"}}));
  sub->callback([&options, &client, a] {
    DriveNode node(options, client, a->node);
    own::finish(node, own::remove(node, a->path, *a), client::DiskChange::unplug);
  });
}

}  // namespace sd::dog
