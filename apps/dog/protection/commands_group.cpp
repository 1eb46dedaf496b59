// `dog group`.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/protection/protection.hpp"
#include "apps/dog/vdi/internal_guard.hpp"
#include "core/cluster/groups.hpp"

namespace sd::dog {

namespace {

using GroupAction = cluster::EditGroup::Action;

struct GroupArguments {
  std::string name, new_name, tag, pool;
  std::vector<std::string> vdis;
  bool force = false;
  TrashChoice trash;
};

std::vector<std::string> group_members(Client& client, const std::string& name, bool needs_all = false) {
  expect_name(name);
  const auto page = client.report<client::GroupPage>(client::GroupList{name});
  if (page.entries.empty() || page.entries.front().name != name)
    throw CommandError(exit_code::missing, fmt::format("no group is named '{}'; see `dog group list`", name));
  if (needs_all && page.entries.front().in_trash > 0)
    throw CommandError(exit_code::failed,
                       fmt::format("a member of group '{}' is in the trash; restore or purge it first", name));
  return page.entries.front().vdis;
}

void print_group(const Options& options, const std::string& name, const std::vector<std::string>& vdis) {
  print_result(options, {{"name", name}, {"vdis", vdis}},
               fmt::format("Group '{}' has {}: {}.", name, counted(vdis.size(), "VDI", "VDIs"), fmt::join(vdis, ", ")));
}

template <GroupAction action>
void edit_group(const Options& options, Client& client, const GroupArguments& arguments) {
  expect_name(arguments.name);
  client.call(client::GroupEdit{static_cast<std::uint8_t>(action), arguments.name, arguments.vdis});
  if (action != GroupAction::erase) return print_group(options, arguments.name, group_members(client, arguments.name));
  print_result(options, {{"name", arguments.name}, {"deleted", true}},
               fmt::format("Deleted group '{}'. Its VDIs and their snapshots are kept.", arguments.name));
}

void list_groups(const Options& options, Client& client, const GroupArguments&) {
  Table table({{"NAME"}, {"VDIS"}});
  json out = json::array();
  for (const client::GroupEntry& group : all_entries<client::GroupPage>(client, client::GroupList{})) {
    out.push_back({{"name", group.name}, {"vdis", group.vdis}});
    table.add({{group.name}, {fmt::format("{}", fmt::join(group.vdis, ", "))}});
  }
  if (options.json || (out.empty() && options.output.empty()))
    return print_result(options, out, "There are no groups. Create one: dog group create NAME VDI...");
  print(options, table);
}

void snapshot_group(const Options& options, Client& client, const GroupArguments& arguments) {
  snapshot_together(options, client, group_members(client, arguments.name), arguments.tag);
}

void roll_group_back(const Options& options, Client& client, const GroupArguments& arguments) {
  roll_back_together(options, client, {group_members(client, arguments.name, true), arguments.tag, arguments.force},
                     arguments.trash, false);
}

// The name of the new group replaces that of the old one if all members begin with it, and is prepended otherwise.
std::vector<std::string> clone_names(const GroupArguments& arguments, std::vector<std::string> vdis) {
  const bool prefixed =
      std::ranges::all_of(vdis, [&](const std::string& vdi) { return vdi.starts_with(arguments.name + "-"); });
  for (std::string& vdi : vdis) vdi.replace(0, prefixed ? arguments.name.size() + 1 : 0, arguments.new_name + "-");
  return vdis;
}

void clone_group(const Options& options, Client& client, const GroupArguments& arguments) {
  expect_name(arguments.new_name);
  const auto vdis = group_members(client, arguments.name, true);
  const auto clones = arguments.vdis.empty() ? clone_names(arguments, vdis) : arguments.vdis;
  for (const std::string& clone : clones) expect_name(clone);
  client.call(client::GroupClone{vdis, arguments.tag, clones, arguments.new_name, arguments.pool});
  print_group(options, arguments.new_name, clones);
  note_shared_pools(options, client, clones);
}

json vdi_summary(const client::VdiEntry& vdi) { return {{"name", vdi.name}, {"vid", vdi.vid}, {"size", vdi.size}}; }

}  // namespace

void snapshot_together(const Options& options, Client& client, const std::vector<std::string>& vdis,
                       const std::string& tag) {
  expect_tag(tag);
  client.call(client::GroupSnapshot{vdis, tag});
  json out = json::array();
  for (const std::string& vdi : vdis) {
    const auto look = [&] { return find_changed(client, fmt::format("{}@{}", vdi, tag), "the snapshots were taken"); };
    client::VdiEntry snapshot = look();
    for (; !snapshot.ready; snapshot = look()) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    out.push_back(vdi_summary(snapshot));
  }
  print_result(options, out, fmt::format("Created snapshot '{}' of {}.", tag, fmt::join(vdis, ", ")));
}

void roll_back_together(const Options& options, Client& client, client::GroupRollback request, const TrashChoice& trash,
                        bool dry_run) {
  json out = json::array();
  for (const std::string& vdi : request.vdis) {
    out.push_back({{"name", vdi}, {"size", find_vdi(client, fmt::format("{}@{}", vdi, request.tag)).size}});
    expect_not_internal(client, vdi, request.force);
    if (!request.force) expect_unused(options, client, vdi);
    request.keep_s = std::max(request.keep_s, trash.keep_s(client, vdi));
  }
  const std::string note = trash_note("the discarded data", request.keep_s);
  request.keep_s = trash.to_send(request.keep_s);
  if (!dry_run) client.call(request);
  print_result(options, out,
               fmt::format("{} {} back to '{}'.{}", dry_run ? "Would roll" : "Rolled", fmt::join(request.vdis, ", "),
                           request.tag, note));
  if (!dry_run) note_shared_pools(options, client, request.vdis);
}

void add_group_commands(CLI::App& app, const Options& options, Client& client) {
  auto* group = app.add_subcommand("group", "Snapshot, roll back and clone several VDIs as one")->require_subcommand(1);
  auto arguments = std::make_shared<GroupArguments>();
  const auto command = [&](const char* name, const char* what, auto action, Example use) {
    return group->add_subcommand(name, what)->footer(examples({use}))->callback([&options, &client, arguments, action] {
      action(options, client, *arguments);
    });
  };
  command("list", "List groups", list_groups, {"dog group list", "with their VDIs"})->alias("ls");
  auto* creator = command("create", "Create a group", edit_group<GroupAction::create>,
                          {"dog group create shop shop-os shop-db", "the disks of one guest"});
  auto* adder = command("add", "Add VDIs to a group", edit_group<GroupAction::add>,
                        {"dog group add shop shop-log", "later snapshots include it"});
  auto* remover = command("remove", "Take VDIs out of a group", edit_group<GroupAction::remove>,
                          {"dog group remove shop shop-log", "the VDI is kept"});
  auto* deleter = command("delete", "Delete a group", edit_group<GroupAction::erase>,
                          {"dog group delete shop", "its VDIs and their snapshots are kept"});
  auto* cutter = command("snapshot", "Take one crash-consistent snapshot of all VDIs of a group", snapshot_group,
                         {"dog group snapshot shop -s monday", "creates shop-os@monday and shop-db@monday"});
  auto* roller = command("rollback", "Roll all VDIs of a group back, or none", roll_group_back,
                         {"dog group rollback shop -s monday", "all snapshots are kept"});
  auto* cloner = command("clone", "Clone all VDIs of a group from a snapshot, or none", clone_group,
                         {"dog group clone shop test -s monday", "creates the group test with test-os and test-db"});
  for (CLI::App* each : {creator, adder, remover, deleter, cutter, roller, cloner})
    each->add_option("group", arguments->name, "Name of the group")->required()->type_name("GROUP");
  for (CLI::App* each : {creator, adder, remover})
    each->add_option("vdis", arguments->vdis, "Names of VDIs")->required()->type_name("NAME");
  for (CLI::App* each : {cutter, roller, cloner})
    each->add_option("-s,--snapshot", arguments->tag, "Tag of the snapshot")->required()->type_name("TAG");
  roller->add_flag("-f,--force", arguments->force,
                   "Proceed even if a VDI is locked or in use; its clients get I/O errors");
  arguments->trash.add_options(*roller);
  cloner->add_option("new", arguments->new_name, "Name of the new group")->required()->type_name("NEW");
  cloner->add_option("vdis", arguments->vdis, "Names of the clones, in the order of the members; default: NEW-MEMBER")
      ->type_name("CLONE");
  add_pool_option(cloner, arguments->pool, "Pool of the clones, with its redundancy; default: each snapshot's");
}

}  // namespace sd::dog
