// Runs new seeds for a given time and saves each failure.
#pragma once
#include <chrono>

#include "apps/sim_runs/simulator.hpp"

namespace sd::runs {

// A positive whole number of seconds, or one with the unit s, m, h or d.
std::optional<std::chrono::seconds> parse_soak_time(std::string_view text);
// What is wrong with such a time; empty if nothing.
std::string check_soak_time(const std::string& text);

// Far above the seeds that tests and people choose.
std::uint64_t random_first_seed();

// The directory defaults to soak-failures. Returns the exit code of the first failure, or that of the summary.
int soak(Simulator& simulator, const Run& first, std::chrono::seconds length, std::string directory,
         bool stop_at_failure);

}  // namespace sd::runs
