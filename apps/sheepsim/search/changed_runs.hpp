// Finds out where the code differs from the build that wrote the starting corpus.
//
// A run whose trace hash is still the same has met no difference. The points that mostly the other runs reach are near
// one, and the search branches there.
#pragma once
#include <map>

#include "corpus.hpp"

namespace sd::sim {

class ChangedRuns {
 public:
  void add(const SeedResult& passed, bool has_changed);

  // The part of the CPU time of the compared runs that changed ones took: of all simulators, or of one.
  [[nodiscard]] double share() const { return all_.share(); }
  [[nodiscard]] double share(SimulatorId simulator) const;
  [[nodiscard]] std::uint32_t compared() const { return all_.compared; }
  [[nodiscard]] std::uint32_t changed() const { return all_.changed; }

  // Some run of this simulator must have changed.
  Corpus::Choice choose(SimulatorId simulator, Random& random) const;

 private:
  struct Tally {
    std::uint32_t compared = 0, changed = 0;
    double compared_s = 0, changed_s = 0;

    void add(double cpu_s, bool has_changed);
    [[nodiscard]] double share() const { return changed == 0 ? 0 : changed_s / compared_s; }
  };
  struct Lane {
    Tally tally{};
    std::vector<SeedResult> changed{};  // the first ones
  };
  struct Point {
    std::uint32_t compared = 0, changed = 0;  // runs that have reached it
  };

  [[nodiscard]] double suspicion_of(std::uint32_t point) const;

  Tally all_;
  std::map<SimulatorId, Lane> lanes_;
  std::vector<Point> points_ = std::vector<Point>(coverage::points());
};

}  // namespace sd::sim
