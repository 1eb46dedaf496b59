// `dog schedule`.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "apps/dog/protection/protection.hpp"
#include "core/api/printable_text.hpp"
#include "core/cluster/retention.hpp"
#include "core/cluster/time_text.hpp"
#include "core/health/schedule_status.hpp"
#include "runtime/bucket/s3_url.hpp"

namespace sd::dog {

namespace {

using client::ScheduleEntry;
using cluster::tier_names;

struct ScheduleArguments {
  client::ScheduleSet settings;
  std::string every, offset, verify_every;
  cluster::ByTier<std::optional<std::uint32_t>> keep;
  bool no_wait = false;
};

ScheduleEntry find_schedule(Client& client, const std::string& name) {
  const auto page = client.report_until_done<client::SchedulePage>(client::ScheduleList{name, true});
  if (page.entries.size() != 1) throw client.invalid_reply();
  return page.entries.front();
}

// --- Output

std::string subject_text(const client::ScheduleSet& settings) {
  return settings.group.empty() ? settings.vdi : "group " + settings.group;
}

std::string retention_text(const client::ScheduleSet& settings) {
  std::vector<std::string> parts;
  for (std::size_t i = 0; i < std::min(tier_names.size(), settings.keep.size()); ++i)
    if (settings.keep[i] != 0) parts.push_back(fmt::format("{} {}", settings.keep[i], tier_names[i]));
  return fmt::format("{}", fmt::join(parts, ", "));
}

Table::Cell schedule_state(const ScheduleEntry& entry) {
  if (!entry.error.empty()) return {"failing", Tone::bad};
  if (entry.damaged > 0) return {"damaged", Tone::warning};
  if (entry.next_s == 0) return {"paused", Tone::faint};
  if (entry.missed > 0) return {"missed", Tone::warning};
  if (!entry.uncovered.empty()) return {"incomplete", Tone::warning};
  return entry.obstacle.empty() ? Table::Cell{"ok", Tone::good} : Table::Cell{"waiting", Tone::warning};
}

json schedule_json(const ScheduleEntry& entry) {
  const client::ScheduleSet& settings = entry.settings;
  const auto or_null = [](const std::string& text) { return text.empty() ? json() : json(text); };
  json keep = json::object();
  for (std::size_t i = 0; i < std::min(tier_names.size(), settings.keep.size()); ++i)
    keep[std::string(tier_names[i])] = settings.keep[i];
  return {{"name", settings.name},
          {"vdi", or_null(settings.vdi)},
          {"group", or_null(settings.group)},
          {"every_seconds", settings.every_s},
          {"offset_seconds", settings.offset_s},
          {"keep", keep},
          {"to", or_null(settings.destination)},
          {"credentials", or_null(settings.credentials)},
          {"state", schedule_state(entry).text},
          {"next", time_json(entry.next_s)},
          {"last_success", time_json(entry.last_success_s)},
          {"kept", entry.kept},
          {"damaged", entry.damaged},
          {"uncovered", entry.uncovered},
          {"missed", entry.missed},
          {"missed_total", entry.missed_in_all},
          {"waiting_for", or_null(entry.obstacle)},
          {"error", or_null(entry.error)}};
}

std::string schedule_text(const ScheduleEntry& entry) {
  const client::ScheduleSet& settings = entry.settings;
  const std::string action = settings.destination.empty()
                                 ? "takes a snapshot of " + subject_text(settings)
                                 : "backs up " + subject_text(settings) + " to " + settings.destination;
  return fmt::format("Schedule '{}' {} every {} and keeps {}. {}.", settings.name, action,
                     cluster::duration_text(settings.every_s), retention_text(settings),
                     entry.next_s == 0 ? "It is paused" : "Next run: " + cluster::time_text(entry.next_s));
}

void print_schedule_problems(const ScheduleEntry& entry) {
  for (const std::string& problem : {entry.obstacle, entry.error, client::uncovered_text(entry)})
    if (!problem.empty()) fmt::print("{}: {}\n", client::printable(entry.settings.name), client::printable(problem));
}

void list_schedules(const Options& options, Client& client, const ScheduleArguments&) {
  const auto entries = all_entries<client::SchedulePage>(client, client::ScheduleList{});
  Table table({{"NAME"}, {"OF"}, {"KIND"}, {"EVERY"}, {"KEEPS"}, {"LAST"}, {"NEXT"}, {"STATE"}});
  json out = json::array();
  for (const ScheduleEntry& entry : entries) {
    const client::ScheduleSet& settings = entry.settings;
    out.push_back(schedule_json(entry));
    table.add({{settings.name},
               {subject_text(settings)},
               {settings.destination.empty() ? "snapshot" : "backup"},
               {cluster::duration_text(settings.every_s), Tone::plain, std::to_string(settings.every_s)},
               {retention_text(settings)},
               {cluster::time_text(entry.last_success_s)},
               {cluster::time_text(entry.next_s)},
               schedule_state(entry)});
  }
  if (options.json || (out.empty() && options.output.empty()))
    return print_result(options, out, "There are no schedules. See `dog schedule create --help`.");
  print(options, table);
  if (options.output != "plain") std::ranges::for_each(entries, print_schedule_problems);
}

void show_schedule(const Options& options, Client& client, const ScheduleArguments& arguments) {
  const ScheduleEntry entry = find_schedule(client, arguments.settings.name);
  json out = schedule_json(entry);
  out["runs"] = json::array();
  Table table({{"TAG"}, {"TIME"}, {"STATE"}, {"TIERS"}});
  for (const client::ScheduleRunEntry& run : entry.runs) {
    std::vector<std::string> tiers;
    for (std::size_t i = 0; i < std::min(tier_names.size(), entry.settings.keep.size()); ++i)
      if ((run.tiers >> i & 1) != 0 && entry.settings.keep[i] != 0) tiers.emplace_back(tier_names[i]);
    out["runs"].push_back({{"tag", run.tag}, {"time", time_json(run.time_s)}, {"state", run.state}, {"tiers", tiers}});
    table.add({{run.tag}, {cluster::time_text(run.time_s)}, {run.state}, {fmt::format("{}", fmt::join(tiers, ","))}});
  }
  if (options.json) return print_result(options, out, {});
  if (options.output != "plain") {
    print_result(options, out, schedule_text(entry));
    print_schedule_problems(entry);
  }
  if (!entry.runs.empty()) print(options, table);
}

// --- Changes

// Applies the options that were given to `settings`.
void store_schedule(const Options& options, Client& client, const ScheduleArguments& arguments,
                    client::ScheduleSet settings) {
  if (!arguments.every.empty()) settings.every_s = duration_argument(arguments.every);
  if (!arguments.offset.empty()) settings.offset_s = duration_argument(arguments.offset);
  if (!arguments.verify_every.empty()) settings.verify_every_s = duration_argument(arguments.verify_every);
  if (!arguments.settings.credentials.empty()) settings.credentials = arguments.settings.credentials;
  settings.keep.resize(std::max(settings.keep.size(), tier_names.size()));
  for (std::size_t i = 0; i < tier_names.size(); ++i) settings.keep[i] = arguments.keep[i].value_or(settings.keep[i]);
  client.call(settings);
  const ScheduleEntry entry = find_schedule(client, settings.name);
  print_result(options, schedule_json(entry), schedule_text(entry));
}

void create_schedule(const Options& options, Client& client, const ScheduleArguments& arguments) {
  expect_name(arguments.settings.name);
  if (!arguments.settings.destination.empty()) parse_s3_url(arguments.settings.destination);
  store_schedule(options, client, arguments, arguments.settings);
}

auto schedule_updater(std::optional<bool> paused) {
  return [paused](const Options& options, Client& client, const ScheduleArguments& arguments) {
    client::ScheduleSet settings = find_schedule(client, arguments.settings.name).settings;
    settings.update = true;
    settings.paused = paused.value_or(settings.paused);
    store_schedule(options, client, arguments, settings);
  };
}

void delete_schedule(const Options& options, Client& client, const ScheduleArguments& arguments) {
  const std::string& name = arguments.settings.name;
  client.call(client::ScheduleDelete{name});
  print_result(options, {{"name", name}, {"deleted", true}},
               fmt::format("Deleted schedule '{}'. Its snapshots and backups are kept.", name));
}

void run_schedule(const Options& options, Client& client, const ScheduleArguments& arguments) {
  const std::string& name = arguments.settings.name;
  client.call(client::ScheduleRunNow{name});
  for (std::string tag;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    const ScheduleEntry entry = find_schedule(client, name);
    if (tag.empty() && !entry.runs.empty()) tag = entry.runs.back().tag;
    const auto run = std::ranges::find(entry.runs, tag, &client::ScheduleRunEntry::tag);
    if (run != entry.runs.end() && run->state == "retrying")
      throw CommandError(exit_code::failed, fmt::format("the backup failed and will be retried: {}", entry.error));
    if (run == entry.runs.end() || (run->state != "done" && run->state != "running"))
      throw CommandError(exit_code::failed, fmt::format("the snapshots of run '{}' were deleted", tag));
    if (run->state == "done" || arguments.no_wait)
      return print_result(options, {{"name", name}, {"tag", tag}, {"state", run->state}},
                          fmt::format("Run '{}' is {}.", tag, run->state));
  }
}

void add_policy_options(CLI::App& command, const std::shared_ptr<ScheduleArguments>& arguments) {
  command.add_option("--every", arguments->every, "Interval, such as 15m, 1h or daily")->type_name("TIME");
  command
      .add_option("--offset", arguments->offset, "Run this long after each interval begins; days begin at 00:00 UTC")
      ->type_name("TIME");
  constexpr cluster::ByTier<const char*> spans{"", "hours", "days", "weeks", "months"};
  for (std::size_t i = 0; i < tier_names.size(); ++i)
    command
        .add_option_function<std::uint32_t>(
            fmt::format("--keep-{}", tier_names[i]),
            [arguments, i](std::uint32_t count) { arguments->keep[i] = count; },
            i == 0 ? "Keep the last N runs" : fmt::format("Keep the first run of each of the last N {}", spans[i]))
        ->check(CLI::Range(0, static_cast<int>(cluster::max_kept_runs)))
        ->type_name("N");
  command
      .add_option("--credentials", arguments->settings.credentials,
                  "File with the S3 credentials, in each node's --remote-keys directory; default: s3")
      ->type_name("FILE");
  command
      .add_option("--verify-every", arguments->verify_every,
                  "Time in which backups read and verify the whole archive (default: 30d)")
      ->type_name("TIME");
}

}  // namespace

void add_schedule_commands(CLI::App& app, const Options& options, Client& client) {
  auto* schedule = app.add_subcommand("schedule", "Take snapshots and backups automatically")->require_subcommand(1);
  auto arguments = std::make_shared<ScheduleArguments>();
  const auto command = [&](const char* name, const char* what, auto action, std::initializer_list<Example> uses) {
    return schedule->add_subcommand(name, what)
        ->footer(examples(uses))
        ->callback([&options, &client, arguments, action] { action(options, client, *arguments); });
  };
  const auto named = [&](CLI::App* sub) {
    sub->add_option("schedule", arguments->settings.name, "Name of the schedule")->required()->type_name("SCHEDULE");
    return sub;
  };
  auto* creator = named(
      command("create", "Create a schedule for a VDI or a group", create_schedule,
              {{"dog schedule create auto --group shop --every 1h --keep-hourly 24 --keep-daily 7", "hourly snapshots"},
               {"dog schedule create night --vdi db --every 1d --offset 2h30m --keep-last 7", "at 02:30 UTC"}}));
  creator->add_option("--vdi", arguments->settings.vdi, "The VDI to protect")->type_name("NAME");
  creator->add_option("--group", arguments->settings.group, "The group to protect")
      ->excludes("--vdi")
      ->type_name("GROUP");
  add_policy_options(*creator, arguments);
  creator->get_option("--every")->required();
  creator->add_option("--to", arguments->settings.destination, "Back up to s3+https://HOST/BUCKET/PREFIX")
      ->type_name("URL");
  add_policy_options(*named(command("set", "Change a schedule", schedule_updater({}),
                                    {{"dog schedule set auto --keep-weekly 4", "other settings stay as they are"}})),
                     arguments);
  command("list", "List schedules", list_schedules, {{"dog schedule list", "with their last and next runs"}})
      ->alias("ls");
  named(
      command("show", "Show a schedule and its runs", show_schedule, {{"dog schedule show auto", "oldest run first"}}));
  named(command("run", "Run a schedule now", run_schedule, {{"dog schedule run night", "waits until the run is done"}}))
      ->add_flag("--no-wait", arguments->no_wait, "Return once the run has started");
  named(command("pause", "Stop running and pruning", schedule_updater(true),
                {{"dog schedule pause auto", "keeps all runs"}}));
  named(command("resume", "Resume a paused schedule", schedule_updater(false),
                {{"dog schedule resume auto", "from the next interval on"}}));
  named(command("delete", "Delete a schedule", delete_schedule,
                {{"dog schedule delete auto", "its snapshots and backups are kept"}}))
      ->alias("rm");
}

}  // namespace sd::dog
