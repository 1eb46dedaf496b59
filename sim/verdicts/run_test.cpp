#include "sim/verdicts/run.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"

namespace sd::sim::verdicts::run_test {

TEST(VerdictSeeds, DoWork) {
  const Report report = verdicts::run_seed(1, {"coded=1"});
  EXPECT_EQ(report.what, "");
  EXPECT_GT(report.operations, 100U);
  EXPECT_NE(check_words({"coded=2"}), "");
}

// Whether a bug is found does not depend on sanitizers, and they make the search slow.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(VerdictSeeds, CatchPlantedBugs) {
  const std::vector<RecordedBug> bugs{{SimBug::await_dropped_commit, 20},
                                      {SimBug::marker_of_nothing_stays, 51},
                                      {SimBug::incomplete_covers, 3},
                                      {SimBug::losses_add_up, 3},
                                      {SimBug::keep_superseded, 16}};
  for (const RecordedBug& bug : bugs)
    expect_a_seed_catches(bug, 3000, [](std::uint64_t seed) { return !verdicts::run_seed(seed, {}).what.empty(); });
}
#endif

}  // namespace sd::sim::verdicts::run_test
