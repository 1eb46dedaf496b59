#include "batch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "apps/sim_runs/commands.hpp"
#include "cluster_simulator.hpp"
#include "core/base/sim_probe.hpp"
#include "count_table.hpp"
#include "stopwatch.hpp"

namespace sd::sim {

namespace {

constexpr std::size_t most_printed_failures = 20;  // of one class

// How often the seeds reach rare paths. A path that none of them takes must be one that a scenario does.
class ProbeTable {
 public:
  void add(const SeedResult& result) {
    for (std::size_t i = 0; i < std::size(probes); ++i) {
      if (!result.report.probes[i]) continue;
      if (seeds_[i]++ == 0 || result.seed < first_[i]) first_[i] = result.seed;
    }
  }
  bool complete() const {
    for (std::size_t i = 0; i < std::size(probes); ++i)
      if (seeds_[i] == 0 && !is_of_scenario(i)) return false;
    return true;
  }
  void record(RecordedSeeds& recorded) const {
    for (std::size_t i = 0; i < std::size(probes); ++i)
      if (seeds_[i] != 0 && !is_of_scenario(i)) recorded.on_found(probes[i].name, first_[i]);
  }
  // False if one is missing.
  bool print() const {
    std::size_t never = 0;
    std::size_t missing = 0;
    for (std::size_t i = 0; i < std::size(probes); ++i) {
      const bool of_scenario = is_of_scenario(i);
      never += seeds_[i] == 0;
      missing += seeds_[i] == 0 && !of_scenario;
      fmt::print("{:<26} {:<19} {}\n", probes[i].name,
                 seeds_[i] != 0 ? fmt::format("{:>6}, first {:>5}", seeds_[i], first_[i])
                 : of_scenario  ? "a scenario only"
                                : "NEVER",
                 probes[i].what);
    }
    fmt::print("{} of {} probes reached, {} only by scenarios, {} never\n", std::size(probes) - never,
               std::size(probes), never - missing, missing);
    return missing == 0;
  }

 private:
  static bool is_of_scenario(std::size_t i) {
    return std::ranges::count(probes_of_scenarios, static_cast<Probe>(i)) > 0;
  }

  std::array<std::uint64_t, std::size(probes)> seeds_{};
  std::array<std::uint64_t, std::size(probes)> first_{};
};

}  // namespace

int many_seeds(std::uint64_t first, std::uint64_t last, const BatchOptions& options, bool keep_going,
               bool show_probes) {
  const auto start = RealClock::now();
  BatchSummary summary(options);
  std::uint64_t steps = 0;
  std::uint64_t simulated = 0;
  std::uint64_t operations = 0;
  std::uint64_t faults = 0;
  std::map<Outcome, std::vector<std::uint64_t>> failures;
  ProbeTable probe_table;
  CountTable count_table;
  ExcuseCounts excused{}, excused_seeds{};
  run_seeds(first, last, options, [&](const SeedResult& result) {
    summary.add(result.report);
    if (result.report.outcome == Outcome::skipped) return true;
    probe_table.add(result);
    count_table.add(result.report);
    for (std::size_t i = 0; i < excused.size(); ++i) {
      excused[i] += result.report.excuses[i];
      excused_seeds[i] += result.report.excuses[i] > 0;
    }
    steps += result.report.steps;
    simulated += result.report.simulated;
    operations += result.report.operations;
    faults += result.report.faults;
    if (result.report.outcome == Outcome::ok) return true;
    failures[result.report.outcome].push_back(result.seed);
    if (failures[result.report.outcome].size() <= most_printed_failures)
      fmt::print("seed {}: {}: {}\n", result.seed, to_string(result.report.outcome), result.report.what);
    std::fflush(stdout);
    return keep_going;
  });
  const double real = seconds_since(start);
  for (std::size_t i = 0; i < excused.size(); ++i)
    if (excused[i] > 0)
      fmt::print("excused: {}: {} errors, seeds: {}\n", excuse_names[i], excused[i], excused_seeds[i]);
  const Outcome coverage = summary.print(options.overrides);
  fmt::print(
      "{} seeds in {:.1f} s: {:.0f} seeds/min, {:.0f} steps/s, {:.0f} times real time, {} operations, {} faults\n",
      summary.counted(), real, 60.0 * static_cast<double>(summary.counted()) / real, static_cast<double>(steps) / real,
      static_cast<double>(simulated) / 1e9 / real, operations, faults);
  for (const auto& [outcome, seeds] : failures) {
    fmt::print("{} failures of {}:", seeds.size(), to_string(outcome));
    for (std::size_t i = 0; i < seeds.size() && i < 20; ++i) fmt::print(" {}", seeds[i]);
    fmt::print("\n");
  }
  const bool all_reached =
      !show_probes || (options.simulator == SimulatorId::protection ? count_table.print() : probe_table.print());
  if (!failures.empty()) return static_cast<int>(failures.begin()->first);
  return static_cast<int>(all_reached ? coverage : Outcome::liveness);
}

int reach_probes(std::uint64_t first, std::uint64_t last, const BatchOptions& options, RecordedSeeds& recorded) {
  ProbeTable table;
  Outcome outcome = Outcome::ok;
  const auto add = [&](const SeedResult& result) {
    table.add(result);
    if (result.report.outcome != Outcome::ok && result.report.outcome != Outcome::skipped) {
      outcome = result.report.outcome;
      runs::print_result(result_of(result.seed, result.report));
    }
    return !table.complete();
  };
  std::set<std::uint64_t> known;
  for (const ProbeInfo& probe : probes)
    if (const auto seed = recorded.find(probe.name)) known.insert(*seed);
  for (const std::uint64_t seed : known) run_seeds(seed, seed, options, add);
  if (!table.complete()) run_seeds(first, last, options, add);
  table.record(recorded);
  return static_cast<int>(table.print() || outcome != Outcome::ok ? outcome : Outcome::liveness);
}

int check_determinism(std::uint64_t first, std::uint64_t last, const BatchOptions& options) {
  Outcome outcome = Outcome::skipped;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const Report a = run_here(seed, options, nullptr, true);
    if (a.outcome == Outcome::skipped) {
      runs::print_result(result_of(seed, a));
      continue;
    }
    outcome = Outcome::ok;
    const Report b = run_here(seed, options, nullptr, true);
    const auto step = TraceHash::first_difference(a.hashes, b.hashes);
    if (step >= 0 || a.hash != b.hash) {
      fmt::print("seed {}: the two runs differ first at {}\n", seed, TraceHash::difference(a.hashes, b.hashes));
      return static_cast<int>(Outcome::nondeterminism);
    }
    fmt::print("seed {}: {:016x} twice, {} steps\n", seed, a.hash, a.steps);
  }
  return static_cast<int>(outcome);
}

}  // namespace sd::sim
