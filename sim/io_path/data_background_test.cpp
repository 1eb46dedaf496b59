// Every fault at every stage of each kind of background work.
//
// SD_BACKGROUND_ROUNDS=N runs N rounds, each with other seeds; SD_BACKGROUND_SEED=N traces the run of that seed.
#include "sim/io_path/data_background.hpp"

#include <gtest/gtest.h>
#include <malloc.h>

#include <cstdio>
#include <cstdlib>
#include <map>
#include <vector>

#include "core/base/planted_bug_test.hpp"
#include "core/base/random.hpp"

namespace sd::sim {
namespace data_background_test {

using Work = BackgroundWork;
constexpr auto fault_kinds = static_cast<std::uint64_t>(AimedFault::none);

const std::map<Work, std::vector<std::string>> stages = {
    {Work::cut, {"write index of VDI", "flush snapshot", "SealVdi"}},
    {Work::copy_up,
     {"query data of VDI", "read blocks of VDI", "read data of snapshot", "write data of VDI", "flush VDI",
      "write index of VDI"}},
    {Work::reclaim,
     {"read data of deleted snapshot", "write index of VDI", "flush VDI", "flush snapshot", "trim deleted snapshot",
      "write index of deleted snapshot", "remove from deleted snapshot", "ReleaseVdi"}},
    {Work::conversion,
     {"query index of successor", "write index of successor", "write data of successor", "flush successor", "MoveOn",
      "trim VDI", "last MoveOn"}},
    {Work::collection, {"pull", "flush VDI", "collector reads index", "collector queries", "collector removes"}},
};

std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text ? std::strtoull(text, nullptr, 10) : otherwise;
}

// A round has one seed for each pair of a stage and a first fault.
std::uint64_t seeds_per_round(Work work) { return stages.at(work).size() * fault_kinds; }

BackgroundOptions options_of(Work work, std::uint64_t seed) {
  // Stores allocate large blocks, and getting each from the system takes longer than the rest of a run.
  mallopt(M_MMAP_THRESHOLD, 64 << 20);
  mallopt(M_TRIM_THRESHOLD, 256 << 20);
  BackgroundOptions options;
  options.seed = seed;
  options.work = work;
  options.stage = stages.at(work)[seed % stages.at(work).size()];
  options.first = static_cast<AimedFault>(seed / stages.at(work).size() % fault_kinds);
  options.second = static_cast<AimedFault>(Random(seed).below(fault_kinds + 1));
  return options;
}

void strike_every_stage(Work work) {
  if (const char* seed = std::getenv("SD_BACKGROUND_SEED")) {
    BackgroundOptions options = options_of(work, std::strtoull(seed, nullptr, 10));
    options.trace = [](const std::string& line) { std::puts(line.c_str()); };
    EXPECT_EQ(run_background_work(options).error, "");
    return;
  }
#ifdef NDEBUG
  const std::uint64_t seeds = from_environment("SD_BACKGROUND_ROUNDS", 1) * seeds_per_round(work);
#else
  const std::uint64_t seeds = stages.at(work).size();  // slow with sanitizers
#endif
  std::map<std::string, unsigned> struck;
  for (std::uint64_t seed = 0; seed < seeds; ++seed) {
    const BackgroundOptions options = options_of(work, seed);
    const BackgroundOutcome outcome = run_background_work(options);
    EXPECT_EQ(outcome.error, "") << "seed " << seed << ", at \"" << options.stage << '"';
    struck[options.stage] += outcome.faults > 0;
  }
  if (seeds < seeds_per_round(work)) return;
  for (const auto& [stage, runs] : struck) EXPECT_GT(runs, 0u) << "no run has reached \"" << stage << '"';
}

TEST(AimedFaults, Cut) { strike_every_stage(Work::cut); }
TEST(AimedFaults, CopyUp) { strike_every_stage(Work::copy_up); }
TEST(AimedFaults, Reclaim) { strike_every_stage(Work::reclaim); }
TEST(AimedFaults, Conversion) { strike_every_stage(Work::conversion); }
TEST(AimedFaults, Collection) { strike_every_stage(Work::collection); }

#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(AimedFaults, FindPlantedBugsWithinOneRound) {
  const std::pair<RecordedBug, Work> bugs[] = {
      {{SimBug::copy_unflushed, 1}, Work::copy_up},       {{SimBug::copy_partly, 1}, Work::copy_up},
      {{SimBug::copy_over_own, 5}, Work::copy_up},        {{SimBug::release_shared, 1}, Work::reclaim},
      {{SimBug::punch_seen, 1}, Work::reclaim},           {{SimBug::punch_unflushed, 2}, Work::reclaim},
      {{SimBug::move_before_flush, 1}, Work::conversion}, {{SimBug::write_while_moving, 1}, Work::conversion},
      {{SimBug::flush_one_member, 1}, Work::cut},         {{SimBug::collect_early, 1}, Work::collection}};
  for (const auto& [bug, work] : bugs)
    expect_a_seed_catches(bug, seeds_per_round(work), [of = work](std::uint64_t seed) {
      return !run_background_work(options_of(of, seed)).error.empty();
    });
}
#endif

}  // namespace data_background_test
}  // namespace sd::sim
