// Runs of testing/crash_run.hpp on both stores.
#include <gtest/gtest.h>

#include <cstdlib>

#include "core/base/planted_bug_test.hpp"
#include "core/store/testing/both_stores.hpp"
#include "core/store/testing/crash_run.hpp"

namespace sd {
namespace store_crash_test {

using namespace testing::crash;
using testing::StoreKind;

#ifdef NDEBUG
constexpr std::uint64_t default_seeds = 200;
#else
constexpr std::uint64_t default_seeds = 30;  // slow with sanitizers
#endif

// SD_CRASH_SEEDS=N runs more of them.
std::uint64_t number_of_seeds() {
  const char* asked = std::getenv("SD_CRASH_SEEDS");
  return asked ? std::strtoull(asked, nullptr, 10) : default_seeds;
}

struct Coverage {
  StoreStats store;
  std::uint64_t failed_syncs = 0, refusals = 0, stray_writes = 0, lost_objects = 0;
};

Coverage run_seeds(std::uint64_t seeds, StoreKind kind, Hazard hazard) {
  Coverage all;
  for (std::uint64_t seed = 1; seed <= seeds && !::testing::Test::HasFailure(); ++seed) {
    CrashRun run(seed, options_for(seed, kind), hazard);
    EXPECT_EQ(run.run(5, 500).value_or(""), "") << "seed " << seed;
    all.store += run.totals;
    all.failed_syncs += run.failed_syncs;
    all.refusals += run.refusals;
    all.stray_writes += run.stray_writes;
    all.lost_objects += run.lost_objects;
  }
  return all;
}

using AnyStoreCrash = testing::BothStores;
SD_TEST_BOTH_STORES(AnyStoreCrash);

TEST_P(AnyStoreCrash, EveryObjectIsInAStateItWasPromised) {
  const std::uint64_t seeds = number_of_seeds();
  const Coverage seen = run_seeds(seeds, GetParam(), Hazard::none);
  EXPECT_GT(seen.store.checkpoints, 3 * seeds);
  EXPECT_GT(seen.store.applies, 3 * seeds);
  EXPECT_GT(seen.store.placed_chunks, 3 * seeds);
  EXPECT_GT(seen.store.placed_writes, seeds);
  EXPECT_GT(seen.store.carried, 3 * seeds);
  EXPECT_GT(seen.failed_syncs, seeds / 3);
  if (!on_extents()) return;
  EXPECT_GT(seen.store.bases_written, seeds);
  EXPECT_GT(seen.store.cached_reads, 0u);
}

TEST_P(AnyStoreCrash, LostAndMisdirectedWritesNeverYieldWrongData) {
  const std::uint64_t seeds = number_of_seeds() / 2;
  const Coverage seen = run_seeds(seeds, GetParam(), Hazard::stray_writes);
  EXPECT_GT(seen.stray_writes, 2 * seeds);
  EXPECT_GT(seen.store.damaged_blocks, seeds / 2);
  EXPECT_LT(seen.lost_objects, seeds) << "the model checks nearly all objects";
}

// It is full at first, so that writes need the new space.
TEST(StoreCrash, AGrowingExtentStoreKeepsItsPromises) {
  std::uint64_t moved = 0;
  const std::uint64_t seeds = number_of_seeds() / 6;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    CrashRun run(seed, options_for(seed, StoreKind::extent), Hazard::full);
    run.grows = true;
    ASSERT_EQ(run.run(5, 500).value_or(""), "") << "seed " << seed;
    moved += journal::decode_super(run.disk().view({FileKind::journal}))->extents->log_is_moved();
  }
  EXPECT_GT(moved, seeds / 2);
}

TEST(StoreCrash, ANearlyFullExtentStoreKeepsItsPromises) {
  const std::uint64_t seeds = number_of_seeds() / 2;
  EXPECT_GT(run_seeds(seeds, StoreKind::extent, Hazard::full).refusals, seeds);
}

#ifdef SD_SIM_BUGS
std::optional<std::string> verdict_of_model(std::uint64_t seed) {
  CrashRun run(seed, options_for(seed));
  run.model_only = true;
  return run.run(5, 500);
}

TEST(StoreCrash, PlantedBugsAreFound) {
  const RecordedBug bugs[] = {
      {SimBug::skip_flush, 1},         {SimBug::accept_version_gap, 1}, {SimBug::journal_skip_replay, 1},
      {SimBug::apply_before_sync, 1},  {SimBug::trim_keeps_data, 1},    {SimBug::tell_unwritten, 1},
      {SimBug::place_unsynced, 2},     {SimBug::place_under_replay, 4}, {SimBug::settle_too_much, 1},
      {SimBug::dropped_comes_back, 5}, {SimBug::add_again, 4},          {SimBug::pending_shown, 5},
      {SimBug::tail_over_pending, 1},  {SimBug::placed_unsynced, 1},    {SimBug::place_unannounced, 7},
      {SimBug::believe_placed, 3}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 400, [](std::uint64_t seed) { return verdict_of_model(seed).has_value(); });
}

// Without the durability checker only wrong replies and leaked space count. With it, the same seeds fail no later.
TEST(StoreCrash, PlantedBugsOfTheExtentStoreAreFound) {
  const RecordedBug bugs[] = {
      {SimBug::extent_early_reuse, 7},  {SimBug::extent_early_commit, 2}, {SimBug::extent_leak, 1},
      {SimBug::extent_lost_delta, 1},   {SimBug::extent_unsynced_log, 1}, {SimBug::extent_unreserved, 22},
      {SimBug::extent_stale_cache, 23}, {SimBug::placed_unsynced, 1},     {SimBug::believe_placed, 3}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 400, [](std::uint64_t seed) {
      CrashRun run(seed, options_for(seed, StoreKind::extent));
      run.model_only = run.disk().allow_overlap = true;
      run.disk().durability.disable();
      return run.run(5, 500).has_value();
    });
}

// These need no well-timed loss of power: the checker names them.
TEST(StoreCrash, MissingSyncsAreFoundWhenThePromiseIsMade) {
  const RecordedBug bugs[] = {
      {SimBug::skip_flush, 1},        {SimBug::place_unsynced, 2},     {SimBug::placed_unsynced, 1},
      {SimBug::place_unannounced, 3}, {SimBug::cached_journal, 1},     {SimBug::cached_slot, 1},
      {SimBug::cached_placed, 3},     {SimBug::ignore_failed_sync, 3}, {SimBug::slot_before_data, 1},
      {SimBug::slot_before_entry, 1}, {SimBug::tail_before_slots, 1},  {SimBug::tail_before_super, 1},
      {SimBug::tail_before_carry, 3}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 100, [](std::uint64_t third) {
      const std::uint64_t seed = 3 * third;  // these have failing syncs
      return verdict_of_model(seed).value_or("").starts_with("durability: ");
    });
}
#endif

}  // namespace store_crash_test
}  // namespace sd
