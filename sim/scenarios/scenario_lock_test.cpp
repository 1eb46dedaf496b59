// Disks that a client has attached exclusively: nobody else changes them, and whoever lost one changes nothing any
// more, whatever it has under way.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_lock_test {

using Answer = Scenario::Answer;

TEST(ExclusiveDisk, IsChangedByNobodyElseAndFreeWhenItsClientGoes) {
  Scenario s({.nodes = 3, .copies = 3});
  ASSERT_TRUE(s.write_all(1, 2));
  ASSERT_TRUE(s.attach_exclusively(0));
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
  EXPECT_EQ(s.write(1, 0, 8), Answer::error);
  EXPECT_EQ(s.trim(1, 0, 8), Answer::error);
  EXPECT_EQ(s.read(1, 0, 8), Answer::ok);
  const Time began = s.now();
  EXPECT_EQ(s.wait(s.ask(OpClass::read, 2, 0, 8), seconds(5)), Answer::pending) << "its guest has yet to connect";
  s.use_plainly(0);
  EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
  EXPECT_LT(s.now() - began, seconds(7));
  EXPECT_TRUE(s.attach_exclusively(2));
  EXPECT_EQ(s.write(2, 0, 8), Answer::ok);
  EXPECT_EQ(s.write(0, 0, 8), Answer::error);
  s.use_plainly(2);
  EXPECT_TRUE(s.until([&] { return s.state(0).locked().empty(); }));
  EXPECT_EQ(s.settle(), "");
}

// The holder's node dies, with whatever it does for it, after each number of effects: the next one waits until the node
// is removed, and has the disk.
TEST(ExclusiveDisk, OfANodeThatDiesGoesToTheNext) {
  for (std::uint32_t effects = 0; effects < 24; effects += 2) {
    Scenario s({.nodes = 3, .copies = 3});
    const std::uint32_t holder = effects % 3, next = (holder + 1) % 3;
    ASSERT_TRUE(s.attach_exclusively(holder));
    ASSERT_TRUE(s.write_all(holder, 2));
    s.kill_after(holder, effects, effects % 4 == 0);
    s.ask(OpClass::write, holder, 0, 16);
    s.ask(OpClass::write, holder, 3 * Scenario::object, 8);
    s.run(milliseconds(60));
    ASSERT_TRUE(s.attach_exclusively(next)) << "after " << effects << " effects";
    EXPECT_EQ(s.read(next, 0, 16), Answer::ok);
    EXPECT_EQ(s.read(next, 3 * Scenario::object, 8), Answer::ok);
    EXPECT_EQ(s.write(next, 0, 8), Answer::ok);
    s.use_plainly(next);
    s.use_plainly(holder);
    EXPECT_EQ(s.settle(), "") << "after " << effects << " effects";
  }
}

// A node is cut off in the middle of its client's writes, and removed. The disk has another holder when the node is
// back, and asks the owner, which was there all the time, for these writes again.
std::string holder_that_is_cut_off() {
  Scenario s({.nodes = 3, .copies = 3});
  const std::uint32_t leader = s.leader(), holder = (leader + 1) % 3, next = (leader + 2) % 3;
  EXPECT_EQ(s.write(leader, 0, 8), Answer::ok);
  EXPECT_EQ(s.owner(), leader);
  EXPECT_TRUE(s.attach_exclusively(holder));
  EXPECT_EQ(s.write(holder, 0, 8), Answer::ok);
  s.partition({holder}, {leader, next});
  s.ask(OpClass::write, holder, 0, 8);
  s.ask(OpClass::write, holder, Scenario::object, 8);
  if (!s.attach_exclusively(next)) return "the disk stays locked" + s.troubles();
  EXPECT_EQ(s.write(next, 0, 4), Answer::ok);
  EXPECT_EQ(s.read(next, Scenario::object, 8), Answer::ok);
  s.heal_network();
  for (int i = 0; i < 40 && s.trouble().empty(); ++i) {
    s.run(milliseconds(100));
    EXPECT_EQ(s.read(next, 0, 8), Answer::ok);
    EXPECT_EQ(s.read(next, Scenario::object, 8), Answer::ok);
  }
  s.use_plainly(next);
  s.use_plainly(holder);
  return s.settle();
}

// A first write waits for a member that is cut off. Whoever attaches the disk meanwhile must not find it without the
// write, and then with it.
std::string write_that_waits_for_a_member() {
  Scenario s({.nodes = 3, .copies = 3});
  const std::uint32_t leader = s.leader(), away = (leader + 1) % 3, next = (leader + 2) % 3;
  EXPECT_EQ(s.write(leader, 0, 8), Answer::ok);
  EXPECT_EQ(s.owner(), leader);
  s.partition({away}, {leader, next});
  const auto first = s.ask(OpClass::write, leader, Scenario::object, 8);
  s.run(milliseconds(50));
  EXPECT_EQ(s.answer(first), Answer::pending);
  if (!s.attach_exclusively(next)) return "the disk cannot be attached" + s.troubles();
  EXPECT_EQ(s.answer(first), Answer::pending);
  for (int i = 0; i < 40 && s.trouble().empty(); ++i) {
    EXPECT_EQ(s.read(next, Scenario::object, 8), Answer::ok);
    s.run(milliseconds(50));
  }
  s.use_plainly(next);
  return s.settle();
}

TEST(ExclusiveDisk, OfAHolderThatIsCutOffInMidWriteIsTheNextOnesAlone) { EXPECT_EQ(holder_that_is_cut_off(), ""); }
TEST(ExclusiveDisk, IsStillWhenItsHolderLooks) { EXPECT_EQ(write_that_waits_for_a_member(), ""); }

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, ADiskThatIsHandedOverInMidWrite) {
  EXPECT_NE(with_bug(SimBug::lock_over_writes, write_that_waits_for_a_member), "");
}
#endif

}  // namespace scenario_lock_test
}  // namespace sd::sim
