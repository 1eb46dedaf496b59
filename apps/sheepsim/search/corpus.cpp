#include "corpus.hpp"

#include <algorithm>
#include <cmath>
#include <set>

namespace sd::sim {

void Corpus::add(const SeedResult& passed) {
  const auto job = std::make_shared<const Job>(Job{passed.seed, passed.options});
  const std::uint64_t steps = passed.report.steps + 1;
  for (const coverage::Hit& hit : passed.hits) {
    Point& point = points_[hit.point];
    ++point.runs;
    if (!point.job || 2 * steps < point.steps) point = {job, steps, hit.count, point.runs};
  }
}

// A branch reaches the points of its beginning again, so a point loses weight each time that it is chosen.
std::optional<Corpus::Choice> Corpus::choose(Random& random) const {
  const auto weight_of = [&](std::uint32_t index) -> std::uint64_t {
    const Point& point = points_[index];
    if (!point.job) return 0;
    const double runs = point.runs;
    const double kind = coverage::is_pair(index) ? 1 : 8;  // one rare probe makes dozens of rare pairs
    // A run with hundreds of new points has mostly met one new feature.
    const double sharing = std::sqrt(static_cast<double>(point.job.use_count()));
    return 1 + static_cast<std::uint64_t>(1e13 * kind / (runs * runs * sharing * static_cast<double>(point.steps)));
  };
  std::vector<std::uint64_t> sums(points_.size());
  std::uint64_t sum = 0;
  for (std::uint32_t index = 0; index < points_.size(); ++index) sums[index] = sum += weight_of(index);
  if (sum == 0) return std::nullopt;
  const auto index = static_cast<std::uint32_t>(std::ranges::upper_bound(sums, random.below(sum)) - sums.begin());
  return Choice{*points_[index].job, {index, points_[index].count}};
}

std::vector<Job> Corpus::runs() const {
  std::set<const Job*> seen;
  std::vector<Job> jobs;
  for (const Point& point : points_)
    if (point.job && seen.insert(point.job.get()).second) jobs.push_back(*point.job);
  return jobs;
}

std::size_t Corpus::points_reached() const {
  return static_cast<std::size_t>(std::ranges::count_if(points_, [](const Point& point) { return point.runs > 0; }));
}

}  // namespace sd::sim
