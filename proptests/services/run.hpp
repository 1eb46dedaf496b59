// One seed: bursts of requests with faults, then healing and the final checks.
#pragma once
#include "proptests/services/settings.hpp"
#include "proptests/services/workload.hpp"

namespace sd::servicesim {

// Returns only if the seed passes; see Scheduler::fail.
Report run_seed(const Subject& subject, std::uint64_t seed, const Settings& settings, bool tracing);
// The settings, completed with what the seed draws. They give the same run.
Settings settings_of(const Subject& subject, std::uint64_t seed, Settings settings);
std::vector<std::string_view> goals_of(const Subject& subject);

}  // namespace sd::servicesim
