// dog node ok-to-stop and dog node maintenance.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "apps/dog/commands.hpp"
#include "apps/dog/node/safety.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/name_list.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::dog {

namespace maintenance {

struct Arguments {
  std::vector<std::string> nodes;
  std::string span = "1h";
  bool end = false, force = false, dry_run = false;
};

struct Named {
  std::vector<NodeId> ids;
  std::string text;
};

Named find_nodes(const Options& options, Client& client, const std::vector<std::string>& names) {
  const auto cluster = cluster_report(client);
  Named named;
  NameList list;
  for (const std::string& name : names) {
    const client::NodeEntry& node = find_node(options, client, cluster, name);
    if (std::ranges::count(named.ids, node.id) > 0) continue;
    named.ids.push_back(node.id);
    list.add(client.names().text(node));
  }
  named.text = list.text();
  return named;
}

json report_json(const client::SafetyReport& report) {
  json risks = json::array();
  for (const client::Risk& risk : report.risks) risks.push_back({{"kind", risk.kind}, {"text", risk.text}});
  return {{"safe", report.risks.empty()}, {"reserved", report.is_reserved}, {"risks", risks}, {"away", report.away},
          {"vdis", report.vdis},          {"vdi_count", report.vdi_count}};
}

void ok_to_stop(const Options& options, Client& client, const Arguments& arguments) {
  const Named nodes = find_nodes(options, client, arguments.nodes);
  const auto report =
      ask_safety(options, client, {client::Intent::stop, nodes.ids, arguments.dry_run ? 0 : stop_reservation_s});
  if (!report) throw NotSupported(exit_code::failed, client.where() + " runs an older release, which cannot tell");
  if (options.json)
    fmt::print("{}\n", report_json(*report).dump(2));
  else if (!report->risks.empty())
    fmt::print("Stopping {} is not safe: {}.\n", nodes.text, client::printable(risks_text(*report)));
  else
    fmt::print("Stopping {} is safe.{}\n", nodes.text,
               report->is_reserved ? " For 2 minutes, other requests take that into account." : "");
  if (!report->risks.empty()) throw CommandError(exit_code::unhealthy, "");
}

// Returns how many VDIs the nodes still serve when that number has stopped falling.
std::uint64_t await_vacated(const Options& options, Client& client, const std::vector<NodeId>& nodes) {
  std::uint64_t fewest = UINT64_MAX;
  for (auto end = Clock::now();; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    std::uint64_t owned = 0;
    bool has_successor = false;
    for (const client::NodeEntry& node : cluster_report(client).nodes) {
      if (node.up && std::ranges::count(nodes, node.id) > 0) owned += node.still_owns;
      has_successor = has_successor || (node.up && node.vnodes > 0 && !node.draining && node.maintenance_s == 0);
    }
    if (owned < fewest) end = Clock::now() + std::chrono::seconds(options.timeout_s);
    fewest = std::min(fewest, owned);
    if (owned == 0 || !has_successor || Clock::now() >= end) return owned;
  }
}

void begin(const Options& options, Client& client, const Arguments& arguments) {
  const std::uint32_t span_s = duration_argument(arguments.span);
  if (span_s == 0) throw CommandError(exit_code::usage, "--for must be longer than 0; --end ends it");
  const Named nodes = find_nodes(options, client, arguments.nodes);
  expect_safe(ask_safety(options, client, {client::Intent::maintain, nodes.ids, span_s, arguments.force}),
              "stopping " + nodes.text, arguments.force);
  const std::uint64_t owned = await_vacated(options, client, nodes.ids);
  if (options.json) return fmt::print("{}\n", json({{"maintenance_s", span_s}, {"vdis_not_moved", owned}}).dump(2));
  fmt::print(
      "Maintenance of {} has begun, and ends in {} or with --end.\n{}\n", nodes.text, cluster::duration_text(span_s),
      owned == 0 ? "Other nodes serve all VDIs."
                 : counted(owned, "VDI has", "VDIs have") + " not moved; their guests will pause for a failover.");
}

void end(const Options& options, Client& client, const Arguments& arguments) {
  const Named nodes = find_nodes(options, client, arguments.nodes);
  client.call_until_done(client::ReleaseNodes{nodes.ids});
  if (options.json) return fmt::print("{}\n", json({{"maintenance_s", 0}}).dump(2));
  fmt::print("Maintenance of {} has ended.\n", nodes.text);
}

}  // namespace maintenance

void add_maintenance_commands(CLI::App& app, const Options& options, Client& client) {
  const auto a = std::make_shared<maintenance::Arguments>();
  const auto add = [&](const char* name, const char* what) {
    auto* sub = app.get_subcommand("node")->add_subcommand(name, what);
    sub->add_option("NODE", a->nodes, "Node names, addresses, IDs or ID prefixes")->required();
    return sub;
  };
  auto* sub = add("ok-to-stop", "Check whether nodes can be stopped without stopping guests; exit code 6 if not");
  sub->add_flag("--dry-run", a->dry_run, "Do not count the nodes as stopped for the next 2 minutes");
  sub->footer(examples({{"dog node ok-to-stop node2 && systemctl restart sheep", "restart only if that is safe"}}));
  sub->callback([&options, &client, a] { maintenance::ok_to_stop(options, client, *a); });

  sub = add("maintenance", "Prepare nodes for a stop: move their VDIs away, keep their data, and mute their alerts");
  auto* span = sub->add_option("--for", a->span, "How long it lasts, such as 30m or 2d")->capture_default_str();
  span->type_name("TIME");
  sub->add_flag("--end", a->end, "End it now")->excludes(span);
  add_force_flag(sub, a->force);
  sub->footer(examples({{"dog node maintenance node2 --for 2h", "refused if guests would have to wait"},
                        {"dog node maintenance node2 --end", "when the node is back"}}));
  sub->callback([&options, &client, a] { (a->end ? maintenance::end : maintenance::begin)(options, client, *a); });
}

}  // namespace sd::dog
