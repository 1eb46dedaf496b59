#include "cluster_simulator.hpp"

#include <fmt/format.h>

#include "apps/sim_runs/words.hpp"
#include "shrink.hpp"
#include "sim/checkers/checker_name.hpp"
#include "sim/words.hpp"

namespace sd::sim {

runs::Result result_of(std::uint64_t seed, const Report& r) {
  runs::Result result{seed, std::string(to_string(r.outcome)), static_cast<int>(r.outcome), r.what, checker_of(r.what)};
  if (r.hash == 0) return result;
  result.hash = r.hash;
  result.figures = fmt::format("trace hash {:016x}", r.hash);
  if (r.outcome == Outcome::assertion) return result;
  result.figures += fmt::format(
      ", {} steps, {:.1f} s simulated, {} operations ({} errors), {} sectors checked, {} faults, {} restarts", r.steps,
      static_cast<double>(r.simulated) / 1e9, r.operations, r.errors, r.checked_sectors, r.faults, r.restarts);
  if (r.inconclusive > 0) result.figures += fmt::format(", {} sectors undecided", r.inconclusive);
  return result;
}

void ClusterSimulator::run(const runs::Run& first, std::uint64_t last_seed, const OnResult& each) {
  options_.overrides = first.words;
  options_.bug = first.bug.empty() ? SimBug::count : find_bug(first.bug)->id;
  run_seeds(first.seed, last_seed, options_, [&](const SeedResult& result) {
    summary_.add(result.report);
    return each(result_of(result.seed, result.report));
  });
}

runs::Words ClusterSimulator::full_words(const runs::Run& run) const {
  if (options_.protection || options_.disasters) return run.words;
  const auto config = config_of(run.seed, run.words);
  return config ? runs::split(full_text(*config), ' ') : run.words;
}

std::vector<runs::Words> ClusterSimulator::reductions(const runs::Run& run) const {
  if (options_.disasters) return disaster_reductions(run);
  return options_.protection ? protection_reductions(run) : cluster_reductions(run);
}

}  // namespace sd::sim
