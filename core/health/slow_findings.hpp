// The findings about slow and flapping nodes. The log uses the same texts.
#pragma once
#include <string>
#include <vector>

#include "core/api/node_status.hpp"
#include "core/api/protocol.hpp"

namespace sd::client {

// `replica` is a member that `observer` has measured as slow.
std::string describe_slow(const cluster::State& state, NodeId observer, const ReplicaLatency& replica);
// `node` has measured this latency on all its remote replicas.
std::string describe_slow_link(const cluster::State& state, NodeId node, Time latency);
std::string describe_sidelined(const cluster::State& state, const cluster::Member& member);

void add_slow_findings(const cluster::State& state, const NodeStatus& status, std::vector<Finding>& findings);
// Only the owners that use a slow node know of it, so this finding counts whichever node reports it.
inline bool is_about_a_peer(const Finding& finding) { return finding.code == "NODE_SLOW"; }

}  // namespace sd::client
