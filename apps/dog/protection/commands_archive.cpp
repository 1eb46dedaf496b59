// dog cluster snapshot: the state of all disks in a directory or bucket, again and again.
#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <ctime>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/protection/protection.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/limits.hpp"
#include "core/base/redundancy.hpp"
#include "core/base/shell_command.hpp"
#include "core/cluster/vdi_name.hpp"
#include "runtime/backup/archive_tasks.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/bucket/archive_bucket.hpp"

namespace sd::dog {

namespace {

struct ArchiveArguments {
  std::string directory, save, credentials;
  std::vector<std::string> names;
  int level = 1;
  std::string prefix, policy, pool, verify_every;
  unsigned copies = 0;
  bool force = false, yes = false, check = false, skip_lost = false, without_lock = false;
};

Archive open_archive(const Options& options, const ArchiveArguments& arguments, Archive::Purpose purpose) {
  if (!is_url(arguments.directory)) {
    if (!arguments.credentials.empty())
      throw CommandError(exit_code::usage,
                         "--credentials needs a URL such as s3+https://HOST/BUCKET/PREFIX, not a directory");
    return {arguments.directory, purpose, arguments.level};
  }
  std::signal(SIGPIPE, SIG_IGN);
  const S3Url url = parse_s3_url(arguments.directory);
  const auto keys = [path = arguments.credentials] { return user_s3_credentials(path); };
  const BucketAccess access{url,  keys(), stop_if_interrupted,   context_of(options).warn, {},
                            keys, true,   arguments.without_lock};
  return Archive(open_archive_bucket(access, purpose), arguments.level);
}

std::string time_text(std::int64_t seconds, const char* form) {
  const std::time_t time = seconds;
  std::tm when{};
  ::gmtime_r(&time, &when);
  char text[64];
  return {text, std::strftime(text, sizeof text, form, &when)};
}
constexpr const char *time_for_people = "%F %T UTC", *time_for_programs = "%FT%TZ";

struct Sums {
  std::uint64_t disks = 0, snapshots = 0, size = 0, data = 0;
};
Sums sums_of(const Save& save) {
  Sums sums;
  for (const SavedDisk& disk : save.disks) {
    ++(disk.tag().empty() ? sums.disks : sums.snapshots);
    if (disk.tag().empty()) sums.size += disk.size;
    if (disk.tag().empty()) sums.data += disk.objects * limits::object_size;
  }
  return sums;
}
json as_json(const std::string& name, const Save& save) {
  const Sums sums = sums_of(save);
  return {{"save", name},        {"time", time_text(save.time, time_for_programs)},
          {"vdis", sums.disks},  {"snapshots", sums.snapshots},
          {"size", sums.size},   {"used", sums.data},
          {"added", save.added}, {"cluster", save.cluster}};
}

void save(const Options& options, Client& client, const ArchiveArguments& arguments) {
  for (const std::string& name : arguments.names)
    if (name.contains('/'))
      throw CommandError(
          exit_code::usage,
          fmt::format(
              "'{}' is not a VDI name. The directory comes first: dog cluster snapshot save DIR [NAME...] --save SAVE",
              name));
  const std::string name = arguments.save.empty() ? time_text(std::time(nullptr), "%F-%H%M%S") : arguments.save;
  if (const std::string problem = cluster::name_problem(name); !problem.empty() || name.starts_with('.'))
    throw CommandError(exit_code::usage, fmt::format("invalid save name '{}'", name));
  std::int64_t verify_every_s = arguments.check ? 0 : Scrutiny::default_period_s;
  if (!arguments.verify_every.empty()) verify_every_s = duration_argument(arguments.verify_every);
  const auto vdis = all_vdis(client);
  chosen(vdis, arguments.names);  // before a directory is made
  Archive archive = open_archive(options, arguments, Archive::Purpose::saving);
  if (archive.has(name)) throw CommandError(exit_code::exists, fmt::format("the save '{}' already exists", name));
  const Save made = save_disks(context_of(options), client, archive, name, arguments.names, verify_every_s);
  const Sums sums = sums_of(made);
  if (options.json)
    fmt::print("{}\n", as_json(name, made).dump(2));
  else
    fmt::print("Saved {} and {} as '{}': {} of data, of which {} were new to the archive.\n",
               counted(sums.disks, "VDI", "VDIs"), counted(sums.snapshots, "snapshot", "snapshots"),
               client::printable(name), client::format_size(sums.data), client::format_size(made.added));
}

// The one that is named, or the latest. Schedules may share an archive, so their saves of other VDIs are skipped.
std::pair<std::string, Save> wanted_save(const Archive& archive, const ArchiveArguments& arguments) {
  if (!arguments.save.empty()) return {arguments.save, read_save(archive, arguments.save)};
  auto saves = all_saves(archive);
  if (saves.empty()) throw CommandError(exit_code::missing, "the archive has no saves");
  const auto is_of_others = [&](const Save& one) {
    return !one.run.empty() && std::ranges::any_of(arguments.names, [&](const std::string& vdi) {
      return std::ranges::count(one.disks, vdi, &SavedDisk::name) == 0;
    });
  };
  while (saves.size() > 1 && is_of_others(saves.back().second)) saves.pop_back();
  return std::move(saves.back());
}

void list(const Options& options, const ArchiveArguments& arguments) {
  const Archive archive = open_archive(options, arguments, Archive::Purpose::reading);
  json out = json::array();
  Table table({{"SAVE"},
               {"TIME"},
               {"VDIS", Table::Align::right},
               {"SNAPSHOTS", Table::Align::right},
               {"SIZE", Table::Align::right},
               {"USED", Table::Align::right},
               {"ADDED", Table::Align::right}});
  std::string damaged;
  for (const auto& [name, save] : all_saves(archive, &damaged)) {
    const Sums sums = sums_of(save);
    out.push_back(as_json(name, save));
    table.add({{name},
               {time_text(save.time, time_for_people), Tone::plain, time_text(save.time, time_for_programs)},
               {std::to_string(sums.disks)},
               {std::to_string(sums.snapshots)},
               size_cell(sums.size),
               size_cell(sums.data),
               size_cell(save.added)});
  }
  if (options.json)
    fmt::print("{}\n", out.dump(2));
  else if (out.empty() && damaged.empty() && options.output.empty())
    fmt::print("There are no saves. Create one: {}\n",
               shell_command("dog cluster snapshot save", {arguments.directory}));
  else
    print(options, table);
  if (!damaged.empty()) throw CommandError(exit_code::failed, damaged);
}

void show(const Options& options, const ArchiveArguments& arguments) {
  const Archive archive = open_archive(options, arguments, Archive::Purpose::reading);
  const auto [name, save] = wanted_save(archive, arguments);
  const auto disks = chosen(save.disks, arguments.names);
  if (arguments.check) check_disks(context_of(options), archive, disks);
  json out = as_json(name, save);
  if (arguments.check) out["good"] = true;
  out["disks"] = json::array();
  Table table({{"NAME"}, {"SIZE", Table::Align::right}, {"USED", Table::Align::right}, {"REDUNDANCY"}, {"BASE"}});
  for (const SavedDisk* disk : disks) {
    const std::uint64_t used = disk->objects * limits::object_size;
    const json base = disk->base.empty() ? json() : json(disk->base);
    const json policy = disk->policy == 0 ? json() : json(to_string(Redundancy::of_policy(disk->policy)));
    out["disks"].push_back({{"name", disk->name},
                            {"size", disk->size},
                            {"used", used},
                            {"copies", disk->copies},
                            {"policy", policy},
                            {"snapshot", !disk->tag().empty()},
                            {"base", base},
                            {"pool", disk->settings.pool},
                            {"attributes", disk->attributes}});
    table.add({{disk->name},
               size_cell(disk->size),
               size_cell(used),
               {to_string(redundancy_of(disk->copies, disk->policy))},
               {disk->base.empty() ? "-" : disk->base}});
  }
  if (options.json) {
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (options.output != "plain")
    fmt::print("Save '{}' of {}{}\n\n", client::printable(name), time_text(save.time, time_for_people),
               arguments.check ? ": all data verified." : "");
  print(options, table);
}

void load(const Options& options, Client& client, const ArchiveArguments& arguments) {
  const Archive archive = open_archive(options, arguments, Archive::Purpose::reading);
  const auto [name, save] = wanted_save(archive, arguments);
  const auto confirm = [&](std::size_t count) {
    confirm_loss(fmt::format("{} replaced, and {} snapshots with {}.", counted(count, "VDI is", "VDIs are"),
                             count == 1 ? "its" : "their", count == 1 ? "it" : "them"),
                 arguments.yes);
  };
  LoadWish wish{arguments.names, arguments.prefix, redundancy_wish(arguments.copies, arguments.policy),
                arguments.force, confirm,          arguments.pool};
  std::vector<LostRange> lost;
  if (arguments.skip_lost) wish.lost = &lost;
  const auto made = load_disks(context_of(options), client, archive, save, wish);
  json out = {{"save", name}, {"loaded", made}};
  if (arguments.skip_lost) out["lost"] = json::array();
  for (const LostRange& range : lost) {
    out["lost"].push_back({{"vdi", arguments.prefix + range.disk}, {"offset", range.offset}, {"length", range.length}});
    fmt::print(stderr, "warning: the archive has lost {} at byte {} of '{}', which read as zeros\n",
               client::format_size(range.length), range.offset, client::printable(arguments.prefix + range.disk));
  }
  if (options.json)
    fmt::print("{}\n", out.dump(2));
  else
    fmt::print("Loaded {} from the save '{}'.\n", counted(made.size(), "VDI", "VDIs"), client::printable(name));
}

void remove(const Options& options, const ArchiveArguments& arguments) {
  Archive archive = open_archive(options, arguments, Archive::Purpose::removing);
  std::optional<Interruptible> interruptible;  // a lock in a bucket outlives the process
  if (is_url(arguments.directory)) interruptible.emplace();
  const std::uint64_t bytes = delete_saves(archive, arguments.names);
  if (options.json)
    fmt::print("{}\n", json({{"deleted", arguments.names}, {"freed", bytes}}).dump(2));
  else
    fmt::print("Deleted {}: {} freed.\n", counted(arguments.names.size(), "save", "saves"), client::format_size(bytes));
}

}  // namespace

void add_archive_commands(CLI::App& app, const Options& options, Client& client) {
  auto* group = app.get_subcommand("cluster")
                    ->add_subcommand("snapshot", "Save VDIs to a directory or S3 bucket, and load them from it")
                    ->require_subcommand(1);
  auto arguments = std::make_shared<ArchiveArguments>();
  const auto command = [&](const char* name, const char* what) {
    auto* sub = group->add_subcommand(name, what);
    sub->add_option("directory", arguments->directory, "Archive directory, or s3+https://HOST/BUCKET/PREFIX")
        ->required()
        ->type_name("DIR");
    sub->add_option("--credentials", arguments->credentials,
                    "File with the S3 keys; default: the AWS_* variables, then ~/.aws/credentials")
        ->type_name("FILE");
    return sub;
  };
  const auto names = [&](CLI::App* sub) {
    sub->add_option("names", arguments->names, "VDIs (with their snapshots) or NAME@TAG; default: all")
        ->type_name("NAME");
  };
  const auto which = [&](CLI::App* sub, const char* what) {
    sub->add_option("-s,--save", arguments->save, what)->type_name("SAVE");
  };

  auto* sub = command("save", "Save VDIs to an archive while they are in use");
  sub->footer(examples({{"dog cluster snapshot save /backup", "all VDIs; later saves store only new data"},
                        {"dog cluster snapshot save /backup web1 web2 -s before-upgrade", "two VDIs, as a named save"},
                        {"dog cluster snapshot save s3+https://s3.example/backup", "all VDIs, to a bucket"}}));
  names(sub);
  which(sub, "Name of the save; default: the current time");
  sub->add_option("--level", arguments->level, "zstd compression level: 1 is fastest, 19 smallest")
      ->capture_default_str()
      ->check(CLI::Range(1, 19))
      ->type_name("N");
  sub->add_flag("--check", arguments->check, "Verify all data taken from earlier saves, and store damaged data again");
  sub->add_option("--verify-every", arguments->verify_every, "Time in which saves verify all such data (default: 30d)")
      ->excludes("--check")
      ->type_name("TIME");
  sub->callback([&options, &client, arguments] { save(options, client, *arguments); });

  sub = command("list", "List the saves in an archive")->alias("ls");
  sub->footer(examples({{"dog cluster snapshot list /backup", "oldest first"}}));
  sub->callback([&options, arguments] { list(options, *arguments); });

  sub = command("show", "List the VDIs in a save");
  sub->footer(examples({{"dog cluster snapshot show /backup", "the latest save"},
                        {"dog cluster snapshot show /backup --check", "also verify all its data"}}));
  names(sub);
  which(sub, "Name of the save; default: the latest");
  sub->add_flag("--check", arguments->check, "Verify all data, and fail if any is damaged");
  sub->callback([&options, arguments] { show(options, *arguments); });

  sub = command("load", "Load VDIs and their snapshots from an archive");
  sub->footer(examples({{"dog cluster snapshot load /backup", "all VDIs of the latest save; none may exist yet"},
                        {"dog cluster snapshot load /backup web1 --prefix old-", "one VDI, as old-web1"},
                        {"dog cluster snapshot load /backup web1 --force", "replace the existing VDI"}}));
  names(sub);
  which(sub, "Name of the save; default: the latest");
  sub->add_option("--prefix", arguments->prefix, "Prefix for the names of the loaded VDIs")->type_name("TEXT");
  sub->add_flag("--force", arguments->force, "Replace VDIs of the same name, deleting their snapshots (asks first)");
  sub->add_flag("--yes", arguments->yes, "Do not ask for confirmation");
  sub->add_flag("--skip-lost", arguments->skip_lost, "Load damaged data as zeros, and list them")->excludes("--force");
  add_pool_option(sub, arguments->pool, "Pool to restore into, with its redundancy; default: as saved");
  add_redundancy_options(sub, arguments->copies, arguments->policy, "; default: as saved");
  sub->callback([&options, &client, arguments] { load(options, client, *arguments); });

  sub = command("delete", "Delete saves and the data that no other save uses")->alias("rm");
  sub->footer(examples({{"dog cluster snapshot delete /backup 2025-01-31-020000", "other saves are not affected"}}));
  sub->add_option("saves", arguments->names, "Names of saves")->required()->type_name("SAVE");
  sub->add_flag("--without-lock", arguments->without_lock,
                "For a full bucket; a save that starts meanwhile can be damaged");
  sub->callback([&options, arguments] { remove(options, *arguments); });
}

}  // namespace sd::dog
