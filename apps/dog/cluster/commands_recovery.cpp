// dog node recovery, dog cluster recover: how far recovery is, how fast it may go, and whether it goes on at all.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <thread>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::dog {

namespace {

using client::format_size;

struct NodeView {
  std::string address;
  std::optional<client::RecoveryReport> report;  // none: it does not answer
};

// Each node knows what it does itself, so each is asked.
std::vector<NodeView> ask_all(const Options& options, Client& client) {
  std::vector<NodeView> views;
  for (auto& answer : ask_all_nodes<client::RecoveryReport>(options, cluster_report(client), client::NodeRecovery{}))
    views.push_back({answer.node.address, std::move(answer.report)});
  return views;
}

std::string rate_text(std::uint64_t rate) { return rate == 0 ? "no limit" : format_size(rate) + "/s"; }

json to_json(const NodeView& view) {
  if (!view.report) return {{"address", view.address}, {"reachable", false}};
  const auto& r = *view.report;
  return {{"address", view.address},
          {"reachable", true},
          {"id", id_text(r.id)},
          {"epoch", r.epoch},
          {"clean_epoch", r.clean_epoch},
          {"enabled", r.enabled},
          {"sweeping", r.sweeping},
          {"collected", r.collected},
          {"tidy", r.collected},  // its name in release 1739b1e
          {"busy", r.busy},
          {"objects_found", r.found},
          {"objects_open", r.open},
          {"swept", r.at},
          {"to_sweep", r.end},
          {"pulls", r.pulls},
          {"pulled_objects", r.pulled_objects},
          {"pulled_bytes", r.pulled_bytes},
          {"repaired_blocks", r.repaired_blocks},
          {"mended_blocks", r.repaired_blocks},  // its name in release 1739b1e
          {"lost_blocks", r.lost_blocks},
          {"removed_copies", r.removed},
          {"removed_leftovers", r.leftovers},
          {"removed_orphans", r.orphans},
          {"kept_copies", r.kept},
          {"scrub_passes", r.scrub_passes},
          {"scrubbed_objects", r.scrubbed_objects},
          {"scrubbed_bytes", r.scrubbed_bytes},
          {"scrub_left", r.scrub_left},
          {"scrub_period_s", r.scrub_period_s},
          {"scrub_age_s", r.scrub_age_s},
          {"rate_adapts", r.rate_adapts},
          {"rate_now", r.rate_adapts ? r.rate_now : r.rate_busy},
          {"unreadable_objects", r.unreadable_objects},
          {"rate_busy", r.rate_busy},
          {"rate_idle", r.rate_idle}};
}

struct Totals {
  std::uint64_t at = 0, end = 0, bytes = 0;
  bool sweeping = false, enabled = true;
  std::uint32_t epoch = 0, clean_epoch = 0;
  std::optional<std::uint64_t> seconds_left;  // as the leader estimates it
  json seconds_left_json() const { return seconds_left ? json(*seconds_left) : json(); }
};

std::string time_left_text(std::uint64_t seconds) {
  if (seconds < 120) return fmt::format("{} s left", seconds);
  if (seconds < 2 * 3600) return fmt::format("{} min left", seconds / 60);
  return fmt::format("{} h left", seconds / 3600);
}

Totals add_up(const std::vector<NodeView>& views) {
  Totals t;
  for (const auto& view : views) {
    if (!view.report) continue;
    const auto& r = *view.report;
    t.at += r.seconds_left ? r.at : r.at - std::min(r.at, r.open);
    if (r.seconds_left) t.seconds_left = r.seconds_left;
    t.end += r.end;
    t.bytes += r.pulled_bytes;
    t.sweeping = t.sweeping || r.sweeping;
    t.enabled = t.enabled && r.enabled;
    if (r.epoch >= t.epoch) {
      t.epoch = r.epoch;
      t.clean_epoch = r.clean_epoch;
    }
  }
  return t;
}

std::string bar(const Totals& now, const Totals& before, double seconds) {
  constexpr std::size_t cells = 32;
  const double part = now.end == 0 ? 1.0 : static_cast<double>(now.at) / static_cast<double>(now.end);
  const auto full = static_cast<std::size_t>(part * cells);
  std::string text = fmt::format("[{}{}] {:3.0f}%", std::string(full, '#'), std::string(cells - full, '.'), part * 100);
  if (seconds > 0) {
    text += fmt::format("  {}/s", format_size(static_cast<std::uint64_t>(
                                      static_cast<double>(now.bytes - std::min(now.bytes, before.bytes)) / seconds)));
    const double speed = static_cast<double>(now.at - std::min(now.at, before.at)) / seconds;
    if (now.seconds_left)
      text += "  " + time_left_text(*now.seconds_left);
    else if (now.at < now.end && speed > 0)
      text += "  " + time_left_text(static_cast<std::uint64_t>(static_cast<double>(now.end - now.at) / speed));
  }
  return text;
}

void print_table(const Options& options, const NodeNames& names, const std::vector<NodeView>& views) {
  using Align = Table::Align;
  Table table({{"NODE"},
               {"STATE"},
               {unless_plain(options, "SCANNED", "SWEPT"), Align::right},
               {unless_plain(options, "COPIED", "PULLED"), Align::right},
               {"OBJECTS", Align::right},
               {"REPAIRED", Align::right},
               {"LOST", Align::right},
               {"REMOVED", Align::right},
               {"SCRUBBED", Align::right},
               {"LIMIT", Align::right}});
  for (const auto& view : views) {
    if (!view.report) {
      table.add({{names.text(view.address)}, {unless_plain(options, "no reply", "does not answer"), Tone::bad}});
      continue;
    }
    const auto& r = *view.report;
    const bool clean = r.epoch == r.clean_epoch;
    const std::string state = !r.enabled    ? unless_plain(options, "disabled", "switched off")
                              : r.sweeping  ? unless_plain(options, "scanning", "sweeping")
                              : r.pulls > 0 ? "copying"
                              : !clean      ? unless_plain(options, "waiting for others", "waits for others")
                              : r.collected ? "done"
                                            : unless_plain(options, "cleaning up", "collecting");
    table.add({{names.text(view.address)},
               {state, !r.enabled ? Tone::warning
                       : clean    ? Tone::good
                                  : Tone::plain},
               {clean || r.end == 0 ? "-" : fmt::format("{}/{}", r.at, r.end)},
               {format_size(r.pulled_bytes)},
               {std::to_string(r.pulled_objects)},
               {std::to_string(r.repaired_blocks)},
               {std::to_string(r.lost_blocks), r.lost_blocks > 0 ? Tone::bad : Tone::plain},
               {std::to_string(r.removed + r.leftovers + r.orphans)},
               {format_size(r.scrubbed_bytes)},
               {rate_text(!r.busy         ? r.rate_idle
                          : r.rate_adapts ? r.rate_now
                                          : r.rate_busy)}});
  }
  fmt::print("{}", table.text());
}

// The end of recovery does not mean that all copies exist: the findings say whether they do, and why not.
void print_redundancy(const Options& options, Client& client) {
  const auto cluster = cluster_report(client);
  if (!cluster.formatted) return fmt::print("The cluster is not formatted; there is nothing to recover.\n");
  const bool ended = cluster.epoch == cluster.clean_epoch;
  auto findings = ask_for_findings(options, client).findings;
  std::erase_if(findings, [&](const client::Finding& finding) {
    return !client::questions_redundancy(finding) && (ended || finding.code != "RECOVERY_OFF");
  });
  // A node of an older release has no finding for the copies of a node in its grace time.
  const bool away = std::ranges::any_of(
      cluster.nodes, [](const auto& node) { return !node.up && node.placed && !node.draining && node.vnodes > 0; });
  if (ended && findings.empty() && !away)
    return fmt::print("{}\n", toned(Tone::good, "Every object has all its copies."));
  if (ended && cluster.leader != 0)
    fmt::print("{}\n", toned(Tone::warning,
                             "Recovery has done all it can, but copies may be missing; see `dog cluster check`."));
  for (const client::Finding& finding : findings)
    fmt::print("{}: {}\n", toned(Tone::warning, "warning"), client::printable(finding.text));
}

void show(const Options& options, Client& client, bool watch) {
  const auto began = Clock::now();
  auto views = ask_all(options, client);
  const Totals first = add_up(views);
  Totals now = first;
  const bool terminal = isatty(STDOUT_FILENO) == 1;
  if (options.json && !watch) {
    json nodes = json::array();
    for (const auto& view : views) nodes.emplace_back(to_json(view))["name"] = client.names().as_json(view.address);
    fmt::print("{}\n", json({{"epoch", now.epoch},
                             {"clean_epoch", now.clean_epoch},
                             {"enabled", now.enabled},
                             {"seconds_left", now.seconds_left_json()},
                             {"nodes", nodes}})
                           .dump(2));
    return;
  }
  const auto print_line = [&](double seconds) {
    fmt::print("{}\n", json({{"swept", now.at},
                             {"to_sweep", now.end},
                             {"pulled_bytes", now.bytes},
                             {"seconds", seconds},
                             {"seconds_left", now.seconds_left_json()}})
                           .dump());
  };
  // Two looks tell the rate.
  bool more = now.epoch != now.clean_epoch;
  if (options.json && !more) print_line(0);
  while (more) {
    std::this_thread::sleep_for(std::chrono::seconds(1));
    views = ask_all(options, client);
    now = add_up(views);
    const double seconds = std::chrono::duration<double>(Clock::now() - began).count();
    more = watch && now.epoch != now.clean_epoch && now.enabled;
    if (options.json)
      print_line(seconds);
    else if (terminal && more)
      fmt::print("\r\x1b[K{}", bar(now, first, seconds));
    else if (!terminal || !watch)
      fmt::print("{}\n", bar(now, first, seconds));
    std::fflush(stdout);
  }
  if (options.json) return;
  if (watch && terminal) fmt::print("\r\x1b[K");
  print_table(options, client.names(), views);
  if (now.epoch != 0) print_redundancy(options, client);
}

void print_throttle(const Options& options, const client::SetThrottle& limits) {
  if (options.json)
    fmt::print("{}\n",
               json({{"rate_busy", limits.busy}, {"rate_idle", limits.idle}, {"rate_adapts", limits.adapts}}).dump(2));
  else
    fmt::print("Recovery limit for each node: {}{} while clients are active, {} while idle.\n", rate_text(limits.busy),
               limits.adapts ? " at first, then following their latency," : "", rate_text(limits.idle));
}

client::SetThrottle get_throttle(Client& client) {
  const auto report = client.report<client::RecoveryReport>(client::NodeRecovery{});
  return {report.rate_busy, report.rate_idle, report.rate_adapts};
}

void set_throttle(const Options& options, Client& client, const std::string& busy, const std::string& idle) {
  client::SetThrottle wanted = get_throttle(client);
  if (!busy.empty()) {
    wanted.adapts = busy == "auto";
    wanted.busy = wanted.adapts ? cluster::RecoveryRates::default_busy : limit_argument("--busy", busy);
  }
  if (!idle.empty()) wanted.idle = limit_argument("--idle", idle);
  if (!busy.empty() || !idle.empty()) client.call_until_done(wanted);
  print_throttle(options, wanted);
}

void scrub(const Options& options, Client& client, const std::string& period) {
  if (!period.empty()) client.call_until_done(client::SetScrubPeriod{duration_argument(period)});
  const auto period_s = client.report<client::RecoveryReport>(client::NodeRecovery{}).scrub_period_s;
  if (period_s == 0) throw CommandError(exit_code::failed, "this node's release has no scrub period; upgrade it");
  if (options.json)
    fmt::print("{}\n", json({{"scrub_period_s", period_s}}).dump(2));
  else
    fmt::print("Each node reads all its data once in {}.\n", cluster::duration_text(period_s));
}

void switch_recovery(const Options& options, Client& client, bool enabled) {
  if (enabled)
    client.call_until_done(client::EnableRecover{});
  else
    client.call_until_done(client::DisableRecover{});
  if (options.json)
    fmt::print("{}\n", json({{"enabled", enabled}}).dump(2));
  else if (enabled)
    fmt::print("Recovery is enabled.\n");
  else
    fmt::print("Recovery is disabled: an object is recovered only when a client accesses it.\n");
}

}  // namespace

void add_recovery_commands(CLI::App& app, const Options& options, Client& client) {
  auto watch = std::make_shared<bool>(false);
  auto* recovery = app.get_subcommand("node")->add_subcommand("recovery", "Show the progress of recovery on each node");
  recovery->footer(
      examples({{"dog node recovery", "a table of all nodes"}, {"dog node recovery --watch", "follow the progress"}}));
  recovery->add_flag("-w,--watch", *watch, "Show a progress bar until recovery is complete");
  auto busy = std::make_shared<std::string>(), idle = std::make_shared<std::string>();
  auto* throttle = recovery->add_subcommand("set-throttle", "Set the recovery rate limit of each node");
  throttle->footer(examples({{"dog node recovery set-throttle", "show the limits"},
                             {"dog node recovery set-throttle --busy 16M --idle none", "set them for all nodes"}}));
  throttle->add_option("--busy", *busy, "Bytes per second while clients are active, such as 32M, none or auto")
      ->type_name("RATE");
  throttle->add_option("--idle", *idle, "Bytes per second while clients are idle, or none")->type_name("RATE");
  throttle->callback([&options, &client, busy, idle] { set_throttle(options, client, *busy, *idle); });
  auto* shown = recovery->add_subcommand("get-throttle", "Show the recovery rate limits");
  shown->footer(examples({{"dog node recovery get-throttle", "the limits are the same for every node"}}));
  shown->callback([&] { print_throttle(options, get_throttle(client)); });
  recovery->add_subcommand("info", "Same as `dog node recovery`")->group("")->callback([&options, &client, watch] {
    show(options, client, *watch);
  });
  recovery->callback([&options, &client, watch, recovery] {
    if (recovery->get_subcommands().empty()) show(options, client, *watch);
  });

  auto period = std::make_shared<std::string>();
  auto* scrubs = app.get_subcommand("cluster")->add_subcommand("scrub", "Show or set how often all data is verified");
  scrubs->footer(
      examples({{"dog cluster scrub", "show the period"}, {"dog cluster scrub --period 14d", "every two weeks"}}));
  scrubs->add_option("--period", *period, "Time in which each node reads all its data, such as 7d")->type_name("TIME");
  scrubs->callback([&options, &client, period] { scrub(options, client, *period); });

  auto* recover = app.get_subcommand("cluster")->get_subcommand("recover");
  auto* sub = recover->add_subcommand("enable", "Enable background recovery");
  sub->footer(examples({{"dog cluster recover enable", "missing copies are recovered"}}));
  sub->callback([&] { switch_recovery(options, client, true); });
  sub = recover->add_subcommand("disable", "Disable background recovery, for example during maintenance");
  sub->footer(examples({{"dog cluster recover disable", "enable it again after the maintenance"}}));
  sub->callback([&] { switch_recovery(options, client, false); });
}

}  // namespace sd::dog
