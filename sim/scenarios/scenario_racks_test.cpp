// Names and racks: what survives the loss of a rack, and how much data moves when nodes are added.
#include <gtest/gtest.h>

#include <vector>

#include "sim/checkers/pool_checker.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_racks_test {

using Answer = Scenario::Answer;

bool await_rest(Scenario& s) {
  s.run(milliseconds(200));
  for (int i = 0; i < 600 && s.trouble().empty(); ++i, s.run(milliseconds(100)))
    if (s.redundant() && s.world().pools->pending().empty()) return true;
  return false;
}

// The bytes that each node has fetched from others since its start.
std::vector<std::uint64_t> transfers(Scenario& s) {
  std::vector<std::uint64_t> counts;
  for (const auto& node : s.world().nodes)
    counts.push_back(node->running() ? s.status(node->id()).recovery.pulled_bytes : 0);
  return counts;
}

// Each node is a zone, and rack 0 has enough nodes to hold all copies of an object and most votes.
std::string destroy_rack(std::size_t rack, std::uint32_t data_strips) {
  constexpr std::uint32_t objects = 24;
  const Scenario::Nodes racks[] = {{0, 1, 2, 3}, {4, 5}, {6}};
  Scenario s({.nodes = 7,
              .copies = 2,
              .data_strips = data_strips,
              .objects = objects,
              .labels = "ssd/r0 ssd/r0 ssd/r0 ssd/r0 ssd/r1 ssd/r1 ssd/r2"});
  EXPECT_TRUE(s.write_all(racks[rack].front(), objects / 2));
  EXPECT_EQ(s.order(client::PoolSet{.name = "default", .domain = "rack"}), "");
  EXPECT_TRUE(s.write_all(racks[rack].front(), objects));
  if (!await_rest(s)) return s.trouble() + s.troubles();
  s.cut_power(racks[rack]);
  const std::uint32_t survivor = racks[(rack + 1) % 3].front();
  if (!s.read_all(survivor)) return "objects are lost" + s.trouble();
  if (!s.write_all(survivor, objects)) return "writes fail" + s.trouble();
  EXPECT_EQ(s.create_disk("later", survivor), "");
  return s.settle_without(racks[rack]);
}

TEST(Racks, CopiesSurviveTheLossOfAnyOne) {
  for (std::size_t rack = 0; rack < 3; ++rack) EXPECT_EQ(destroy_rack(rack, 1), "") << rack;
}

TEST(Racks, StripsSurviveTheLossOfAnyOne) {
  for (std::size_t rack = 0; rack < 3; ++rack) EXPECT_EQ(destroy_rack(rack, 2), "") << rack;
}

// The minimum is the new node's fair share: a seventh of the pool's copies or strips.
void expect_little_moves(std::uint32_t copies, std::uint32_t data_strips, std::string_view rack) {
  constexpr std::uint32_t objects = 400, added = 8;
  Scenario s({.nodes = 9,
              .copies = copies,
              .data_strips = data_strips,
              .vdis = 2,
              .objects = objects,
              .labels = "hdd/r0 hdd/r1 ssd/r0 ssd/r0 ssd/r1 ssd/r1 ssd/r2 ssd/r3",
              .spares = 1,
              .vnodes = NodeOptions{}.vnodes,
              .tune = [](Config& config) { config.check_every = 1024; }});
  ASSERT_EQ(s.order(client::PoolSet{"fast", true, "ssd", "rack"}), "");
  ASSERT_EQ(s.order(client::PoolSet{"bulk", true, "hdd", "rack", 1}), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, 0, "fast"}), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol1", 0, 0, "bulk"}), "");
  ASSERT_TRUE(s.write_all(2, objects) && s.write_all(0, 40, 1) && await_rest(s));
  std::vector<std::uint64_t> expected = transfers(s);
  s.label(added, rack);
  s.start({added});
  ASSERT_TRUE(await_rest(s)) << s.troubles();
  expected[added] = transfers(s)[added];
  const std::uint64_t moved = s.status(added).recovery.pulled_objects;
  EXPECT_EQ(transfers(s), expected) << "only the new node fetches anything";
  const std::uint64_t minimum = objects * (copies + data_strips - 1) / 7;
  EXPECT_LE(moved * 10, minimum * 13);
  EXPECT_GE(moved * 10, minimum * 7);
  ::testing::Test::RecordProperty("figures", std::to_string(moved) + " moved, minimum " + std::to_string(minimum));
  EXPECT_TRUE(s.read_all(2));
  ASSERT_TRUE(s.until([&] { return s.redundant() && s.world().collected(); }));
  EXPECT_EQ(s.world().finish(true).what, "");
}

TEST(AddedNode, GetsItsShareOfCopies) { expect_little_moves(3, 1, "ssd/r2"); }
TEST(AddedNode, GetsItsShareOfStrips) { expect_little_moves(2, 2, "ssd/r3"); }
TEST(AddedNode, InANewRackGetsItsShare) { expect_little_moves(2, 1, "ssd/r4"); }

std::string upgrade_and_add_a_class() {
  constexpr std::uint32_t objects = 24;
  Scenario s({.nodes = 6, .copies = 2, .zones = 3, .objects = objects, .labels = "-", .spares = 2, .release = 3});
  EXPECT_EQ(s.order(client::GraceTime{600'000}), "");
  EXPECT_TRUE(s.write_all(0, objects));
  EXPECT_EQ(s.flush(0), Answer::ok);
  EXPECT_EQ(s.state(0).level, 3);
  const std::vector<std::uint64_t> none(6);
  for (std::uint32_t node = 0; node < 4; ++node) {
    s.stop({node});
    s.machine(node).install({});
    s.label(node, node < 2 ? "hdd/r0" : "hdd/r1");
    s.start({node});
    EXPECT_TRUE(await_rest(s));
    EXPECT_EQ(transfers(s), none);
  }
  EXPECT_EQ(s.order(client::UpgradeFinalize{}), "");
  EXPECT_TRUE(await_rest(s));
  for (const std::uint32_t node : {4u, 5u}) {
    s.machine(node).install({});
    s.label(node, node == 4 ? "ssd/r0" : "ssd/r1");
    s.start({node});
  }
  EXPECT_TRUE(await_rest(s));
  EXPECT_EQ(s.order(client::PoolSet{"fast", true, "ssd", "rack"}), "");
  EXPECT_EQ(s.order(client::PoolSet{"default", false, "hdd"}), "");
  EXPECT_TRUE(await_rest(s));
  return transfers(s) == none ? s.settle() : "objects have moved";
}

TEST(Labels, AnUpgradeAndNodesOfANewClassMoveNothing) { EXPECT_EQ(upgrade_and_add_a_class(), ""); }

std::string join_with_a_taken_name() {
  Scenario s({.nodes = 4, .labels = "ssd/r0 ssd/r1 ssd/r2", .spares = 1});
  s.machine(3).set_labels({{"node1"}});
  s.start({3});
  s.run(seconds(5));
  return s.trouble();
}

TEST(Labels, ANewNodeWithATakenNameStopsAndSaysWhatWouldWork) {
  const std::string said = join_with_a_taken_name();
  EXPECT_TRUE(said.starts_with("node3 exits") && said.contains("'node1' belongs to the node at 10.0.0.2") &&
              said.contains("--name"))
      << said;
}

TEST(Labels, AMemberGetsATakenNameOnlyOnceItIsFree) {
  Scenario s({.labels = "ssd/r0 ssd/r1 ssd/r2"});
  const auto restart_as = [&](std::uint32_t node, const std::string& name) {
    s.stop({node});
    s.machine(node).set_labels({{name}});
    s.start({node});
    EXPECT_TRUE(await_rest(s)) << s.troubles();
  };
  const auto labels = [&] { return s.state(0).member(s.status(2).id)->labels; };
  restart_as(2, "node1");
  EXPECT_TRUE(s.write_all(2, 4));
  EXPECT_EQ(labels(), (NodeLabels{"node2", "ssd", "rack=r2"}));
  restart_as(1, "other");
  EXPECT_EQ(labels(), (NodeLabels{"node1", "ssd", "rack=r2"}));
  EXPECT_EQ(s.settle(), "");
}

#ifdef SD_SIM_BUGS
TEST(Labels, PlantedBugsAreNoticed) {
  EXPECT_EQ(with_bug(SimBug::pool_default_takes_all, upgrade_and_add_a_class), "objects have moved");
  EXPECT_EQ(with_bug(SimBug::name_taken_twice, join_with_a_taken_name), "two nodes are named node1");
}

TEST(Racks, IgnoringThemLosesObjects) {
  EXPECT_TRUE(with_bug(SimBug::rack_ignored, [] { return destroy_rack(0, 1); }).starts_with("objects are lost"));
}
#endif

}  // namespace scenario_racks_test
}  // namespace sd::sim
