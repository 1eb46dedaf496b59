// One node that has a valid key, and lies to the others.
#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "sim/world.hpp"

namespace sd::sim {
namespace evil_test {

TEST(Evil, OneLiarStopsNobodyForGood) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const Report report = run_seed(seed, {"faults=evil"});
    EXPECT_EQ(report.outcome, Outcome::ok) << "seed " << seed << ": " << report.what;
  }
}

#ifdef SD_SIM_BUGS
TEST(Evil, ALiarIsNoticedThatSpeaksForOthersAndIsBelieved) {
  planted_bug = SimBug::believe_any_sender;
  bool noticed = false;
  for (std::uint64_t seed = 1; seed <= 20 && !noticed; ++seed)
    noticed = run_seed(seed, {"faults=evil"}).outcome != Outcome::ok;
  planted_bug = SimBug::count;
  EXPECT_TRUE(noticed);
}
#endif

}  // namespace evil_test
}  // namespace sd::sim
