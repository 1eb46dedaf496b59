// One seed: bursts of requests with faults, then healing and the final checks.
#pragma once
#include "proptests/services/workload.hpp"

namespace sd::servicesim {

// Returns only if the seed passes; see Scheduler::fail.
Report run_seed(const Subject& subject, std::uint64_t seed, bool tracing);
std::vector<std::string_view> goals_of(const Subject& subject);

}  // namespace sd::servicesim
