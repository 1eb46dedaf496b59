// How a failing run can be made smaller: fewer nodes, guests, operations, regions, features and kinds of trouble.
#pragma once
#include "apps/sim_runs/saved_run.hpp"
#include "simulators.hpp"

namespace sd::sim {

// The run's words are a full configuration.
std::vector<runs::Words> cluster_reductions(const runs::Run& run);
std::vector<runs::Words> protection_reductions(const runs::Run& run);

std::vector<runs::Words> switch_reductions(const SimulatorInfo& simulator, const runs::Run& run);

}  // namespace sd::sim
