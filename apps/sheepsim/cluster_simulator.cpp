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

runs::Run run_of(const Job& job) {
  const RunOptions& options = job.options;
  return {job.seed, options.overrides, std::string(options.bug == SimBug::count ? "" : bug_name(options.bug)),
          to_text(options.branches)};
}

std::expected<Job, std::string> job_of(const runs::SavedRun& saved) {
  const SimulatorInfo* const simulator = find_simulator(saved.simulator);
  if (!simulator)
    return std::unexpected("it is a run of the simulator \"" + saved.simulator + "\"; servicesim replays s3 and nfs");
  if (std::string why = simulator->check_words(saved.run.words); !why.empty()) return std::unexpected(why);
  const auto branches = parse_branches(saved.run.branches);
  if (!branches) return std::unexpected("branches must be STEP:SEED, with commas and rising steps");
  return Job{saved.run.seed, {simulator->id, saved.run.words, *branches}};
}

void ClusterSimulator::run(const runs::Run& first, std::uint64_t last_seed, const OnResult& each) {
  options_.overrides = first.words;
  options_.branches = *parse_branches(first.branches);
  options_.bug = first.bug.empty() ? SimBug::count : find_bug(first.bug)->id;
  run_seeds(first.seed, last_seed, options_, [&](const SeedResult& result) {
    summary_.add(result.report);
    return each(result_of(result.seed, result.report));
  });
}

runs::Words ClusterSimulator::full_words(const runs::Run& run) const {
  if (options_.simulator != SimulatorId::cluster) return run.words;
  const auto config = config_of(run.seed, run.words);
  return config ? runs::split(full_text(*config), ' ') : run.words;
}

std::vector<runs::Words> ClusterSimulator::reductions(const runs::Run& run) const {
  if (options_.simulator == SimulatorId::cluster) return cluster_reductions(run);
  if (options_.simulator == SimulatorId::protection) return protection_reductions(run);
  return switch_reductions(info_of(options_.simulator), run);
}

}  // namespace sd::sim
