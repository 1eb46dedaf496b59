#include "sim/replicas/run.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "sim/traced_run_test.hpp"

namespace sd::sim::replicas::run_test {

TEST(ReplicasSeeds, KeepAllRulesAndMostRequestsSucceed) {
  constexpr std::uint64_t seeds = 10;
  Report sum;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const Report report = run_seed(seed, {});
    ASSERT_EQ(report.what, "") << "seed " << seed;
    sum.operations += report.operations;
    sum.errors += report.errors;
  }
  EXPECT_GT(sum.operations, 200 * seeds);
  EXPECT_LT(sum.errors, sum.operations / 2);
}

TEST(ReplicasSeeds, AreTheSameWithATrace) { expect_same_with_trace(replicas::run_seed, ": query vdi 1"); }

TEST(ReplicasWords, WinOverTheSeed) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const Plan plan = plan_of(seed, {"coded=1", "late=0"});
    EXPECT_TRUE(plan.redundancy.coded() && !plan.late);
  }
  EXPECT_NE(check_words({"coded=2"}), "");
}

// Whether a bug is found does not depend on sanitizers, and they make the search slow.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(ReplicasSeeds, CatchPlantedBugs) {
  const std::vector<RecordedBug> bugs{{SimBug::blind_copy_looks_whole, 32},    {SimBug::damage_blinds_always, 186},
                                      {SimBug::damage_is_leftover, 10},        {SimBug::differences_as_chunk, 63},
                                      {SimBug::direct_ignores_fences, 33},     {SimBug::direct_write_during_move, 194},
                                      {SimBug::fence_future_generation, 1},    {SimBug::gone_source_is_unchanged, 46},
                                      {SimBug::late_pull_completes, 5},        {SimBug::late_removal_takes_marker, 9},
                                      {SimBug::left_pending_untold, 42},       {SimBug::lost_copy_untold, 3},
                                      {SimBug::move_ignores_damage, 26},       {SimBug::move_repairs_for_ever, 93},
                                      {SimBug::old_level_hides_loss, 1},       {SimBug::pulls_share_space, 568},
                                      {SimBug::query_passes_first, 1},         {SimBug::query_removes_new_copy, 9},
                                      {SimBug::repair_needs_spare_strip, 6},   {SimBug::repair_unchecked, 1},
                                      {SimBug::restart_renews_drive_loss, 16}, {SimBug::search_for_lost_blocks, 35},
                                      {SimBug::source_gone_for_good, 675},     {SimBug::stale_store_view, 34}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 1000, [](std::uint64_t seed) { return run_seed(seed, {}).outcome != Outcome::ok; });
}
#endif

}  // namespace sd::sim::replicas::run_test
