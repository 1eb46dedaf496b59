#include "search.hpp"

#include <algorithm>

#include "apps/sim_runs/words.hpp"

namespace sd::sim {

namespace variants {

constexpr std::size_t most_branches = 16;
// Until a lane has run this many seeds, a rare point mostly means a common feature that is yet to be drawn again.
constexpr std::uint64_t warm_up_seeds = 1000;

// The same configuration with other timing and other faults.
Job rerun(Job job, Random& random) {
  job.options.branches = {{1, random.next()}};
  return job;
}

// The same run up to a step that reaches the point.
Job branch(Job job, coverage::Hit hit, Random& random) {
  if (job.options.branches.size() >= most_branches) return rerun(std::move(job), random);
  hit.count = 1 + static_cast<std::uint32_t>(random.below(hit.count));
  job.branch = {hit, random.next()};
  return job;
}

// A similar configuration. Some seed could have drawn it, so it keeps within the assumptions of the guarantees.
Job neighbour(Job job, Random& random) {
  const SimulatorInfo& simulator = info_of(job.options.simulator);
  runs::Words& words = job.options.overrides;
  if (simulator.switches) {
    const auto switches = simulator.switches(job.seed, words);
    const auto& [name, on] = switches[random.below(switches.size())];
    if (auto changed = runs::with(words, name, on ? "0" : "1"); simulator.check_words(changed).empty()) words = changed;
  } else if (words.empty()) {
    Decisions decisions(job.seed);
    decisions.reseed(random.next(), 4);
    words = runs::split(full_text(draw_config(decisions)), ' ');
  }
  return rerun(std::move(job), random);
}

}  // namespace variants

Search::Search(const SearchOptions& options) : options_(options) {
  for (const SimulatorInfo& simulator : simulators())
    if (options.only.value_or(simulator.id) == simulator.id) lanes_.push_back({&simulator, Random(options.first_seed)});
}

Search::Lane* Search::lane_of(SimulatorId simulator) {
  const auto found = std::ranges::find(lanes_, &info_of(simulator), &Lane::simulator);
  return found == lanes_.end() ? nullptr : &*found;
}

bool Search::resume(const Job& job) {
  Lane* const lane = lane_of(job.options.simulator);
  if (lane) lane->stored.push_back(job);
  return lane != nullptr;
}

Job Search::next() {
  const auto share_used = [](const Lane& lane) { return lane.cpu_s / lane.simulator->search_percent; };
  Job job = next_of(*std::ranges::min_element(lanes_, {}, share_used));
  job.options.bug = options_.bug;
  job.options.seconds_per_seed = options_.seconds_per_seed;
  return job;
}

Job Search::next_of(Lane& lane) const {
  Random& random = lane.random;
  if (!lane.stored.empty() && random.below(2) == 0) {
    std::swap(lane.stored.back(), lane.stored[random.below(lane.stored.size())]);
    Job job = std::move(lane.stored.back());
    lane.stored.pop_back();
    return job;
  }
  // The share of variants approaches one half.
  const bool varies = options_.guided && random.below(2 * (lane.seeds + variants::warm_up_seeds)) < lane.seeds;
  auto chosen = varies ? lane.corpus.choose(random) : std::nullopt;
  if (!chosen) return {options_.first_seed + lane.seeds++, {.simulator = lane.simulator->id}};
  switch (random.below(4)) {
    case 0: return variants::rerun(std::move(chosen->job), random);
    case 1: return variants::neighbour(std::move(chosen->job), random);
    default: return variants::branch(std::move(chosen->job), chosen->hit, random);
  }
}

void Search::on_result(const SeedResult& result) {
  Lane& lane = *lane_of(result.options.simulator);
  ++lane.runs;
  lane.cpu_s += result.cpu_s;
  if (result.report.outcome == Outcome::ok) lane.corpus.add(result);
}

double Search::cpu_s() const {
  double sum = 0;
  for (const Lane& lane : lanes_) sum += lane.cpu_s;
  return sum;
}

}  // namespace sd::sim
