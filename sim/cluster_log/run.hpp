// Runs only the cluster's replicated state: random commands of all features, some late and some twice. With a mirror
// there are two clusters. See docs/design/simulation.md.
//
// Not checked: Raft, whether nodes propose the right commands, and levels below 5.
#pragma once
#include "sim/cluster_log/plan.hpp"
#include "sim/world.hpp"

namespace sd::sim::cluster_log {

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink = nullptr, bool remember_hashes = false);

}  // namespace sd::sim::cluster_log
