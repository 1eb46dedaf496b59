// Nodes that prove to each other who they are, and some that cannot.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_keys_test {

using Answer = Scenario::Answer;

TEST(Keys, AClusterWithKeysSurvivesWhatOneWithoutDoes) {
  Scenario s({.nodes = 3, .copies = 3, .keys = true});
  ASSERT_TRUE(s.write_all(0, 4)) << s.trouble();
  s.kill({1});
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok) << s.trouble();
  s.start({1});
  s.partition({0}, {1, 2});
  EXPECT_EQ(s.write(1, 0, 8), Answer::ok) << s.trouble();
  s.heal_network();
  EXPECT_EQ(s.settle(), "");
}

// It was a member, so the others know it and call it; and it holds old data, with which it could do harm.
TEST(Keys, ANodeWhoseKeyIsNotBelievedIsOutAndDisturbsNobody) {
  Scenario s({.nodes = 3, .copies = 3, .keys = true});
  ASSERT_TRUE(s.write_all(0, 4)) << s.trouble();
  s.kill({2});
  s.machine(2).set_keys({"stolen", {"stolen", "key"}});
  s.start({2});
  s.run(seconds(20));
  EXPECT_FALSE(s.serves(2));
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok) << s.trouble();
  EXPECT_TRUE(s.read_all(1)) << s.trouble();
  s.kill({2});
  s.machine(2).set_keys({"key", {"key"}});
  s.start({2});
  EXPECT_EQ(s.settle(), "");
}

// As `dog security rotate` does it: each step reaches one node after the other, and all serve meanwhile.
TEST(Keys, AKeyIsChangedWhileEverythingRuns) {
  Scenario s({.nodes = 3, .copies = 2, .keys = true});
  const FakeKeys steps[] = {{"key", {"key", "next"}}, {"next", {"key", "next"}}, {"next", {"next"}}};
  for (const FakeKeys& step : steps)
    for (std::uint32_t node = 0; node < 3; ++node) {
      s.machine(node).set_keys(step);
      s.kill({node});  // so that every connection is made anew
      s.start({node});
      EXPECT_TRUE(s.until([&] { return s.serves(0) && s.serves(1) && s.serves(2); })) << s.trouble();
      EXPECT_EQ(s.write((node + 1) % 3, 0, 8), Answer::ok) << s.trouble();
    }
  EXPECT_EQ(s.settle(), "");
}

}  // namespace scenario_keys_test
}  // namespace sd::sim
