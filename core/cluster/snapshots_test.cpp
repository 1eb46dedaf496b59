// Snapshots, clones and what becomes of them, as the cluster's state knows it.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/cluster/some_members.hpp"
#include "core/cluster/sources.hpp"

namespace sd::cluster {
namespace snapshots_test {

class Snapshots : public ::testing::Test {
 protected:
  Snapshots() {
    run(Format{1, 2, true});
    create("a");
    run(TakeOwnership{disk("a").vid, 1, 1, 0});
  }
  Result run(CommandBody body) {
    const Result result = state.apply(state.applied + 1, {0, 0, 0, std::move(body)});
    expect_sound();
    return result;
  }
  void create(const std::string& name) {
    CreateVdi create;
    create.name = name;
    create.size = 10 * limits::object_size;
    ASSERT_EQ(run(create).status, Status::ok);
  }
  const Vdi& disk(const std::string& name) const { return *state.find(std::string_view(name)); }
  Status snapshot(const std::string& name, const std::string& tag) {
    return run(SnapshotVdi{disk(name).disk(), tag}).status;
  }
  Status clone(const std::string& source, const std::string& name) {
    return run(CloneVdi{disk(source).disk(), name}).status;
  }
  Status remove(const std::string& name) { return run(DeleteVdi{disk(name).disk()}).status; }
  bool exists(const std::string& name) const { return state.find(std::string_view(name)) != nullptr; }
  std::size_t left() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(state.vdis, [](const auto& entry) { return !entry.second.deleting; }));
  }
  // Whoever reads what was written down knows the same.
  void expect_sound() {
    std::string bytes, again;
    state.encode(bytes);
    const auto read = State::decode(bytes);
    ASSERT_TRUE(read);
    read->encode(again);
    EXPECT_EQ(bytes, again);
    EXPECT_EQ(read->live_disks(), state.live_disks());
    EXPECT_EQ(read->snapshots(), state.snapshots());
    EXPECT_EQ(read->unsealed(), state.unsealed());
    EXPECT_EQ(read->hidden(), state.hidden());
    for (const auto& [vid, vdi] : state.vdis) {
      EXPECT_EQ(read->children(vid), state.children(vid));
      EXPECT_EQ(read->disk(vid, vdi.known_as),
                state.disk(vid, vdi.known_as) ? read->find(state.disk(vid, vdi.known_as)->vid) : nullptr);
    }
  }

  State state = testing::some_members(4);
};

TEST_F(Snapshots, TheDiskGoesOnAndItsClientsWithIt) {
  const Vdi before = disk("a");
  ASSERT_EQ(snapshot("a", "t"), Status::ok);
  const Vdi &frozen = disk("a@t"), &now = disk("a");
  EXPECT_EQ(frozen.vid, before.vid);
  EXPECT_NE(now.vid, before.vid);
  EXPECT_EQ(now.parent, frozen.vid);
  EXPECT_EQ(now.inherited, before.size);
  EXPECT_EQ(state.disk(before.vid, before.known_as), &now);
  EXPECT_EQ(state.disk(frozen.vid, frozen.known_as), &frozen);
  EXPECT_EQ(now.owner, 1u);
  EXPECT_EQ(now.owner_since, before.owner_since);
  EXPECT_EQ(now.owner_index, now.created_index) << "its generation is above all that the snapshot was written in";
  EXPECT_TRUE(state.unsealed().contains(frozen.vid));
  EXPECT_EQ(run(SealVdi{frozen.disk()}).status, Status::ok);
  EXPECT_TRUE(state.unsealed().empty());
  EXPECT_EQ(snapshot("a", "t"), Status::exists);
  EXPECT_EQ(snapshot("a", "x@y"), Status::invalid);
  EXPECT_EQ(run(SnapshotVdi{frozen.disk(), "u"}).status, Status::not_found) << "of a snapshot there is none";
  EXPECT_EQ(run(ResizeVdi{frozen.disk(), 20 * limits::object_size}).status, Status::not_found);
  EXPECT_EQ(run(AlterVdi{frozen.disk(), 3, 0}).status, Status::not_found);
}

TEST_F(Snapshots, OfADiskThatNobodyEverWroteToIsSealed) {
  create("b");
  EXPECT_EQ(snapshot("b", "t"), Status::ok);
  EXPECT_TRUE(disk("b@t").sealed);
  EXPECT_EQ(disk("b").owner, 0u);
}

TEST_F(Snapshots, ADeletedOneStaysForItsChildrenOnly) {
  snapshot("a", "t");
  const Vid vid = disk("a@t").vid;
  ASSERT_EQ(clone("a@t", "b"), Status::ok);
  EXPECT_EQ(remove("a@t"), Status::ok);
  EXPECT_FALSE(exists("a@t"));
  EXPECT_FALSE(state.find(vid)->deleting);
  EXPECT_EQ(snapshot("a", "t"), Status::ok) << "its tag is free";
  EXPECT_EQ(remove("a@t"), Status::ok);
  EXPECT_EQ(remove("a"), Status::ok);
  EXPECT_FALSE(state.find(vid)->deleting) << "b needs it";
  EXPECT_EQ(left(), 2u);
  EXPECT_EQ(remove("b"), Status::ok);
  EXPECT_TRUE(state.find(vid)->deleting);
  EXPECT_EQ(left(), 0u);
}

TEST_F(Snapshots, AreKeptWhenTheirDiskIsDeleted) {
  snapshot("a", "t");
  EXPECT_EQ(remove("a"), Status::ok);
  EXPECT_TRUE(exists("a@t"));
  create("a");
  EXPECT_EQ(run(RollbackVdi{disk("a").disk(), disk("a@t").disk()}).status, Status::ok);
  EXPECT_EQ(disk("a").parent, disk("a@t").vid);
}

TEST_F(Snapshots, ARolledBackDiskIsAnotherOne) {
  snapshot("a", "t");
  run(ResizeVdi{disk("a").disk(), 20 * limits::object_size});
  const Vdi before = disk("a");
  create("b");
  snapshot("b", "t");
  EXPECT_EQ(run(RollbackVdi{before.disk(), disk("b@t").disk()}).status, Status::invalid);
  EXPECT_EQ(run(RollbackVdi{before.disk(), disk("a@t").disk()}).status, Status::ok);
  EXPECT_EQ(state.disk(before.vid, before.known_as), nullptr) << "nobody who is connected goes on";
  EXPECT_TRUE(state.find(before.vid)->deleting);
  EXPECT_EQ(disk("a").size, 10 * limits::object_size);
  EXPECT_EQ(run(RollbackVdi{before.disk(), disk("a@t").disk()}).status, Status::not_found) << "asked again";
}

TEST_F(Snapshots, ACloneOfADiskTakesItAsItIs) {
  const std::uint64_t known_as = disk("a").known_as;
  ASSERT_EQ(clone("a", "b"), Status::ok);
  EXPECT_EQ(disk("a").parent, disk("b").parent);
  EXPECT_EQ(disk("a").known_as, known_as);
  EXPECT_EQ(disk("b").owner, 0u);
  EXPECT_EQ(state.hidden().size(), 1u);
  EXPECT_TRUE(state.snapshots().empty());
  EXPECT_EQ(clone("a", "b"), Status::exists);
  EXPECT_EQ(state.heirs(disk("a").parent).size(), 2u);
  remove("a");
  remove("b");
  EXPECT_EQ(left(), 0u);
}

TEST_F(Snapshots, OfWhatWasNeverWrittenNothingStays) {
  create("b");
  EXPECT_EQ(clone("b", "c"), Status::ok);
  EXPECT_EQ(run(ShrinkVdi{disk("b").disk(), limits::object_size}).status, Status::ok);
  snapshot("c", "t");
  EXPECT_EQ(remove("c@t"), Status::ok);
  EXPECT_TRUE(state.hidden().empty());
  EXPECT_EQ(left(), 3u);
}

TEST_F(Snapshots, AreNotLocked) {
  snapshot("a", "t");
  const Vdi& frozen = disk("a@t");
  EXPECT_EQ(run(LockDisk{frozen.vid, frozen.known_as, {0, 0, 5, 0}}).status, Status::read_only);
  EXPECT_EQ(run(LockDisk{disk("a").vid, disk("a").known_as, {0, 0, 5, 0}}).status, Status::ok);
}

TEST_F(Snapshots, AndClonesAreForThoseWhoMayUseTheDisk) {
  EXPECT_EQ(run(SetGrant{disk("a").disk(), {"joe", access::Use::read}}).status, Status::ok);
  snapshot("a", "t");
  EXPECT_EQ(clone("a@t", "b"), Status::ok);
  EXPECT_EQ(clone("a", "c"), Status::ok);
  for (const std::string name : {"a@t", "b", "c"}) {
    const access::DiskList* list = state.list_of(disk(name));
    ASSERT_NE(list, nullptr) << name;
    EXPECT_EQ(list->of("joe"), access::Use::read);
  }
}

TEST_F(Snapshots, AreRenamedWithTheirDisk) {
  snapshot("a", "t");
  snapshot("a", "u");
  const Vdi before = disk("a");
  create("b");
  snapshot("b", "u");
  remove("b");
  EXPECT_EQ(run(RenameVdi{before.disk(), "b"}).status, Status::exists) << "b@u is still there";
  EXPECT_TRUE(exists("a@t"));
  EXPECT_EQ(run(RenameVdi{before.disk(), "c"}).status, Status::ok);
  EXPECT_TRUE(exists("c@t") && exists("c@u") && exists("c"));
  EXPECT_FALSE(exists("a") || exists("a@t"));
  EXPECT_EQ(state.disk(before.vid, before.known_as), &disk("c"));
}

TEST_F(Snapshots, ASmallerDiskSharesNothingBehindItsEnd) {
  const std::uint64_t known_as = disk("a").known_as;
  EXPECT_EQ(run(ShrinkVdi{disk("a").disk(), 11 * limits::object_size}).status, Status::invalid);
  EXPECT_EQ(run(ShrinkVdi{disk("a").disk(), 1000}).status, Status::invalid);
  EXPECT_EQ(run(ShrinkVdi{disk("a").disk(), 3 * limits::object_size + 512}).status, Status::ok);
  EXPECT_EQ(disk("a").size, 3 * limits::object_size + 512);
  EXPECT_EQ(disk("a").known_as, known_as);
  EXPECT_EQ(run(ResizeVdi{disk("a").disk(), 10 * limits::object_size}).status, Status::ok);
  EXPECT_EQ(disk("a").inherited, 3 * limits::object_size + 512);
  EXPECT_TRUE(state.find(disk("a").parent)->hidden);
}

TEST_F(Snapshots, AReleasedOneIsSkippedByItsChildren) {
  snapshot("a", "t");
  snapshot("a", "u");
  snapshot("a", "v");
  const Vid t = disk("a@t").vid, v = disk("a@v").vid;
  const DiskId u = disk("a@u").disk();
  EXPECT_EQ(run(ReleaseVdi{u}).status, Status::invalid) << "people know it";
  remove("a@u");
  EXPECT_EQ(state.heirs(u.vid), std::vector<Vid>{v});
  EXPECT_EQ(run(ReleaseVdi{u}).status, Status::ok);
  EXPECT_EQ(state.find(v)->parent, t);
  EXPECT_TRUE(state.find(u.vid)->deleting);
  EXPECT_EQ(run(PurgeVdi{u}).status, Status::ok);
  EXPECT_EQ(state.children(t), std::vector<Vid>{v});
}

// A disk that was cut in the middle of an object, and has grown again, shows zeros where its ancestor has data.
TEST(Sources, WhatSharesOnlyAPartNamesItself) {
  State state = testing::some_members(2);
  const auto run = [&](CommandBody body) { return state.apply(state.applied + 1, {0, 1, 0, std::move(body)}).status; };
  constexpr std::uint64_t object = limits::object_size;
  run(Format{1, 1});
  run(CreateVdi{"a", 4 * object});
  run(TakeOwnership{state.find("a")->vid, 1, 1, 0});
  run(SnapshotVdi{state.find("a")->disk(), "t"});
  const Vid snapshot = state.find("a@t")->vid;
  const auto marked = [&](const std::string& name, std::uint64_t first, std::size_t count) {
    std::vector<Vid> sources(count, snapshot);
    const Vid disk = state.find(name)->vid;
    correct_sources(state, disk, first, sources);
    for (Vid& source : sources) source = source == disk && name != "a@t" ? 1 : 0;
    return sources;
  };
  EXPECT_EQ(marked("a", 0, 4), (std::vector<Vid>{0, 0, 0, 0}));
  ASSERT_EQ(run(ShrinkVdi{state.find("a")->disk(), object + 512}), Status::ok);
  EXPECT_EQ(marked("a", 0, 2), (std::vector<Vid>{0, 0})) << "it ends where the shared part ends";
  ASSERT_EQ(run(ResizeVdi{state.find("a")->disk(), 4 * object}), Status::ok);
  EXPECT_EQ(marked("a", 0, 4), (std::vector<Vid>{0, 1, 0, 0}));
  EXPECT_EQ(marked("a", 1, 1), (std::vector<Vid>{1}));
  EXPECT_EQ(marked("a", 2, 2), (std::vector<Vid>{0, 0}));
  EXPECT_EQ(marked("a@t", 0, 4), (std::vector<Vid>{0, 0, 0, 0}));
  ASSERT_EQ(run(AlterVdi{state.find("a")->disk(), 2}), Status::ok);
  EXPECT_EQ(marked("a", 0, 4), (std::vector<Vid>{1, 1, 1, 1})) << "some of it is the successor's by now";
}

}  // namespace snapshots_test
}  // namespace sd::cluster
