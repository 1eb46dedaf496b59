#include "sim/cluster_log/run.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "sim/traced_run_test.hpp"

namespace sd::sim::cluster_log::run_test {

TEST(ClusterLogSeeds, KeepAllRulesAndMostCommandsAreAccepted) {
  constexpr std::uint64_t seeds = 5;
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

TEST(ClusterLogSeeds, AreTheSameWithATrace) { expect_same_with_trace(cluster_log::run_seed, ": CreateVdi ok"); }

TEST(ClusterLogWords, WinOverTheSeed) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const Plan plan = plan_of(seed, {"mirror=1", "locks=0"});
    EXPECT_TRUE(plan.mirror && !plan.locks);
  }
  EXPECT_NE(check_words({"mirror=2"}), "");
}

// Whether a bug is found does not depend on sanitizers, and they make the search slow.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(ClusterLogSeeds, CatchPlantedBugs) {
  const std::vector<RecordedBug> bugs{{SimBug::absent_node_vouches, 3},
                                      {SimBug::backup_waits_for_ever, 11},
                                      {SimBug::conversion_drops_loss, 1},
                                      {SimBug::count_nodes_as_zones, 15},
                                      {SimBug::failback_ignores_quota, 83},
                                      {SimBug::forget_early, 15},
                                      {SimBug::forget_fenced_holder, 4},
                                      {SimBug::full_journal_stays_in, 45},
                                      {SimBug::mirror_hands_over_damage, 15},
                                      {SimBug::mirror_loses_last_writes, 48},
                                      {SimBug::mirror_resumes_after_erase, 34},
                                      {SimBug::move_across_cancel, 11},
                                      {SimBug::move_in_any_generation, 2},
                                      {SimBug::name_taken_twice, 3},
                                      {SimBug::no_readmission_backoff, 50},
                                      {SimBug::old_log_is_current, 3},
                                      {SimBug::owner_loss_concerns_no_pool, 4},
                                      {SimBug::pool_default_takes_all, 15},
                                      {SimBug::pool_forgets_old_layout, 8},
                                      {SimBug::pool_ignores_quota, 7},
                                      {SimBug::raise_without_absent, 18},
                                      {SimBug::reconnect_without_barrier, 3},
                                      {SimBug::register_after_unregister, 3},
                                      {SimBug::restart_keeps_error, 16},
                                      {SimBug::schedule_prunes_by_wall_clock, 12},
                                      {SimBug::schedule_runs_twice, 12},
                                      {SimBug::sideline_last_copy, 11},
                                      {SimBug::snapshots_never_change, 1},
                                      {SimBug::trash_by_wall_clock, 1},
                                      {SimBug::unregister_without_barrier, 22},
                                      {SimBug::safety_ignores_minimum, 32},
                                      {SimBug::forget_newer_outcome, 2},
                                      {SimBug::lost_epoch_keeps_layout, 3}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 1000, [](std::uint64_t seed) { return run_seed(seed, {}).outcome != Outcome::ok; });
}
#endif

}  // namespace sd::sim::cluster_log::run_test
