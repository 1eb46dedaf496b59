// Chooses, from the runs of a long search, those with which a short one should begin.
//
// A mistake can be at any point of coverage.hpp, and a run that reaches it only sometimes shows it. So each visit to a
// point has a value, which falls with the number of earlier visits. The selection repeatedly takes the run with the
// highest value per CPU second. It knows nothing of planted bugs.
#pragma once
#include <map>

#include "starting_corpus.hpp"

namespace sd::sim {

class Selection {
 public:
  void add(const SeedResult& passed);
  // The runs of each simulator, with the best first.
  [[nodiscard]] std::vector<StartingRun> runs() const;

 private:
  struct Visit {
    std::uint32_t point : 28;
    std::uint32_t doublings : 4;  // of the number of times that the run has reached it
  };
  struct Candidate {
    StartingRun run;
    double cpu_s = 0;
    std::vector<Visit> visits{};  // without the points that were common by then
  };
  struct Lane {
    std::vector<Candidate> candidates{};
    std::size_t visits = 0;  // of all candidates
    std::uint32_t runs = 0;
    std::vector<std::uint32_t> runs_at = std::vector<std::uint32_t>(coverage::points());

    [[nodiscard]] bool is_common(std::uint32_t point) const;
  };
  class Values;

  // Positions of the best candidates, as many as fit both limits.
  [[nodiscard]] std::vector<std::size_t> best_of(const Lane& lane, std::size_t most, double cpu_s) const;
  void drop_worst(Lane& lane) const;

  std::map<SimulatorId, Lane> lanes_;
  double cpu_s_ = 0;
};

}  // namespace sd::sim
