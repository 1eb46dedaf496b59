#include "core/services/monitor/pool_status.hpp"

#include <algorithm>
#include <set>
#include <string_view>

namespace sd::monitor {

std::vector<PoolStatus> pool_statuses(const Look& look) {
  std::vector<PoolStatus> all;
  if (!look.pools) return all;
  client::NodeSpaces spaces;
  for (const Look::Node& node : look.nodes)
    if (node.report) spaces[node.entry.id] = client::node_space(*node.report);
  for (const client::PoolEntry& pool : *look.pools) {
    std::set<std::string_view> domains, up;
    std::size_t counted = 0;
    for (const client::PoolNode& node : pool.nodes) {
      domains.insert(node.domain);
      if (!spaces.contains(node.id)) continue;
      ++counted;
      if (node.has_share) up.insert(node.domain);
    }
    all.push_back({pool, client::pool_space(pool, spaces, redundancy_of(pool.copies, pool.policy)), counted,
                   domains.size(), up.size()});
  }
  return all;
}

PoolUsage pool_usage(const Look& look) {
  PoolUsage usage;
  if (!look.pools || look.surveyed_ms == 0) return usage;
  const client::UsageSurvey& survey = look.space.survey;
  std::set<std::string_view> unknown;
  std::uint64_t sum = 0;
  for (const client::VdiEntry& vdi : look.disks) {
    const client::VdiSpace space = look.space.of(vdi);
    sum += space.used;
    if (const auto* in = look.details_of(vdi); in && !space.complete)
      unknown.insert({in->pool, in->next_pool, in->shared_pool});
  }
  for (const client::PoolEntry& pool : *look.pools) {
    if (unknown.contains(pool.name)) continue;
    const auto at = survey.pools.find(pool.id);
    usage[pool.name] = look.pools->size() == 1 ? sum : at == survey.pools.end() ? 0 : at->second.used;
  }
  return usage;
}

}  // namespace sd::monitor
