#include "apps/dog/protection/commands_mirror.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "apps/dog/protection/mirror_status.hpp"
#include "apps/dog/protection/protection.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/shell_command.hpp"
#include "core/cluster/time_text.hpp"
#include "runtime/backup/vdi_settings.hpp"
#include "runtime/secure/remote_keys.hpp"

namespace sd::dog {

namespace {

using client::MirrorEntry;

// A sentence about these VDIs, with a space in front; nothing if there are none.
std::string about_vdis(const char* what, const std::vector<std::string>& vdis) {
  return vdis.empty() ? "" : fmt::format(" {}: {}.", what, fmt::join(vdis, ", "));
}

void warn_of_local_settings(Client& client, const std::vector<std::string>& vdis) {
  for (const std::string& vdi : vdis) {
    const backup::VdiSettings settings = backup::settings_of(client, vdi);
    std::vector<std::string> names;
    if (settings.min_copies != 0) names.emplace_back("min-copies");
    if (settings.limits != cluster::IoLimits{}) names.emplace_back("I/O limits");
    if (settings.is_protected) names.emplace_back("protection");
    const auto details = client.report<client::VdiDetailsPage>(client::VdiDetails{vdi}).entries;
    if (!details.empty() && details.front().durable_writes) names.emplace_back("durable writes");
    if (!names.empty())
      fmt::print(stderr, "note: these settings of '{}' are not mirrored, so set them on the other cluster too: {}\n",
                 client::printable(vdi), fmt::join(names, ", "));
  }
}

// The parsed command line, and a method for each command.
struct MirrorCommands {
  const Options& options;
  Client& client;
  std::string name = {};
  client::MirrorSet settings = {};
  std::optional<std::string> every = {}, max_lag = {}, rate = {}, verify_every = {};
  bool no_tls = false, no_wait = false, restart = false, force = false, verify = false;

  void create();
  void set();
  void pause();
  void resume();
  void list() { list_mirrors(options, client); }
  void status() { name.empty() ? list() : show_mirror(options, client, name); }
  void sync();
  void demote();
  void promote();
  void failback();
  void remove();

  MirrorEntry store();
  void expect_unused_vdis(const MirrorEntry& mirror);
  void report(const MirrorEntry& mirror, const std::string& result, const std::string& next = {}) const;
};

void MirrorCommands::report(const MirrorEntry& mirror, const std::string& result, const std::string& next) const {
  print_result(options, mirror_json(mirror), result);
  if (!options.json && !next.empty()) fmt::print("{}\n", client::printable(next));
}

// --- Settings

MirrorEntry MirrorCommands::store() {
  settings.name = name;
  for (const std::string& vdi : settings.vdis) find_vdi(client, vdi);
  if (!settings.group.empty()) expect_name(settings.group);
  if (no_tls) settings.remote = secure::plain_remote;
  if (every) settings.every_s = duration_argument(*every);
  if (max_lag) settings.max_lag_s = duration_argument(*max_lag);
  if (rate) settings.rate = client::parse_size(*rate) == 0u ? 0 : limit_argument("--rate", *rate);
  if (verify_every) settings.verify_every_s = duration_argument(*verify_every);
  client.call(settings);
  return read_mirror(client, name);
}

void MirrorCommands::create() {
  if (settings.vdis.empty() && settings.group.empty())
    throw CommandError(exit_code::usage, "name the VDIs to mirror with --vdi or --group");
  if (settings.remote.empty() && !no_tls)
    throw CommandError(exit_code::usage, "name the key for the other cluster with --remote, or pass --no-tls");
  settings.create = true;
  const MirrorEntry mirror = store();
  warn_of_local_settings(client, mirror.vdis);
  report(mirror,
         fmt::format("Created mirror '{}', which sends {} every {}.", name, counted(mirror.vdis.size(), "VDI", "VDIs"),
                     cluster::duration_text(mirror.every_s)),
         "To test the connection and wait for the first copy: " + shell_command("dog mirror sync", {name}));
}

void MirrorCommands::set() {
  const MirrorEntry before = read_mirror(client, name);
  if ((every || max_lag || rate) && before.role == "secondary")
    throw CommandError(exit_code::failed, "set --every, --max-lag and --rate on the primary; the secondary follows it");
  const MirrorEntry mirror = store();
  std::vector<std::string> left = before.vdis;
  std::erase_if(left, [&](const std::string& vdi) { return std::ranges::count(mirror.vdis, vdi) > 0; });
  if (!left.empty())
    fmt::print(stderr, "warning: no longer mirrored: {}. The next transfer moves the other cluster's {} to its trash\n",
               client::printable(fmt::format("{}", fmt::join(left, ", "))), left.size() == 1 ? "copy" : "copies");
  report(mirror, fmt::format("Changed mirror '{}'.", name));
}

void MirrorCommands::pause() {
  if (read_mirror(client, name).role == "secondary")
    throw CommandError(exit_code::failed, "a secondary cannot pause a mirror; run the command on the primary");
  settings.paused = true;
  report(store(), fmt::format("Paused mirror '{}'. Its lag grows until `dog mirror resume`.", name));
}

void MirrorCommands::resume() {
  settings.paused = false;
  report(store(), fmt::format("Resumed mirror '{}'.", name));
}

void MirrorCommands::remove() {
  client.call(client::MirrorDelete{name, force});
  print_result(options, {{"name", name}, {"deleted", true}},
               fmt::format("Deleted mirror '{}' on this cluster only. Its VDIs are kept, and are writable.", name));
}

// --- Transfers and roles

void MirrorCommands::sync() {
  const std::uint64_t earliest = read_mirror_expecting(options, client, name, false).next_serial;
  client.call(client::MirrorSync{name, restart, verify});
  const MirrorEntry requested = read_mirror(client, name);
  if (no_wait) return report(requested, fmt::format("Requested a transfer of mirror '{}'.", name));
  // A scheduled snapshot may have taken the earliest serial just before the request.
  const std::uint64_t wanted = std::max(earliest, requested.wanted_serial);
  const MirrorEntry mirror = await_mirror(options, client, name, "Transfers continue once the cause is fixed",
                                          [&](const MirrorEntry& now) { return now.serial >= wanted; });
  report(mirror,
         fmt::format("The secondary of mirror '{}' has the data of {}.", name, cluster::time_text(mirror.snapshot_s)) +
             about_vdis("This cluster may have lost blocks, which were not compared, of", mirror.damaged));
}

void MirrorCommands::expect_unused_vdis(const MirrorEntry& mirror) {
  if (force || mirror.role != "primary") return;
  for (const std::string& vdi : mirror.vdis) expect_unused(options, client, vdi);
}

void MirrorCommands::demote() {
  const MirrorEntry before = read_mirror_expecting(options, client, name, false);
  if (before.role == "secondary")
    return report(before, fmt::format("This cluster is already the secondary of mirror '{}'.", name));
  expect_unused_vdis(before);
  warn_of_local_settings(client, before.vdis);
  client.call(client::MirrorDemote{name, false, verify});
  const MirrorEntry requested = read_mirror(client, name);
  if (no_wait) return report(requested, fmt::format("Demoting mirror '{}'. Its VDIs are read-only.", name));
  const MirrorEntry mirror =
      await_mirror(options, client, name,
                   "The VDIs stay read-only. Repeat the command to wait, or cancel with `dog mirror promote --force`",
                   [](const MirrorEntry& now) { return now.role != "demoting"; });
  if (mirror.role != "secondary" || mirror.transfers == before.transfers || mirror.serial < requested.wanted_serial)
    throw CommandError(exit_code::failed, "another command has cancelled the demotion; see `dog mirror status`");
  report(mirror,
         fmt::format("Demoted mirror '{}'. Its VDIs are read-only, and the other cluster has all writes.", name),
         "Next, on the other cluster: " + shell_command("dog mirror promote", {name}));
}

void MirrorCommands::promote() {
  const MirrorEntry before = read_mirror(client, name);
  const auto mirror = client.report<MirrorEntry>(client::MirrorPromote{name, force});
  std::string result = fmt::format("This cluster is the primary of mirror '{}'.", name);
  if (before.promotable)
    result += " It has all writes up to the demotion at " + cluster::time_text(mirror.snapshot_s) + ".";
  else if (before.role == "secondary")
    result += fmt::format(" Its data are {} old: writes after {} are missing.", cluster::age_text(mirror.lag_s),
                          cluster::time_text(mirror.snapshot_s));
  result += about_vdis("The first copy was not complete, so these VDIs are only on the other cluster",
                       before.role == "secondary" ? before.unsent : std::vector<std::string>());
  result += about_vdis("It may have lost blocks of", mirror.damaged);
  report(mirror, result,
         mirror.remote.empty() ? "To send changes back: " +
                                     shell_command("dog mirror set", {name}, {"--remote", "REMOTE", "--to", "ADDR"})
                               : "");
}

void MirrorCommands::failback() {
  // The other cluster may have failed back since the last contact.
  if (!force) client.call(client::MirrorSet{.name = name, .recheck_peer = true});
  const MirrorEntry before = force ? read_mirror(client, name) : read_mirror_expecting(options, client, name, true);
  const std::string next =
      "To move back, run `dog mirror demote` on the other cluster, then `dog mirror promote` here.";
  if (before.role == "secondary")
    return report(before, fmt::format("This cluster is already the secondary of mirror '{}'.", name), next);
  if (!before.split && !force)
    throw CommandError(exit_code::not_now,
                       "the other cluster is not known to be promoted; wait for the state split-brain in `dog mirror "
                       "status`, or pass --force. For a planned switch-over, use `dog mirror demote`");
  expect_unused_vdis(before);
  client.call(client::MirrorDemote{name, true});
  report(
      read_mirror(client, name),
      fmt::format("This cluster is now the secondary of mirror '{}'. `dog trash list` has the discarded state.", name) +
          about_vdis("The other cluster is not known to have these VDIs; if it does not, they leave the mirror at the "
                     "next transfer and stay here",
                     before.unsent),
      next);
}

// --- Command line

void add_mirror_settings(CLI::App& command, MirrorCommands& to) {
  command.add_option("--vdi", to.settings.vdis, "A VDI to mirror; repeat the option to name all")
      ->allow_extra_args(false)
      ->type_name("NAME");
  command.add_option("--group", to.settings.group, "The group to mirror")->excludes("--vdi")->type_name("GROUP");
  command.add_option("--to", to.settings.addresses, "Nodes of the other cluster, separated by commas")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->type_name("HOST[:PORT]")
      ->check([](const std::string& text) {
        const auto address = runtime::split_address(text, 7000);
        return address ? std::string() : address.error();
      });
  command
      .add_option("--remote", to.settings.remote,
                  "Directory with the key for the other cluster, in each node's --remote-keys directory")
      ->type_name("REMOTE");
  command.add_flag("--no-tls", to.no_tls, "Send unencrypted, to a cluster without keys")->excludes("--remote");
  const auto text = [&](const char* option, std::optional<std::string>& value, const char* what) {
    return command.add_option_function<std::string>(
        option, [&value](const std::string& given) { value = given; }, what);
  };
  text("--every", to.every, "Interval between snapshots (default: 5m)")->type_name("TIME");
  text("--max-lag", to.max_lag, "Warn above this lag (default, or 0: three intervals, at least 1m)")->type_name("TIME");
  text("--rate", to.rate, "Limit in bytes per second, such as 50M (default, or 0: none)")->type_name("SIZE");
  text("--verify-every", to.verify_every, "Time in which transfers compare all data with the secondary (default: 30d)")
      ->type_name("TIME");
}

}  // namespace

void add_mirror_commands(CLI::App& app, const Options& options, Client& client) {
  using Commands = MirrorCommands;
  auto* mirror = app.add_subcommand("mirror", "Replicate VDIs to a second cluster")->require_subcommand(1);
  const auto state = std::make_shared<Commands>(Commands{options, client});
  const auto command = [&](const char* name, const char* what, void (Commands::*action)(), const Example& use) {
    auto* sub = mirror->add_subcommand(name, what)->footer(examples({use}));
    if (action == &Commands::list) return sub->callback([state] { state->list(); });
    const auto* named = sub->add_option("mirror", state->name, "Name of the mirror")
                            ->required(action != &Commands::status)
                            ->type_name("MIRROR");
    return sub->callback([state, action, named] {
      if (!named->empty()) expect_name(state->name);
      (*state.*action)();
    });
  };
  auto* sub = command("create", "Create a mirror with this cluster as its primary", &Commands::create,
                      {"dog mirror create shop --group shop --remote west --to 10.1.0.1", "every five minutes"});
  add_mirror_settings(*sub, *state);
  sub->get_option("--to")->required();
  sub = command("set", "Change a mirror", &Commands::set,
                {"dog mirror set shop --rate 50M", "other settings stay as they are"});
  add_mirror_settings(*sub, *state);
  sub->add_flag("--forget-peer", state->settings.forget_peer,
                "Accept a key of another name; on the primary, also a new or rebuilt cluster");
  command("list", "List mirrors", &Commands::list, {"dog mirror list", "with their roles and lag"})->alias("ls");
  command("status", "Show a mirror", &Commands::status, {"dog mirror status shop", "on either cluster"})->alias("show");
  sub = command("sync", "Send the current data now", &Commands::sync,
                {"dog mirror sync shop", "waits until the secondary has them"});
  sub->add_flag("--no-wait", state->no_wait, "Return at once");
  sub->add_flag("--restart", state->restart, "Abort the transfer in progress");
  sub->add_flag("--verify", state->verify, "Also compare all data, and send what differs");
  command("pause", "Stop transfers", &Commands::pause, {"dog mirror pause shop", "the secondary keeps its snapshot"});
  command("resume", "Resume transfers", &Commands::resume,
          {"dog mirror resume shop", "sends the changes since the pause"});
  sub = command("demote", "Make the VDIs read-only and send their last changes", &Commands::demote,
                {"dog mirror demote shop", "then, on the other cluster: dog mirror promote shop"});
  sub->add_flag("--no-wait", state->no_wait, "Return once the VDIs are read-only");
  sub->add_flag("--verify", state->verify, "Compare all data, not only the first 4 GB");
  sub->add_flag("--force", state->force, "Proceed even if a VDI is in use; its clients get I/O errors");
  command("promote", "Make this cluster the primary", &Commands::promote,
          {"dog mirror promote shop --force", "after the primary was lost"})
      ->add_flag("--force", state->force, "Proceed without a demotion, and lose the writes since the last snapshot");
  command("failback", "Make a former primary the secondary after a forced promotion", &Commands::failback,
          {"dog mirror failback shop", "its unsent changes go to the trash"})
      ->add_flag("--force", state->force, "Proceed even if a VDI is in use, or the other cluster has not been reached");
  command("delete", "Delete a mirror on this cluster", &Commands::remove,
          {"dog mirror delete shop", "its VDIs are kept"})
      ->alias("rm")
      ->add_flag("--force", state->force, "Also on a secondary, whose VDIs become writable");
}

}  // namespace sd::dog
