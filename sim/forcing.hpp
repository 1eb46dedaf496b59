// Changes a drawn configuration so that it has what the words ask for, and keeps as much of the rest as it can:
//
// 1. Drawn rows that conflict with the words go off.
// 2. A requested fault gets the parameters that a seed would draw for it.
// 3. The words are applied.
// 4. The nodes, copies and zones that no word fixes change as little as the rows need.
// 5. Drawn rows go off if the cluster no longer suits them.
#pragma once
#include "sim/request.hpp"

namespace sd::sim {

// The result may still lack something, for example if the words contradict each other; words.hpp checks that.
Config force(const Config& drawn, const Request& request, std::uint64_t seed);

// They would make a run of several simulated minutes too slow.
bool has_busy_operators(const Config& config);

}  // namespace sd::sim
