// A replica that has every acknowledged write stays usable when its source fails while it catches up.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_catch_up_test {

using Answer = Scenario::Answer;

// Owner 2 fails with a write that only replica 0 has. Replica 0 then fails for good, at each step of the peering.
std::string lose_the_source(std::uint64_t extent_bytes) {
  for (std::uint32_t effects = 0; effects < 24; ++effects) {
    Scenario s({.nodes = 5, .copies = 2, .gateways = 3, .extent_bytes = extent_bytes, .objects = 1});
    EXPECT_EQ(s.write(2, 0, 64), Answer::ok);
    EXPECT_EQ(s.flush(2), Answer::ok);
    EXPECT_EQ(s.order(client::DisableRecover{}, 3), "");
    EXPECT_EQ(s.owner(), 2u);
    s.partition({2}, {1});
    s.ask(OpClass::write, 2, 8, 8);
    s.run(milliseconds(20));
    s.cut_power({2});
    s.run(seconds(10));
    s.kill_after(0, effects);
    if (s.read(3, 0, 64) != Answer::ok) return "the read fails after step " + std::to_string(effects);
    if (!s.trouble().empty()) return s.trouble();
  }
  return "";
}

TEST(CatchUp, ACurrentCopySurvivesItsSource) {
  EXPECT_EQ(lose_the_source(0), "");
  EXPECT_EQ(lose_the_source(64u << 20), "");
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, ACurrentCopyThatIsOverwrittenInPlace) {
  EXPECT_TRUE(with_bug(SimBug::overwrite_current_copy, [] { return lose_the_source(0); }).contains("the read fails"));
}
#endif

}  // namespace scenario_catch_up_test
}  // namespace sd::sim
