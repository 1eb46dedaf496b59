#include "changed_runs.hpp"

#include <algorithm>
#include <cmath>

namespace sd::sim {

namespace changes {

constexpr std::size_t most_runs = 64;  // that are kept of one simulator
constexpr double least_cpu_s = 1e-3;

template <typename T>
const T& draw(const std::vector<T>& all, Random& random, const auto& weight_of) {
  constexpr std::uint64_t steps = std::uint64_t{1} << 40;
  std::vector<double> sums;
  double sum = 0;
  for (const T& each : all) sums.push_back(sum += weight_of(each));
  const double drawn = sum * static_cast<double>(random.below(steps)) / steps;
  return all[static_cast<std::size_t>(std::ranges::lower_bound(sums, drawn) - sums.begin())];
}

}  // namespace changes

void ChangedRuns::Tally::add(double cpu_s, bool has_changed) {
  cpu_s = std::max(cpu_s, changes::least_cpu_s);
  ++compared;
  compared_s += cpu_s;
  changed += has_changed ? 1 : 0;
  changed_s += has_changed ? cpu_s : 0;
}

void ChangedRuns::add(const SeedResult& passed, bool has_changed) {
  Lane& lane = lanes_[passed.options.simulator];
  all_.add(passed.cpu_s, has_changed);
  lane.tally.add(passed.cpu_s, has_changed);
  for (const coverage::Hit& hit : passed.hits) {
    ++points_[hit.point].compared;
    points_[hit.point].changed += has_changed ? 1 : 0;
  }
  if (has_changed && lane.changed.size() < changes::most_runs) lane.changed.push_back(passed);
}

double ChangedRuns::share(SimulatorId simulator) const {
  const auto lane = lanes_.find(simulator);
  return lane == lanes_.end() ? 0 : lane->second.tally.share();
}

// Every changed run has passed a single difference, but a run can pass it and stay the same.
double ChangedRuns::suspicion_of(std::uint32_t point) const {
  const double changed = points_[point].changed;
  const double kind = coverage::is_pair(point) ? 1 : 8;  // one rare probe makes dozens of rare pairs
  return kind * std::pow(changed / all_.changed, 4) * std::pow(changed / points_[point].compared, 2);
}

// Each run gets about the same CPU time.
Corpus::Choice ChangedRuns::choose(SimulatorId simulator, Random& random) const {
  const SeedResult& run = changes::draw(lanes_.at(simulator).changed, random, [](const SeedResult& each) {
    return 1 / std::max(each.cpu_s, changes::least_cpu_s);
  });
  const Job job{run.seed, run.options};
  if (run.hits.empty()) return {job, {.count = 1}};
  return {job, changes::draw(run.hits, random, [&](const coverage::Hit& hit) { return suspicion_of(hit.point); })};
}

}  // namespace sd::sim
