// Snapshots and clones of disks that are in use, while nodes come and go.
#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_snapshot_test {

using Answer = Scenario::Answer;
constexpr std::uint64_t object = Scenario::object;

std::uint32_t data_objects(const Scenario& s, std::uint32_t nodes) {
  std::uint32_t sum = 0;
  for (std::uint32_t node = 0; node < nodes; ++node)
    for (const auto& [vid, vdi] : s.state(0).vdis) sum += s.objects_on(node, vid);
  return sum;
}

TEST(SnapshotOfADisk, KeepsWhatItWas) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 6));
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  EXPECT_TRUE(s.read_all(2, 1)) << s.trouble();
  ASSERT_TRUE(s.write_all(1, 3));
  EXPECT_EQ(s.write(2, 8, 8), Answer::ok) << "beside it";
  EXPECT_EQ(s.trim(0, 3 * object, 4), Answer::ok);
  EXPECT_EQ(s.trim(0, 4 * object, object), Answer::ok) << "all of an object";
  EXPECT_EQ(s.write(0, 7 * object, 8), Answer::ok) << "nothing was there";
  for (std::uint32_t node = 0; node < 3; ++node) {
    EXPECT_TRUE(s.read_all(node, 0)) << s.trouble();
    EXPECT_TRUE(s.read_all(node, 1)) << s.trouble();
  }
  EXPECT_EQ(s.write(0, 0, 8, 1), Answer::error) << "it never changes";
  EXPECT_EQ(s.settle(), "");
}

TEST(SnapshotOfADisk, OneAfterTheOther) {
  Scenario s({.nodes = 3, .copies = 2, .vdis = 5});
  for (std::uint32_t i = 1; i < 5; ++i) {
    ASSERT_TRUE(s.write_all(i % 3, 5 - i));
    ASSERT_EQ(s.write(0, (4 + i) % 8 * object + 64, 8), Answer::ok);
    ASSERT_EQ(s.snapshot_disk(0, "t" + std::to_string(i), i), "");
  }
  for (std::uint32_t i = 0; i < 5; ++i) EXPECT_TRUE(s.read_all(i % 3, i)) << i << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

TEST(SnapshotOfADisk, LeavesItKnownWhichBlocksHoldData) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
  ASSERT_EQ(s.write(0, 0, 8), Answer::ok);
  ASSERT_EQ(s.write(0, 8000, 8), Answer::ok);
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  ASSERT_EQ(s.write(1, 64, 8), Answer::ok);
  const std::string both = "4096 data, 28672 hole, 4096 data, 4059136 hole, 4096 data, 94208 hole";
  for (std::uint32_t node = 0; node < 3; ++node) EXPECT_EQ(s.status_of(node, 0, 8192), both);
  EXPECT_EQ(s.trim(2, 7936, 256), Answer::ok);
  EXPECT_EQ(s.status_of(0, 0, 8192), "4096 data, 28672 hole, 4096 data, 4157440 hole");
  EXPECT_EQ(s.status_of(0, 0, 8192, 1), "4096 data, 4091904 hole, 4096 data, 94208 hole") << "it never changes";
}

// After the ninth, what the disk lacks is given to it in the background.
TEST(SnapshotOfADisk, TakenAgainAndAgain) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 3));
  for (std::uint32_t i = 0; i < 14; ++i) {
    ASSERT_EQ(s.snapshot_disk(0, "t" + std::to_string(i), 1), "");
    for (std::uint32_t o = 0; o < 3; ++o) ASSERT_EQ(s.write(o, o * object + 64 * (i + 1), 8), Answer::ok);
    if (i % 3 == 0) s.run(seconds(2));
    ASSERT_TRUE(s.read_all(1, 1)) << i << s.trouble();
  }
  EXPECT_TRUE(s.read_all(2, 0)) << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

TEST(SnapshotOfADisk, WhileGuestsWriteThroughEveryNode) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Scenario s({.nodes = 4, .copies = 2, .gateways = 1, .vdis = 2, .seed = seed});
    ASSERT_TRUE(s.write_all(0, 8));
    std::vector<Scenario::Asked> asked;
    for (std::uint32_t i = 0; i < 60; ++i) asked.push_back(s.ask(OpClass::write, i % 4, i % 8 * object + i / 8 * 8, 8));
    s.run(milliseconds(seed));
    ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
    for (std::uint32_t i = 0; i < 60; ++i) asked.push_back(s.ask(OpClass::write, i % 4, i % 8 * object + i / 8 * 8, 8));
    for (const auto& each : asked) EXPECT_EQ(s.wait(each), Answer::ok);
    EXPECT_TRUE(s.read_all(1, 1)) << s.trouble();
    EXPECT_TRUE(s.read_all(3, 0)) << s.trouble();
    EXPECT_EQ(s.settle(), "") << seed;
  }
}

TEST(Clone, ThatNobodyHasUsedGetsAnotherRedundancy) {
  Scenario s({.nodes = 3, .copies = 2, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 4));
  ASSERT_EQ(s.order(client::VdiClone{s.state(0).live_disks().begin()->first, "copy"}), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"copy", 3, 0}), "");
  ASSERT_TRUE(s.until([&] { return s.state(0).find("copy")->copies == 3; })) << s.troubles();
  s.run(seconds(2));
  for (std::uint32_t node = 0; node < 3; ++node) EXPECT_EQ(s.objects_on(node, s.state(0).find("copy")->vid), 4u);
}

TEST(RolledBackDisk, KeepsItsRedundancyAndAnOperatorsLock) {
  Scenario s({.nodes = 3, .copies = 2, .vdis = 2});
  const std::string name = s.state(0).live_disks().begin()->first;
  const auto disk = [&] { return *s.state(0).find(name); };
  ASSERT_TRUE(s.write_all(0, 2));
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{name, 3, 0}), "");
  ASSERT_TRUE(s.until([&] { return disk().copies == 3; }));
  ASSERT_EQ(s.order(client::VdiLock{name}), "");
  const cluster::Vdi before = disk();
  ASSERT_TRUE(s.machine(0).order(cluster::RollbackVdi{before.disk(), s.state(0).find(name + "@t")->disk()}));
  ASSERT_TRUE(s.until([&] { return disk().known_as != before.known_as; }));
  EXPECT_EQ(disk().copies, 3);
  EXPECT_TRUE(disk().lock.held());
}

TEST(Clone, AndItsOriginalNeverMeet) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 3});
  ASSERT_TRUE(s.write_all(0, 4));
  ASSERT_EQ(s.clone_disk(0, "copy", 1), "");
  ASSERT_TRUE(s.write_all(1, 2, 1));
  ASSERT_TRUE(s.write_all(2, 3, 0));
  ASSERT_EQ(s.write(0, 3 * object + 8, 8, 1), Answer::ok);
  ASSERT_EQ(s.clone_disk(1, "copy2", 2), "") << "of the clone";
  ASSERT_TRUE(s.write_all(0, 1, 2));
  for (std::uint32_t disk = 0; disk < 3; ++disk) EXPECT_TRUE(s.read_all(disk, disk)) << disk << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

TEST(Clone, OfAnErasureCodedDisk) {
  Scenario s({.nodes = 4, .copies = 2, .data_strips = 2, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 4));
  ASSERT_EQ(s.clone_disk(0, "copy", 1), "");
  ASSERT_TRUE(s.write_all(1, 2, 1));
  ASSERT_TRUE(s.write_all(2, 3, 0));
  for (std::uint32_t disk = 0; disk < 2; ++disk) EXPECT_TRUE(s.read_all(disk, disk)) << disk << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

TEST(RolledBackDisk, IsWhatItWas) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 4));
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  ASSERT_TRUE(s.write_all(1, 8));
  ASSERT_EQ(s.roll_back(0, "t", 1), "");
  EXPECT_TRUE(s.read_all(2, 0)) << s.trouble();
  ASSERT_TRUE(s.write_all(1, 2));
  EXPECT_TRUE(s.read_all(0, 1)) << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

TEST(DeletedSnapshot, StaysForThoseWhoShareIt) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 3});
  ASSERT_TRUE(s.write_all(0, 6));
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  ASSERT_TRUE(s.write_all(0, 2));
  ASSERT_EQ(s.clone_disk(1, "copy", 2), "");
  s.use_disk(1, "vol1");
  ASSERT_EQ(s.delete_disk("vol0@t"), "");
  s.run(seconds(5));
  EXPECT_TRUE(s.read_all(1, 0)) << s.trouble();
  EXPECT_TRUE(s.read_all(1, 2)) << s.trouble();
  ASSERT_EQ(s.delete_disk("copy"), "");
  ASSERT_EQ(s.delete_disk("vol0"), "");
  EXPECT_TRUE(s.until([&] { return data_objects(s, 3) == 0; })) << "nobody shares it any more";
}

// Nodes die in the middle of it, one after each number of effects.
TEST(SnapshotOfADisk, AlthoughNodesDieOverIt) {
  for (std::uint32_t effects = 0; effects < 40; effects += 4)
    for (const bool power : {false, true}) {
      Scenario s({.nodes = 3, .copies = 3, .vdis = 2, .seed = effects + 1});
      ASSERT_TRUE(s.write_all(0, 6));
      const std::uint32_t who = (s.owner() + effects / 4 % 2) % 3, other = (who + 1) % 3;
      std::vector<Scenario::Asked> asked;
      for (std::uint32_t i = 0; i < 12; ++i) asked.push_back(s.ask(OpClass::write, other, i % 6 * object + 16, 8));
      s.kill_after(who, effects, power);
      ASSERT_EQ(s.snapshot_disk(0, "t", 1, other), "") << effects;
      for (std::uint32_t i = 0; i < 12; ++i) asked.push_back(s.ask(OpClass::write, other, i % 6 * object + 16, 8));
      for (const auto& each : asked) EXPECT_EQ(s.wait(each), Answer::ok) << effects;
      EXPECT_TRUE(s.read_all(other, 1)) << s.trouble();
      EXPECT_TRUE(s.read_all(other, 0)) << s.trouble();
      EXPECT_EQ(s.settle(), "") << effects;
    }
}

// Likewise over first writes to what is shared, and with the power gone everywhere.
TEST(SharedObject, IsNotLostWhenItsCopyIsInterrupted) {
  for (std::uint32_t effects = 0; effects < 60; effects += 5)
    for (const bool all : {false, true}) {
      Scenario s({.nodes = 3, .copies = 3, .vdis = 2, .seed = effects + 1});
      ASSERT_TRUE(s.write_all(0, 6));
      ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
      const std::uint32_t who = s.owner(), other = (who + 1) % 3;
      for (std::uint32_t i = 0; i < 6; ++i) s.ask(OpClass::write, other, i * object + 64, 8);
      s.kill_after(who, effects, true);
      s.run(milliseconds(20));
      if (all) {
        s.power_off_all();
        s.start({0, 1, 2});
      }
      EXPECT_TRUE(s.read_all(other, 0)) << effects << s.trouble();
      EXPECT_TRUE(s.read_all(other, 1)) << effects << s.trouble();
      s.machine(who).crash_if_armed();  // or it dies while it is expected to answer
      EXPECT_EQ(s.settle(), "") << effects << " " << all;
    }
}

// What a deleted snapshot alone has, or nobody sees any more, is given back while its disk is used.
std::string give_back() {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
  if (!s.write_all(0, 8) || s.snapshot_disk(0, "t", 1) != "" || !s.write_all(0, 6)) return "not prepared";
  const Vid vid = s.state(0).find(std::string_view("vol0@t"))->vid;
  s.use_disk(1, "vol1");
  if (s.delete_disk("vol0@t") != "") return "not deleted";
  if (!s.until([&] { return s.objects_on(0, vid) == 2; }, seconds(30))) return "it keeps more than is shared";
  if (!s.write_all(1, 8)) return "not written";
  if (!s.until([&] { return s.state(0).find(vid) == nullptr; }, seconds(400)))
    return "it stays though nobody shares it";
  return s.settle();
}

TEST(DeletedSnapshot, GoesSoonAfterTheLastWhoSharedIt) {
  Scenario s({.nodes = 3, .copies = 3, .vdis = 3});
  ASSERT_TRUE(s.write_all(0, 4));
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  const Vid vid = s.state(0).find(std::string_view("vol0@t"))->vid;
  ASSERT_EQ(s.clone_disk(1, "copy", 2), "");
  s.use_disk(1, "vol1");
  ASSERT_EQ(s.delete_disk("vol0@t"), "");
  ASSERT_TRUE(s.write_all(0, 8));
  s.run(seconds(300));  // it has been looked at often, and in vain
  ASSERT_TRUE(s.state(0).find(vid));
  s.use_disk(2, "vol2");
  ASSERT_EQ(s.delete_disk("copy"), "");
  EXPECT_TRUE(s.until([&] { return s.state(0).find(vid) == nullptr; }, seconds(60)));
  EXPECT_EQ(s.settle(), "");
}

TEST(DeletedSnapshot, GivesBackWhatNobodySees) { EXPECT_EQ(give_back(), ""); }

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, ADeletedSnapshotKeepsEverything) {
  planted_bug = SimBug::keep_hidden;
  EXPECT_NE(give_back(), "");
  planted_bug = SimBug::count;
}

// Trims copy what is around them. Who has only the copies loses power; the index does not.
std::string lose_power_after_copies(std::uint64_t seed) {
  constexpr std::uint32_t objects = 12;
  Scenario s({.nodes = 3, .copies = 1, .vdis = 2, .objects = objects, .seed = seed});
  for (std::uint32_t i = 0; i < objects; ++i) EXPECT_EQ(s.write(0, i * Scenario::object, 64), Answer::ok);
  EXPECT_EQ(s.snapshot_disk(0, "t", 1), "");
  std::uint32_t node = 0;
  while (node < 2 && s.holds_index(node)) ++node;
  s.delay_syncs(node, true);
  for (std::uint32_t i = 0; i < objects; ++i) s.ask(OpClass::trim, 0, i * Scenario::object, 1);
  s.run(milliseconds(100));
  s.cut_power({node});
  s.delay_syncs(node, false);
  s.run(seconds(3));
  s.start({node});
  EXPECT_TRUE(s.until([&] { return s.serves(node); }));
  for (std::uint32_t i = 0; i < objects; ++i) s.read(0, i * Scenario::object + 8, 56);
  return s.trouble();
}

// A gateway never hears that its write is done. Another write follows, then a snapshot, then the owner dies.
std::string repeat_after_cut(std::uint64_t seed) {
  Scenario s({.nodes = 4, .copies = 3, .gateways = 1, .vdis = 2, .seed = seed});
  const std::uint32_t owner = (s.leader() + 1) % 3, other = (owner + 1) % 3, gateway = 3;
  EXPECT_TRUE(s.write_all(owner, 1));
  EXPECT_EQ(s.read(gateway, 0, 8), Answer::ok);
  s.one_way({owner}, {gateway});
  const auto unanswered = s.ask(OpClass::write, gateway, 0, 8);
  s.run(milliseconds(100));
  EXPECT_EQ(s.read(owner, 0, 8), Answer::ok);
  EXPECT_EQ(s.write(owner, 0, 8), Answer::ok);
  EXPECT_EQ(s.snapshot_disk(0, "t", 1, other), "");
  s.cut_power({owner});
  s.wait(unanswered);
  s.read(other, 0, 8);
  return s.trouble();
}

TEST(PlantedBugs, ShowJustAfterACut) {
  for (const auto& [bug, script] : {std::pair(SimBug::copy_unflushed, &lose_power_after_copies),
                                    std::pair(SimBug::forget_before_cut, &repeat_after_cut)}) {
    bool caught = false;
    for (std::uint64_t seed = 1; seed <= 10 && !caught; ++seed) {
      EXPECT_EQ(script(seed), "");
      planted_bug = bug;
      caught = !script(seed).empty();
      planted_bug = SimBug::count;
    }
    EXPECT_TRUE(caught) << bug_name(bug);
  }
}
#endif

// While the owner is away, a snapshot is released, and the VDI's next entry gets its number.
std::string reuse_a_number_behind_the_owner() {
  Scenario s({.nodes = 4, .copies = 2, .gateways = 1, .objects = 1, .limits = {.snapshot_threshold = 4}});
  EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "base"}, 0), "");
  const Vid first = s.state(0).find("vol0")->vid;
  for (const char* tag : {"a", "b"}) {
    EXPECT_EQ(s.write(3, 0, 8), Scenario::Answer::ok);
    EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", tag}, 0), "");
    EXPECT_TRUE(s.until([&] { return s.state(0).unsealed().empty(); }));  // or it may include the next write
  }
  EXPECT_EQ(s.owner(), 3u);
  s.reject({3}, {0, 1, 2});
  EXPECT_TRUE(s.until([&] { return !s.state(0).is_up(s.status(3).id); }));
  EXPECT_EQ(s.order(client::VdiDelete{"vol0@a"}, 0), "");
  EXPECT_TRUE(s.until([&] { return !s.state(0).find(first); }));
  EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "c"}, 0), "");
  EXPECT_EQ(s.state(0).find("vol0")->vid, first);
  EXPECT_EQ(s.state(0).find("vol0")->owner, s.status(3).id);
  // So that it gets all that in one snapshot of the log.
  for (int i = 0; i < 8; ++i) EXPECT_EQ(s.create_disk("other" + std::to_string(i), 0), "");
  s.heal_network();
  EXPECT_TRUE(s.until([&] { return s.serves(3); }));
  return s.read(3, 0, 8) == Scenario::Answer::ok ? s.trouble() : "the read fails " + s.trouble();
}

TEST(SnapshotNumbers, AnOwnerThatCatchesUpDropsWhatItKnewOfAFormerEntry) {
  EXPECT_EQ(reuse_a_number_behind_the_owner(), "");
#ifdef SD_SIM_BUGS
  EXPECT_NE(with_bug(SimBug::volume_outlives_entry, reuse_a_number_behind_the_owner), "");
#endif
}

}  // namespace scenario_snapshot_test
}  // namespace sd::sim
