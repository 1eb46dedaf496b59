// A node that has lost its data directory returns with its data drives (docs/design/lost-state.md).
#include <gtest/gtest.h>

#include <algorithm>
#include <ranges>

#include "core/node/node_invariants.hpp"
#include "core/raft/raft.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_rebuild_test {

constexpr std::uint32_t objects = 96;

Shape with_drives(Shape shape) {
  shape.disks = 2;
  shape.objects = objects;
  shape.tune = [](Config& config) { config.crowds_drives = false; };
  return shape;
}

void fill(Scenario& s) {
  EXPECT_TRUE(s.write_all(0, objects));
  EXPECT_EQ(s.flush(0), Scenario::Answer::ok);
  s.run(seconds(12));
}

void lose_directory(Scenario& s, std::uint32_t node) {
  s.cut_power({node});
  s.machine(node).lose_directory();
}

// The leader loses its directory, and then its power `cuts` times.
std::string returns_as_the_same_node(const Shape& shape, unsigned cuts = 0) {
  Scenario s(with_drives(shape));
  fill(s);
  const std::uint32_t node = s.leader();
  const NodeId id = s.status(node).id;
  const auto voters = [&] {
    return std::ranges::count_if(std::views::iota(0U, shape.nodes), [&](auto each) { return s.status(each).voter; });
  };
  const auto votes = voters();
  lose_directory(s, node);
  s.start({node});
  for (unsigned cut = 0; cut < cuts; ++cut) {
    s.run(milliseconds(1) << cut);
    s.cut_power({node});
    s.start({node});
  }
  if (!s.until([&] { return s.redundant() && voters() == votes; })) return "it does not return: " + s.trouble();
  const NodeStatus after = s.status(node);
  EXPECT_EQ(after.id, id);
  for (const DiskStatus& drive : after.disks) EXPECT_EQ(drive.state, DiskStatus::State::used) << drive.why;
  EXPECT_TRUE(s.until([&] { return !s.status(node).lost_writes && !s.status(node).misses_disk; }));
  s.power_off_all();
  return s.settle();
}

TEST(RebuiltDirectory, KeepsTheNodeAndItsDrives) {
  EXPECT_EQ(returns_as_the_same_node({.copies = 2}), "");
  EXPECT_EQ(returns_as_the_same_node({.nodes = 4, .copies = 2, .data_strips = 2, .loops = 2}), "");
  EXPECT_EQ(returns_as_the_same_node({.nodes = 5, .copies = 3, .extent_bytes = 64U << 20, .keys = true}), "");
}

TEST(RebuiltDirectory, SurvivesPowerLossesOnTheWay) { EXPECT_EQ(returns_as_the_same_node({.copies = 2}, 13), ""); }

// The simulated operator follows the advice of the node's exit, and starts it with empty drives.
TEST(RebuiltDirectory, OfARemovedNodeIsRefused) {
  Scenario s(with_drives({.nodes = 4, .copies = 2}));
  fill(s);
  const NodeId id = s.status(3).id;
  ASSERT_EQ(s.order(client::NodeDrain{id, true}), "");
  ASSERT_TRUE(s.until([&] { return s.state(0).is_drained(id) && !s.status(3).voter; }));
  lose_directory(s, 3);
  ASSERT_TRUE(s.until([&] { return s.state(0).member(id) == nullptr; }));
  s.start({3});
  ASSERT_TRUE(s.until([&] { return s.serves(3); })) << s.trouble();
  EXPECT_NE(s.status(3).id, id);
  EXPECT_EQ(s.settle(), "");
}

TEST(RebuiltDirectory, HelpsNoOutdatedNodeToAMajority) {
  Scenario s(with_drives({}));
  fill(s);
  const std::uint32_t leader = s.leader(), witness = (leader + 1) % 3, outdated = (leader + 2) % 3;
  s.cut_power({outdated});
  ASSERT_EQ(s.create_disk("late", leader), "");
  s.cut_power({leader});
  lose_directory(s, witness);
  s.start({witness, outdated});
  EXPECT_FALSE(s.until([&] { return s.leader() < 3; }, seconds(20)));
  s.start({leader});
  ASSERT_TRUE(s.until([&] { return s.redundant(); }));
  EXPECT_NE(s.state(witness).find("late"), nullptr);
  EXPECT_EQ(s.settle(), "");
}

// The rebuilt node is cut off before it has the log, together with a former voter that knows of no later change.
std::string meets_an_outdated_voter() {
  Scenario s(with_drives({.nodes = 4}));
  const auto log_of = [&](std::uint32_t node) { return NodeInvariants::log_of(*s.machine(node).node()); };
  const std::uint32_t leader = s.leader();
  Scenario::Nodes voters, others{leader};
  for (std::uint32_t node = 0; node < 4; ++node)
    if (node != leader) (s.status(node).voter ? voters : others).push_back(node);
  const std::uint32_t rebuilt = voters.at(0), outdated = voters.at(1);
  const NodeId outdated_id = s.status(outdated).id;
  s.cut_power({outdated});
  EXPECT_TRUE(s.until([&] { return !log_of(leader)->config().is_voter(outdated_id); }, seconds(900)));
  s.run(seconds(1));
  lose_directory(s, rebuilt);
  s.start({rebuilt});
  EXPECT_TRUE(s.until([&] { return log_of(rebuilt) != nullptr && log_of(rebuilt)->term() > 0; }));
  s.partition(voters, others);
  s.start({outdated});
  if (s.until([&] { return log_of(outdated) != nullptr && log_of(outdated)->is_leader(); }, seconds(20)))
    return "the outdated node leads";
  return s.settle();
}

TEST(RebuiltDirectory, DoesNotVoteBeforeItHasCaughtUp) { EXPECT_EQ(meets_an_outdated_voter(), ""); }

// The leader stops calling a drained node once it is down, which can be before the node has received the log.
TEST(RebuiltDirectory, FindsTheLeaderAgainAfterItWasRemovedForGood) {
  Scenario s(with_drives({.nodes = 4}));
  fill(s);
  const NodeId id = s.status(3).id;
  const auto log = [&] { return NodeInvariants::log_of(*s.machine(3).node()); };
  ASSERT_EQ(s.order(client::NodeDrain{id, true}), "");
  s.run(seconds(20));
  lose_directory(s, 3);
  s.start({3});
  ASSERT_TRUE(s.until([&] { return log() != nullptr && log()->term() > 0; }));
  s.partition({0, 1, 2}, {3});
  ASSERT_TRUE(s.until([&] { return s.state(0).member(id) == nullptr; }));
  s.run(seconds(60));
  s.heal_network();
  EXPECT_TRUE(s.until([&] { return s.state(0).is_up(id); })) << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

// The rebuilt node's state copy is newer than the log that a forced recovery has kept, so it exits. A service manager
// restarts it at once. As the second voter it would take the majority with it.
std::string exits_again_and_again() {
  Scenario s(with_drives({}));
  s.world().restarts_after_exits = false;
  fill(s);
  const NodeId rebuilt = s.status(2).id;
  s.cut_power({0});
  s.run(4 * s.lease_end());
  EXPECT_EQ(s.create_disk("late", 2), "");
  s.run(seconds(12));
  s.cut_power({1});
  lose_directory(s, 2);
  s.start({0});
  s.run(4 * s.lease_end());
  EXPECT_EQ(s.machine(0).found_anew(), "");
  s.run(4 * s.lease_end());
  for (unsigned start = 0; start < 16; ++start) {
    s.run(milliseconds(7) * start);  // its request to join races with the leader's heartbeat
    s.start({2});
    if (!s.until([&] { return !s.machine(2).running() || s.state(0).is_up(rebuilt); })) return "it does not exit";
    if (s.state(0).is_up(rebuilt)) return "it is a member";
  }
  s.run(4 * s.lease_end());
  return s.leader() == 0 ? s.trouble() : "the cluster has no leader";
}

TEST(RebuiltDirectory, IsNoMemberUntilItMayVote) {
  expect_only_with_bug(SimBug::admit_without_log, exits_again_and_again);
}

// Only the lost identity knew that the drive was dropped. The other replicas of its objects are away.
std::string returns_with_a_dropped_drive() {
  Scenario s(with_drives({.nodes = 5, .copies = 2, .extent_bytes = 64U << 20}));
  fill(s);
  EXPECT_EQ(s.order(client::NodeDiskChange{"/disk1", client::DiskChange::unplug_now}, 1), "");
  s.run(seconds(10));
  fill(s);
  s.cut_power({2});
  lose_directory(s, 1);
  s.start({1});
  if (!s.until([&] { return s.serves(1); })) return "it does not return";
  s.run(seconds(36));
  s.reconnect(0);
  for (std::uint32_t i = 0; i < objects; ++i) s.read(0, i * Scenario::object, 8);
  s.start({2});
  s.until([&] { return s.redundant(); });
  return s.settle();
}

TEST(RebuiltDirectory, UndoesNoFlushedWriteWithAStaleDrive) { EXPECT_EQ(returns_with_a_dropped_drive(), ""); }

#ifdef SD_SIM_BUGS
TEST(RebuiltDirectory, PlantedBugsAreCaught) {
  EXPECT_NE(with_bug(SimBug::rebuilt_node_votes, meets_an_outdated_voter), "");
  EXPECT_NE(with_bug(SimBug::trust_inherited_drives, returns_with_a_dropped_drive), "");
}
#endif

}  // namespace scenario_rebuild_test
}  // namespace sd::sim
