#include "apps/sim_runs/fault_tally.hpp"

#include <fmt/ranges.h>

namespace sd::runs {

bool FaultTally::print(const Words& forced) const {
  constexpr std::uint64_t large_batch = 20;
  Words counts, missing;
  for (const auto& [fault, seeds] : struck_) counts.push_back(fmt::format("{} {}", fault, seeds));
  for (const std::string& fault : forced)
    if (!struck_.contains(fault)) missing.push_back(fault);
  if (counts.empty()) counts.emplace_back("none");
  fmt::print("seeds in which each fault struck: {}\n", fmt::join(counts, ", "));
  if (!missing.empty()) fmt::print("forced, but never struck: {}\n", fmt::join(missing, ", "));
  return missing.empty() || seeds_ < large_batch;
}

}  // namespace sd::runs
