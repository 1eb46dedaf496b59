// Runs a quiet cluster through a few incidents, one at a time. With nothing else going on, the checks can be stricter
// than among random faults: who is blamed, what is reported, and how long it takes.
//
// Not checked: faults that overlap.
#pragma once
#include "sim/incidents/plan.hpp"
#include "sim/world.hpp"

namespace sd::sim::incidents {

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink = nullptr, bool remember_hashes = false);

}  // namespace sd::sim::incidents
