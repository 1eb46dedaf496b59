#include "planted_bugs.hpp"

#include <fmt/ranges.h>

#include <algorithm>

#include "steering.hpp"
#include "stopwatch.hpp"

namespace sd::sim {

namespace {

constexpr std::uint64_t most_steered_seeds = 300;  // the bound of the search after a stale seed

// A bug is caught by a seed that fails with it and passes without it. A run that is out of time proves nothing.
std::optional<SeedResult> first_catch(std::uint64_t first, std::uint64_t last, BatchOptions options, SimBug bug) {
  const BatchOptions without = options;
  options.bug = bug;
  std::optional<SeedResult> caught;
  run_seeds(first, last, options, [&](const SeedResult& result) {
    if (!result.failed() || result.out_of_time) return true;
    if (!run_one(result.seed, without).failed()) caught = result;
    return !caught;
  });
  return caught;
}

}  // namespace

bool catch_bug(std::uint64_t first, std::uint64_t last, BatchOptions options, const SimBugInfo& bug,
               RecordedSeeds& recorded) {
  const auto table = steered_bugs(options);
  const auto steering = std::ranges::find(table, bug.id, &Steering::bug);
  const bool steered = steering != table.end() && options.overrides.empty();
  if (steered) {
    options.overrides = words_of(*steering, options);
    last = first + std::min(last - first, most_steered_seeds - 1);
  }
  const auto start = RealClock::now();
  const auto known = recorded.find(bug.name);
  auto caught = known ? first_catch(*known, *known, options, bug.id) : std::nullopt;
  if (!caught) caught = first_catch(first, last, options, bug.id);
  if (caught) {
    recorded.on_found(bug.name, caught->seed);
    fmt::print("{:<30} seed {} ({:.1f} s): {}: {:.120}\n", bug.name, caught->seed, seconds_since(start),
               to_string(caught->report.outcome), caught->report.what);
  } else {
    fmt::print("{:<30} NOT CAUGHT by seeds {}..{} ({:.0f} s)\n", bug.name, first, last, seconds_since(start));
    if (steered)
      fmt::print("  A checker no longer notices it, or its words in apps/sheepsim/steering.cpp must change.\n");
  }
  if (steered && (!caught || !known)) fmt::print("  words: {}\n", fmt::join(options.overrides, " "));
  std::fflush(stdout);
  return caught.has_value();
}

bool catch_bugs(std::uint64_t first, std::uint64_t last, const BatchOptions& options, RecordedSeeds& recorded) {
  std::size_t tried = 0, caught = 0;
  for (const Steering& each : steered_bugs(options)) {
    ++tried;
    if (catch_bug(first, last, options, *std::ranges::find(sim_bugs, each.bug, &SimBugInfo::id), recorded)) ++caught;
  }
  fmt::print("{} of {} planted bugs caught\n", caught, tried);
  return caught == tried;
}

}  // namespace sd::sim
