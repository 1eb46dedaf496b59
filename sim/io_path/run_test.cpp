#include "sim/io_path/run.hpp"

#include <gtest/gtest.h>
#include <malloc.h>

#include "core/base/planted_bug_test.hpp"
#include "sim/traced_run_test.hpp"

namespace sd::sim::io_path {
namespace run_test {

Report run(std::uint64_t seed, const Words& words = {}, TraceSink* sink = nullptr) {
  // Drives are large blocks of memory, and getting each from the system takes longer than the rest of a run.
  mallopt(M_MMAP_THRESHOLD, 32 << 20);
  mallopt(M_TRIM_THRESHOLD, 256 << 20);
  return io_path::run_seed(seed, words, sink);
}

TEST(IoPathSeeds, KeepAllPromises) {
  constexpr std::uint64_t seeds = 10;
  Report sum;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const Report report = run(seed);
    ASSERT_EQ(report.what, "") << "seed " << seed;
    EXPECT_EQ(report.inconclusive, 0u) << "seed " << seed;
    sum.operations += report.operations;
    sum.errors += report.errors;
    sum.faults += report.faults;
  }
  EXPECT_GT(sum.operations, 50 * seeds);
  EXPECT_LT(sum.errors, sum.operations / 10);
  EXPECT_GT(sum.faults, 2 * seeds);
}

TEST(IoPathSeeds, AlsoOnExtentStores) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed)
    EXPECT_EQ(run(seed, {"extents=1", "whole_trims=0"}).what, "") << "seed " << seed;
}

TEST(IoPathSeeds, AreTheSameWithATrace) { expect_same_with_trace(io_path::run_seed, " reply "); }

TEST(IoPathWords, WinOverTheSeedUnlessTheyConflict) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    const Plan plan = plan_of(seed, {"damage=1", "tight=1", "kills=0"});
    EXPECT_TRUE(plan.damage && plan.tight);
    EXPECT_FALSE(plan.kills || plan.single || plan.old_level);
  }
  EXPECT_EQ(check_words({"single=1", "damage=1"}), "damage=1 conflicts with single=1");
  EXPECT_NE(check_words({"kills=2"}), "");
}

// Whether a bug is found does not depend on sanitizers, and looking for it takes them minutes.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(IoPathSeeds, CatchPlantedBugs) {
  const RecordedBug bugs[] = {{SimBug::ack_before_all_members, 1},
                              {SimBug::skip_flush, 1},
                              {SimBug::skip_checksum, 27},
                              {SimBug::skip_peering, 1},
                              {SimBug::accept_version_gap, 1},
                              {SimBug::journal_skip_replay, 1},
                              {SimBug::apply_before_sync, 1},
                              {SimBug::trim_keeps_data, 1},
                              {SimBug::lose_index_entry, 1},
                              {SimBug::flush_one_member, 1},
                              {SimBug::delta_keeps_all, 3},
                              {SimBug::keep_abandoned, 6},
                              {SimBug::forward_with_fewer, 21},
                              {SimBug::settle_before_flush, 3},
                              {SimBug::stale_parity, 18},
                              {SimBug::one_strip_for_two, 41},
                              {SimBug::read_past_write, 1},
                              {SimBug::mixed_rows, 284},
                              {SimBug::copy_unflushed, 6},
                              {SimBug::copy_partly, 1},
                              {SimBug::copy_over_own, 48},
                              {SimBug::release_shared, 1},
                              {SimBug::punch_seen, 5},
                              {SimBug::punch_unflushed, 144},
                              {SimBug::move_before_flush, 24},
                              {SimBug::write_while_moving, 26},
                              {SimBug::collect_early, 1},
                              {SimBug::fua_unsynced, 142},
                              {SimBug::ignore_generation, 1},
                              {SimBug::repeat_writes, 5},
                              {SimBug::never_write_through, 69},
                              {SimBug::keep_trimmed, 1},
                              {SimBug::overwrite_current_copy, 1},
                              {SimBug::pull_ignores_reserve, 112},
                              {SimBug::exclusion_looks_interrupted, 103},
                              {SimBug::read_deleted_snapshot, 1}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 1000, [](std::uint64_t seed) { return run(seed).outcome != Outcome::ok; });
}

TEST(IoPathSeeds, ALostDriveBlocksNoRangeThatWasCleanWithoutIt) {
  const Words words{"coded=1", "lost_drives=1", "power=1", "all_power=1", "long_absences=1", "drives=0"};
  std::uint64_t last = 0;
  expect_a_seed_catches({SimBug::restart_renews_drive_loss, 886}, 2000,
                        [&](std::uint64_t seed) { return run(last = seed, words).outcome != Outcome::ok; });
  EXPECT_EQ(run(last, words).what, "");
}
#endif

}  // namespace run_test
}  // namespace sd::sim::io_path
