// Replicas that have gone back in time: they never outrank one that has not, and one damaged block costs no drive.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/admin/service.hpp"
#include "sim/faults/stored_journal.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_lost_writes_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t objects = 32;  // so that each pair of nodes shares some
constexpr std::uint64_t extent_bytes = 64u << 20;
constexpr Time checkpoint_time = seconds(12), beyond_patience = seconds(36);

enum class Damage : std::uint8_t { flipped, zeroed, unreadable };
constexpr Damage all_damage[] = {Damage::flipped, Damage::zeroed, Damage::unreadable};

void damage(SimDisk& disk, FileId file, std::uint64_t offset, Damage how) {
  if (how == Damage::unreadable) return disk.spoil_page_at(file, offset);
  EXPECT_TRUE(how == Damage::flipped ? disk.flip_bit_at(file, offset + 16)
                                     : disk.overwrite(file, offset, std::vector<std::byte>(limits::block_size)));
}

constexpr auto is_update = [](const auto& batch) { return batch.header.payload_bytes > 0; };

// Leaves old data in the objects and flushed new data in the journals, and all nodes dead.
void overwrite_and_crash(Scenario& s) {
  const std::uint32_t node = s.world().config.nodes > 1 ? 1 : 0;
  ASSERT_TRUE(s.write_all(0, objects));
  s.run(checkpoint_time);
  do {
    ASSERT_TRUE(s.write_all(0, objects));
    ASSERT_EQ(s.flush(0), Answer::ok);
    s.run(milliseconds(400));
  } while (std::ranges::none_of(StoredJournal(s.disk(node), 0).batches, is_update));  // a checkpoint came last
  s.power_off_all();
}

void damage_first_update(Scenario& s, std::uint32_t node, Damage how) {
  const StoredJournal stored(s.disk(node), 0);
  const auto batch = std::ranges::find_if(stored.batches, is_update);
  ASSERT_NE(batch, stored.batches.end());
  damage(s.disk(node), stored.file, batch->offset, how);
}

void reconnect(Scenario& s) {
  EXPECT_TRUE(s.until([&] { return s.serves(0); }));
  s.reconnect(0);
}

// The guests' model judges whatever is answered.
void try_to_read(Scenario& s) {
  s.run(beyond_patience);
  reconnect(s);
  for (std::uint32_t i = 0; i < objects; ++i) s.read(0, i * Scenario::object, 8);
}

bool reports_damage(const Scenario& s, std::uint32_t node) {
  return std::ranges::any_of(client::check_cluster(s.state(node), s.status(node)).findings,
                             [](const auto& finding) { return finding.code == "JOURNAL_DAMAGED"; });
}

// Node 1 has the damage, and node 2 is late.
std::string with_a_late_node(Shape shape, Damage how, unsigned restarts = 0) {
  shape.objects = objects;
  Scenario s(shape);
  overwrite_and_crash(s);
  damage_first_update(s, 1, how);
  for (std::uint32_t node = 0; node < shape.nodes; ++node)
    if (node != 2) s.start({node});
  for (unsigned i = 0; i < restarts; ++i) {
    s.run(milliseconds(2) << i);
    s.cut_power({1});
    s.start({1});
  }
  if (!s.until([&] { return s.serves(1); })) return "node 1 does not serve";
  try_to_read(s);
  s.start({2});
  s.until([&] { return s.redundant(); });
  return s.settle();
}

TEST(DamagedJournal, UndoesNoFlushedWriteWhileTheIntactReplicaIsAway) {
  for (const std::uint64_t extents : {std::uint64_t{0}, extent_bytes})
    for (const Damage how : all_damage) EXPECT_EQ(with_a_late_node({.copies = 2, .extent_bytes = extents}, how), "");
}

TEST(DamagedJournal, UndoesNoFlushedWriteWithErasureCoding) {
  EXPECT_EQ(with_a_late_node({.nodes = 4, .copies = 2, .data_strips = 2}, Damage::flipped), "");
}

TEST(DamagedJournal, IsRememberedThroughRestarts) {
  for (const std::uint64_t extents : {std::uint64_t{0}, extent_bytes})
    EXPECT_EQ(with_a_late_node({.copies = 2, .extent_bytes = extents}, Damage::zeroed, 11), "");
}

// Node 1 gets the stores of an image that was taken while it ran, and node 2 is late.
std::string with_a_restored_image(Shape shape, bool whole_node = false, unsigned restarts = 0) {
  shape.objects = objects;
  Scenario s(shape);
  EXPECT_TRUE(s.write_all(0, objects));
  s.run(checkpoint_time);
  const auto old = s.disk(1).image();
  EXPECT_TRUE(s.write_all(0, objects));
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(13));
  s.power_off_all();
  s.disk(1).restore(*old, !whole_node);
  for (std::uint32_t node = 0; node < shape.nodes; ++node)
    if (node != 2) s.start({node});
  for (unsigned i = 0; i < restarts; ++i) {
    s.until([&] { return s.status(1).lost_writes; });
    s.run(milliseconds(i));
    s.cut_power({1});
    s.start({1});
  }
  if (!s.until([&] { return s.serves(1); })) return "node 1 does not serve" + s.trouble();
  try_to_read(s);
  s.start({2});
  s.until([&] { return s.redundant(); });
  return s.settle();
}

TEST(JournalMarks, AreRecordedAtAStopUnlessTheDriveIsFull) {
  for (const bool full : {false, true}) {
    Scenario s({});
    ASSERT_TRUE(s.write_all(0, 1));
    ASSERT_EQ(s.flush(0), Answer::ok);
    ASSERT_TRUE(s.state(0).journal_marks.empty());
    if (full) s.fill_disk(2);
    s.run(seconds(2));
    s.stop({2});
    s.run(seconds(1));
    EXPECT_EQ(s.state(0).journal_marks.size(), full ? 0u : 1u);
  }
}

TEST(RestoredImage, OfARunningNodeUndoesNoFlushedWrite) {
  for (const std::uint64_t extents : {std::uint64_t{0}, extent_bytes}) {
    EXPECT_EQ(with_a_restored_image({.copies = 2, .extent_bytes = extents}, true), "");
    EXPECT_EQ(with_a_restored_image({.copies = 2, .disks = 2, .extent_bytes = extents, .loops = 2}, false, 4), "");
  }
  EXPECT_EQ(with_a_restored_image({.nodes = 4, .copies = 2, .data_strips = 2}), "");
}

TEST(RestoredImage, ThatHasRecoveredIsAWitnessAfterTheNextRestart) {
  expect_only_with_bug(SimBug::outdated_mark_stays, [] {
    Scenario s({.copies = 2, .gateways = 1});
    const auto old = s.disk(1).image();
    for (int i = 0; i < 50; ++i) EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
    EXPECT_EQ(s.flush(0), Answer::ok);
    s.run(seconds(13));
    s.cut_power({1});
    s.disk(1).restore_drive(*old, 0);
    s.start({1});
    EXPECT_TRUE(s.until([&] { return s.status(1).lost_writes; }));
    EXPECT_TRUE(s.until([&] { return s.redundant() && !s.status(1).lost_writes; }));
    s.run(seconds(1));
    s.power_off_all();
    s.start({1, 2});
    s.run(beyond_patience);
    return s.read(2, 0, 8) == Answer::ok ? s.settle() : "the recovered copy does not count";
  });
}

TEST(DamagedBlock, OfTheClusterLogStopsNoNode) {
  for (const Damage how : all_damage) {
    Scenario s({.objects = objects});
    ASSERT_TRUE(s.write_all(0, objects));
    for (std::uint64_t block = 0; block < 4; ++block) {
      s.power_off_all();
      for (std::uint32_t node = 0; node < 3; ++node)
        for (const FileId file : s.disk(node).files())
          if (file.kind == FileKind::raft) damage(s.disk(node), file, block * limits::block_size, how);
      s.start({0, 1, 2});
      ASSERT_TRUE(s.until([&] { return s.redundant(); })) << block << s.trouble();
      s.run(seconds(1));
    }
    EXPECT_EQ(s.settle(), "");
  }
}

std::string delete_object_files() {
  Scenario s({.copies = 2, .objects = objects});
  EXPECT_TRUE(s.write_all(0, objects));
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(checkpoint_time);
  s.power_off_all();
  for (const FileId file : s.disk(1).files())
    if ((file.kind == FileKind::object || file.kind == FileKind::object_meta) && Oid{file.id}.is_data() &&
        Oid{file.id}.index() % 2 == 0)
      s.disk(1).lose(file);
  s.start({0, 1});
  s.run(beyond_patience);
  s.reconnect(0);
  for (std::uint32_t i = 0; i < objects; ++i) s.read(0, i * Scenario::object, 8);
  s.start({2});
  s.until([&] { return s.redundant(); });
  return s.settle();
}

TEST(DeletedObjectFiles, DoNotReadAsZerosWhileTheIntactReplicaIsAway) {
  EXPECT_EQ(delete_object_files(), "");
#ifdef SD_SIM_BUGS
  EXPECT_TRUE(with_bug(SimBug::deleted_is_unwritten, delete_object_files).contains("sector"));
#endif
}

TEST(DamagedJournal, ThatWasDeletedIsReportedUntilRecoveryEnds) {
  Scenario s({.copies = 2, .objects = objects});
  overwrite_and_crash(s);
  s.disk(1).lose(StoredJournal(s.disk(1), 0).file);
  s.start({0, 1});
  try_to_read(s);
  EXPECT_TRUE(reports_damage(s, 1));
  EXPECT_EQ(s.status(1).recovery.unreadable_objects, 0u);
  s.start({2});
  EXPECT_TRUE(s.until([&] { return !reports_damage(s, 1); }));
  EXPECT_EQ(s.settle(), "");
}

TEST(DamagedJournal, OfTheOnlyCopyWaitsForTheOperator) {
  Scenario s({.nodes = 1, .copies = 1, .vdis = 2, .objects = objects});
  ASSERT_TRUE(s.write_all(0, 1, 1));
  overwrite_and_crash(s);
  damage_first_update(s, 0, Damage::flipped);
  s.start({0});
  reconnect(s);
  EXPECT_EQ(s.wait(s.ask(OpClass::read, 0, 0, 8), seconds(35)), Answer::pending);
  s.reconnect(0);  // the model knows nothing of the loss that the operator accepts
  EXPECT_TRUE(reports_damage(s, 0));
  ASSERT_EQ(s.order(client::RecoverForce{}), "");
  EXPECT_TRUE(s.until([&] { return s.redundant() && !reports_damage(s, 0); })) << s.troubles();
  EXPECT_TRUE(s.read_all(0, 1)) << s.trouble();
}

std::string with_lost_metadata() {
  Scenario s({.nodes = 1, .copies = 1});
  EXPECT_TRUE(s.write_all(0, 2));
  s.run(checkpoint_time);
  const FileId metadata = s.object_file(0, FileKind::object_meta);
  s.stop({0});
  s.disk(0).lose(metadata);
  s.start({0});
  reconnect(s);
  EXPECT_EQ(s.read(0, Scenario::object, 8), Answer::ok);
  return s.read(0, 0, 8) == Answer::error ? s.trouble() : "the object was read";
}

TEST(LostMetadata, OfTheOnlyCopyGivesAnErrorInsteadOfZeros) { EXPECT_EQ(with_lost_metadata(), ""); }

TEST(LostMetadata, BeforeItsSyncDoesNotStopTheNode) {
  Scenario s({});
  ASSERT_TRUE(s.write_all(0, 1));
  s.run(checkpoint_time);
  s.disk(1).config.lost_write_per_million = 1'000'000;
  ASSERT_EQ(s.write(0, Scenario::object, 8), Answer::ok);
  s.run(checkpoint_time);
  EXPECT_EQ(s.machine(1).incarnations(), 1u) << s.trouble();
  EXPECT_TRUE(s.read_all(1)) << s.trouble();
}

TEST(LostMetadata, BlocksNothingAfterItsNodeWasTheOnlyReplica) {
  Scenario s({.copies = 2, .gateways = 1, .witnesses = 1});
  ASSERT_TRUE(s.write_all(0, 1));
  s.machine(0).order(cluster::SwitchRecovery{false});
  s.run(checkpoint_time);
  s.stop({1});
  s.disk(1).lose(s.object_file(0, FileKind::object_meta));
  s.start({1});
  ASSERT_TRUE(s.until([&] { return s.serves(1); }));
  s.kill({0});
  s.run(seconds(5));
  s.machine(1).order(cluster::SwitchRecovery{true});
  EXPECT_EQ(s.settle(), "");
}

// Node 0 takes writes alone. Its data drive fails after its next start, before it knows that from the log.
TEST(LostDrive, ThatFailsDuringTheStartDoesNotCountAsRedundant) {
  for (Time delay = milliseconds(2); delay < milliseconds(30); delay += delay / 8) {
    Scenario s({.copies = 2, .gateways = 1, .disks = 2});
    ASSERT_TRUE(s.write_all(2, 8));
    s.machine(2).order(cluster::SwitchRecovery{false});
    s.run(seconds(1));
    s.kill({1});
    ASSERT_TRUE(s.write_all(2, 8));
    ASSERT_EQ(s.flush(2), Answer::ok);
    s.stop({0});
    s.start({0});
    s.run(delay);
    s.disk(0).fail_disk(1);
    s.start({1});
    ASSERT_TRUE(s.until([&] { return s.serving() == 3; }));
    s.reconnect(2);
    for (std::uint64_t i = 0; i < 8; ++i) s.read(2, i * Scenario::object, 8);
    ASSERT_EQ(s.trouble(), "") << delay;
  }
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, OfLostWritesAreFound) {
  for (const SimBug bug : {SimBug::trust_damaged_journal, SimBug::flush_unconfirmed})
    EXPECT_NE(with_bug(bug, [] { return with_a_late_node({.copies = 2}, Damage::flipped); }), "") << bug_name(bug);
  EXPECT_NE(with_bug(SimBug::damage_is_leftover, with_lost_metadata), "");
  EXPECT_NE(with_bug(SimBug::ignore_journal_marks, [] { return with_a_restored_image({.copies = 2}); }), "");
}
#endif

// With one copy, a drive that is given up would show.
TEST(DamagedBlock, OfAnIdentityOrLabelOrSuperblockCostsNothing) {
  Scenario s({.nodes = 1, .copies = 1, .disks = 2, .objects = objects});
  for (const FileId file : {FileId{FileKind::identity}, FileId{FileKind::identity, 0, 0, 1}, FileId{FileKind::journal}})
    for (const std::uint64_t block : {0, 1})
      for (const Damage how : all_damage) {
        ASSERT_TRUE(s.write_all(0, objects)) << s.trouble();
        s.run(checkpoint_time);
        s.stop({0});
        damage(s.disk(0), file, block * limits::block_size, how);
        s.start({0});
        ASSERT_TRUE(s.read_all(0)) << "block " << block << s.trouble() << s.troubles();
      }
  EXPECT_EQ(s.settle(), "");
}

// Only node 0 has the second write, and the others serve the first one when they have waited long enough.
TEST(ASecondPowerLoss, BringsBackNoWriteThatWasSeenToBeGone) {
  expect_only_with_bug(SimBug::decision_unsynced, [] {
    std::string trouble;
    for (std::uint64_t seed = 1; seed <= 12 && trouble.empty(); ++seed) {
      Scenario s({.op_timeout = seconds(60), .seed = seed});
      EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
      EXPECT_EQ(s.flush(0), Answer::ok);
      s.partition({0}, {1, 2});
      s.ask(OpClass::fua, 0, 0, 8);
      s.run(milliseconds(50));
      s.power_off_all();
      s.heal_network();
      s.start({1, 2});
      EXPECT_TRUE(s.until([&] { return s.serving() == 2; }));
      s.machine(1).order(cluster::SwitchRecovery{false});
      EXPECT_EQ(s.read(1, 0, 8), Answer::ok);
      s.power_off_all();
      s.start({0, 1, 2});
      EXPECT_TRUE(s.until([&] { return s.serving() == 3; }));
      s.machine(1).order(cluster::SwitchRecovery{true});
      trouble = s.settle();
    }
    return trouble;
  });
}

// Only node 0 has the second writes. The snapshot is taken and read without that node.
TEST(APowerLoss, ChangesNoSnapshotThatWasRead) {
  expect_only_with_bug(SimBug::snapshot_decision_unsynced, [] {
    std::string trouble;
    for (std::uint64_t seed = 1; seed <= 12 && trouble.empty(); ++seed) {
      Scenario s({.copies = 2, .vdis = 2, .seed = seed});
      EXPECT_TRUE(s.write_all(0, 3));
      EXPECT_EQ(s.flush(0), Answer::ok);
      s.machine(1).order(cluster::SwitchRecovery{false});
      s.run(milliseconds(50));
      s.partition({0}, {1, 2});
      for (std::uint64_t i = 0; i < 3; ++i) s.ask(OpClass::fua, 0, i * Scenario::object, 8);
      s.run(milliseconds(50));
      s.kill({0});
      s.heal_network();
      s.run(seconds(5));
      EXPECT_EQ(s.snapshot_disk(0, "t", 1, 1), "");
      EXPECT_TRUE(s.read_all(1, 1));
      s.power_off_all();
      s.start({0, 1, 2});
      EXPECT_TRUE(s.until([&] { return s.serving() == 3; }));
      s.reconnect(1, 1);
      s.read_all(1, 1);  // the device model judges it
      s.machine(1).order(cluster::SwitchRecovery{true});
      trouble = s.settle();
    }
    return trouble;
  });
}

}  // namespace scenario_lost_writes_test
}  // namespace sd::sim
