#include "core/cluster/log_test.hpp"

namespace sd::cluster::groups_test {

class Groups : public testing::Log {
 protected:
  Status cut(const std::string& tag) { return run(SnapshotGroup{{id("a"), id("b")}, tag}); }
  std::vector<DiskId> both(const std::string& tag) { return {id("a@" + tag), id("b@" + tag)}; }
  bool waits(const char* name) { return waits_at_barrier(state, vdi(name)); }
};

TEST_F(Groups, WritesWaitUntilTheOtherOwnersHaveAppliedTheCut) {
  ASSERT_EQ(cut("s"), Status::ok);
  const std::uint64_t index = state.applied;
  restart();
  run(PassBarrier{2, index - 1});
  run(SnapshotVdi{id("a"), "later"});
  EXPECT_TRUE(waits("a") && waits("b"));
  run(PassBarrier{2, index});
  EXPECT_FALSE(waits("a"));
  EXPECT_TRUE(waits("b"));
  run(Remove{1, 1});
  EXPECT_TRUE(state.barriers.empty());
}

TEST_F(Groups, VdisOfOneOwnerDoNotWait) {
  create("c", 1);
  ASSERT_EQ(run(SnapshotGroup{{id("a"), id("c")}, "s"}), Status::ok);
  EXPECT_FALSE(waits("a") || waits("c"));
}

TEST_F(Groups, OneObstacleStopsTheWholeCommand) {
  cut("s");
  run(SnapshotVdi{id("b"), "t"});
  expect_refused(SnapshotGroup{{id("a"), id("b")}, "t"}, Status::exists);
  expect_refused(SnapshotGroup{{id("a"), id("a")}, "u"}, Status::invalid);
  expect_refused(SnapshotGroup{{}, "u"}, Status::invalid);
  run(SnapshotVdi{id("a"), "t"});
  expect_refused(RollbackGroup{both("t")}, Status::invalid);
  expect_refused(CloneGroup{both("s"), {"g", {{"x"}, {"a"}}}}, Status::exists);
  expect_refused(CloneGroup{both("s"), {"g", {{"x"}, {"x"}}}}, Status::invalid);
  run(LockDisk{vdi("b").vid, vdi("b").known_as, {0, 0, 1, 0}});
  expect_refused(RollbackGroup{both("s")}, Status::locked);
  run(AlterVdi{id("b"), 2, 0});
  expect_refused(SnapshotGroup{{id("a"), id("b")}, "u"}, Status::busy);
  expect_refused(RollbackGroup{both("s"), true, 60}, Status::busy);
}

TEST_F(Groups, EachMemberKeepsItsOwnAttributesAndAccessList) {
  for (const char* name : {"a", "b"}) {
    run(SetAttribute{id(name), "key", name});
    run(SetGrant{id(name), {name, access::Use::write}});
  }
  cut("s");
  ASSERT_EQ(run(RollbackGroup{both("s")}), Status::ok);
  ASSERT_EQ(run(CloneGroup{both("s"), {"g", {{"a2"}, {"b2"}}}}), Status::ok);
  for (const std::string name : {"a", "b"}) {
    EXPECT_EQ(vdi(name).parent, vdi(name + "@s").vid);
    EXPECT_EQ(state.attributes.at({vdi(name).known_as, "key"}).text, name);
    EXPECT_EQ(state.list_of(vdi(name + "2"))->of(name), access::Use::write);
  }
}

TEST_F(Groups, ClientsFollowAGroupCloneThroughLaterSnapshots) {
  cut("s");
  run(CloneGroup{both("s"), {"", {{"x"}, {"y"}}}});
  const Vdi first = vdi("y");
  for (int i = 0; i < 10; ++i) {
    run(SnapshotVdi{id("y"), std::to_string(i)});
    EXPECT_EQ(state.disk(first.vid, first.known_as), &vdi("y"));
  }
}

TEST_F(Groups, MembershipFollowsTheVdiAndNotItsName) {
  run(EditGroup{EditGroup::Action::create, {"g", {{"a"}, {"b"}}}});
  run(RenameVdi{id("a"), "c"});
  run(DeleteVdi{id("b")});
  create("a", 1);
  create("b", 1);
  EXPECT_EQ(members_of(state, state.groups.at("g")), std::vector{&vdi("c")});
}

TEST_F(Groups, AVdiKeepsItsCreationTimeAndASnapshotHasItsOwn) {
  pass(5);
  cut("s");
  pass(5);
  run(AlterVdi{id("a"), 2, 0});
  run(MoveOn{vdi("a").disk(), state.generation(vdi("a").vid), 0, 1, true});
  run(RollbackGroup{both("s")});
  run(CloneVdi{id("a"), "c"});
  EXPECT_EQ(vdi("a").created_s, testing::monday_s);
  EXPECT_EQ(vdi("a@s").created_s, testing::monday_s + 5);
  EXPECT_EQ(vdi("c").created_s, testing::monday_s + 10);
}

TEST_F(Groups, NothingNewIsAppliedBelowItsLevel) {
  state.level = protection_level - 1;
  for (const CommandBody& body : std::vector<CommandBody>{
           Tick{1, 1}, SnapshotGroup{{id("a")}, "s"}, EditGroup{{}, {"g", {{"a"}}}}, TrashVdi{id("a"), false, 1},
           SetVdi{id("a"), {.is_protected = true}}, SetTrashRetention{1}, SetSchedule{{"s"}, {"a", "", {1}}, 1}})
    expect_refused(body, Status::not_supported);
}

}  // namespace sd::cluster::groups_test
