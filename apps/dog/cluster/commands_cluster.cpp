// dog cluster: its state, the format, and waiting for it.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/cluster/service_redundancy.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/node/first_labels.hpp"
#include "apps/dog/output/table.hpp"
#include "apps/dog/vdi/min_copies.hpp"
#include "core/admin/cluster_view.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/redundancy.hpp"
#include "core/health/wait_findings.hpp"

namespace sd::dog {

namespace {

std::string cluster_state_text(const client::ClusterReport& report) {
  if (report.leader == 0) return report.starting ? "starting" : "no majority";
  if (!report.formatted) return "waiting for format";
  if (report.shut_down) return "shut down";
  if (!report.waits_for.empty()) return "waiting for nodes to join";
  return "running";
}

// For programs: stays the same.
std::string_view state_code(const client::ClusterReport& report) {
  if (report.leader == 0) return report.starting ? "STARTING" : "NO_MAJORITY";
  if (!report.formatted) return "NOT_FORMATTED";
  if (report.shut_down) return "SHUT_DOWN";
  return report.waits_for.empty() ? "RUNNING" : "WAITING_FOR_NODES";
}

// The findings that name degraded VDIs and the cause.
std::vector<std::string> degradation_texts(Client& client) {
  std::vector<std::string> texts;
  auto report = client.report<client::CheckReport>(client::ClusterCheck{});
  for (client::Finding& finding : report.findings)
    if (client::names_degraded_vdis(finding)) texts.push_back(std::move(finding.text));
  return texts;
}

void info(const Options& options, Client& client) {
  const auto report = cluster_report(client);
  const std::uint64_t up = client::nodes_known_up(report);
  const bool recovering = report.formatted && report.clean_epoch != report.epoch;
  const MinCopies floor(client, {});
  const std::vector<std::string> degraded = report.leader != 0 ? degradation_texts(client) : std::vector<std::string>();
  if (options.json) {
    const json out = {{"status", cluster_state_text(report)},
                      {"code", state_code(report)},
                      {"formatted", report.formatted},
                      {"shut_down", report.shut_down},
                      {"uuid", report.formatted ? json(id_text(report.uuid)) : json()},
                      {"copies", report.copies},
                      {"policy", policy_json(report.policy)},
                      {"min_copies", floor.as_json()},
                      {"min_copies_auto", floor.is_auto()},
                      {"epoch", report.epoch},
                      {"clean_epoch", report.clean_epoch},
                      {"recovering", recovering},
                      {"recovery_enabled", !report.recovery_off},
                      {"nodes", report.nodes.size()},
                      {"nodes_up", up},
                      {"members_current", report.leader != 0},
                      {"degraded", report.leader != 0 ? json(!degraded.empty()) : json()},
                      {"vdis", report.vdis},
                      {"vdi_bytes", report.vdi_bytes},
                      {"node", id_text(report.node)},
                      {"leader", report.leader == 0 ? json() : json(id_text(report.leader))},
                      {"term", report.term},
                      {"serving", report.serving},
                      {"trouble", report.trouble.empty() ? json() : json(report.trouble)},
                      {"waits_for", report.waits_for},
                      {"grace_s", report.grace_ms / 1000}};
    fmt::print("{}\n", out.dump(2));
    return;
  }
  const bool running = state_code(report) == "RUNNING" && up == report.nodes.size() && !recovering && degraded.empty();
  fmt::print("Cluster status: {}\n", toned(running ? Tone::good : Tone::warning, cluster_state_text(report)));
  if (report.formatted) {
    fmt::print("Cluster id:     {}\n", id_text(report.uuid));
    fmt::print("Redundancy:     {}{}\n", to_string(redundancy_of(report.copies, report.policy)),
               unless_plain(options, " in the default pool", ""));
    if (floor.is_set()) fmt::print("Min copies:     {}\n", floor.text());
  }
  fmt::print("Epoch:          {}{}\n", report.epoch,
             recovering ? toned(Tone::warning, fmt::format(" (recovering since epoch {})", report.clean_epoch)) : "");
  if (report.recovery_off)
    fmt::print("Recovery:       {}\n", toned(Tone::warning, "disabled; enable it with `dog cluster recover enable`"));
  if (report.leader == 0)
    fmt::print("Nodes:          {}\n",
               toned(Tone::bad, fmt::format("{} when last known; which of them are up is unknown without a majority",
                                            report.nodes.size())));
  else
    fmt::print("Nodes:          {}\n", toned(up == report.nodes.size() ? Tone::plain : Tone::bad,
                                             fmt::format("{} of {} up", up, report.nodes.size())));
  fmt::print("Leader:         {}\n", report.leader ? client.names().with_id(report.leader) : toned(Tone::bad, "none"));
  for (const auto& address : report.waits_for)
    fmt::print(
        "Waiting for:    {}\n",
        toned(Tone::warning, client.names().text(address) +
                                 (report.leader == 0 ? ", a voter" : ", which may hold data that no other node has")));
  if (!report.waits_for.empty()) fmt::print("                (if permanently lost: dog cluster recover force)\n");
  fmt::print("Grace time:     {}\n", grace_text(report.grace_ms));
  fmt::print("VDIs:           {} ({} provisioned)\n", report.vdis, client::format_size(report.vdi_bytes));
  for (const std::string& text : degraded)
    fmt::print("Warning:        {}\n", toned(Tone::warning, client::printable(text)));
  if (!report.serving && !report.trouble.empty())
    fmt::print("This node:      {}\n", toned(Tone::bad, "not serving: " + report.trouble));
  if (!report.formatted && report.leader != 0) fmt::print("\nFormat it with: dog cluster format -c COPIES\n");
}

// --- Waiting

struct WaitArguments {
  std::string what;
  unsigned nodes = 0;
  unsigned limit_s = 300;
};

// Asks until `reached` says so; what it says else is the reason for which it is not so yet.
void wait_until(Client& client, unsigned limit_s, const std::function<std::string(Client&)>& missing) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(limit_s);
  std::string why;
  int code = exit_code::unhealthy;
  for (;;) {
    try {
      why = missing(client);
      if (why.empty()) return;
      code = exit_code::unhealthy;
    } catch (const IncompatibleRelease&) {
      throw;
    } catch (const CommandError& error) {
      if (error.code == exit_code::usage) throw;
      why = error.what();
      code = error.code;
    }
    if (std::chrono::steady_clock::now() >= end)
      throw CommandError(code, fmt::format("timed out after {} s: {}", limit_s, why));
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

std::string missing_nodes(Client& client, std::uint64_t wanted) {
  const auto report = cluster_report(client);
  const std::uint64_t up = client::nodes_known_up(report);
  if (report.leader == 0) return "no majority of the voters is reachable";
  return up >= wanted ? "" : fmt::format("{} of {} up", up, counted(wanted, "node is", "nodes are"));
}

// A node that `dog` cannot reach does not count, because scripts may reach only one node. Nor do the keys of other
// nodes, which are renewed one node at a time.
std::string ill(const Options& options, Client& client) {
  const auto own = client.report<client::CheckReport>(client::ClusterCheck{});
  for (const auto& finding : own.findings)
    if (is_unhealthy(finding) && finding.code != "RECOVERING") return finding.text;
  const auto all = ask_for_findings(options, client);
  for (const auto& finding : all.findings)
    if (is_unhealthy(finding) && finding.code != "NODE_SILENT" && finding.code != "KEYS") return finding.text;
  return "";
}

void wait(const Options& options, Client& client, const WaitArguments& arguments) {
  wait_until(client, arguments.limit_s, [&](Client& c) -> std::string {
    if (std::string missing = arguments.nodes > 0 ? missing_nodes(c, arguments.nodes) : ""; !missing.empty())
      return missing;
    if (arguments.what.empty() && arguments.nodes > 0) return "";
    if (arguments.what != "formatted") return ill(options, c);
    const auto report = cluster_report(c);
    return report.formatted && report.serving ? "" : cluster_state_text(report);
  });
  if (options.json) fmt::print("{}\n", json({{"reached", true}}).dump(2));
}

// --- The format

struct FormatArguments {
  unsigned copies = 0, nodes = 0;
  std::optional<unsigned> min_copies;
  std::string policy, store = "plain";
  std::string node_class, domain;
  bool force = false;
  bool yes = false;
  bool secure = false;
  bool existing = false;
};

constexpr unsigned usual_copies = 3;

// Waits up to --timeout for a node that is starting: its port is closed, or no data node has joined. Nodes are often
// started together, so a wait that has begun lasts until `zones` zones are up. When the time is over, the last report
// is returned anyway, and the node explains why it cannot format.
client::ClusterReport report_once_started(const Options& options, Client& client, std::size_t zones) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(options.timeout_s);
  for (bool waiting = false;; waiting = true) {
    const bool expired = std::chrono::steady_clock::now() >= end;
    std::string reason;
    try {
      auto report = cluster_report(client);
      const bool enough = report.formatted || zones_up(report) >= std::max<std::size_t>(waiting ? zones : 1, 1);
      if (expired || (enough && !(report.leader == 0 && report.starting))) return report;
      reason = "the nodes are not up yet";
    } catch (const Client::ConnectionRefused&) {
      if (expired) throw;
      reason = fmt::format("nothing listens on {} yet", client.where());
    }
    if (!waiting && !options.json) fmt::print(stderr, "dog: {}; waiting up to {} s\n", reason, options.timeout_s);
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

void set_default_pool(Client& client, const client::PoolSet& request) try {
  client.call_until_done(request);
} catch (const CommandError& error) {
  throw CommandError(exit_code::failed,
                     fmt::format("the cluster is formatted, but its default pool is not set up: {}. Set its class, "
                                 "failure domain and redundancy with `dog pool set default`",
                                 error.what()));
}

void format(const Options& options, Client& client, const FormatArguments& arguments) {
  RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  client::PoolSet pool{"default", false, arguments.node_class, arguments.domain, wish.copies, wish.policy};
  const bool sets_pool = !pool.node_class.empty() || !pool.domain.empty();
  // With no wish at all, the cluster chooses: one copy for each zone that is up, at most three.
  if (wish.copies == 0 && wish.policy == 0 && !sets_pool)
    wish.copies = static_cast<std::uint8_t>(std::min(arguments.nodes, usual_copies));
  if (arguments.nodes > 0)
    wait_until(client, static_cast<unsigned>(options.timeout_s),
               [&](Client& c) { return missing_nodes(c, arguments.nodes); });
  const auto before = report_once_started(options, client, redundancy_of(wish.copies, wish.policy).size());
  const RedundancyWish chosen{static_cast<std::uint8_t>(std::min<std::size_t>(zones_up(before), usual_copies)), 0};
  const FirstLabels labels(options, client);
  if (sets_pool) {
    expect_pools_level(client);
    pool = labels.plan_default_pool(pool, usual_copies);
  }
  expect_min_copies(client, arguments.min_copies,
                    sets_pool                              ? RedundancyWish{pool.copies, pool.policy}
                    : wish.copies == 0 && wish.policy == 0 ? chosen
                                                           : wish);
  if (before.formatted) {
    if (!arguments.force)
      throw CommandError(
          exit_code::exists,
          "the cluster is already formatted. To delete every VDI and format again: dog cluster format --force");
    confirm_loss(fmt::format("Formatting again deletes {} ({}).", counted(before.vdis, "VDI", "VDIs"),
                             client::format_size(before.vdi_bytes)),
                 arguments.yes);
  }
  if (arguments.secure) client.call(client::ClusterSecure{true});
  const std::uint16_t flags = arguments.force ? client::format_force : std::uint16_t{0};
  // A format counts zones, and the pool may have more failure domains than that.
  const RedundancyWish first = sets_pool ? chosen : wish;
  client.call(client::MakeFs{first.copies, first.policy, flags, arguments.store});
  labels.wait_until_recorded(options, client);
  if (sets_pool) set_default_pool(client, pool);
  if (!options.json) labels.note_unused(pool);
  if (arguments.min_copies) set_min_copies(client, {}, *arguments.min_copies);
  const auto after = cluster_report(client);
  if (wish.copies == 0 && wish.policy == 0 && after.copies < usual_copies && !options.json)
    fmt::print(stderr,
               "warning: new VDIs get only {}. After adding nodes, raise that with `dog cluster alter-copy -c {}`\n",
               counted(after.copies, "copy", "copies"), usual_copies);
  if (options.json)
    fmt::print(
        "{}\n",
        json({{"copies", after.copies}, {"policy", policy_json(after.policy)}, {"uuid", id_text(after.uuid)}}).dump(2));
  else
    fmt::print("Formatted with {} ({}).\n", to_string(redundancy_of(after.copies, after.policy)),
               counted(client::nodes_known_up(after), "node has joined", "nodes have joined"));
}

void alter_copy(const Options& options, Client& client, const FormatArguments& arguments) {
  const RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  const bool floor_only = wish.copies == 0 && wish.policy == 0;
  if (floor_only && !arguments.min_copies && arguments.existing) return raise_redundancy(options, client, "default");
  if (floor_only && !arguments.min_copies)
    throw CommandError(exit_code::usage,
                       "specify the default redundancy: --copies N or --copy-policy D:P, or --min-copies N");
  expect_min_copies(client, arguments.min_copies, wish);
  if (!floor_only) client.call(client::ClusterAlterCopy{wish.copies, wish.policy});
  if (arguments.min_copies) set_min_copies(client, {}, *arguments.min_copies);
  if (arguments.existing) raise_redundancy(options, client, "default");
  if (floor_only) return print_min_copies(options, client, {});
  if (options.json)
    fmt::print("{}\n", json({{"copies", redundancy_of(wish.copies, wish.policy).size()},
                             {"policy", wish.policy == 0 ? json() : json(arguments.policy)}})
                           .dump(2));
  else
    fmt::print(
        "New VDIs get {} in the default pool.{}\n", to_string(redundancy_of(wish.copies, wish.policy)),
        arguments.existing ? "" : " Your existing VDIs are unchanged; see `dog vdi alter-copy`, or add --existing.");
  if (!arguments.existing) raise_service_redundancy(options, client, "default");
}

void shutdown(const Options& options, Client& client, bool yes) {
  const auto found = users_of_disks(options, client);
  if (!found.users.empty() && !yes && isatty(STDIN_FILENO) == 1) {
    std::string text = "These clients are connected, and their I/O will stall:";
    for (std::size_t i = 0; i < found.users.size() && i < 10; ++i)
      text += fmt::format("\n  {}: {}", found.users[i].user.disk, user_text(found.users[i]));
    if (found.users.size() > 10) text += fmt::format("\n  and {} more", found.users.size() - 10);
    confirm_loss(text, false);
  }
  client.call(client::ShutdownCluster{});
  if (options.json)
    fmt::print("{}\n", json({{"shut_down", true}}).dump(2));
  else
    fmt::print("The cluster is shut down. To use it again, start all its nodes.\n");
}

}  // namespace

std::string grace_text(std::uint32_t milliseconds) {
  const std::uint32_t s = milliseconds / 1000;
  if (s == 0) return "none: recovery starts immediately";
  if (s % 86400 == 0) return counted(s / 86400, "day", "days");
  if (s % 3600 == 0) return counted(s / 3600, "hour", "hours");
  if (s % 60 == 0) return counted(s / 60, "minute", "minutes");
  return counted(s, "second", "seconds");
}

void add_cluster_commands(CLI::App& app, const Options& options, Client& client) {
  auto* cluster = app.add_subcommand("cluster", "Manage the cluster")->require_subcommand(1);
  auto* sub = cluster->add_subcommand("info", "Show the state of the cluster")->alias("status");
  sub->footer(examples({{"dog cluster info", "status, redundancy, nodes and leader"},
                        {"dog --json cluster info | jq -r .code", "prints RUNNING if the cluster is serving"}}));
  sub->callback([&] { info(options, client); });

  auto waiting = std::make_shared<WaitArguments>();
  sub = cluster->add_subcommand("wait", "Wait until the cluster is healthy, is formatted, or has enough nodes");
  sub->footer(examples({{"dog cluster wait healthy", "all nodes are up, and every object has all its copies"},
                        {"dog cluster wait formatted --for 60", "exit code 6 if it is not formatted within a minute"},
                        {"dog cluster wait --nodes 3", "three nodes are up"}}));
  sub->add_option("what", waiting->what, "State to wait for: healthy or formatted; default without --nodes: healthy")
      ->check(CLI::IsMember({"healthy", "formatted"}))
      ->type_name("WHAT");
  sub->add_option("--nodes", waiting->nodes, "Wait until this many nodes are up, besides WHAT")->type_name("N");
  sub->add_option("--for", waiting->limit_s, "Maximum time to wait")->capture_default_str()->type_name("SECONDS");
  sub->callback([&options, &client, waiting] { wait(options, client, *waiting); });

  auto arguments = std::make_shared<FormatArguments>();
  sub = cluster->add_subcommand("format", "Format the cluster and set the default redundancy");
  sub->footer(
      "\nWaits up to --timeout for a node that is starting.\n" +
      examples({{"dog cluster format", "one copy for each zone that is up, at most three"},
                {"dog cluster format -c 3", "three copies, in three zones"},
                {"dog cluster format --nodes 3", "wait for three nodes, then keep three copies"},
                {"dog cluster format --copy-policy 4:2", "erasure coding: survives the loss of two of six nodes"},
                {"dog cluster format --failure-domain rack", "each copy in another rack (sheep --location)"},
                {"dog cluster format -c 3 --secure", "also require authentication on all nodes"},
                {"dog cluster format -c 2 --force", "delete every VDI and format again (asks first)"}}));
  add_redundancy_options(sub, arguments->copies, arguments->policy, "; default: one per failure domain, at most 3");
  sub->add_option("--class", arguments->node_class, "Class of the nodes of the default pool; default: all nodes")
      ->type_name("CLASS");
  sub->add_option(
         "--failure-domain", arguments->domain,
         "What copies in the default pool must not share: a location key such as rack, node, or zone (default)")
      ->type_name("KEY");
  add_min_copies_option(sub, arguments->min_copies, "no minimum");
  sub->add_option("--nodes", arguments->nodes, "Wait until this many nodes have joined")
      ->check(CLI::Range(1u, static_cast<unsigned>(limits::max_members)))
      ->type_name("N");
  sub->add_option("--store", arguments->store,
                  "Local store layout: plain (one directory) or tree (one per VDI); md means plain")
      ->check(CLI::IsMember({"plain", "tree", "md"}));
  sub->add_flag("--force", arguments->force, "Format again, deleting every VDI");
  sub->add_flag("--secure", arguments->secure, "Run `dog cluster secure on` first");
  sub->add_flag("--yes", arguments->yes, "Do not ask for confirmation");
  sub->callback([&options, &client, arguments] { format(options, client, *arguments); });

  sub = cluster->add_subcommand("alter-copy",
                                "Change the redundancy of new VDIs in the default pool, or the minimum for writes");
  sub->footer(examples(
      {{"dog cluster alter-copy --copy-policy 4:2", "new VDIs get six strips each"},
       {"dog cluster alter-copy -c 2", "new VDIs get two copies"},
       {"dog cluster alter-copy --min-copies 2", "no VDI acknowledges a write that has only one copy"},
       {"dog cluster alter-copy --min-copies auto", "likewise, except where one node's loss would stop writes"}}));
  add_redundancy_options(sub, arguments->copies, arguments->policy);
  add_min_copies_option(sub, arguments->min_copies, "no minimum");
  sub->add_flag("--existing", arguments->existing, "Also convert the VDIs that survive fewer failures than new ones");
  sub->callback([&options, &client, arguments] { alter_copy(options, client, *arguments); });

  sub = cluster->add_subcommand("shutdown", "Stop all nodes cleanly");
  sub->footer(examples({{"dog cluster shutdown", "flush and stop every node; start them to resume"}}));
  sub->add_flag("--yes", arguments->yes, "Do not ask for confirmation if clients are connected");
  sub->callback([&options, &client, arguments] { shutdown(options, client, arguments->yes); });
}

}  // namespace sd::dog
