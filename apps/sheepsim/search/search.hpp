// The guided search decides what to run next: a new seed, or a variant of a run that has reached something rare.
//
// Each simulator has a lane with a share of the CPU time. With one process, the runs of a lane depend only on the first
// seed and the build; the speed of the machine decides only how far it gets.
#pragma once
#include <deque>

#include "corpus.hpp"

namespace sd::sim {

struct SearchOptions {
  std::uint64_t first_seed = 1;
  std::optional<SimulatorId> only{};
  bool guided = true;  // false: only new seeds
  SimBug bug = SimBug::count;
  unsigned seconds_per_seed = RunOptions{}.seconds_per_seed;
};

class Search {
 public:
  struct Lane {
    const SimulatorInfo* simulator;
    Random random;
    Corpus corpus{};
    std::deque<Job> stored{};  // from an earlier search, and not yet run again
    std::uint64_t seeds = 0, runs = 0;
    double cpu_s = 0;
  };

  explicit Search(const SearchOptions& options);

  // A run of an earlier corpus. False if the search does not use its simulator.
  bool resume(const Job& job);
  Job next();
  void on_result(const SeedResult& result);

  double cpu_s() const;
  const std::vector<Lane>& lanes() const { return lanes_; }

 private:
  Lane* lane_of(SimulatorId simulator);
  Job next_of(Lane& lane) const;

  SearchOptions options_;
  std::vector<Lane> lanes_;
};

}  // namespace sd::sim
