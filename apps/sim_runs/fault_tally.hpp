// In how many seeds of a batch each fault struck. A fault that was only enabled has tested nothing.
#pragma once
#include <map>

#include "apps/sim_runs/saved_run.hpp"

namespace sd::runs {

class FaultTally {
 public:
  void add_seeds(std::uint64_t count) { seeds_ += count; }
  void add_strikes(std::string_view fault, std::uint64_t seeds) {
    if (seeds > 0) struck_[std::string(fault)] += seeds;
  }
  std::uint64_t seeds() const { return seeds_; }

  // False if one of the `forced` faults never struck in a batch of 20 seeds or more.
  bool print(const Words& forced) const;

 private:
  std::uint64_t seeds_ = 0;
  std::map<std::string, std::uint64_t> struck_;
};

}  // namespace sd::runs
