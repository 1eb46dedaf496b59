// Runs a few replicas with their drives and shards, for a scripted owner. A model of what each replica has promised
// judges each reply. When the faults have ended, a drive that is being emptied loses all objects that can move, and
// no job stays behind. See docs/design/simulation.md.
//
// Not checked: the real owner, extent stores, strips that change their node, listings, and remains.
#pragma once
#include "sim/replicas/plan.hpp"
#include "sim/world.hpp"

namespace sd::sim::replicas {

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink = nullptr, bool remember_hashes = false);

}  // namespace sd::sim::replicas
