// `dog vdi delete`, `protect` and `unprotect`.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>

#include "apps/dog/protection/protection.hpp"
#include "apps/dog/vdi/internal_guard.hpp"
#include "core/api/printable_text.hpp"

namespace sd::dog {

namespace {

struct DeleteArguments {
  std::vector<std::string> names;
  std::optional<std::string> tag;
  bool force = false, dry_run = false;
  TrashChoice trash;
};

std::vector<std::string> names_to_delete(const DeleteArguments& arguments) {
  if (arguments.tag) expect_name(*arguments.tag);  // an empty one must not come to mean the VDI
  std::vector<std::string> names;
  std::set<std::string> seen;
  for (const std::string& name : arguments.names)
    if (seen.insert(name).second) names.push_back(arguments.tag ? name + "@" + *arguments.tag : name);
  return names;
}

void send_removal(Client& client, const client::VdiDelete& request) {
  try {
    client.call(request);
  } catch (const NotSupported&) {
    if (request.keep_s != 0 && request.keep_s != client::usual_keep_s) throw;
    if (!request.dry_run) client.call(client::VdiDelete{request.name, request.force});
  }
}

// By VDI.
std::multimap<std::string, std::string> covering_schedules(Client& client) try {
  std::multimap<std::string, std::string> found;
  const auto schedules = all_entries<client::SchedulePage>(client, client::ScheduleList{});
  if (schedules.empty()) return found;
  std::map<std::string, std::vector<std::string>> groups;
  for (const auto& group : all_entries<client::GroupPage>(client, client::GroupList{})) groups[group.name] = group.vdis;
  for (const auto& schedule : schedules) {
    found.emplace(schedule.settings.vdi, schedule.settings.name);
    for (const std::string& vdi : groups[schedule.settings.group]) found.emplace(vdi, schedule.settings.name);
  }
  return found;
} catch (const NotSupported&) {
  return {};
}

// All of them, or none if one is missing, protected or in use.
void delete_vdis(const Options& options, Client& client, const DeleteArguments& arguments) {
  const std::vector<std::string> names = names_to_delete(arguments);
  const bool check_first = arguments.dry_run || names.size() > 1;
  std::map<std::string, std::uint32_t> keep_s;
  for (const std::string& name : names) keep_s[name] = arguments.trash.keep_s(client, name);
  // A snapshot goes to the trash with its VDI.
  const auto deleted_with = [&](const std::string& name) {
    const auto vdi = keep_s.find(name.substr(0, name.find('@')));
    return vdi != keep_s.end() && vdi->second != 0 ? vdi->first : name;
  };
  const auto send = [&](const std::string& name, bool dry_run) {
    if (deleted_with(name) == name)
      send_removal(client, {name, arguments.force, arguments.trash.to_send(keep_s.at(name)), dry_run});
  };
  for (const std::string& name : names) {
    if (!arguments.force || check_first) find_vdi(client, name);
    expect_not_internal(client, name, arguments.force);
    if (!arguments.force) expect_unused(options, client, name);
    if (check_first) send(name, true);
  }
  const auto schedules = options.json ? std::multimap<std::string, std::string>() : covering_schedules(client);
  json out = json::array();
  for (const std::string& name : names) {
    if (!arguments.dry_run) send(name, false);
    const std::uint32_t kept_s = keep_s.at(deleted_with(name));
    out.push_back({{"name", name}, {"deleted", !arguments.dry_run}});
    if (kept_s != 0) out.back()["trash_seconds"] = kept_s;
    if (!options.json)
      fmt::print("{} VDI '{}'.{}\n", arguments.dry_run ? "Would delete" : "Deleted", client::printable(name),
                 trash_note(name.contains('@') ? "it" : "it and its snapshots", kept_s));
    for (auto [at, end] = schedules.equal_range(name); at != end; ++at)
      fmt::print("Schedule '{}' will not cover a new VDI of this name.\n", client::printable(at->second));
  }
  if (options.json) fmt::print("{}\n", (out.size() == 1 ? out.front() : out).dump(2));
}

void add_protect_command(CLI::App& vdi, const Options& options, Client& client, bool on) {
  auto name = std::make_shared<std::string>();
  auto* command = on ? add_vdi_command(vdi, "protect", "Protect a VDI or snapshot from deletion and shrinking", *name)
                     : add_vdi_command(vdi, "unprotect", "Allow a protected VDI or snapshot to be deleted", *name);
  command->footer(on ? examples({{"dog vdi protect db", "not even --force deletes it"},
                                 {"dog vdi protect db@audit", "no schedule prunes it"}})
                     : examples({{"dog vdi unprotect db", "lift the protection"}}));
  command->callback([&options, &client, name, on] {
    client.call(client::VdiSet{*name, {.is_protected = on}});
    print_result(options, {{"name", *name}, {"protected", on}},
                 fmt::format("'{}' is {}protected from deletion.", *name, on ? "" : "not "));
  });
}

}  // namespace

void add_delete_commands(CLI::App& vdi, const Options& options, Client& client) {
  auto arguments = std::make_shared<DeleteArguments>();
  auto* command = vdi.add_subcommand("delete", "Delete VDIs and all their data")->alias("rm");
  command->add_option("names", arguments->names, "Names of VDIs")->required()->type_name("NAME");
  command->footer(examples({{"dog vdi delete vm1", "refused while clients are connected; snapshots are kept"},
                            {"dog vdi delete vm1 --force", "connected clients get I/O errors"},
                            {"dog vdi delete vm1 --trash", "move it and its snapshots to the trash"},
                            {"dog vdi delete vm1@monday", "delete a snapshot; shared data is kept"}}));
  command->add_flag("--force", arguments->force, "Delete even if the VDI is locked or in use");
  command->add_flag("-y,--yes")->description("Ignored; this command never asks for confirmation");
  command
      ->add_option_function<std::string>(
          "-s,--snapshot", [arguments](const std::string& tag) { arguments->tag = tag; },
          "Snapshot tag; same as NAME@TAG")
      ->type_name("TAG");
  command->add_flag("-n,--dry-run", arguments->dry_run, "Show what would be done, and change nothing");
  arguments->trash.add_options(*command);
  command->callback([&options, &client, arguments] { delete_vdis(options, client, *arguments); });
  add_protect_command(vdi, options, client, true);
  add_protect_command(vdi, options, client, false);
}

}  // namespace sd::dog
