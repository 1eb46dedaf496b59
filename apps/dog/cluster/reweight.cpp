#include "apps/dog/cluster/reweight.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/output/table.hpp"
#include "core/space/weights.hpp"

namespace sd::dog {

namespace {

constexpr double gain_worth_a_finding = 1.1;

client::NodeSpaces spaces_of_group(const std::set<NodeId>& group, client::NodeSpaces spaces) {
  std::erase_if(spaces, [&](const auto& each) { return !group.contains(each.first); });
  return spaces;
}

bool lacks_capacity(const client::NodeEntry& node, const client::NodeSpaces& spaces) {
  if (!node.up) return node.vnodes > 0 && node.placed;
  return !spaces.contains(node.id) || spaces.at(node.id).total == 0;
}

}  // namespace

void reweight(const Options& options, Client& client, const std::string& only, bool dry_run) {
  const auto pools = pools_of(client);
  std::set<std::set<NodeId>> groups;
  for (const auto& pool : only.empty() ? pools : std::vector{pool_named(client, only)})
    groups.insert(client::weighed_together(pools, pool));
  auto report = cluster_report(client);
  std::erase_if(report.nodes, [&](const auto& node) {
    return std::ranges::none_of(groups, [&](const auto& group) { return group.contains(node.id); });
  });
  const client::NodeSpaces spaces = node_spaces(options, report);
  for (const auto& node : report.nodes)
    if (lacks_capacity(node, spaces))
      throw CommandError(exit_code::failed,
                         fmt::format("node {} {}; nothing was changed", client.names().text(node),
                                     node.up ? "does not report its capacity" : "is down, so its capacity is unknown"));
  std::map<NodeId, std::uint16_t> changed;
  for (const auto& group : groups) changed.merge(client::reweigh(pools, spaces_of_group(group, spaces)).vnodes);
  client::SetNodeWeights wanted;
  json out = json::array();
  using Align = Table::Align;
  Table table({{"NODE"}, {"SIZE", Align::right}, {"VNODES", Align::right}, {"BEFORE", Align::right}});
  for (const auto& node : report.nodes) {
    if (!node.up) continue;
    const std::uint64_t size = spaces.at(node.id).total;
    const std::uint16_t vnodes = changed.contains(node.id) ? changed.at(node.id) : node.vnodes;
    if (vnodes != node.vnodes) wanted.weights.push_back({node.id, vnodes});
    out.push_back({{"address", node.address},
                   {"name", client.names().as_json(node)},
                   {"size", size},
                   {"vnodes", vnodes},
                   {"vnodes_before", node.vnodes}});
    table.add({{client.names().text(node)}, size_cell(size), {std::to_string(vnodes)}, {std::to_string(node.vnodes)}});
  }
  if (!dry_run && !wanted.weights.empty()) client.call(wanted);
  if (options.json) return fmt::print("{}\n", out.dump(2));
  print(options, table);
  if (!options.output.empty()) return;
  fmt::print("{}\n", wanted.weights.empty() ? "The weights already match the capacities; nothing to do."
                     : dry_run              ? "Nothing was changed."
                                            : "Data is being rebalanced; see `dog node recovery`.");
}

void add_balance_findings(const Options& options, Client& client, client::CheckReport& report) try {
  for (const char* code : {"NODE_SILENT", "NO_MAJORITY", "NOT_FORMATTED", "STARTING"})
    if (std::ranges::count(report.findings, code, &client::Finding::code) > 0) return;
  const auto cluster = cluster_report(client);
  const auto pools = pools_of(client);
  const client::NodeSpaces spaces = node_spaces(options, cluster);
  std::set<std::set<NodeId>> seen;
  for (const client::PoolEntry& pool : pools) {
    const auto group = client::weighed_together(pools, pool);
    const auto is_unknown = [&](const auto& node) { return group.contains(node.id) && lacks_capacity(node, spaces); };
    if (!seen.insert(group).second || std::ranges::any_of(cluster.nodes, is_unknown)) continue;
    const client::Reweighting plan = client::reweigh(pools, spaces_of_group(group, spaces), gain_worth_a_finding);
    const auto fullest = std::ranges::find(cluster.nodes, plan.fullest, &client::NodeEntry::id);
    if (plan.load_before < plan.load_after * gain_worth_a_finding || fullest == cluster.nodes.end()) continue;
    report.findings.push_back(
        {client::Severity::note, "UNBALANCED",
         fmt::format("node {} gets {:.0f}% of its share of the data by capacity, so it fills first; run `dog cluster "
                     "reweight` to fit {:.0f}% more data",
                     client.names().text(*fullest), 100 * plan.load_before,
                     100 * (plan.load_before / plan.load_after - 1)),
         fullest->address});
  }
} catch (const CommandError&) {
  // The other findings matter more than this advice, and say why the cluster does not reply.
}

}  // namespace sd::dog
