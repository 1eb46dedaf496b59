// From one release to the next, one node after the other, and back.
#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_upgrade_test {

using Answer = Scenario::Answer;
constexpr Levels next_release{first_level, next_level};

void replace_program(Scenario& s, std::uint32_t node, const Levels& can) {
  s.stop({node});
  s.machine(node).install(can);
  s.start({node});
  EXPECT_TRUE(s.until([&] { return s.redundant(); })) << s.trouble();
}

TEST(Upgrade, OneNodeAfterTheOtherAndThenTheLevel) {
  Scenario s({.nodes = 3, .copies = 3});
  ASSERT_TRUE(s.write_all(0, 4));
  for (const std::uint32_t node : {0u, 1u}) {
    replace_program(s, node, next_release);
    EXPECT_NE(s.order(client::UpgradeFinalize{}, node), "") << "not all can do it yet";
    EXPECT_EQ(s.write((node + 1) % 3, 0, 8), Answer::ok);
    EXPECT_EQ(s.state(node).level, newest_level);
  }
  replace_program(s, 2, next_release);
  // It has not proved itself: one goes back, and forth again.
  replace_program(s, 1, {});
  EXPECT_NE(s.order(client::UpgradeFinalize{}), "");
  replace_program(s, 1, next_release);
  EXPECT_EQ(s.order(client::UpgradeFinalize{}), "");
  EXPECT_TRUE(s.until([&] { return s.state(0).level == next_level && s.state(2).level == next_level; }));
  EXPECT_EQ(s.order(client::UpgradeFinalize{}), "") << "once more does no harm";
  EXPECT_TRUE(s.write_all(2, 4));
  s.power_off_all();
  s.start({0, 1, 2});
  EXPECT_TRUE(s.read_all(1));
  EXPECT_EQ(s.settle(), "");
}

TEST(Upgrade, AProgramThatCannotDoTheLevelIsToldWhatToDo) {
  Scenario s({.nodes = 3, .copies = 3});
  for (const std::uint32_t node : {0u, 1u, 2u}) replace_program(s, node, next_release);
  ASSERT_EQ(s.order(client::UpgradeFinalize{}), "");
  ASSERT_TRUE(s.write_all(0, 2));
  s.stop({2});
  s.machine(2).install({});
  s.start({2});
  s.run(seconds(2));
  EXPECT_NE(s.trouble().find(" at most: install the release"), std::string::npos) << s.trouble();
}

// What a run says in which a node that was down has the old program when it comes back.
std::string raise_while_one_is_down() {
  Scenario s({.nodes = 3, .copies = 3});
  for (const std::uint32_t node : {0u, 1u}) replace_program(s, node, next_release);
  s.kill({2});
  s.run(s.lease_end() * 2);  // it is counted out
  s.order(client::UpgradeFinalize{}, 0);
  s.start({2});
  if (!s.until([&] { return s.redundant(); }, seconds(30))) return "the third node does not come back" + s.trouble();
  return s.settle();
}

// What a run says in which one node of three is upgraded.
std::string mixed() {
  Scenario s({.nodes = 3, .copies = 3});
  s.stop({1});
  s.machine(1).install(next_release);
  s.start({1});
  if (!s.until([&] { return s.redundant(); }, seconds(30))) return "the upgraded node does not come back";
  EXPECT_TRUE(s.write_all(1, 4));
  return s.settle();
}

TEST(Upgrade, TheLevelWaitsForANodeThatIsDown) { EXPECT_EQ(raise_while_one_is_down(), ""); }
TEST(Upgrade, AnUpgradedNodeIsUnderstoodByTheOthers) { EXPECT_EQ(mixed(), ""); }

#ifdef SD_SIM_BUGS
TEST(Upgrade, BothWaysToBeWrongAreNoticed) {
  planted_bug = SimBug::raise_without_absent;
  EXPECT_NE(raise_while_one_is_down(), "");
  planted_bug = SimBug::speak_early;
  EXPECT_NE(mixed(), "");
  planted_bug = SimBug::count;
}
#endif

}  // namespace scenario_upgrade_test
}  // namespace sd::sim
