// A member is out of the write path only while the others can do without it.
#include "core/cluster/sidelining.hpp"

#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "core/cluster/state.hpp"

namespace sd::cluster {
namespace sidelining_test {

// Member n is in zone n. There is one VDI.
struct Cluster {
  explicit Cluster(NodeId nodes, std::uint8_t copies = 3, std::uint8_t policy = 0, Level level = sideline_level)
      : newest(level) {
    for (NodeId id = 1; id <= nodes; ++id) join(id);
    EXPECT_EQ(run(Format{1, copies, false, policy}), Status::ok);
    EXPECT_EQ(run(CreateVdi{"v", 1u << 30}), Status::ok);
    clean();
  }
  Status run(CommandBody body) { return state.apply(state.applied + 1, {0, 1, 0, std::move(body)}).status; }
  void join(NodeId id, Incarnation incarnation = 1) {
    Member m;
    m.id = id;
    m.incarnation = incarnation;
    m.address.port = static_cast<std::uint16_t>(id);
    m.zone = static_cast<std::uint32_t>(id);
    m.vnodes = 64;
    m.newest = newest;
    EXPECT_EQ(run(Join{m, state.member(id) ? state.member(id)->incarnation : 0}), Status::ok);
  }
  void remove(NodeId id, bool leave = false) { run(Remove{id, state.member(id)->incarnation, leave}); }
  void clean() { run(MarkClean{state.epoch()}); }
  Status sideline(NodeId id) { return run(Sideline{id, state.epoch(), 1}); }
  // As the epoch record says, which must agree with the member list.
  bool is_out(NodeId id) const {
    const auto& ring = state.epochs.back().members;
    const auto at = std::ranges::find(ring, id, &RingMember::id);
    EXPECT_EQ(at != ring.end() && at->up, state.member(id)->takes_writes());
    return state.member(id)->sidelined;
  }

  const Level newest;
  State state;
};

TEST(Sidelining, NeedsACopyOrStripToSpare) {
  EXPECT_EQ(Cluster(5, 1).sideline(2), Status::not_enough_nodes);
  EXPECT_EQ(Cluster(5, 2).sideline(2), Status::not_enough_nodes);
  EXPECT_EQ(Cluster(5, 0, 0x41).sideline(2), Status::not_enough_nodes);
  EXPECT_EQ(Cluster(5, 0, 0x32).sideline(2), Status::ok);
  EXPECT_EQ(Cluster(3, 3).sideline(2), Status::ok);
}

TEST(Sidelining, CountsMembersThatAreDownOrSidelined) {
  Cluster c(5);
  c.remove(1);
  EXPECT_EQ(c.sideline(2), Status::not_enough_nodes);
  c.join(1);
  c.clean();
  EXPECT_EQ(c.sideline(2), Status::ok);
  EXPECT_EQ(c.sideline(3), Status::not_enough_nodes);
}

Status sideline_the_only_writer_of_an_epoch() {
  Cluster c(3);
  for (const NodeId id : {1u, 3u}) c.remove(id);
  for (const NodeId id : {1u, 3u}) c.join(id);
  return c.sideline(2);
}
TEST(Sidelining, SparesNoMemberThatTheHistoryDependsOn) {
  EXPECT_EQ(sideline_the_only_writer_of_an_epoch(), Status::not_enough_nodes);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::sideline_over_history;
  EXPECT_EQ(sideline_the_only_writer_of_an_epoch(), Status::ok);
  planted_bug = SimBug::count;
#endif
}

TEST(Sidelining, EndsInTheEntryThatMakesTheMemberNecessary) {
  for (const CommandBody& command :
       {CommandBody(Remove{1, 1}), CommandBody(CreateVdi{"thin", 1u << 30, 2}), CommandBody(SwitchSidelining{false})}) {
    Cluster c(5);
    c.sideline(2);
    const Epoch epoch = c.state.epoch();
    EXPECT_TRUE(c.is_out(2));
    EXPECT_EQ(c.run(command), Status::ok);
    EXPECT_FALSE(c.is_out(2));
    EXPECT_EQ(c.state.epoch(), epoch + 1);
  }
}

TEST(Sidelining, ReassignsTheShareOnlyIfZonesAreLeftForIt) {
  Cluster three(3), four(4);
  for (Cluster* c : {&three, &four}) c->sideline(2);
  EXPECT_EQ(three.run(ReassignShare{2, three.state.epoch()}), Status::not_enough_nodes);
  EXPECT_EQ(four.run(ReassignShare{2, four.state.epoch()}), Status::ok);
  EXPECT_EQ(four.state.epochs.back().members.size(), 3u);
  four.clean();
  four.remove(1);
  EXPECT_TRUE(four.is_out(2)) << "two copies are left";
  four.run(Expel{1, 1});
  EXPECT_TRUE(four.state.member(2)->placed) << "its zone is needed for the third copy";
  EXPECT_TRUE(four.is_out(2)) << "two copies are still left";
}

TEST(Sidelining, IgnoresDecisionsOfAnEarlierEpoch) {
  Cluster c(3);
  const Sideline late{2, c.state.epoch(), 1};
  c.run(late);
  c.run(EndProbation{2, 0});
  EXPECT_EQ(c.run(late), Status::stale);
}

TEST(Sidelining, DelaysNeitherOrderlyRestartsNorOneCrash) {
  Cluster c(3);
  for (Incarnation incarnation = 2; incarnation < 10; ++incarnation) {
    c.remove(2, incarnation != 5);
    c.join(2, incarnation);
    EXPECT_FALSE(c.is_out(2));
  }
}

TEST(Sidelining, HoldsAFlappingMemberOutUnlessWritesNeedIt) {
  Cluster three(3, 3), no_grace(3, 3), two(3, 2), one(3, 1), two_at_least(3, 2);
  no_grace.run(SetGrace{0});
  two_at_least.run(SetMinCopies{{}, 2});
  for (Cluster* c : {&three, &no_grace, &two, &one, &two_at_least})
    for (int i = 0; i < 300; ++i) {
      c->remove(2);
      c->join(2);
      c->clean();
      ASSERT_EQ(c->is_out(2), c != &one && c != &two_at_least && i >= 2);
    }
  EXPECT_EQ(readmission_delay(three.state.member(2)->probation, seconds(3), false), seconds(384));
  EXPECT_EQ(readmission_delay(two.state.member(2)->probation, seconds(3), true), seconds(24));
}

TEST(Sidelining, EvacuatesOnlyASidelinedOwnerAndOnlyOnce) {
  Cluster c(3);
  const Vdi& vdi = *c.state.find("v");
  ASSERT_EQ(c.run(TakeOwnership{vdi.vid, 2, 1, vdi.owner_index}), Status::ok);
  EXPECT_EQ(c.run(Evacuate{2, c.state.epoch(), 3}), Status::stale);
  c.sideline(2);
  for (const NodeId unusable : {2u, 9u}) EXPECT_EQ(c.run(Evacuate{2, c.state.epoch(), unusable}), Status::stale);
  const Evacuate command{2, c.state.epoch(), 3};
  EXPECT_EQ(c.run(command), Status::ok);
  EXPECT_EQ(vdi.owner, 3u);
  EXPECT_EQ(c.state.epoch(), command.epoch + 1);
  EXPECT_EQ(c.run(command), Status::stale);
}

TEST(Sidelining, SurvivesASnapshotOfTheLog) {
  Cluster c(3);
  c.run(Sideline{2, c.state.epoch(), 1, Probation::Cause::slow_drive, "/srv/a"});
  std::string bytes;
  c.state.encode(bytes);
  EXPECT_EQ(State::decode(bytes).value_or(State{}).members, c.state.members);
}

TEST(Sidelining, IsUnusedBelowItsLevel) {
  Cluster c(3, 3, 0, sideline_level - 1);
  EXPECT_NE(c.sideline(2), Status::ok);
  EXPECT_EQ(c.run(SwitchSidelining{false}), Status::not_supported);
  for (int i = 0; i < 5; ++i) {
    c.remove(2);
    c.join(2);
  }
  EXPECT_EQ(c.state.member(2)->probation, Probation{});
}

}  // namespace sidelining_test
}  // namespace sd::cluster
