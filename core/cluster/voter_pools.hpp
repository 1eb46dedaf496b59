// Pools that fail separately still share the cluster log. If the nodes of one hold half of the votes, its outage stops
// the pools that have none of these nodes.
#pragma once
#include <vector>

#include "core/cluster/state.hpp"
#include "core/cluster/voters.hpp"

namespace sd::cluster {

// For each pool whose outage would leave another pool whole.
std::map<PoolId, PoolStake> pool_stakes(const State& state);

}  // namespace sd::cluster
