// The runs of one simulator that are worth varying: for each point of coverage.hpp, a short run that reaches it.
#pragma once
#include <memory>

#include "apps/sheepsim/job.hpp"
#include "core/base/random.hpp"

namespace sd::sim {

class Corpus {
 public:
  struct Choice {
    Job job;
    coverage::Hit hit;  // of that run
  };

  void add(const SeedResult& passed);
  // Prefers the points that few runs have reached, and short runs. Nothing while the corpus is empty.
  std::optional<Choice> choose(Random& random) const;

  std::vector<Job> runs() const;
  std::size_t points_reached() const;

 private:
  struct Point {
    std::shared_ptr<const Job> job;
    std::uint64_t steps = 0;  // of that run
    std::uint32_t count = 0;  // likewise
    std::uint32_t runs = 0;   // that have reached it
  };

  std::vector<Point> points_ = std::vector<Point>(coverage::points());
};

}  // namespace sd::sim
