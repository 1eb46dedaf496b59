#include "proptests/services/service_simulator.hpp"

#include <algorithm>

#include "apps/sim_runs/words.hpp"
#include "proptests/services/faults.hpp"
#include "proptests/services/run.hpp"

namespace sd::servicesim {

// A batch reports only at its end, and only the sum of the hashes of the seeds that passed. So the batches are short.
void ServiceSimulator::run(const runs::Run& first, std::uint64_t last_seed, const OnResult& each) {
  constexpr std::uint64_t most_seeds_per_job = 16;
  Batch batch{.jobs = jobs_, .settings = *parse_settings(first.words), .quiet = true};
  for (batch.first = first.seed; batch.first <= last_seed; batch.first = batch.last + 1) {
    const std::uint64_t size = std::clamp<std::uint64_t>((batch.first - first.seed) / 4, 1, most_seeds_per_job * jobs_);
    batch.last = std::min(last_seed, batch.first + size - 1);
    const BatchResult results = run_batch(subject_, batch);
    count(batch, results);
    for (std::uint64_t seed = batch.first; seed <= batch.last; ++seed) {
      runs::Result result{.seed = seed};
      if (size == 1) result.hash = results.hash;
      if (const auto failure = results.failed.find(seed); failure != results.failed.end()) result = failure->second;
      if (result.hash) result.figures = fmt::format("trace hash {:016x}", *result.hash);
      if (!each(result)) return;
    }
  }
}

runs::Words ServiceSimulator::full_words(const runs::Run& run) const {
  return to_words(settings_of(subject_, run.seed, *parse_settings(run.words)));
}

std::vector<runs::Words> ServiceSimulator::reductions(const runs::Run& run) const {
  std::vector<runs::Words> smaller;
  runs::add_shorter_lists(run.words, "faults", smaller);
  for (const char* key : {"bursts", "nodes"}) runs::add_smaller_number(run.words, key, 1, smaller);
  return smaller;
}

void ServiceSimulator::count(const Batch& batch, const BatchResult& result) {
  faults_.add_seeds(batch.last - batch.first + 1 - result.failed.size());
  for (const auto& [goal, seeds] : result.seeds_reaching) {
    const std::string word = Faults::word_for(goal);
    if (goal == "upgrade" || std::ranges::count(Faults::words(), word) > 0) faults_.add_strikes(word, seeds);
  }
}

int ServiceSimulator::summarize(const runs::Words& words) const {
  return faults_.print(parse_settings(words)->faults.value_or(runs::Words{})) ? 0 : 1;
}

}  // namespace sd::servicesim
