// Commands about members that come and go: draining and the grace time.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/disaster/force.hpp"
#include "apps/dog/node/safety.hpp"
#include "apps/dog/output/table.hpp"

namespace sd::dog {

namespace {

void print_drain(const Options& options, const NodeNames& names, const client::NodeEntry& node, bool drained,
                 const std::string& text) {
  if (options.json)
    fmt::print("{}\n", json({{"id", id_text(node.id)}, {"draining", node.draining}, {"drained", drained}}).dump(2));
  else
    fmt::print("{} {}\n", names.text(node), text);
}

// Empty unless the drain cannot finish because no node can take over the vote. An even number of voters gives up one
// vote without a successor (core/cluster/voters.cpp).
std::string vote_note(const client::ClusterReport& report, const client::NodeEntry* node) {
  const auto can_vote = [](const client::NodeEntry& other) { return other.up && !other.voter && !other.draining; };
  if (!node || !node->voter || !node->draining || node->vote_is_spare || std::ranges::any_of(report.nodes, can_vote) ||
      std::ranges::count_if(report.nodes, &client::NodeEntry::voter) % 2 == 0)
    return "";
  return "\nnote: the drain finishes only when another node can take over its vote; add a node or a witness";
}

// The kind of failure domain of which some VDI has too few without the node; empty if all have enough.
std::string domain_short_without(Client& client, const std::vector<client::PoolEntry>& pools, NodeId node) {
  const auto vdis = list_vdis(client, {}, false).vdis;
  for (const client::PoolEntry& pool : pools) {
    const std::size_t left = domains_up(pool, node);
    const auto lacks = [&](const auto& vdi) { return vdi.copies > left && vdi.status.details.pool == pool.name; };
    if (has_node(pool, node) && std::ranges::any_of(vdis, lacks)) return pool.domain;
  }
  return {};
}

// Returns whether the drain must leave fewer copies. Without `force`, the node itself refuses that, as it does a drain
// without a majority.
bool check_drain(const Options& options, Client& client, const client::NodeEntry& node, bool force) {
  constexpr std::uint32_t reserve_s = 15;
  auto report = ask_safety(options, client, {client::Intent::drain, {node.id}, reserve_s, force});
  if (!report) return false;
  std::erase_if(report->risks, [](const client::Risk& risk) { return risk.kind == "unknown"; });
  const bool lacks_domains = std::erase_if(report->risks, [](const auto& risk) { return risk.kind == "domains"; }) > 0;
  expect_safe(report, "draining " + client.names().text(node), force);
  if (lacks_domains && force) fmt::print(stderr, "warning: VDIs will have fewer copies until a node is added\n");
  return force && (lacks_domains || !node.placed);
}

void drain(const Options& options, Client& client, const std::string& name, bool on, bool wait, bool force = false) {
  auto report = cluster_report(client);
  const client::NodeEntry* node = &find_node(options, client, report, name);
  const std::string id = id_text(node->id);
  const NodeNames& names = client.names();  // like the pools, fetched before the node leaves the list
  const auto pools = pools_of(client);
  // An address means the node that is up there. Whoever drains it may well think of the one before.
  if (on && !id.starts_with(name) && !names.is_called(*node, name) &&
      std::ranges::count(report.nodes, node->address, &client::NodeEntry::address) > 1)
    throw CommandError(exit_code::usage, fmt::format("several nodes have had the address {}; use the node ID", name));
  const bool nothing_to_do = node->draining == on;
  client::NodeEntry before = *node;
  before.draining = on;
  if (!nothing_to_do) client.call(client::NodeDrain{node->id, on, on && check_drain(options, client, *node, force)});
  const auto look = [&] {
    report = cluster_report(client);
    const auto at = std::ranges::find(report.nodes, id, [](const auto& each) { return id_text(each.id); });
    node = at == report.nodes.end() ? nullptr : &*at;
  };
  look();
  if (const std::string early = vote_note(report, node); wait && !early.empty() && !options.json)
    fmt::print(stderr, "{} is being drained.{}\n", names.text(*node), early);
  while (on && wait && node && !node->is_retired()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
    look();
  }
  const std::string note = vote_note(report, node);
  if (on && !before.witness && (!node || !node->up)) {
    if (const std::string domain = domain_short_without(client, pools, before.id); !domain.empty())
      return print_drain(options, names, before, !node,
                         "is down and is being removed. Too few " + domain +
                             "s remain to replace its copies: some VDIs stay degraded until a node is added." + note);
  }
  if (!node)
    return print_drain(options, names, before, true,
                       "has been removed from the cluster: it was down, and all its data is on other nodes.");
  const bool drained = node->is_retired();
  if (on && !node->up)
    return print_drain(options, names, *node, drained,
                       "is down. Once its data has been recovered from the other nodes, it is removed from the "
                       "cluster; --wait waits for that." +
                           note);
  print_drain(options, names, *node, drained,
              !on       ? nothing_to_do ? "is not being drained; nothing to do."
                                        : "is no longer draining and receives its share of the data while it is up."
              : drained ? "is drained: all its data is on other nodes, and it can be stopped."
                        : "is being drained and keeps serving meanwhile. Stop it when `dog node list` shows it as "
                          "drained, or use --wait to wait for that." +
                              note);
}

void grace(const Options& options, Client& client, const std::string& time) {
  if (!time.empty()) {
    const std::uint32_t span_s = duration_argument(time, true);
    if (span_s > 30 * 24 * 3600) throw CommandError(exit_code::usage, "the grace time is at most 30 days");
    client.call(client::GraceTime{span_s * 1000});
  }
  const auto report = cluster_report(client);
  if (options.json)
    fmt::print("{}\n", json({{"grace_s", report.grace_ms / 1000}}).dump(2));
  else if (report.grace_ms == 0)
    fmt::print("Recovery starts as soon as a node goes down.\n");
  else
    fmt::print("Recovery starts when a node has been down for {}.\n", grace_text(report.grace_ms));
}

}  // namespace

void add_membership_commands(CLI::App& app, const Options& options, Client& client) {
  auto* node = app.get_subcommand("node");
  auto* cluster = app.get_subcommand("cluster");
  auto name = std::make_shared<std::string>();
  auto* sub = node->add_subcommand("drain", "Move all data off a node so that it can be removed");
  sub->footer(examples({{"dog node drain 10.0.0.4:7000", "by address"},
                        {"dog node drain 5482", "by ID prefix; follow the progress with: dog node list"}}));
  sub->add_option("NODE", *name, "Node name, address, ID or ID prefix")->required();
  auto wait = std::make_shared<bool>(false);
  sub->add_flag("--wait", *wait, "Wait until all its data is on other nodes");
  const auto force = std::make_shared<bool>(false);
  add_force_flag(sub, *force);
  sub->callback([&options, &client, name, wait, force] { drain(options, client, *name, true, *wait, *force); });
  sub = node->add_subcommand("undrain", "Cancel a drain, so that the node stores data again");
  sub->footer(examples({{"dog node undrain 10.0.0.4:7000", "data moves back to it"}}));
  sub->add_option("NODE", *name, "Node name, address, ID or ID prefix")->required();
  sub->callback([&options, &client, name] { drain(options, client, *name, false, false); });

  auto time = std::make_shared<std::string>();
  sub = cluster->add_subcommand("grace", "Show or set how long a node may be down before recovery starts");
  sub->footer(examples({{"dog cluster grace", "show the grace time"},
                        {"dog cluster grace 1h", "allow an hour for maintenance"},
                        {"dog cluster grace 0", "start recovery immediately"}}));
  sub->add_option("TIME", *time, "Duration such as 90s, 10m, 1h30m or 2d; 0 starts recovery immediately");
  sub->callback([&options, &client, time] { grace(options, client, *time); });

  auto* recover = cluster->add_subcommand("recover", "Control recovery, or continue after nodes are permanently lost")
                      ->require_subcommand(1);
  add_force_command(*recover, options, client);
}

}  // namespace sd::dog
