// Slow and flapping nodes are named, avoided, taken out of the write path when that is safe, and brought back.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/base/random.hpp"
#include "core/cluster/placement.hpp"
#include "core/health/cluster_check.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_slow_test {

using Answer = Scenario::Answer;
using Cause = cluster::Probation::Cause;

constexpr Shape replicated{.nodes = 5, .copies = 3, .objects = 16};
constexpr Shape coded{.nodes = 5, .copies = 3, .data_strips = 2, .objects = 16};
constexpr Shape three_nodes{.nodes = 3, .copies = 3, .objects = 4};

// One guest at `owner`, and a node `victim` for the test to slow down.
struct Cluster {
  explicit Cluster(const Shape& of, bool victim_leads = false) : shape(of), s(of) {
    EXPECT_EQ(s.order(client::GraceTime{600'000}), "");
    owner = (s.leader() + 1) % shape.nodes;
    victim = victim_leads ? s.leader() : (owner + 1) % shape.nodes;
    victim_id = s.status(victim).id;
    EXPECT_TRUE(s.write_all(owner, static_cast<std::uint32_t>(shape.objects)));
  }

  Time request(OpClass kind) {
    const Time began = s.now();
    const std::uint64_t first = random.below(shape.objects) * Scenario::object;
    EXPECT_EQ(s.wait(s.ask(kind, owner, first, kind == OpClass::flush ? 0 : 8)), Answer::ok) << s.trouble();
    return s.now() - began;
  }
  bool work_until(const std::function<bool()>& condition, Time limit) {
    for (const Time end = s.now() + limit; s.now() < end && s.trouble().empty(); s.run(milliseconds(20))) {
      if (condition()) return true;
      for (const OpClass kind : {OpClass::write, OpClass::read, OpClass::flush}) request(kind);
    }
    return false;
  }
  // Of writes, reads and flushes.
  std::array<Time, 3> p99() {
    std::array<std::vector<Time>, 3> latencies;
    for (int i = 0; i < 100; ++i, s.run(milliseconds(10)))
      for (std::size_t at = 0; const OpClass kind : {OpClass::write, OpClass::read, OpClass::flush})
        latencies[at++].push_back(request(kind));
    for (auto& each : latencies) std::ranges::sort(each);
    return {latencies[0][98], latencies[1][98], latencies[2][98]};
  }

  const cluster::Member& member() const { return *s.state(owner).member(victim_id); }
  // The owner's findings with this code, one per line.
  std::string findings(const std::string& code) const {
    std::string text;
    for (const client::Finding& finding : client::check_cluster(s.state(owner), s.status(owner)).findings)
      if (finding.code == code) text += finding.node + ": " + finding.text + "\n";
    return text;
  }
  bool named() const { return findings("NODE_SLOW").starts_with(to_string(member().address)); }
  bool named_in_time() {
    return work_until([&] { return named(); }, seconds(20));
  }
  bool sidelined_in_time() {
    return work_until([&] { return member().sidelined; }, seconds(20));
  }
  void slow_drive(std::uint32_t factor = 100) { s.disk(victim).config.slow_factor = factor; }
  Scenario::Nodes others() const {
    Scenario::Nodes nodes;
    for (std::uint32_t node = 0; node < shape.nodes; ++node)
      if (node != victim) nodes.push_back(node);
    return nodes;
  }
  // Cuts the victim off until it is removed, and returns how long it stays sidelined once it has rejoined.
  Time flap() {
    s.partition({victim}, others());
    EXPECT_TRUE(s.until([&] { return !member().up; }));
    s.heal_network();
    EXPECT_TRUE(s.until([&] { return member().up; }));
    const Time rejoined = s.now();
    EXPECT_EQ(findings("NODE_FLAPPING").empty(), !member().sidelined);
    EXPECT_TRUE(s.until([&] { return !member().sidelined; }));
    return s.now() - rejoined;
  }

  const Shape shape;
  Scenario s;
  Random random{7};
  std::uint32_t owner = 0, victim = 0;
  NodeId victim_id = 0;
};

void expect_latency_recovers(Shape shape, Cause cause, bool victim_leads) {
  shape.lease = NodeOptions{}.lease;
  Cluster c(shape, victim_leads);
  const auto healthy = c.p99();
  if (cause == Cause::slow_drive)
    c.slow_drive();
  else
    c.s.slow_links(c.victim, 100);
  const Time began = c.s.now();
  ASSERT_TRUE(c.sidelined_in_time());
  const Time detection = c.s.now() - began;
  EXPECT_TRUE(c.named());
  EXPECT_TRUE(c.work_until([&] { return c.s.state(c.owner).epochs.size() == 1; }, seconds(3)))
      << "recovery waits for it";
  const auto after = c.p99();
  for (std::size_t kind = 0; kind < after.size(); ++kind) EXPECT_LE(after[kind], 3 * healthy[kind]) << kind;
  std::string figures = "sidelined after " + std::to_string(detection / milliseconds(1)) + " ms; p99 in us:";
  for (std::size_t kind = 0; kind < after.size(); ++kind)
    figures += " " + std::to_string(healthy[kind] / 1000) + " -> " + std::to_string(after[kind] / 1000);
  ::testing::Test::RecordProperty("figures", figures);

  c.s.run(seconds(10));
  EXPECT_TRUE(c.member().sidelined);
  EXPECT_EQ(c.member().probation.cause, cause);
  EXPECT_NE(c.s.leader(), c.victim);
  EXPECT_EQ(c.s.write(c.victim, 0, 8), Answer::ok) << "it still serves its own clients";
  EXPECT_EQ(c.s.settle(), "");
}

TEST(SlowNode, DriveOfAReplica) { expect_latency_recovers(replicated, Cause::slow_drive, false); }
TEST(SlowNode, LinkOfAReplicaThatLeads) { expect_latency_recovers(replicated, Cause::slow_link, true); }
TEST(SlowNode, DriveOfAStripThatLeads) { expect_latency_recovers(coded, Cause::slow_drive, true); }
TEST(SlowNode, LinkOfAStrip) { expect_latency_recovers(coded, Cause::slow_link, false); }

TEST(SlowNode, TheOwnersOwnDriveIsSidelined) {
  Cluster c(three_nodes);
  c.victim = c.owner;
  c.victim_id = c.s.status(c.owner).id;
  c.slow_drive();
  ASSERT_TRUE(c.sidelined_in_time());
  EXPECT_LT(c.request(OpClass::write) + c.request(OpClass::flush), milliseconds(20));
  EXPECT_EQ(c.s.settle(), "");
}

// Both still reach the leader, so neither is removed.
std::string write_across_a_cut_link() {
  Cluster c(three_nodes);
  c.s.partition({c.owner}, {c.victim});
  if (c.s.wait(c.s.ask(OpClass::write, c.owner, 0, 8), seconds(20)) != Answer::ok) return "the write hangs";
  c.s.run(seconds(15));
  if (!c.member().sidelined || c.member().probation.cause != Cause::slow_link) return "it is back across a cut link";
  return c.s.settle();
}
TEST(SlowNode, ACutBetweenTwoNodesIsBypassed) { EXPECT_EQ(write_across_a_cut_link(), ""); }

std::string cut_the_link_between_two_owners() {
  Cluster c({.nodes = 3, .copies = 3, .vdis = 2, .objects = 4, .follow_delay = seconds(1)});
  EXPECT_TRUE(c.s.write_all(c.victim, 4, 1));
  c.s.partition({c.owner}, {c.victim});
  const auto writes = {c.s.ask(OpClass::write, c.owner, 0, 8, 0), c.s.ask(OpClass::write, c.victim, 0, 8, 1)};
  for (const Scenario::Asked& write : writes)
    if (c.s.wait(write, seconds(20)) != Answer::ok) return "a write hangs" + c.s.trouble();
  EXPECT_TRUE(c.s.came_by(Probe::owner_evacuates));
  const Epoch epoch = c.s.state(c.s.leader()).epoch();
  c.s.run(seconds(20));
  EXPECT_TRUE(c.s.write_all(c.owner, 4, 0) && c.s.write_all(c.victim, 4, 1));
  if (c.s.state(c.s.leader()).epoch() != epoch) return "the epoch keeps changing";
  return c.s.settle();
}
TEST(SlowNode, ACutBetweenTwoOwnersIsBypassed) { EXPECT_EQ(cut_the_link_between_two_owners(), ""); }

TEST(SlowNode, APinIsSuspendedWhileItsNodeIsSidelined) {
  Cluster c({.nodes = 3, .copies = 3, .objects = 4, .follow_delay = seconds(1)});
  ASSERT_EQ(c.s.order(client::VdiSet{"vol0", {.pin = c.victim_id}}), "");
  ASSERT_TRUE(c.s.until([&] { return c.s.owner() == c.victim; }));
  c.slow_drive();
  EXPECT_TRUE(c.work_until([&] { return c.s.owner() == c.owner; }, seconds(20)));
  c.slow_drive(1);
  EXPECT_TRUE(c.work_until([&] { return c.s.owner() == c.victim; }, seconds(20)));
}

TEST(SlowNode, TheTrialLeavesANarrowLinkItsHeartbeats) {
  Cluster c(three_nodes);
  c.s.narrow_links(c.victim, 40);
  ASSERT_TRUE(c.sidelined_in_time());
  EXPECT_FALSE(c.s.until([&] { return !c.member().sidelined; }, seconds(30)));
}

TEST(SlowNode, ResentWritesDoNotFillANarrowLink) {
  Scenario s({.copies = 2, .gateways = 1, .witnesses = 1, .lease = seconds(10)});
  ASSERT_EQ(s.write(0, 0, 8), Answer::ok);
  s.run(seconds(5));
  s.narrow_links(1, 50);
  Time latency = 0;
  for (int i = 0; i < 12; ++i) {
    const Time began = s.now();
    ASSERT_EQ(s.write(0, 0, 256), Answer::ok);
    latency = s.now() - began;
  }
  EXPECT_LT(latency, seconds(5)) << "one transfer takes 2.6 s";
}

// One 64 KB chunk takes longer than the timeout of a comparison.
std::string check_parity_across_a_narrow_link(std::uint32_t data_strips) {
  Scenario s({.nodes = data_strips + 1, .copies = 2, .data_strips = data_strips, .lease = seconds(3)});
  const std::uint32_t owner = s.leader(), remote = (owner + 1) % (data_strips + 1);
  EXPECT_EQ(s.write(owner, 0, 256 * data_strips), Answer::ok);
  EXPECT_EQ(s.write(owner, Scenario::object - 8, 8), Answer::ok);
  EXPECT_EQ(s.flush(owner), Answer::ok);
  s.run(seconds(12));  // until a checkpoint
  s.kill({remote});
  for (const std::uint32_t block : {0u, 15u, 21u}) EXPECT_TRUE(s.falsify(remote, 0, block));
  s.start({remote});
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  s.narrow_links(remote, 50);
  const Scenario::DiskCheck found = s.check_disk(0, owner);
  return found.done && found.unchecked == 0 && found.misfits == 3 ? "" : "the mismatches are not found";
}
TEST(SlowNode, ParityIsCheckedAcrossANarrowLink) {
  for (const std::uint32_t data_strips : {2u, 3u}) EXPECT_EQ(check_parity_across_a_narrow_link(data_strips), "");
}

std::string all_equally_slow() {
  Cluster c(three_nodes);
  for (std::uint32_t node = 0; node < c.shape.nodes; ++node) c.s.disk(node).config.slow_factor = 100;
  c.work_until([&] { return !c.findings("NODE_SLOW").empty(); }, seconds(15));
  return c.findings("NODE_SLOW");
}
TEST(SlowNode, NobodyIsNamedWhenAllAreEquallySlow) { EXPECT_EQ(all_equally_slow(), ""); }

TEST(SlowNode, AnOwnerWithASlowLinkBlamesOnlyItself) {
  for (const std::uint32_t kb_per_second : {12u, 50u}) {
    Cluster c(three_nodes);
    for (std::uint32_t node = 0; node < c.shape.nodes; ++node)
      c.s.world().network.set_narrow(c.owner, node, kb_per_second);
    c.work_until([&] { return !c.findings("NODE_SLOW").empty(); }, seconds(15));
    EXPECT_EQ(c.findings("NODE_SLOW"), "");
    EXPECT_NE(c.findings("LINK_SLOW"), "") << kb_per_second;
  }
}

// With these policies the data would not survive another loss, so the node stays in the write path.
std::string slow_but_needed(const Shape& shape) {
  Cluster c(shape);
  c.slow_drive();
  if (!c.named_in_time()) return "it is not named" + c.s.trouble();
  if (c.work_until([&] { return c.member().sidelined; }, seconds(2)) || !c.s.trouble().empty())
    return "it is sidelined";
  for (int i = 0; i < 60; ++i)
    if (c.request(OpClass::read) > milliseconds(3)) return "a read waits for it";
  c.slow_drive(1);
  if (!c.work_until([&] { return !c.named(); }, seconds(15))) return "it is still named";
  return c.s.settle();
}
constexpr Shape two_copies{.nodes = 3, .copies = 2, .objects = 16};
constexpr Shape one_parity{.nodes = 3, .copies = 2, .data_strips = 2, .objects = 16};
TEST(SlowNode, IsOnlyAvoidedWithTwoCopies) { EXPECT_EQ(slow_but_needed(two_copies), ""); }
TEST(SlowNode, IsOnlyAvoidedWithOneParity) { EXPECT_EQ(slow_but_needed(one_parity), ""); }

std::string propose_to_sideline_one_of_two_copies() {
  Cluster c(two_copies);
  c.s.machine(c.owner).order(cluster::Sideline{c.victim_id, c.s.state(c.owner).epoch()});
  c.s.run(seconds(1));
  return c.s.trouble();
}
TEST(SlowNode, TheLogRefusesToSidelineItIfItIsNeeded) { EXPECT_EQ(propose_to_sideline_one_of_two_copies(), ""); }

TEST(SlowNode, ReturnsAtOnceWhenAnotherFails) {
  Cluster c(three_nodes);
  c.slow_drive();
  ASSERT_TRUE(c.sidelined_in_time());
  EXPECT_TRUE(c.s.write_all(c.owner, 4));
  const std::uint32_t third = (c.victim + 1) % 3;
  const NodeId third_id = c.s.status(third).id;
  c.s.cut_power({third});
  ASSERT_TRUE(c.s.until([&] { return !c.s.state(c.owner).member(third_id)->up; }));
  EXPECT_FALSE(c.member().sidelined);
  EXPECT_TRUE(c.s.write_all(c.owner, 4));
  EXPECT_EQ(c.s.settle(), "");
}

TEST(SlowNode, KeepsItsCopiesUntilTheGraceTimeEnds) {
  Cluster c(replicated);
  EXPECT_EQ(c.s.order(client::GraceTime{8000}), "");
  const Vid vid = c.s.state(c.owner).find("vol0")->vid;
  c.slow_drive();
  ASSERT_TRUE(c.sidelined_in_time());
  c.s.run(seconds(6));
  EXPECT_TRUE(c.member().placed);
  for (const std::uint32_t node : c.others()) EXPECT_EQ(c.s.status(node).recovery.pulled_bytes, 0u);
  ASSERT_TRUE(c.s.until([&] { return !c.member().placed && c.s.state(c.owner).epochs.size() == 1; }));
  EXPECT_EQ(cluster::Placement(c.s.state(c.owner)).of(cluster::default_pool).acting(Oid::data(vid, 0), 3).size(), 3u);
  EXPECT_EQ(c.s.status(c.victim).recovery.removed, 0u);
  EXPECT_EQ(c.s.settle(), "");
}

TEST(SlowNode, AnOperatorCanReadmitItAndSwitchSideliningOff) {
  Cluster c(three_nodes);
  c.slow_drive();
  ASSERT_TRUE(c.sidelined_in_time());
  EXPECT_EQ(c.s.order(client::NodeReadmit{c.victim_id}, c.owner), "");
  EXPECT_FALSE(c.member().sidelined);
  ASSERT_TRUE(c.sidelined_in_time());
  EXPECT_EQ(c.s.order(client::ClusterSideline{false}, c.owner), "");
  EXPECT_FALSE(c.work_until([&] { return c.member().sidelined; }, seconds(10)));
  EXPECT_TRUE(c.named());
}

// The copies on both other nodes are damaged before recovery has run.
std::string read_what_only_the_sidelined_node_has() {
  Cluster c(three_nodes);
  EXPECT_EQ(c.s.flush(c.owner), Answer::ok);
  c.s.machine(c.owner).order(cluster::SwitchRecovery{false});
  EXPECT_TRUE(c.s.until([&] {
    return std::ranges::all_of(c.others(), [&](std::uint32_t node) { return c.s.status(node).journal_used == 0; });
  }));
  c.slow_drive();
  c.s.machine(c.owner).order(cluster::Sideline{c.victim_id, c.s.state(c.owner).epoch()});
  EXPECT_TRUE(c.s.until([&] { return c.member().sidelined; }));
  for (const std::uint32_t node : c.others()) EXPECT_TRUE(c.s.disk(node).flip_bit_at(c.s.object_file(0), 0));
  return c.s.read(c.owner, 0, 8) == Answer::ok ? c.s.trouble() : "the read fails";
}
TEST(SlowNode, IsAskedWhenItHasTheOnlyGoodCopy) { EXPECT_EQ(read_what_only_the_sidelined_node_has(), ""); }

std::string flap_five_times() {
  Cluster c(three_nodes);
  std::vector<Time> delays;
  for (int i = 0; i < 5; ++i) delays.push_back(c.flap());
  if (delays[0] != 0 || delays[1] != 0) return "it is delayed too early";
  const Time lease = c.shape.lease;
  if (delays[2] < 2 * lease || delays[3] < 4 * lease || delays[4] < 8 * lease) return "the delay does not grow";
  return c.s.settle();
}
TEST(FlappingNode, WaitsLongerEachTime) { EXPECT_EQ(flap_five_times(), ""); }

TEST(FlappingNode, ThatIsNeededReturnsSlowButOnlyIfItCarriesData) {
  Cluster c(two_copies);
  for (int i = 0; i < 6; ++i) EXPECT_LT(c.flap(), 10 * c.shape.lease);
  c.s.partition({c.victim}, c.others());
  ASSERT_TRUE(c.s.until([&] { return !c.member().up; }));
  c.s.heal_network();
  c.s.narrow_links(c.victim, 40);
  c.slow_drive();
  EXPECT_FALSE(c.s.until([&] { return c.member().takes_writes(); }, seconds(40)));
  c.s.narrow_links(c.victim, 0);
  EXPECT_TRUE(c.s.until([&] { return c.member().takes_writes(); }, seconds(15)));
  EXPECT_EQ(c.s.settle(), "");
}

TEST(FlappingNode, ReturnsWithoutAThirdStorageNodeToCompareWith) {
  Cluster c({.nodes = 3, .copies = 2, .gateways = 1, .objects = 4}, true);
  ASSERT_NE(c.member().vnodes, 0u);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(c.flap() > 0, i == 2);
}

TEST(FlappingNode, IsForgivenAfterALongGoodPeriod) {
  Cluster c(three_nodes);
  for (int i = 0; i < 3; ++i) c.flap();
  c.s.run(190 * c.shape.lease);
  EXPECT_NE(c.findings("NODE_FLAPPING"), "");
  c.s.run(20 * c.shape.lease);
  EXPECT_EQ(c.flap(), 0u);
}

#ifdef SD_SIM_BUGS
TEST(SlowNode, PlantedBugsAreCaught) {
  EXPECT_TRUE(with_bug(SimBug::sideline_last_copy, propose_to_sideline_one_of_two_copies).contains("not redundant"));
  EXPECT_EQ(with_bug(SimBug::ignore_unanswered, write_across_a_cut_link), "the write hangs");
  EXPECT_EQ(with_bug(SimBug::readmit_without_trial, write_across_a_cut_link), "it is back across a cut link");
  EXPECT_EQ(with_bug(SimBug::never_evacuate, cut_the_link_between_two_owners), "a write hangs");
  EXPECT_TRUE(with_bug(SimBug::serve_while_evacuating, cut_the_link_between_two_owners).contains("two nodes"));
  EXPECT_NE(with_bug(SimBug::verify_slow_chunks, [] { return check_parity_across_a_narrow_link(2); }), "");
  EXPECT_NE(with_bug(SimBug::slow_without_comparing, all_equally_slow), "");
  EXPECT_EQ(with_bug(SimBug::read_from_slow, [] { return slow_but_needed(one_parity); }), "a read waits for it");
  EXPECT_EQ(with_bug(SimBug::never_ask_sidelined, read_what_only_the_sidelined_node_has), "the read fails");
  EXPECT_EQ(with_bug(SimBug::no_readmission_backoff, flap_five_times), "the delay does not grow");
}
#endif

}  // namespace scenario_slow_test
}  // namespace sd::sim
