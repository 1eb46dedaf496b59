#include "apps/sim_runs/commands.hpp"

#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "core/base/source_commit.hpp"

namespace sd::runs {

namespace {

constexpr std::uint64_t seeds_per_reduction = 8;

Result run_once(Simulator& simulator, const Run& run) {
  Result only;
  simulator.run(run, run.seed, [&](const Result& result) {
    only = result;
    return true;
  });
  print_result(only);
  return only;
}

// Changes `run` and `failure` if a seed with these words fails in the same way.
bool try_reduction(Simulator& simulator, const Words& words, Run& run, Result& failure, unsigned& tries) {
  bool found = false;
  simulator.run({run.seed, words, run.bug, run.branches}, run.seed + seeds_per_reduction - 1,
                [&](const Result& result) {
                  ++tries;
                  found = result.outcome == failure.outcome && result.checker == failure.checker;
                  if (found) failure = result;
                  return !found;
                });
  if (!found) return false;
  Words changed = words;
  std::erase_if(changed, [&](const std::string& word) { return std::ranges::count(run.words, word) > 0; });
  fmt::print("  seed {} with {}\n", failure.seed, fmt::join(changed, " "));
  std::fflush(stdout);
  run = {failure.seed, words, run.bug, run.branches};
  return true;
}

std::string describe(std::string_view outcome, std::optional<std::uint64_t> hash, std::string_view commit) {
  return fmt::format("{}, trace hash {}, commit {}", outcome.empty() ? "no outcome" : outcome,
                     hash ? fmt::format("{:016x}", *hash) : "unknown", commit.empty() ? "unknown" : commit);
}

bool is_same_source(const std::string& commit) {
  return commit == source_commit() && commit != "unknown" && !commit.ends_with("-modified");
}

}  // namespace

void print_result(const Result& result) {
  fmt::print("seed {}: {}{}{}\n", result.seed, result.outcome, result.what.empty() ? "" : ": ", result.what);
  if (!result.figures.empty()) fmt::print("{}\n", result.figures);
  std::fflush(stdout);
}

bool save(const Simulator& simulator, const Run& run, const Result& result, const std::string& path) {
  const auto written = write_saved_run(path, {simulator.name(), std::string(source_commit()), run, result.outcome,
                                              result.hash, result.failed() ? result.outcome + ": " + result.what : ""});
  if (!written) fmt::print(stderr, "{}\n", written.error());
  return written.has_value();
}

int keep(Simulator& simulator, Run run, std::string path) {
  run.words = simulator.full_words(run);
  const Result result = run_once(simulator, run);
  if (result.skipped()) return result.exit_code;
  if (path.empty()) path = fmt::format("seed-{}.txt", run.seed);
  if (!save(simulator, run, result, path)) return 1;
  fmt::print("written to {}\n", path);
  return 0;
}

int shrink(Simulator& simulator, Run run, std::string path) {
  run.words = simulator.full_words(run);
  Result failure = run_once(simulator, run);
  if (!failure.failed()) return failure.exit_code;
  if (path.empty()) path = fmt::format("{}-{}.txt", failure.outcome, run.seed);
  if (!save(simulator, run, failure, path)) return 1;
  unsigned tries = 0;
  for (bool progress = true; std::exchange(progress, false);) {
    std::vector<Words> smaller = simulator.reductions(run);
    for (std::size_t next = 0; next < smaller.size();) {
      if (!try_reduction(simulator, smaller[next], run, failure, tries)) {
        ++next;
        continue;
      }
      if (!save(simulator, run, failure, path)) return 1;
      smaller = simulator.reductions(run);
      progress = true;
    }
  }
  print_result(failure);
  fmt::print("{} runs; written to {}\n", tries, path);
  return failure.exit_code;
}

int replay(Simulator& simulator, const SavedRun& saved, const Run& run) {
  if (!run.bug.empty()) fmt::print("planted bug: {}\n", run.bug);
  const Result result = run_once(simulator, run);
  if (result.skipped()) return result.exit_code;
  const bool same_outcome = saved.outcome.empty() || saved.outcome == result.outcome;
  if (!saved.hash && same_outcome) {
    fmt::print("the file has no trace hash, so this may not be the run that was saved\n");
    return result.exit_code;
  }
  if (saved.hash == result.hash && same_outcome) {
    fmt::print("this is the saved run\n");
    return result.exit_code;
  }
  fmt::print("this run differs from the saved one\n  saved: {}\n  now:   {}\n",
             describe(saved.outcome, saved.hash, saved.commit), describe(result.outcome, result.hash, source_commit()));
  if (!result.failed() && !same_outcome)
    fmt::print("a different run may pass by chance, so this does not show that the failure is fixed\n");
  if (!saved.hash || !is_same_source(saved.commit) || run.words != saved.run.words || run.bug != saved.run.bug)
    return result.exit_code;
  fmt::print("the commit is the same: either the file was edited, or the simulator is not deterministic\n");
  return simulator.nondeterminism_code();
}

}  // namespace sd::runs
