// The health of a cluster, in words: `dog cluster check`.
#pragma once
#include <optional>
#include <span>
#include <string>

#include "core/api/node_status.hpp"
#include "core/api/protocol.hpp"
#include "core/cluster/state.hpp"
#include "core/health/vdi_tally.hpp"

namespace sd::client {

// What is wrong with the cluster as this node sees it; the gravest first. `gone`: nodes where nobody listens any more.
CheckReport check_cluster(const cluster::State& state, const NodeStatus& status, std::span<const NodeId> gone,
                          const VdiTally& tally);
inline CheckReport check_cluster(const cluster::State& state, const NodeStatus& status,
                                 std::span<const NodeId> gone = {}) {
  return check_cluster(state, status, gone, tally_at_once(state));
}

// What a node has answered to ClusterCheck.
struct NodeFindings {
  std::string address;
  std::optional<CheckReport> report;  // none: it does not answer
  std::string text = address;         // how messages name the node
};
// What one node says of the cluster and itself, and each of the others of itself alone; the gravest first.
CheckReport join_findings(CheckReport first, std::span<const NodeFindings> others);

}  // namespace sd::client
