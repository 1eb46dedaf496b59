#include "sim/io_path/data_plane.hpp"

#include <gtest/gtest.h>
#include <malloc.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "core/base/planted_bug_test.hpp"

namespace sd::sim {
namespace data_plane_test {

std::uint64_t first() {
  const char* wanted = std::getenv("SD_DATA_PLANE_FIRST");
  return wanted ? std::strtoull(wanted, nullptr, 10) : 1;
}
// How many runs; SD_DATA_PLANE_RUNS asks for more.
std::uint64_t runs() {
  if (const char* wanted = std::getenv("SD_DATA_PLANE_RUNS")) return std::strtoull(wanted, nullptr, 10);
#ifdef NDEBUG
  return 200;
#else
  return 20;  // slow with sanitizers
#endif
}

// A broken invariant ends the process: then too the seed is told.
std::uint64_t running = 0;
void tell_seed(int) { std::fprintf(stderr, "data plane: seed %llu\n", static_cast<unsigned long long>(running)); }

DataPlaneOutcome run_seed(std::uint64_t seed, bool coded = false, bool extents = false) {
  // The disks are blocks of memory that come and go. Getting each from the system takes longer than the rest of a run.
  static const bool kept = mallopt(M_MMAP_THRESHOLD, 64 << 20) == 1 && mallopt(M_TRIM_THRESHOLD, 256 << 20) == 1;
  static_cast<void>(kept);
  running = seed;
  std::signal(SIGABRT, tell_seed);
  DataPlaneOptions options;
  options.seed = seed;
  options.coded = coded;
  options.extents = extents;
  return run_data_plane(options);
}

void run_many(bool coded) {
  DataPlaneOutcome sum;
  for (std::uint64_t seed = first(); seed < first() + runs(); ++seed) {
    const DataPlaneOutcome outcome = run_seed(seed, coded);
    ASSERT_EQ(outcome.error, "") << "seed " << seed;
    sum.answers += outcome.answers;
    sum.refusals += outcome.refusals;
    sum.epochs += outcome.epochs;
    sum.steps += outcome.steps;
    sum.sectors += outcome.sectors;
    sum.undecided += outcome.undecided;
  }
  EXPECT_GT(sum.answers, 20 * runs());
  EXPECT_LT(sum.refusals, sum.answers / 10);
  EXPECT_GT(sum.epochs, 5 * runs());
  EXPECT_EQ(sum.undecided, 0u);
}

TEST(DataPlaneChaos, WhatGuestsWereToldStaysTrue) { run_many(false); }
TEST(DataPlaneChaos, AlsoOfErasureCodedDisks) { run_many(true); }

TEST(DataPlaneChaos, AlsoOnExtentStores) {
  for (std::uint64_t seed = first(); seed < first() + runs() / 2; ++seed)
    ASSERT_EQ(run_seed(seed, seed % 2 == 0, true).error, "") << "seed " << seed;
}

// Runs that failed once. Each follows the same path only until the code draws differently; they cost nothing.
TEST(DataPlaneChaos, RunsThatFailedOnce) {
  for (const std::uint64_t seed : {4404u, 5759u, 7926u, 10461u, 19368u, 20489u})
    EXPECT_EQ(run_seed(seed, true).error, "") << "seed " << seed;
  EXPECT_EQ(run_seed(47).error, "");
}

// SD_DATA_PLANE_SEED=N tells every step of one run.
TEST(DataPlaneChaos, OneRunInWords) {
  const char* seed = std::getenv("SD_DATA_PLANE_SEED");
  if (!seed) GTEST_SKIP() << "set SD_DATA_PLANE_SEED to follow a run";
  DataPlaneOptions options;
  options.seed = std::strtoull(seed, nullptr, 10);
  options.coded = std::getenv("SD_DATA_PLANE_CODED") != nullptr;
  options.extents = std::getenv("SD_DATA_PLANE_EXTENTS") != nullptr;
  options.follow = [](const std::string& line) { std::puts(line.c_str()); };
  EXPECT_EQ(run_data_plane(options).error, "");
}

// Whether a bug is found does not depend on sanitizers, and looking for it takes them minutes.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
std::uint64_t first_seed_that_notices(SimBug bug, std::uint64_t seeds, bool coded) {
  for (std::uint64_t seed = first(); seed < first() + seeds; ++seed) {
    planted_bug = bug;
    const std::string error = run_seed(seed, coded).error;
    planted_bug = SimBug::count;
    if (!error.empty()) return seed;
  }
  return 0;
}

TEST(DataPlaneChaos, PlantedBugsAreFound) {
  const RecordedBug of_copies[] = {
      {SimBug::ack_before_all_members, 2}, {SimBug::skip_flush, 1},         {SimBug::skip_checksum, 16},
      {SimBug::skip_peering, 1},           {SimBug::accept_version_gap, 5}, {SimBug::journal_skip_replay, 1},
      {SimBug::apply_before_sync, 1},      {SimBug::trim_keeps_data, 2},    {SimBug::lose_index_entry, 1},
      {SimBug::flush_one_member, 5},       {SimBug::delta_keeps_all, 1},    {SimBug::keep_abandoned, 534}};
  const RecordedBug of_strips[] = {{SimBug::forward_with_fewer, 11},
                                   {SimBug::settle_before_flush, 5},
                                   {SimBug::stale_parity, 142},
                                   {SimBug::one_strip_for_two, 158}};
  const auto copies_fail = [](std::uint64_t seed) { return !run_seed(seed, false).error.empty(); };
  const auto strips_fail = [](std::uint64_t seed) { return !run_seed(seed, true).error.empty(); };
  for (const RecordedBug& bug : of_copies) expect_a_seed_catches(bug, 1000, copies_fail);
  for (const RecordedBug& bug : of_strips) expect_a_seed_catches(bug, 1000, strips_fail);
  // One seed in thousands notices these.
  expect_a_seed_catches({SimBug::read_past_write, 1202}, 10'000, copies_fail);
  expect_a_seed_catches({SimBug::mixed_rows, 312}, 10'000, strips_fail);
}

TEST(DataPlaneChaos, OnePlantedBug) {
  const char* name = std::getenv("SD_DATA_PLANE_BUG");
  if (!name) GTEST_SKIP() << "set SD_DATA_PLANE_BUG to look for one";
  const auto bug = std::ranges::find(sim_bugs, std::string_view(name), &SimBugInfo::name);
  ASSERT_NE(bug, std::end(sim_bugs));
  const bool coded = std::getenv("SD_DATA_PLANE_CODED") != nullptr;
  const auto seed = first_seed_that_notices(bug->id, runs(), coded);
  EXPECT_NE(seed, 0u);
  std::printf("%s falls at seed %llu\n", name, static_cast<unsigned long long>(seed));
}
#endif

}  // namespace data_plane_test
}  // namespace sd::sim
