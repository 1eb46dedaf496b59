#include "core/cluster/voter_pools.hpp"

#include <algorithm>

#include "core/cluster/domains.hpp"

namespace sd::cluster {

std::map<PoolId, PoolStake> pool_stakes(const State& state) {
  std::map<PoolId, PoolStake> stakes;
  if (state.pools.size() == 1) return stakes;
  for (const auto& [id, pool] : state.pools)
    for (const auto& [node, member] : state.members)
      if (!member.draining && is_in_pool(pool, member)) stakes[id].nodes.push_back(node);
  for (auto& [id, stake] : stakes)
    for (const auto& [other_id, other] : stakes)
      if (std::ranges::none_of(other.nodes, [&own = stake](NodeId node) { return own.has(node); }))
        stake.bystanders += other.nodes.size();
  std::erase_if(stakes, [](const auto& each) { return each.second.bystanders == 0; });
  return stakes;
}

}  // namespace sd::cluster
