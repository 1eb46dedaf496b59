#include "core/health/wait_findings.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/cluster/min_copies.hpp"
#include "core/cluster/some_members.hpp"
#include "core/health/cluster_check.hpp"

namespace sd::client {
namespace wait_findings_test {

using ::testing::HasSubstr;
using ::testing::Not;

// Each node is in a zone of its own. The last one owns the VDIs, and stays up.
class Cluster {
 public:
  explicit Cluster(NodeId nodes) : state(cluster::testing::some_members(nodes)), owner_(nodes) {
    for (auto& [id, member] : state.members) member.newest = newest_level;
    run(cluster::Format{1, 1});
  }
  void run(cluster::CommandBody body) {
    ASSERT_EQ(state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status, Status::ok);
  }
  void create(const std::string& name, Redundancy redundancy, std::uint64_t objects = 256,
              const std::string& pool = "default") {
    run(cluster::CreateVdi{name, objects * limits::object_size, redundancy.size(), redundancy.policy(), pool});
    run(cluster::TakeOwnership{vdi(name).vid, owner_, 1, 0});
  }
  void stop(NodeId id) { run(cluster::Remove{id, state.member(id)->incarnation, true}); }
  void start(NodeId id) {
    cluster::Join join{*state.member(id)};
    join.follows = join.member.incarnation;
    join.member.incarnation += Incarnation{1} << 32;
    run(join);
  }
  void report(NodeId id, const cluster::StorageLoss& loss) {
    run(cluster::LoseDisk{id, state.member(id)->incarnation, loss});
  }
  const cluster::Vdi& vdi(std::string_view name) const { return *state.find(name); }

  CheckReport findings() const {
    CheckReport report;
    add_wait_findings(state, tally_at_once(state), report.findings);
    return report;
  }
  std::string text_of(std::string_view code = "DATA_UNAVAILABLE") const {
    std::string text;
    for (const Finding& finding : findings().findings)
      if (finding.code == code) text += finding.text;
    return text;
  }
  int copies_of(std::string_view name) const {
    const auto degraded = degraded_vdis(state, cluster::Horizon::now);
    return degraded.contains(vdi(name).vid) ? degraded.at(vdi(name).vid).available : vdi(name).copies;
  }

  cluster::State state;

 private:
  NodeId owner_;
};

TEST(WaitFindings, NameTheVdisBeyondTheirRedundancyUntilTheNodesAreDeclaredLost) {
  Cluster c(5);
  c.create("one", {1, 0});
  c.create("three", {1, 2});
  c.create("coded", {2, 1});
  c.stop(1);
  EXPECT_THAT(c.text_of(), HasSubstr("of 1 VDI: 'one'. Nodes that are down: 10.0.0.1:7000;"));
  c.stop(2);
  c.run(cluster::Expel{1, 1});
  c.run(cluster::Expel{2, 1});
  c.create("new", {1, 0});
  EXPECT_THAT(c.text_of(), HasSubstr("of 2 VDIs"));
  EXPECT_THAT(c.text_of(), HasSubstr("'coded'"));
  EXPECT_THAT(c.text_of(), HasSubstr("10.0.0.1:7000 and 10.0.0.2:7000;"));
  c.run(cluster::GiveUp{});
  EXPECT_EQ(c.text_of(), "");
}

TEST(WaitFindings, NameTheNodeThatHasTheWritesThatAnotherMissed) {
  Cluster c(3);
  c.create("v", {1, 1});
  c.stop(1);
  c.start(1);
  EXPECT_EQ(c.text_of(), "");
  c.stop(2);
  EXPECT_THAT(c.text_of(), HasSubstr("'v'. Nodes that are down: 10.0.0.2:7000;"));
  EXPECT_EQ(c.copies_of("v"), 0);
  EXPECT_EQ(tally_at_once(c.state).of(0).some_objects.names().text(), "'v' (0 of 2 copies)");
}

TEST(WaitFindings, CountsAddUpTheAbsencesOfDifferentEpochs) {
  Cluster c(4);
  c.create("v", {1, 2});
  c.stop(1);
  c.start(1);
  c.stop(2);
  EXPECT_EQ(c.text_of(), "");
  EXPECT_EQ(c.copies_of("v"), 1);
}

TEST(WaitFindings, NameMissingDrivesTogetherWithNodesThatAreDown) {
  Cluster c(3);
  c.create("v", {1, 1});
  for (const NodeId id : {1u, 2u}) c.start(id);
  EXPECT_EQ(c.copies_of("v"), 1) << "a restart keeps flushed writes";
  c.report(1, {0, 0, "/mnt/a"});
  EXPECT_EQ(c.text_of(), "");
  c.report(2, {0, 0, "/mnt/b"});
  EXPECT_THAT(c.text_of(), HasSubstr("/mnt/a of node 10.0.0.1:7000 and /mnt/b of node 10.0.0.2:7000;"));
  EXPECT_EQ(c.copies_of("v"), 0);
  c.report(2, {});
  EXPECT_EQ(c.text_of(), "");
  c.stop(2);
  EXPECT_THAT(c.text_of(), HasSubstr("down: 10.0.0.2:7000;"));
  EXPECT_THAT(c.text_of(), HasSubstr("failed: /mnt/a of node 10.0.0.1:7000;"));
}

TEST(WaitFindings, NameLostWritesUntilTheyAreAccepted) {
  Cluster c(2);
  c.create("v", {1, 0});
  c.start(1);
  c.report(1, {.writes_through = 1});
  EXPECT_THAT(c.text_of(), HasSubstr("'v'. Nodes that have lost flushed writes: 10.0.0.1:7000;"));
  c.run(cluster::GiveUp{});
  EXPECT_EQ(c.text_of(), "");
}

TEST(WaitFindings, NameACloneInAnotherPool) {
  Cluster c(4);
  c.run(cluster::SetPool{.name = "safe", .create = true, .copies = 3});
  c.create("base", {1, 0});
  c.create("own", {1, 2}, 256, "safe");
  c.run(cluster::CloneVdi{c.vdi("base").disk(), "clone", "safe"});
  c.stop(1);
  EXPECT_THAT(c.text_of(), HasSubstr("in pool 'safe' for data that is out of reach, of 1 VDI: 'clone'."));
  EXPECT_THAT(c.text_of(), HasSubstr("in pool 'default' for data that is out of reach, of 1 VDI: 'base'."));
}

// The reference places every object.
TEST(WaitFindings, AgreeWithThePlacementInALargeClusterAndComeInSteps) {
  constexpr std::uint32_t vdis = 1000, objects = 100;
  Cluster c(100);
  for (std::uint32_t i = 0; i < vdis; ++i) c.create("v" + std::to_string(i), {1, 2}, objects);
  c.run(cluster::SetMinCopies{{}, cluster::auto_min_copies});
  for (NodeId id = 1; id <= 10; ++id) c.stop(id);
  const cluster::Placement placement(c.state);
  std::size_t unreadable = 0, below_minimum = 0;
  for (const auto& [vid, vdi] : c.state.vdis) {
    std::size_t fewest = placement.acting(vdi, Oid::index_object(vid, 0)).size();
    for (std::uint32_t i = 0; i < objects; ++i)
      fewest = std::min(fewest, placement.acting(vdi, Oid::data(vid, i)).size());
    unreadable += fewest == 0;
    below_minimum += fewest < 2;
  }
  ASSERT_TRUE(unreadable > 0 && below_minimum < vdis);
  VdiTallies tallies;
  int steps = 0;
  for (; !tallies.reaches(c.state, c.state.applied) && steps < 100; ++steps) tallies.step();
  EXPECT_TRUE(steps > 0 && steps < 100) << steps;
  EXPECT_EQ(tallies.latest().of(0).waiting_vdis.count(), unreadable);
  EXPECT_EQ(tallies.latest().of(0).below_floor.count(), below_minimum);
  EXPECT_LT(c.text_of().size(), 600u);
}

TEST(WaitFindings, AMinimumWithoutSpareIsAWarningThatLeavesTheClusterHealthy) {
  Cluster c(3);
  c.create("two", {1, 1});
  c.create("three", {1, 2});
  c.run(cluster::SetMinCopies{{}, 2});
  EXPECT_THAT(c.text_of(no_spare_code), HasSubstr("leaves no spare replica: 'two' (needs 2);"));
  EXPECT_EQ(c.findings().findings.at(0).severity, Severity::note) << "for released programs";
  const Finding joined = join_findings(c.findings(), {}).findings.at(0);
  EXPECT_TRUE(joined.severity == Severity::warning && !is_unhealthy(joined));
  c.stop(1);
  EXPECT_THAT(c.text_of("BELOW_MIN_COPIES"), HasSubstr("requires: 'two' (1 of 2);"));
  EXPECT_THAT(c.text_of("BELOW_MIN_COPIES"), HasSubstr("1 node is down (10.0.0.1:7000)"));
  EXPECT_THAT(c.text_of(no_spare_code), Not(HasSubstr("'three'")));
  c.run(cluster::SetMinCopies{{}, cluster::auto_min_copies});
  EXPECT_TRUE(c.findings().findings.empty());
}

}  // namespace wait_findings_test
}  // namespace sd::client
