// Reservations, mutes, invitations, events, and pools that grow.
#include <algorithm>

#include "core/cluster/copy_limit.hpp"
#include "core/cluster/log_test.hpp"
#include "core/cluster/min_copies.hpp"

namespace sd::cluster::operations_test {

using Operations = testing::Log;
using Kind = Reservation::Kind;

Member next_process(Member member) {
  ++member.incarnation;
  return member;
}

TEST_F(Operations, AStopEndsWithTheRestartButMaintenanceOnlyWithItsTime) {
  run(Reserve{{1}, Kind::stop, 600, 7});
  run(Reserve{{2}, Kind::maintenance, 600, 8});
  for (const NodeId id : {NodeId{1}, NodeId{2}}) run(Join{next_process(*state.member(id)), 1});
  restart();
  EXPECT_FALSE(is_reserved(state, 1, Kind::drive));
  pass(599);
  EXPECT_TRUE(is_in_maintenance(state, 2));
  pass(1);
  EXPECT_TRUE(state.reservations.empty());
}

TEST_F(Operations, ARefusedRequestDoesNotTakeBackWhatAnotherReliesOn) {
  run(Reserve{{1, 2}, Kind::stop, 600, 7});
  run(Reserve{{1}, Kind::stop, 600, 8});
  run(Unreserve{{1, 2}, 7});
  EXPECT_TRUE(is_reserved(state, 1, Kind::stop));
  EXPECT_FALSE(is_reserved(state, 2, Kind::stop));
}

TEST_F(Operations, MaintenanceKeepsTheShareOfThatNodeAlone) {
  run(SetGrace{0});
  run(Reserve{{1}, Kind::maintenance, 600, 7});
  run(Remove{1, 1, false, {{2, 1}}});
  expect_refused(Expel{1, 1}, Status::stale);
  EXPECT_TRUE(state.member(1)->placed);
  EXPECT_FALSE(state.member(2)->placed);
}

TEST_F(Operations, MutesAndInvitationsAreBoundedAndExpire) {
  for (std::size_t i = 0; i < Mute::max_count; ++i) run(SetMute{{"CODE" + std::to_string(i)}, 60});
  expect_refused(SetMute{{"MORE"}, 60}, Status::no_space);
  for (std::uint64_t id = 1; id <= Invitation::max_count; ++id) run(Invite{id, {}, 3600});
  expect_refused(Invite{9999, {}, 3600}, Status::no_space);
  restart();
  pass(60);
  EXPECT_TRUE(state.mutes.empty());
  EXPECT_EQ(state.invitations.size(), Invitation::max_count);
  run(Tick{state.clock.wall_s + 3600, 0});  // the cluster was off
  EXPECT_TRUE(state.invitations.empty());
}

TEST_F(Operations, RoutineEventsDoNotEraseTheHistoryOfAFailure) {
  run(Remove{3, 1});
  for (std::size_t i = 0; i < 2 * Events::max_count; ++i)
    state.apply(state.applied + 1, {0, 0, 0, CreateVdi{"a", 512}, {5, "admin alice", "create VDI 'a'"}});
  restart();
  EXPECT_EQ(state.events.all.size(), Events::max_count);
  EXPECT_TRUE(
      std::ranges::any_of(state.events.all, [](const Event& each) { return each.origin.text.ends_with("is down"); }));
  EXPECT_EQ(state.events.all.back().origin.actor, "admin alice");
  EXPECT_EQ(state.events.all.back().refusal, to_string(Status::exists));
}

TEST_F(Operations, CopiesAndTheirMinimumRiseAsNodesReturn) {
  for (NodeId id = 2; id <= 4; ++id) run(Drain{id, true});
  run(AlterDefault{3, 0, true});
  run(SetMinCopies{{}, auto_min_copies});
  create("c", 1);
  for (NodeId id = 2; id <= 4; ++id) {
    restart();
    EXPECT_EQ(expected_redundancy(state, default_pool, Redundancy::copies(vdi("c").copies)).size(), id - 1);
    EXPECT_EQ(min_replicas(state, vdi("c")), id == 4 ? 2 : 1);
    run(Drain{id, false});
  }
  run(Drain{4, true});
  expect_refused(Drain{3, true}, Status::not_enough_nodes);
}

TEST_F(Operations, TheMinimumDoesNotRiseForANodeThatIsDown) {
  for (NodeId id = 2; id <= 4; ++id) run(Drain{id, true});
  run(AlterDefault{2, 0, true});
  run(SetMinCopies{{}, 2});
  create("c", 1);
  run(Remove{2, 1});
  run(Drain{2, false});
  EXPECT_EQ(min_replicas(state, vdi("c")), 1);
  run(Remove{3, 1});
  EXPECT_EQ(min_replicas(state, vdi("c")), 1);
  EXPECT_EQ(run(AlterDefault{2, 0, true}), Status::ok);
  EXPECT_EQ(min_replicas(state, vdi("c")), 1);
  run(Join{next_process(*state.member(2)), 1});
  EXPECT_EQ(min_replicas(state, vdi("c")), 2);
}

TEST_F(Operations, TheLastNodeKeepsItsShareWithoutADrive) {
  for (NodeId id = 1; id <= 3; ++id) EXPECT_EQ(run(ReportDrives{id, 1, true}), Status::ok);
  expect_refused(ReportDrives{4, 1, true}, Status::not_enough_nodes);
  EXPECT_EQ(state.epochs.back().members.size(), 1U);
  run(ReportDrives{1, 1, false});
  EXPECT_EQ(state.epochs.back().members.size(), 2U);
}

}  // namespace sd::cluster::operations_test
