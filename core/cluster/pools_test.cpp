#include "core/cluster/pools.hpp"

#include <gmock/gmock.h>

#include <set>

#include "core/base/planted_bug_test.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/log_test.hpp"
#include "core/cluster/placement.hpp"
#include "core/cluster/quota.hpp"
#include "core/cluster/redundancy.hpp"

namespace sd::cluster::pools_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr std::uint64_t unit = limits::object_size;

// Nodes 1 to 4 have no labels. Nodes 10 to 15 have class ssd, two in each of three racks, and form the pool "fast".
class Pools : public testing::Log {
 protected:
  Pools() {
    for (NodeId node = 10; node < 16; ++node) run(joining(node, {"", "ssd", "rack=r" + std::to_string(node / 2)}));
    run(MarkClean{state.epoch()});
    run(SetPool{"fast", true, "ssd", "rack", 3});
  }
  static Join joining(NodeId node, const NodeLabels& labels) {
    Member member;
    member.id = node;
    member.incarnation = 1;
    member.address = Endpoint::v4(10, 0, 1, 1, static_cast<std::uint16_t>(7000 + node));
    member.zone = static_cast<std::uint32_t>(node);
    member.vnodes = 128;
    member.newest = newest_level;
    return {member, 0, LabelOptions{labels, "host"}};
  }
  static CreateVdi fast_vdi(const std::string& name, std::uint64_t size = unit) { return {name, size, 0, 0, "fast"}; }
  std::vector<ActingSet> places(std::string_view pool) const {
    const Placement placement(state);
    std::vector<ActingSet> all(200);
    for (std::uint32_t i = 0; i < all.size(); ++i)
      all[i] = placement.of(find_pool(state, pool)->id).acting(Oid::data(7, i), 3);
    return all;
  }
  std::string pool_of(std::string_view name) const { return state.pools.at(vdi(name).pool).name; }
  void finish_move(std::string_view name) {
    ASSERT_EQ(run(MoveOn{vdi(name).disk(), state.generation(vdi(name).vid), 0, vdi(name).objects(), true}), Status::ok);
  }
  void expect_advice(const auto& command, const std::string& advice) {
    const Objection no = objection(state, command);
    EXPECT_THAT(no.text, HasSubstr(advice));
    expect_refused(command, no.status);
  }
};

TEST_F(Pools, SurviveAForcedRecovery) {
  expect_only_bug_breaks(SimBug::lost_epoch_keeps_layout, [&] {
    State after = state;
    after.found_anew(after.applied + LogEnd::index_jump, {10, {11}, 1, {1, after.applied}, true});
    std::string bytes;
    after.encode(bytes);
    if (!State::decode(bytes)) return false;
    const auto is_ssd = [](const RingMember& member) { return member.id >= 10; };
    return std::ranges::all_of(history_of(after, find_pool(after, "fast")->id),
                               [&](const EpochRecord& period) { return std::ranges::all_of(period.members, is_ssd); });
  });
}

TEST_F(Pools, AFailbackNeedsQuotaForWhatItRestores) {
  run(fast_vdi("v", 2 * unit));
  ASSERT_EQ(run(SetMirror{{"m"}, 7, {{}, {{"v"}}}, {}, {"far", {{"far:7000"}}}}), Status::ok);
  pass(1);
  MirrorView peer{"m", 7, 99};
  peer.cuts = {1};
  ASSERT_EQ(run(ReportMirror{{"m"}, 7, 0, peer}), Status::ok);
  ASSERT_EQ(run(ShrinkVdi{id("v"), unit}), Status::ok);
  run(SetPool{.name = "fast", .quota = unit});
  const ControlMirror failback{{"m"}, ControlMirror::Action::demote, true};
  expect_only_bug_breaks(SimBug::failback_ignores_quota, [&] { return bool(objection(state, failback)); });
  expect_advice(failback, "dog pool set fast --quota SIZE");
  run(SetPool{.name = "fast", .quota = 2 * unit});
  EXPECT_EQ(run(failback), Status::ok);
  EXPECT_EQ(vdi("v").size, 2 * unit);
}

TEST_F(Pools, CopiesGoToTheClassAndToDifferentRacks) {
  EXPECT_EQ(state.epochs.size(), 1u) << "a new pool needs no recovery";
  restart();
  for (const ActingSet& nodes : places("fast")) {
    std::set<NodeId> racks;
    for (const NodeId node : nodes) racks.insert(node / 2);
    EXPECT_THAT(racks, ElementsAre(5, 6, 7));
  }
}

TEST_F(Pools, ANodeAndItsReplacementAreOneFailureDomain) {
  Join replacement = joining(10, {"", "ssd", "rack=r5"});
  replacement.member.id = 20;
  ASSERT_EQ(run(replacement), Status::ok);
  expect_advice(SetPool{"wide", true, "ssd", "node", 7}, "would have 6");
  state.level = one_node_per_address_level - 1;
  EXPECT_EQ(run(SetPool{"wide", true, "ssd", "node", 7}), Status::ok) << "as release 0.2.0 applies it";
}

TEST_F(Pools, LabelsAndNewClassesMoveNothingInTheDefaultPool) {
  const Placement old(testing::some_members(4));
  const Epoch epoch = state.epoch();
  for (NodeId node = 1; node <= 4; ++node) EXPECT_EQ(run(SetLabels{node, 1, {{"", "hdd", "rack=r1"}}}), Status::ok);
  EXPECT_FALSE(moves_data(state, {"default", false, "hdd"}));
  EXPECT_TRUE(moves_data(state, {"default", false, "any"}));
  EXPECT_EQ(state.epoch(), epoch);
  const auto before = places("default"), fast = places("fast");
  for (std::uint32_t i = 0; i < before.size(); ++i)
    EXPECT_EQ(before[i], old.of(default_pool).acting(Oid::data(7, i), 3));
  run(joining(20, {"", "hdd"}));
  EXPECT_NE(places("default"), before);
  EXPECT_EQ(places("fast"), fast);
}

TEST_F(Pools, ARestartWithoutOptionsKeepsTheLabels) {
  const NodeLabels before = state.member(11)->labels;
  EXPECT_EQ(before.name, "host-7011");
  Member again = joining(11, {}).member;
  again.incarnation = 2;
  EXPECT_EQ(run(Join{again, 1}), Status::ok);
  EXPECT_EQ(run(SetLabels{11, 2, {{}, "other-host"}}), Status::ok);
  EXPECT_EQ(state.member(11)->labels, before);
  EXPECT_TRUE(state.member(11)->outside_default);
  expect_refused(SetLabels{11, 1, {{"late"}}}, Status::stale);
}

TEST_F(Pools, OnlyAReplacementGetsATakenName) {
  Join join = joining(20, {"host"});
  EXPECT_THAT(labels_objection(state, join.member, *join.labels).text, HasSubstr("--name host-7020"));
  expect_refused(join, Status::exists);
  expect_refused(SetLabels{11, 1, {{"host"}}}, Status::exists);
  run(Remove{10, 1});
  expect_refused(join, Status::exists);
  join.member.address = state.member(10)->address;
  EXPECT_EQ(run(join), Status::ok);
  EXPECT_EQ(state.member(10)->labels.name, "");
}

TEST_F(Pools, TheLastNodeOfANeededRackStays) {
  EXPECT_EQ(run(Drain{10, true}), Status::ok);
  expect_refused(Drain{11, true}, Status::not_enough_nodes);
  expect_refused(SetLabels{11, 1, {{"", "hdd"}}}, Status::not_enough_nodes);
  expect_refused(SetLabels{11, 1, {{"", "", "rack=r6"}}}, Status::not_enough_nodes);
  EXPECT_EQ(run(SetLabels{11, 1, {{"", "", "rack=new"}}}), Status::ok);
  run(Remove{12, 1, false, {{13, 1}}});
  expect_refused(SetLabels{11, 1, {{"", "", "rack=r6"}}}, Status::not_enough_nodes);
}

TEST_F(Pools, RefusalsSayWhatWouldWork) {
  expect_advice(SetPool{"p", true, "nvme"}, "the classes are ssd");
  expect_advice(SetPool{"p", true, "ssd", "rack", 4}, "--copies 3");
  expect_advice(SetPool{"p", true, "ssd", "rack", 0, 0x42}, "would work: node and zone");
  expect_advice(SetPool{"p", true, "ssd", "room", 3}, "would work: node, rack and zone");
  expect_advice(SetPool{"p", true, "", "rack"}, "--location rack=");
  expect_advice(SetPool{"fast", true}, "dog pool set");
  expect_advice(SetPool{"slow"}, "default and fast");
  expect_advice(SetPool{"a b", true}, "letters");
  expect_advice(DeletePool{"default"}, "dog pool set default");
  run(CreateVdi{"wide", unit, 4});
  expect_advice(SetPool{"default", false, "ssd", "rack"}, "'wide'");
  for (std::size_t i = 2; i < max_pools; ++i) ASSERT_EQ(run(SetPool{"p" + std::to_string(i), true}), Status::ok);
  expect_advice(SetPool{"p", true}, "at most 64");
}

TEST_F(Pools, AMoveLeavesSnapshotsBehind) {
  run(SnapshotVdi{id("a"), "old"});
  EXPECT_EQ(run(AlterVdi{id("a"), 0, 0, "fast"}), Status::ok);
  EXPECT_EQ(run(AlterVdi{id("a"), 0, 0, "fast"}), Status::ok);
  expect_refused(AlterVdi{id("a"), 0, 0, "default"}, Status::busy);
  expect_advice(DeletePool{"fast"}, "'a'");
  finish_move("a");
  EXPECT_EQ(pool_of("a"), "fast");
  EXPECT_EQ(vdi("a").copies, 3);
  EXPECT_EQ(pool_of("a@old"), "default");
  run(RollbackVdi{id("a"), id("a@old")});
  EXPECT_EQ(pool_of("a"), "fast");
  EXPECT_EQ(shared_pool(state, vdi("a")), find_pool(state, "default"));
}

TEST_F(Pools, AGroupIsClonedIntoAPoolWholeOrNotAtAll) {
  run(SetPool{.name = "fast", .quota = unit});
  run(SnapshotGroup{{id("a"), id("b")}, "s"});
  CloneGroup clone{{id("a@s"), id("b@s")}, {"", {{"x"}, {"y"}}}, "fsat"};
  expect_refused(clone, Status::not_found);
  clone.pool = "fast";
  expect_refused(clone, Status::no_space);
  run(SetPool{.name = "fast", .quota = 3 * unit});
  ASSERT_EQ(run(clone), Status::ok);
  run(fast_vdi("new"));
  for (const char* name : {"x", "y"}) EXPECT_TRUE(is_stored_alike(vdi(name), vdi("new")));
}

TEST_F(Pools, APoolIsInUseWhileAnotherSharesItsData) {
  run(fast_vdi("image"));
  run(TakeOwnership{vdi("image").vid, 1, 1, 0});
  EXPECT_EQ(run(CloneVdi{id("image"), "vm", "default"}), Status::ok);
  run(DeleteVdi{id("image")});
  expect_advice(DeletePool{"fast"}, "'vm'; run `dog vdi flatten");
  run(DeleteVdi{id("vm")});
  EXPECT_EQ(run(DeletePool{"fast"}), Status::ok);
}

TEST_F(Pools, TheProvisionedBytesDoNotOverflow) {
  for (int i = 0; i < 1025; ++i) ASSERT_EQ(run(fast_vdi("v" + std::to_string(i), limits::max_vdi_size)), Status::ok);
  EXPECT_EQ(provisioned_bytes(state)[vdi("v0").pool], UINT64_MAX);
}

TEST_F(Pools, EveryWayIntoAPoolRespectsItsQuota) {
  run(SetPool{.name = "fast", .quota = 3 * unit});
  run(fast_vdi("gone"));
  run(TrashVdi{.vdi = id("gone"), .keep_s = 60});
  run(fast_vdi("big", 3 * unit));
  run(SnapshotVdi{id("big"), "s"});
  run(ShrinkVdi{id("big"), 2 * unit});
  EXPECT_EQ(run(AlterVdi{id("a"), 0, 0, "fast"}), Status::ok);
  EXPECT_EQ(run(fast_vdi(".fs..data.x", 100 * unit)), Status::ok);
  EXPECT_EQ(provisioned_bytes(state)[vdi("big").pool], 3 * unit);
  expect_refused(fast_vdi("more"), Status::no_space);
  expect_refused(ResizeVdi{id("big"), 3 * unit}, Status::no_space);
  expect_refused(ResizeVdi{id("a"), 2 * unit}, Status::no_space);
  expect_refused(CloneVdi{id("big"), "more"}, Status::no_space);
  expect_refused(CloneGroup{{id("big@s")}, {"", {{"more"}}}}, Status::no_space);
  expect_refused(CloneVdi{id("b"), "more", "fast"}, Status::no_space);
  expect_refused(AlterVdi{id("b"), 0, 0, "fast"}, Status::no_space);
  expect_refused(RollbackVdi{id("big"), id("big@s")}, Status::no_space);
  expect_refused(RollbackGroup{{id("big@s")}}, Status::no_space);
  expect_refused(RestoreFromTrash{1, {"gone"}}, Status::no_space);
  expect_refused(SetVdi{id(".fs..data.x"), {.charge = cluster::Charge{unit}}}, Status::no_space);
  expect_refused(RenameVdi{id(".fs..data.x"), "x"}, Status::no_space);
  expect_refused(ReplaceVdi{{id("big")}, id(".fs..data.x")}, Status::no_space);
  EXPECT_EQ(run(AlterVdi{id("big"), 2}), Status::ok);
  run(SetPool{.name = "fast", .quota = SetPool::no_quota});
  EXPECT_EQ(run(fast_vdi("more")), Status::ok);
}

TEST_F(Pools, AMoveIsRefusedIfSomeObjectsCouldNotBeWritten) {
  run(Remove{10, 1});
  ASSERT_TRUE(state.member(10)->placed);
  expect_refused(AlterVdi{id("a"), 1, 0, "fast"}, Status::not_enough_nodes);
  EXPECT_EQ(run(AlterVdi{id("a"), 3, 0, "fast"}), Status::ok);
}

TEST_F(Pools, NamesMustDifferByMoreThanCase) { expect_refused(SetPool{"Fast", true, "ssd"}, Status::exists); }

TEST_F(Pools, ALostRackDegradesOnlyItsPool) {
  run(fast_vdi("f"));
  run(Remove{10, 1, false, {{11, 1}}});
  const auto degraded = degraded_vdis(state, Horizon::now);
  ASSERT_EQ(degraded.size(), 1u);
  EXPECT_EQ(degraded.at(vdi("f").vid).available, 2);
  EXPECT_TRUE(state.missing().empty());
  EXPECT_FALSE(can_spare(state, *state.member(12)));
}

TEST_F(Pools, DataIsNotSentToDomainsThatAreDown) {
  run(AlterVdi{id("b"), 3});
  run(Remove{10, 1});
  expect_refused(SetLabels{11, 1, {{"", "hdd"}}}, Status::not_enough_nodes);
  run(Remove{11, 1});
  expect_refused(AlterVdi{id("a"), 0, 0, "fast"}, Status::not_enough_nodes);
  expect_advice(SetPool{"default", false, "ssd", "rack"}, "start the missing nodes");
  EXPECT_EQ(run(AlterVdi{id("a"), 2, 0, "fast"}), Status::ok);
}

TEST_F(Pools, VotersStayWithZonesThatContainWholeDomains) {
  EXPECT_NE(voter_domains(state).at(1), voter_domains(state).at(10));
  for (auto& [node, member] : state.members) member.zone = static_cast<std::uint32_t>(std::max<NodeId>(node / 2, 5));
  EXPECT_EQ(voter_domains(state).at(1), voter_domains(state).at(10));
}

TEST_F(Pools, AFormatLeavesOnePoolOfAllNodes) {
  run(fast_vdi("f"));
  Placement placement(state);
  EXPECT_EQ(run(Format{2, 10, true}), Status::ok);
  EXPECT_FALSE(placement.is_current(state));
  placement.follow(state);
  EXPECT_EQ(state.pools.size(), 1u);
  EXPECT_EQ(placement.of(default_pool).current().ring.zones(), 10u);
}

TEST_F(Pools, NothingIsRecordedBelowTheirLevel) {
  state = testing::some_members(3);
  run(Format{1, 1});
  expect_refused(SetPool{"p", true}, Status::not_supported);
  expect_refused(SetLabels{1, 1, {{"n"}}}, Status::not_supported);
  expect_refused(joining(9, {}), Status::not_supported);
  expect_refused(CreateVdi{"v", unit, 0, 0, "default"}, Status::not_supported);
}

}  // namespace sd::cluster::pools_test
