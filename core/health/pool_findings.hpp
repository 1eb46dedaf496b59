// What `dog cluster check` says about labels and pools.
#pragma once
#include <vector>

#include "core/api/node_status.hpp"
#include "core/api/protocol.hpp"
#include "core/cluster/state.hpp"
#include "core/health/vdi_tally.hpp"

namespace sd::client {

void add_pool_findings(const cluster::State& state, const NodeStatus& status, const VdiTally& tally,
                       std::vector<Finding>& findings);

// None if the cluster has only that pool, like cluster::in_pool_text.
FindingSubject pool_subject(const cluster::State& state, cluster::PoolId pool);

}  // namespace sd::client
