// Runs new seeds for a given time and keeps each failure as a regression file.
#pragma once
#include <chrono>
#include <optional>
#include <string>

#include "child.hpp"

namespace sd::sim {

// A positive whole number of seconds, or one with the unit s, m, h or d.
std::optional<std::chrono::seconds> parse_soak_time(std::string_view text);

// Starts at `first`, or at a random seed. Returns the exit code of the first failure, or 0.
int soak(std::chrono::seconds length, std::optional<std::uint64_t> first, const std::string& directory,
         const BatchOptions& options, bool stop_at_failure);

}  // namespace sd::sim
