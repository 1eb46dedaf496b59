#include "core/cluster/degradation.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace degradation_test {

using ::testing::HasSubstr;

// Each node in a zone of its own; the VDI "vm" has three copies.
class Cluster {
 public:
  explicit Cluster(NodeId nodes) : state(testing::some_members(nodes)) {
    run(Format{1, 2, true});
    create("vm", 3);
    recover();
  }
  void run(CommandBody body) {
    ASSERT_EQ(state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status, Status::ok);
  }
  void recover() { run(MarkClean{state.epoch()}); }
  void create(const std::string& name, std::uint8_t copies, std::uint8_t policy = 0) {
    run(CreateVdi{name, limits::object_size, copies, policy});
    run(TakeOwnership{vdi(name).vid, 1, 1, 0});
  }
  void restart(NodeId id, std::uint32_t zone, std::uint16_t vnodes = 128) {
    Join join{*state.member(id)};
    join.follows = join.member.incarnation++;
    join.member.zone = zone;
    join.member.vnodes = vnodes;
    run(join);
  }
  const Vdi& vdi(std::string_view name) const { return *state.find(name); }

  std::string degraded(Horizon horizon = Horizon::now) const {
    std::map<std::string, std::string> by_name;
    for (const auto& [vid, shortfall] : degraded_vdis(state, horizon))
      by_name[state.find(vid)->full_name()] = to_string(shortfall);
    std::string text;
    for (const auto& [name, shortfall] : by_name) text.append(name).append(": ").append(shortfall).append("; ");
    return text;
  }
  std::string causes(Redundancy wanted = Redundancy::copies(3)) const {
    std::string text;
    for (const Cause& cause : causes_of_degradation(state, {}, wanted, Horizon::now)) text += cause.text + ". ";
    return text;
  }

  State state;
};

TEST(Degradation, IsAbsentFromAWholeCluster) {
  const Cluster c(3);
  EXPECT_EQ(c.degraded(), "");
  EXPECT_EQ(c.causes(), "");
  EXPECT_THAT(why_unavailable(c.state, c.vdi("vm")), HasSubstr("all its nodes are up"));
}

TEST(Degradation, NamesTheNodesThatShareAZoneAndOnlyTheVdisThatNeedMore) {
  Cluster c(3);
  c.create("two", 2);
  c.create("coded", 0, Redundancy{2, 1}.policy());
  c.restart(3, 2);
  c.recover();
  EXPECT_EQ(c.degraded(), "coded: 2 of 3 strips; vm: 2 of 3 copies; ");
  EXPECT_EQ(c.causes(), "nodes 10.0.0.2:7000 and 10.0.0.3:7000 share zone 2; 3 copies need 3 zones. ");
  EXPECT_EQ(c.causes(Redundancy::copies(2)), "");
}

TEST(Degradation, NamesNodesThatStoreNothing) {
  Cluster c(3);
  c.restart(3, 3, 0);
  c.recover();
  EXPECT_EQ(c.causes(), "only 2 nodes store data (10.0.0.3:7000 is a gateway); 3 copies need 3 zones. ");
}

TEST(Degradation, DoesNotCountADrainedNodeThatIsUp) {
  Cluster c(4);
  c.run(Drain{4, true});
  EXPECT_EQ(c.degraded(), "") << "copies only move";
  c.recover();
  c.create("four", 4);
  EXPECT_EQ(c.degraded(), "four: 3 of 4 copies; ");
  EXPECT_THAT(c.causes(Redundancy::copies(4)), HasSubstr("only 3 nodes store data (10.0.0.4:7000 is drained)"));
}

TEST(Degradation, LastsThroughTheGraceTimeAndTheRecoveryAfterIt) {
  Cluster c(4);
  c.run(Remove{4, 1, false});
  c.recover();
  EXPECT_EQ(c.degraded(), "vm: 2 of 3 copies; ");
  EXPECT_EQ(c.causes(), "1 node is down (10.0.0.4:7000). ");
  c.run(Expel{4, 1});
  c.create("new", 3);
  EXPECT_EQ(c.degraded(), "vm: 2 of 3 copies; ");
  EXPECT_EQ(c.degraded(Horizon::after_recovery), "");
  EXPECT_EQ(c.causes(), "recovery has not finished. ");
  c.run(SwitchRecovery{false});
  EXPECT_EQ(c.causes(), "recovery is disabled. ");
  c.recover();
  EXPECT_EQ(c.degraded(), "");
}

TEST(Degradation, BlamesAnExpelledNodeOnlyIfItsZoneIsNeeded) {
  Cluster c(4);
  c.restart(4, 1);
  c.restart(3, 2);
  c.run(Remove{4, 2, false});
  c.run(Expel{4, 2});
  c.recover();
  EXPECT_THAT(c.causes(), ::testing::Not(HasSubstr("down")));

  Cluster three(3);
  three.run(Remove{3, 1, false});
  three.run(Expel{3, 1});
  three.recover();
  EXPECT_EQ(three.degraded(), "vm: 2 of 3 copies; ");
  EXPECT_EQ(three.causes(), "1 node is down (10.0.0.3:7000). ");
}

TEST(Degradation, DoesNotCallANodeDownThatIsOnlyOutOfTheWritePath) {
  Cluster c(3);
  c.state.epochs.back().members.back().up = false;
  EXPECT_EQ(c.degraded(), "vm: 2 of 3 copies; ");
  EXPECT_EQ(c.causes(), "1 node is up but out of the write path (10.0.0.3:7000). ");
}

TEST(Degradation, FollowsAFailedDriveUntilRecoveryEnds) {
  Cluster c(3);
  c.run(LoseDisk{2, 1});
  EXPECT_EQ(c.degraded(), "vm: 2 of 3 copies; ");
  c.recover();
  EXPECT_EQ(c.degraded(), "");
}

TEST(Degradation, CountsDataSharedWithADeletedSnapshot) {
  Cluster c(3);
  c.run(SnapshotVdi{c.vdi("vm").disk(), "s"});
  c.run(SealVdi{c.vdi("vm@s").disk()});
  c.run(CloneVdi{c.vdi("vm@s").disk(), "clone"});
  c.state.vdis.at(c.vdi("clone").vid).copies = 2;  // as after a rollback to a snapshot with more copies
  c.restart(3, 2);
  c.recover();
  EXPECT_EQ(c.degraded(), "clone: 2 of 3 copies; vm: 2 of 3 copies; vm@s: 2 of 3 copies; ");
  c.run(DeleteVdi{c.vdi("vm@s").disk()});
  EXPECT_EQ(c.degraded(), "clone: 2 of 3 copies; vm: 2 of 3 copies; ");
}

TEST(Degradation, IsExplainedBrieflyInALargeCluster) {
  Cluster c(200);
  for (NodeId id = 2; id <= 200; ++id) {
    Member& member = c.state.members.at(id);
    member.zone = static_cast<std::uint32_t>(id % 5);
    member.vnodes = id % 7 == 0 ? 0 : 128;
    member.up = id % 3 != 0;
  }
  c.restart(1, 1);
  c.recover();
  const std::string text = explain(causes_of_degradation(c.state, {}, {4, 2}, Horizon::now));
  EXPECT_THAT(text, HasSubstr("and 3 more; 6 strips need 6 zones; 57 nodes are down"));
  EXPECT_LT(text.size(), 700u);
}

}  // namespace degradation_test
}  // namespace sd::cluster
