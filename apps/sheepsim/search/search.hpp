// The guided search decides what to run next. After its starting corpus, that is a new seed, or a variant of a run that
// has reached something rare. If only some runs of that corpus have changed, up to half of the time follows those.
//
// Each simulator has a lane with a share of the CPU time. With one process and no changed runs, the runs of a lane
// depend only on the first seed, the corpus and the build; the speed of the machine decides only how far it gets.
#pragma once
#include <deque>

#include "changed_runs.hpp"
#include "corpus.hpp"
#include "starting_corpus.hpp"

namespace sd::sim {

struct SearchOptions {
  std::uint64_t first_seed = 1;
  std::optional<SimulatorId> only{};
  bool guided = true;  // false: only new seeds
  SimBug bug = SimBug::count;
  unsigned seconds_per_seed = RunOptions{}.seconds_per_seed;
  std::span<const StartingRun> start{};
};

class Search {
 public:
  struct Task {
    Job job;
    std::optional<std::uint64_t> earlier_hash{};  // of a run of the starting corpus
    bool follows_change = false;
  };
  struct Lane {
    const SimulatorInfo* simulator;
    Random random;
    Corpus corpus{};
    std::deque<const StartingRun*> start{};  // not yet run
    std::deque<Job> stored{};                // from an earlier search, and not yet run again
    std::uint64_t seeds = 0, runs = 0;
    double cpu_s = 0;
    double following_s = 0;  // the part of that which has followed changed runs, beyond the lane's share
  };

  explicit Search(const SearchOptions& options);

  // A run of an earlier corpus, which replaces the starting corpus of its simulator. False if the search does not use
  // that simulator.
  bool resume(const Job& job);
  Task next();
  void on_result(const Task& task, const SeedResult& result);

  double cpu_s() const;
  const std::vector<Lane>& lanes() const { return lanes_; }
  const ChangedRuns& changed_runs() const { return changed_; }

 private:
  Lane* lane_of(SimulatorId simulator);
  Task next_of(Lane& lane) const;
  std::optional<Task> follow_change();

  SearchOptions options_;
  std::vector<Lane> lanes_;
  ChangedRuns changed_;
};

}  // namespace sd::sim
