#include "selection.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <queue>

namespace sd::sim {

namespace selecting {

constexpr double length_s = 150;                // of the selection; each simulator gets its share
constexpr std::size_t most_runs = 400;          // of one simulator in the selection
constexpr std::size_t most_visits = 40U << 20;  // of one simulator's candidates
// Another simulator's checkers may not see a mistake, so only the visits of a short search with it are counted.
constexpr double elsewhere_s = 15;

}  // namespace selecting

// What further visits are worth in one lane.
class Selection::Values {
 public:
  Values(const Selection& selection, const Lane& lane) : points_(coverage::points()) {
    for (std::uint32_t index = 0; index < points_.size(); ++index) {
      Point& point = points_[index];
      // Any selection reaches the common points. One rare probe makes dozens of rare pairs.
      point.weight = lane.is_common(index) ? 0 : coverage::is_pair(index) ? 0.125F : 1;
      for (const auto& [id, other] : selection.lanes_)
        if (&other != &lane)
          point.visits += static_cast<float>(other.runs_at[index] * selecting::elsewhere_s /
                                             std::max(selection.cpu_s_, selecting::elsewhere_s));
    }
  }

  [[nodiscard]] double per_second(const Candidate& candidate) const {
    double sum = 0;
    for (const Visit visit : candidate.visits) {
      const Point& point = points_[visit.point];
      sum += point.weight * (chance_to_miss(point.visits) - chance_to_miss(point.visits + size_of(visit)));
    }
    return sum / candidate.cpu_s;
  }

  void take(const Candidate& candidate) {
    for (const Visit visit : candidate.visits) points_[visit.point].visits += size_of(visit);
  }

 private:
  struct Point {
    float weight = 0, visits = 0;
  };

  // The first visit shows a mistake in about a fifth of the cases, and some mistakes need very many.
  static float chance_to_miss(float visits) { return std::sqrt(2 / (2 + visits)); }
  // Repetitions within a run meet similar states.
  static float size_of(Visit visit) { return 1 + static_cast<float>(visit.doublings) / 3; }

  std::vector<Point> points_;
};

bool Selection::Lane::is_common(std::uint32_t point) const { return runs >= 64 && runs_at[point] > runs / 2; }

void Selection::add(const SeedResult& passed) {
  Lane& lane = lanes_[passed.options.simulator];
  Candidate candidate{{{passed.seed, passed.options}, passed.report.hash}, std::max(passed.cpu_s, 1e-3)};
  ++lane.runs;
  cpu_s_ += passed.cpu_s;
  for (const coverage::Hit& hit : passed.hits) {
    ++lane.runs_at[hit.point];
    const auto doublings = static_cast<std::uint32_t>(std::bit_width(std::min(hit.count, 256U) / 2));
    if (!lane.is_common(hit.point)) candidate.visits.push_back({hit.point, doublings});
  }
  candidate.visits.shrink_to_fit();
  lane.visits += candidate.visits.size();
  lane.candidates.push_back(std::move(candidate));
  if (lane.visits > selecting::most_visits) drop_worst(lane);
}

void Selection::drop_worst(Lane& lane) const {
  std::vector<Candidate> kept;
  for (const std::size_t position :
       best_of(lane, std::min(lane.candidates.size() / 2, 4 * selecting::most_runs), cpu_s_))
    kept.push_back(std::move(lane.candidates[position]));
  lane.candidates = std::move(kept);
  lane.visits = 0;
  for (const Candidate& candidate : lane.candidates) lane.visits += candidate.visits.size();
}

// Values only fall, so a candidate's last value bounds its current one, and most need no new computation.
std::vector<std::size_t> Selection::best_of(const Lane& lane, std::size_t most, double cpu_s) const {
  Values values(*this, lane);
  std::priority_queue<std::pair<double, std::size_t>> queue;
  for (std::size_t position = 0; position < lane.candidates.size(); ++position)
    queue.emplace(values.per_second(lane.candidates[position]), position);
  std::vector<std::size_t> best;
  while (!queue.empty() && best.size() < most && cpu_s > 0) {
    const std::size_t position = queue.top().second;
    queue.pop();
    const Candidate& candidate = lane.candidates[position];
    if (const double value = values.per_second(candidate); !queue.empty() && value < queue.top().first) {
      queue.emplace(value, position);
      continue;
    }
    values.take(candidate);
    best.push_back(position);
    cpu_s -= candidate.cpu_s;
  }
  return best;
}

std::vector<StartingRun> Selection::runs() const {
  std::vector<StartingRun> best;
  for (const auto& [id, lane] : lanes_)
    for (const std::size_t position :
         best_of(lane, selecting::most_runs, selecting::length_s * info_of(id).search_percent / 100))
      best.push_back(lane.candidates[position].run);
  return best;
}

}  // namespace sd::sim
