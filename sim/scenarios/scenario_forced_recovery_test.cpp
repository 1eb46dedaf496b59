// A node of the old configuration returns after a forced recovery. It must stop, whenever its connections were made.
#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_forced_recovery_test {

constexpr std::uint32_t outdated = 0, survivor = 1, replaced = 2;

void force_recovery(Scenario& s) {
  ASSERT_TRUE(s.write_all(survivor, 4));
  s.kill({outdated, replaced});
  ASSERT_TRUE(s.until([&] { return !s.serves(survivor); }));
  s.run(s.lease_end());
  ASSERT_EQ(s.machine(survivor).found_anew(), "");
  ASSERT_TRUE(s.until([&] { return s.serves(survivor); })) << s.trouble();
}

testing::AssertionResult stops_with_advice(Scenario& s) {
  s.run(seconds(30));
  if (s.trouble().starts_with("node0 exits") && s.trouble().contains("has replaced the cluster configuration"))
    return testing::AssertionSuccess();
  return testing::AssertionFailure() << (s.trouble().empty() ? "it keeps running" : s.trouble());
}

// The survivor's pings connect the two before the returning node has read its log.
testing::AssertionResult return_with_slow_drive(Time read_time) {
  Scenario s({.detours = true});
  force_recovery(s);
  s.disk(outdated).config.read_min = s.disk(outdated).config.read_max = read_time;
  s.start({outdated});
  return stops_with_advice(s);
}

// It reaches only a new node, which connects to it before joining the survivor.
testing::AssertionResult return_as_seed() {
  Scenario s({});
  force_recovery(s);
  s.partition({survivor}, {outdated, replaced});
  s.wipe(replaced);
  s.machine(replaced).renumber(NodeMachine::address_of(replaced),
                               {NodeMachine::address_of(outdated), NodeMachine::address_of(survivor)});
  s.start({outdated, replaced});
  s.run(seconds(2));
  EXPECT_EQ(s.trouble(), "");
  s.unblock({survivor}, {replaced});
  s.unblock({replaced}, {survivor});
  return stops_with_advice(s);
}

TEST(ForcedRecovery, AnOldNodeStopsHoweverSlowlyItStarts) {
  for (const Time read_time : {microseconds(100), milliseconds(30), milliseconds(300)})
    EXPECT_TRUE(return_with_slow_drive(read_time)) << read_time;
}

TEST(ForcedRecovery, AnOldNodeLearnsOfItFromANodeThatJoinedLater) { EXPECT_TRUE(return_as_seed()); }

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, EarlyHandshakesStayValid) {
  planted_bug = SimBug::keep_early_handshakes;
  EXPECT_DEATH(return_with_slow_drive(milliseconds(300)), "from another Raft group");
  EXPECT_DEATH(return_as_seed(), "from another Raft group");
  planted_bug = SimBug::count;
}
#endif

}  // namespace scenario_forced_recovery_test
}  // namespace sd::sim
