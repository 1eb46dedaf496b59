#include "apps/dog/cluster/pools.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/cluster/domains.hpp"

namespace sd::dog {

CLI::Option* add_pool_option(CLI::App* command, std::string& pool, const std::string& help) {
  return command->add_option("--pool", pool, help)->type_name("POOL");
}

std::vector<client::PoolEntry> pools_of(Client& client) {
  if (client.report<client::UpgradeReport>(client::UpgradeStatus{}).level < pools_level)
    return {client::default_pool_of(cluster_report(client))};
  auto report = client.report<client::PoolReport>(client::PoolList{});
  if (report.pools.empty()) throw client.invalid_reply();
  return std::move(report.pools);
}

client::PoolEntry pool_named(Client& client, const std::string& name) {
  std::vector<std::string> names;
  for (client::PoolEntry& pool : pools_of(client)) {
    if (pool.name == name) return std::move(pool);
    names.push_back(pool.name);
  }
  throw CommandError(exit_code::missing, fmt::format("no pool is named '{}'; the cluster has {} (see `dog pool list`)",
                                                     name, fmt::join(names, ", ")));
}

void expect_pools_level(Client& client) {
  const auto upgrade = client.report<client::UpgradeReport>(client::UpgradeStatus{});
  if ((cluster_report(client).formatted ? upgrade.level : upgrade.possible) < pools_level)
    throw CommandError(exit_code::failed,
                       "pools need format level 4: upgrade all nodes, then run `dog upgrade finalize`");
}

bool has_node(const client::PoolEntry& pool, NodeId node) {
  return std::ranges::count(pool.nodes, node, &client::PoolNode::id) > 0;
}

std::size_t domains_up(const client::PoolEntry& pool, NodeId without) {
  std::set<std::string_view> domains;
  for (const client::PoolNode& node : pool.nodes)
    if (node.up && node.id != without) domains.insert(node.domain);
  return domains.size();
}

std::string domains_text(const client::PoolEntry& pool, std::size_t count) {
  return cluster::domains_text({.domain = pool.domain}, count);
}

client::NodeSpaces node_spaces(const Options& options, const client::ClusterReport& cluster) {
  client::NodeSpaces spaces;
  for (const auto& [node, report] : ask_all_nodes<client::NodeReport>(options, cluster, client::NodeDetail{}))
    if (report) spaces[node.id] = client::node_space(*report);
  return spaces;
}

}  // namespace sd::dog
