// The floor on redundancy: writes wait while too few replicas would acknowledge them, and reads go on.
#include <gtest/gtest.h>

#include "core/cluster/min_copies.hpp"
#include "core/health/cluster_check.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_min_copies_test {

using Answer = Scenario::Answer;
constexpr Time patience = seconds(35);  // longer than any wait of a node that ends with an error

// The last nodes store nothing, and keep a majority when storing nodes are down.
Shape with_voters(std::uint32_t copies, std::uint32_t data_strips = 1) {
  const std::uint32_t storing = copies + data_strips - 1;
  return {.nodes = 5,
          .copies = copies,
          .data_strips = data_strips,
          .gateways = 5 - storing,
          .vdis = 2,
          .op_timeout = seconds(300)};
}

bool is_reported(const Scenario& s) {
  const auto findings = client::check_cluster(s.state(0), s.status(0), {}).findings;
  return std::ranges::any_of(findings, [](const auto& each) { return each.code == "BELOW_MIN_COPIES"; });
}

void take_down(Scenario& s, const Scenario::Nodes& nodes) {
  s.kill(nodes);
  s.run(s.lease_end() + seconds(3));
}

unsigned floor_of(const Scenario& s, const std::string& name) {
  return cluster::min_replicas(s.state(0), *s.state(0).find(name));
}

void writes_wait_and_reads_go_on(const Shape& shape, std::uint8_t floor, const Scenario::Nodes& lost) {
  Scenario s(shape);
  ASSERT_EQ(s.order(client::SetMinCopies{"vol0", floor}, 0), "");
  ASSERT_TRUE(s.write_all(0, 2));
  take_down(s, {lost.front()});
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
  EXPECT_FALSE(is_reported(s));
  take_down(s, {lost.back()});
  const std::vector asked = {s.ask(OpClass::write, 0, 0, 8), s.ask(OpClass::trim, 0, Scenario::object, 8),
                             s.ask(OpClass::write, 0, 5 * Scenario::object, 8)};
  s.run(patience);
  EXPECT_EQ(s.read(0, 0, 16), Answer::ok);
  EXPECT_EQ(s.write(0, 0, 8, 1), Answer::ok) << "the other VDI has no floor";
  for (const auto& each : asked) EXPECT_EQ(s.answer(each), Answer::pending);
  EXPECT_TRUE(is_reported(s));
  s.start({lost.front()});
  for (const auto& each : asked) EXPECT_EQ(s.wait(each), Answer::ok);
  EXPECT_FALSE(is_reported(s));
  EXPECT_EQ(s.settle(), "");
}

TEST(MinCopies, WritesWaitAndReadsGoOn) { writes_wait_and_reads_go_on(with_voters(3), 2, {1, 2}); }
TEST(MinCopies, CountsStrips) { writes_wait_and_reads_go_on(with_voters(3, 2), 3, {1, 2}); }

// The write reaches the owner's replica only, and peering then adopts it.
std::string write_in_flight(const Shape& shape) {
  Scenario s(shape);
  EXPECT_EQ(s.order(client::SetMinCopies{"", static_cast<std::uint8_t>(shape.data_strips + 1)}, 0), "");
  EXPECT_TRUE(s.write_all(0, 1));
  s.kill({1, 2});
  const auto asked = s.ask(OpClass::write, 0, 0, 128);
  if (s.wait(asked, patience) != Answer::pending) return "acknowledged";
  s.start({1});
  EXPECT_EQ(s.wait(asked), Answer::ok);
  return s.settle();
}

TEST(MinCopies, HoldsForAWriteInFlight) {
  EXPECT_EQ(write_in_flight(with_voters(3)), "");
  EXPECT_EQ(write_in_flight(with_voters(3, 2)), "");
}

TEST(MinCopies, LoweringItReleasesWritesAndTheSnapshotThatWaitsForThem) {
  Scenario s(with_voters(3));
  ASSERT_EQ(s.order(client::SetMinCopies{"", 2}, 0), "");
  ASSERT_TRUE(s.write_all(0, 1));
  take_down(s, {1, 2});
  const auto asked = s.ask(OpClass::write, 0, 0, 8);
  s.run(seconds(1));
  s.machine(0).order(cluster::SnapshotVdi{s.state(0).find("vol0")->disk(), "now"});
  EXPECT_EQ(s.wait(asked, seconds(5)), Answer::pending);
  EXPECT_EQ(s.state(0).unsealed().size(), 1u);
  ASSERT_EQ(s.order(client::SetMinCopies{"vol0", 1}, 0), "");
  EXPECT_EQ(s.wait(asked, seconds(5)), Answer::ok);
  EXPECT_TRUE(s.until([&] { return s.state(0).unsealed().empty(); }));
  EXPECT_EQ(s.settle(), "");
}

TEST(MinCopies, FollowsTheVdi) {
  Scenario s({.nodes = 5, .copies = 3});
  ASSERT_TRUE(s.write_all(0, 1));
  EXPECT_EQ(floor_of(s, "vol0"), 1u);
  ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "before"}, 0), "");
  EXPECT_NE(s.order(client::SetMinCopies{"vol0", 4}, 0), "");
  ASSERT_EQ(s.order(client::SetMinCopies{"vol0", 2}, 0), "");
  ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "after"}, 0), "");
  EXPECT_EQ(floor_of(s, "vol0"), 2u);
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, Redundancy{3, 2}.policy()}, 0), "");
  ASSERT_TRUE(s.until([&] { return s.state(0).converting().empty(); }));
  EXPECT_EQ(floor_of(s, "vol0"), 4u) << "a write still survives one loss";
  EXPECT_NE(s.order(client::SetMinCopies{"vol0", 2}, 0), "") << "fewer than the data strips";
  ASSERT_EQ(s.order(client::VdiRollback{"vol0", "before"}, 0), "");
  EXPECT_EQ(floor_of(s, "vol0"), 4u);
  ASSERT_EQ(s.order(client::SetMinCopies{"", 3}, 0), "");
  ASSERT_EQ(s.order(client::SetMinCopies{"vol0", 0}, 0), "");
  EXPECT_EQ(floor_of(s, "vol0"), 5u);
}

#ifdef SD_SIM_BUGS
TEST(MinCopies, PlantedBugsAreCaught) {
  for (const SimBug bug : {SimBug::ignore_min_copies, SimBug::ack_in_flight_below_floor})
    EXPECT_EQ(with_bug(bug, [] { return write_in_flight(with_voters(3)); }), "acknowledged");
}
#endif

}  // namespace scenario_min_copies_test
}  // namespace sd::sim
