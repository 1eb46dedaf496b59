// After a lost majority, survivors rejoin with their objects. A node that cannot must stop, whenever its connections
// were made.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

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
  Scenario s({.release = disasters_level - 1, .detours = true});
  force_recovery(s);
  s.disk(outdated).config.read_min = s.disk(outdated).config.read_max = read_time;
  s.start({outdated});
  return stops_with_advice(s);
}

// It reaches only a new node, which connects to it before joining the survivor.
testing::AssertionResult return_as_seed() {
  Scenario s({.release = disasters_level - 1});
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

// Loses all voters but one.
struct LostMajority {
  static constexpr std::uint32_t objects = 24;

  explicit LostMajority(const Shape& shape) : s(shape) {
    EXPECT_TRUE(s.until([&] { return s.status(0).voters.size() == 3; }));
    s.machine(0).order(cluster::SetGrace{600'000});
    EXPECT_TRUE(s.write_all(0, objects));
    EXPECT_EQ(s.flush(0), Scenario::Answer::ok);
    for (std::uint32_t node = shape.nodes; node-- > 0;)
      (lost.size() < 2 && s.status(node).voter ? lost : left).push_back(node);
    for (const std::uint32_t node : left) ids.push_back(s.status(node).id);
    s.cut_power(lost);
    s.run(4 * s.lease_end());
  }
  void force() {
    const auto end_of_log = [&](std::uint32_t node) {
      return std::pair(s.status(node).last_term, s.status(node).last_index);
    };
    founder = std::ranges::max(left, {}, end_of_log);
    EXPECT_EQ(s.machine(founder).found_anew(ids), "");
  }
  std::string settle() {
    if (!s.until([&] { return s.serving() == left.size(); }))
      return "survivors stay out: " + s.trouble() + s.troubles();
    return s.settle_without(lost);
  }

  Scenario s;
  Scenario::Nodes lost, left;
  std::vector<NodeId> ids;
  std::uint32_t founder = 0;
};

TEST(ForcedRecovery, SurvivorsRejoinWithTheirObjects) {
  for (const std::uint32_t shards : {1U, 2U}) {
    LostMajority cluster({.nodes = 4, .objects = LostMajority::objects, .shards = shards});
    cluster.force();
    EXPECT_EQ(cluster.settle(), "");
  }
}

TEST(ForcedRecovery, SurvivorsRejoinIfOneLosesPowerOnTheWay) {
  for (std::uint32_t effects = 1; effects < 24; effects += 2) {
    LostMajority cluster({.nodes = 4, .objects = LostMajority::objects});
    Scenario& s = cluster.s;
    const std::uint64_t old_group = s.status(cluster.left[0]).group;
    cluster.force();
    const std::uint32_t victim = cluster.left[effects / 2 % 2];
    s.kill_after(victim, effects / 2 + 1, true);
    s.run(seconds(1));
    s.start({victim});
    s.run(4 * s.lease_end());
    if (s.status(cluster.founder).group == old_group) cluster.force();
    EXPECT_EQ(cluster.settle(), "") << effects;
  }
}

TEST(ForcedRecovery, ALostVoterRejoinsIfItReturns) {
  LostMajority cluster({.nodes = 4, .objects = LostMajority::objects});
  cluster.force();
  ASSERT_TRUE(cluster.s.until([&] { return cluster.s.serving() == 2; }));
  cluster.s.start({cluster.lost[0]});
  ASSERT_TRUE(cluster.s.until([&] { return cluster.s.serving() == 3; })) << cluster.s.trouble();
  EXPECT_EQ(cluster.s.settle(), "");
}

// It hears of the new log from its only seed, which is not the leader.
std::string rejoin_through_a_follower() {
  LostMajority cluster({.nodes = 4, .objects = LostMajority::objects});
  Scenario& s = cluster.s;
  cluster.force();
  if (!s.until([&] { return s.serving() == 2; })) return "the survivors do not serve";
  const std::uint32_t back = cluster.lost[0], follower = cluster.left[cluster.left[0] == cluster.founder];
  s.machine(back).renumber(NodeMachine::address_of(back), {NodeMachine::address_of(follower)});
  s.partition({back}, {cluster.founder});
  s.start({back});
  if (!s.until([&] { return s.status(back).group == s.status(follower).group; })) return "it keeps its old log";
  s.heal_network();
  return s.until([&] { return s.serving() == 3; }) ? s.settle() : "it stays out";
}

TEST(ForcedRecovery, ALostVoterRejoinsThroughAFollower) {
  expect_only_with_bug(SimBug::rejoin_asks_only_seeds, rejoin_through_a_follower);
}

// The operator has forced a node that was only cut off, and the majority has created a VDI meanwhile.
std::string meet_a_newer_log() {
  Scenario s({});
  s.partition({survivor}, {outdated, replaced});
  s.run(4 * s.lease_end());
  EXPECT_EQ(s.create_disk("newer", outdated), "");
  s.kill({outdated, replaced});
  EXPECT_EQ(s.machine(survivor).found_anew(), "");
  s.heal_network();
  s.start({outdated});
  return stops_with_advice(s) && s.trouble().contains("log is newer") ? "" : "it has given up its log";
}

TEST(ForcedRecovery, ANodeWithANewerLogKeepsItAndStops) {
  expect_only_with_bug(SimBug::newer_log_rejoins, meet_a_newer_log);
}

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
