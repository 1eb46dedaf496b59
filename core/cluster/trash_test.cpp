#include "core/base/random.hpp"
#include "core/cluster/log_test.hpp"

namespace sd::cluster::trash_test {

using TrashCan = testing::Log;

TEST_F(TrashCan, ARestoreBringsBackAllThatBelongedToTheVdi) {
  run(SetAttribute{id("a"), "key", "value"});
  run(SetGrant{id("a"), {"guest", access::Use::read}});
  run(SnapshotVdi{id("a"), "s"});
  run(EditGroup{{}, {"g", {{"a"}}}});
  run(SetSchedule{{"auto"}, {"a", "", {1}}, 60});
  const Vdi before = vdi("a");
  ASSERT_EQ(run(TrashVdi{id("a"), false, hour_s}), Status::ok);
  EXPECT_FALSE(has("a") || has("a@s"));
  pass(600);
  restart();
  create("a", 1);
  expect_refused(RestoreFromTrash{1, {"a"}}, Status::exists);
  ASSERT_EQ(run(RestoreFromTrash{1, {"back"}}), Status::ok);
  EXPECT_EQ(state.disk(before.vid, before.known_as), nullptr);  // its old clients stay disconnected
  EXPECT_EQ(vdi("back").parent, before.vid);
  EXPECT_TRUE(vdi("back").takes_writes());
  EXPECT_EQ(snapshots_of(state, "back"), std::vector{vdi("back@s").vid});
  EXPECT_EQ(state.attributes.at({vdi("back").known_as, "key"}).text, "value");
  EXPECT_EQ(state.list_of(vdi("back"))->of("guest"), access::Use::read);
  EXPECT_EQ(members_of(state, state.groups.at("g")), std::vector{&vdi("back")});
  pass(60);
  EXPECT_EQ(snapshots_of(state, "back").size(), 2u);
  EXPECT_EQ(state.schedules.at("auto").missed, 0u);
}

TEST_F(TrashCan, LeftSnapshotsStayUsableAndAllowARestore) {
  run(SetVdi{id("a"), {.token = 7}});
  run(SnapshotVdi{id("a"), "s"});
  run(SetSchedule{{"auto"}, {"a", "", {1}}, 60});
  pass(60);
  expect_refused(ReplaceVdi{{id("a"), false, hour_s, true}, id("b")}, Status::invalid);
  ASSERT_EQ(run(TrashVdi{id("a"), false, hour_s, true}), Status::ok);
  EXPECT_EQ(snapshots_of(state, "a"), std::vector{vdi("a@s").vid});
  ASSERT_EQ(run(RestoreFromTrash{1, {"a"}}), Status::ok);
  EXPECT_EQ(snapshots_of(state, "a").size(), 2u);
  EXPECT_EQ(vdi("a").token, 7u);
}

TEST_F(TrashCan, RestoredSnapshotsAreNotPrunedAtOnce) {
  run(EditGroup{{}, {"g", {{"a"}, {"b"}}}});
  run(SetSchedule{{"auto"}, {"", "g", {2}}, 60});
  pass(60);
  run(TrashVdi{id("b"), false, hour_s});
  pass(600);
  run(RestoreFromTrash{1, {"b"}});
  pass(119);
  EXPECT_TRUE(has("b@auto-20300107-000100"));
  pass(1);
  EXPECT_FALSE(has("b@auto-20300107-000100"));
}

TEST_F(TrashCan, OnlyUptimeExpiresAnItem) {
  run(SnapshotVdi{id("a"), "s"});
  run(CloneVdi{id("a@s"), "clone"});
  run(TrashVdi{id("a"), false, 100});
  run(SetTrashRetention{1});
  run(Tick{max_wall_s - day_s, 0});
  pass(100);
  EXPECT_EQ(state.trash.items.size(), 1u);
  pass(1);
  EXPECT_TRUE(state.trash.items.empty() && state.snapshots().empty());
  EXPECT_EQ(state.hidden(), std::set{vdi("clone").parent});
}

TEST_F(TrashCan, ARollbackKeepsWhatItDiscards) {
  run(SnapshotVdi{id("a"), "s"});
  const Vid discarded = vdi("a").vid;
  ASSERT_EQ(run(RollbackGroup{{id("a@s")}, false, 100}), Status::ok);
  ASSERT_EQ(run(RestoreFromTrash{1, {"before"}}), Status::ok);
  EXPECT_EQ(vdi("before").parent, discarded);
  EXPECT_EQ(vdi("a").parent, vdi("a@s").vid);
}

TEST_F(TrashCan, ProtectionOutlastsEveryChangeOfTheEntry) {
  run(SetVdi{id("a"), {.is_protected = true}});
  run(SnapshotVdi{id("a"), "s"});
  run(AlterVdi{id("a"), 2, 0});
  run(MoveOn{vdi("a").disk(), state.generation(vdi("a").vid), 0, 1, true});
  run(RollbackVdi{id("a"), id("a@s")});
  EXPECT_FALSE(vdi("a@s").is_protected);
  expect_refused(DeleteVdi{id("a")}, Status::read_only);
  expect_refused(TrashVdi{id("a"), true, 1}, Status::read_only);
  expect_refused(ShrinkVdi{id("a"), 512}, Status::read_only);
  expect_refused(ReplaceVdi{{id("a")}, id("b")}, Status::read_only);
  expect_refused(Format{2, 1, true}, Status::read_only);
  run(SetVdi{id("a"), {.is_protected = false}});
  run(SetVdi{id("a@s"), {.is_protected = true}});
  expect_refused(TrashVdi{id("a"), true, 1}, Status::read_only);
  EXPECT_EQ(run(DeleteVdi{id("a")}), Status::ok);
}

TEST_F(TrashCan, ARollbackShrinksAProtectedVdiOnlyIfItsStateIsKept) {
  run(SnapshotVdi{id("a"), "small"});
  seal_all();
  run(ResizeVdi{id("a"), 2 * std::uint64_t{limits::object_size}});
  run(SetVdi{id("a"), {.is_protected = true}});
  expect_refused(RollbackVdi{id("a"), id("a@small")}, Status::read_only);
  expect_refused(RollbackGroup{{id("a@small")}}, Status::read_only);
  EXPECT_EQ(run(RollbackGroup{{id("a@small")}, false, hour_s}), Status::ok);
}

TEST_F(TrashCan, RandomCommandsKeepTheStateConsistent) {
  Random random(1);
  const auto draw = [&](std::size_t count) { return static_cast<std::uint32_t>(random.next() % count); };
  const auto name = [&] { return std::string(1, static_cast<char>('a' + draw(4))); };
  const auto any = [&]() -> const Vdi& { return std::next(state.vdis.begin(), draw(state.vdis.size()))->second; };
  const auto named = [&](const std::string& text) { return has(text) ? id(text) : any().disk(); };
  std::set<std::size_t> succeeded;
  std::vector<CommandBody> choices;
  for (int step = 0; step < 4000; ++step) {
    run(step % 400 == 0 ? CommandBody(Format{1, 1, true}) : CreateVdi{name(), limits::object_size});
    const std::string tag = "@" + name();
    const std::vector<DiskId> cut{named("a" + tag), named("b" + tag)};
    const DiskId one = named(name());
    const Vdi& entry = any();
    choices = {SnapshotGroup{{named("a"), named("b")}, name()},
               RollbackGroup{cut, false, draw(2) * 50},
               CloneGroup{cut, {"", {{"x" + name()}, {"y" + name()}}}},
               TrashVdi{one, false, draw(99)},
               RestoreFromTrash{state.trash.last_id, {name() + name()}},
               PurgeFromTrash{state.trash.last_id},
               DeleteVdi{entry.disk()},
               ReplaceVdi{{one, true, draw(2)}, named(name())},
               RenameVdi{entry.disk(), (step % 2 == 0 ? ".load-" : "") + name()},
               ShrinkVdi{entry.disk(), 512},
               SetAttribute{one, name(), "v"},
               SetGrant{one, {"x", access::Use::read}},
               TakeOwnership{entry.vid, 1 + draw(4), 1, 0},
               ReleaseVdi{entry.disk()},
               SealVdi{entry.disk()},
               EditGroup{{}, {name(), {{name()}, {name()}}}},
               SetSchedule{{name()}, {name(), "", {1}}, 20},
               RunSchedule{{name()}},
               Tick{state.clock.wall_s + draw(30) - 10, 10'000}};
    const CommandBody& command = choices[draw(choices.size())];
    const std::string before = contents();
    if (run(command) == Status::ok)
      succeeded.insert(command.index());
    else
      ASSERT_TRUE(contents() == before) << step;
    std::erase_if(state.vdis, [&](const auto& each) { return each.second.deleting && state.vdis.size() > 1; });
    const DiskLookup lookup = state.lookup;
    restart();
    ASSERT_TRUE(lookup.live == state.lookup.live && lookup.snapshots == state.lookup.snapshots &&
                lookup.known == state.lookup.known && lookup.children == state.lookup.children)
        << step;
    std::set<std::uint64_t> identities;
    for (const auto& [vid, each] : state.vdis)
      ASSERT_TRUE(each.deleting || identities.insert(each.known_as).second) << step;
    for (const auto& [key, value] : state.attributes) ASSERT_TRUE(identities.contains(key.known_as)) << step;
    for (const auto& [key, group] : state.groups)
      for (const VdiName& member : group.members)
        ASSERT_TRUE(has(member.text) && std::ranges::count(group.members, member) == 1) << step;
    for (const auto& [key, list] : state.grants) ASSERT_TRUE(identities.contains(key)) << step;
  }
  EXPECT_EQ(succeeded.size(), choices.size());
}

}  // namespace sd::cluster::trash_test
