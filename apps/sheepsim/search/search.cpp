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

Job of(Corpus::Choice chosen, Random& random) {
  switch (random.below(4)) {
    case 0: return rerun(std::move(chosen.job), random);
    case 1: return neighbour(std::move(chosen.job), random);
    default: return branch(std::move(chosen.job), chosen.hit, random);
  }
}

}  // namespace variants

Search::Search(const SearchOptions& options) : options_(options) {
  for (const SimulatorInfo& simulator : simulators())
    if (options.only.value_or(simulator.id) == simulator.id) lanes_.push_back({&simulator, Random(options.first_seed)});
  for (const StartingRun& run : options.start)
    if (Lane* const lane = lane_of(run.job.options.simulator)) lane->start.push_back(&run);
}

Search::Lane* Search::lane_of(SimulatorId simulator) {
  const auto found = std::ranges::find(lanes_, &info_of(simulator), &Lane::simulator);
  return found == lanes_.end() ? nullptr : &*found;
}

bool Search::resume(const Job& job) {
  Lane* const lane = lane_of(job.options.simulator);
  if (!lane) return false;
  lane->start.clear();
  lane->stored.push_back(job);
  return true;
}

Search::Task Search::next() {
  const auto share_used = [](const Lane& lane) {
    return (lane.cpu_s - lane.following_s) / lane.simulator->search_percent;
  };
  auto following = follow_change();
  Task task = following ? std::move(*following) : next_of(*std::ranges::min_element(lanes_, {}, share_used));
  task.job.options.bug = options_.bug;
  task.job.options.seconds_per_seed = options_.seconds_per_seed;
  return task;
}

// The more runs have changed, the less each one says. From one half on, as after most commits, they say nothing.
std::optional<Search::Task> Search::follow_change() {
  Lane* chosen = nullptr;
  double following_s = 0;
  for (Lane& lane : lanes_) {
    following_s += lane.following_s;
    if (changed_.share(lane.simulator->id) > 0 && (!chosen || lane.following_s < chosen->following_s)) chosen = &lane;
  }
  const double ordinary_s = cpu_s() - following_s;
  if (!chosen || following_s >= (1 - 2 * changed_.share()) * ordinary_s) return std::nullopt;
  // Where most runs change, further ones do too, and they differ more than variants.
  const SimulatorId simulator = chosen->simulator->id;
  Random& random = chosen->random;
  const bool varies = static_cast<double>(random.below(100)) >= 75 * changed_.share(simulator);
  Task task = varies ? Task{variants::of(changed_.choose(simulator, random), random)} : next_of(*chosen);
  task.follows_change = true;
  return task;
}

Search::Task Search::next_of(Lane& lane) const {
  if (!lane.start.empty()) {
    const StartingRun* const run = lane.start.front();
    lane.start.pop_front();
    return {run->job, run->hash};
  }
  Random& random = lane.random;
  if (!lane.stored.empty() && random.below(2) == 0) {
    std::swap(lane.stored.back(), lane.stored[random.below(lane.stored.size())]);
    Task task{std::move(lane.stored.back())};
    lane.stored.pop_back();
    return task;
  }
  // The share of variants approaches one half.
  const bool varies = options_.guided && random.below(2 * (lane.seeds + variants::warm_up_seeds)) < lane.seeds;
  auto chosen = varies ? lane.corpus.choose(random) : std::nullopt;
  if (!chosen) return {{options_.first_seed + lane.seeds++, {.simulator = lane.simulator->id}}};
  return {variants::of(std::move(*chosen), random)};
}

void Search::on_result(const Task& task, const SeedResult& result) {
  Lane& lane = *lane_of(result.options.simulator);
  ++lane.runs;
  lane.cpu_s += result.cpu_s;
  if (task.follows_change) lane.following_s += result.cpu_s;
  if (result.report.outcome != Outcome::ok) return;
  lane.corpus.add(result);
  if (task.earlier_hash) changed_.add(result, *task.earlier_hash != result.report.hash);
}

double Search::cpu_s() const {
  double sum = 0;
  for (const Lane& lane : lanes_) sum += lane.cpu_s;
  return sum;
}

}  // namespace sd::sim
