// Objects that trims have emptied are removed, and nothing else is (docs/design/trim.md).
#include <gtest/gtest.h>

#include <algorithm>
#include <ranges>

#include "core/node/node_invariants.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_trim_test {

using Answer = Scenario::Answer;
constexpr std::uint64_t object = Scenario::object;
constexpr std::uint32_t whole = Scenario::object;
constexpr Time removal_time = seconds(8);  // two periods of the delay, and a checkpoint
const Shape replicated{.nodes = 3, .copies = 3, .vdis = 3};
const Shape coded{.nodes = 4, .copies = 2, .data_strips = 3, .vdis = 3};

Vid vid_of(const Scenario& s, std::uint32_t node = 0) { return s.state(node).find("vol0")->vid; }

// Data and metadata files of the entry's data objects, on all nodes.
std::size_t files_of(Scenario& s, Vid vid) {
  std::size_t count = 0;
  for (const auto& machine : s.world().nodes)
    for (const FileId file : machine->disk.files())
      if (file.kind == FileKind::object || file.kind == FileKind::object_meta)
        count += Oid{file.id}.is_data() && Oid{file.id}.vid() == vid ? 1 : 0;
  return count;
}

bool loses_its_files(Scenario& s, Vid vid, std::size_t left = 0) {
  return s.until([&] { return files_of(s, vid) == left; }, seconds(30));
}

// Writes 8 sectors at the front of each object, and waits until the files exist.
void fill(Scenario& s, const Shape& shape, std::uint32_t objects) {
  ASSERT_TRUE(s.write_all(0, objects));
  ASSERT_EQ(s.flush(0), Answer::ok);
  const std::size_t least = std::size_t{objects} * (shape.copies + shape.data_strips - 1);
  ASSERT_TRUE(s.until([&] { return files_of(s, vid_of(s)) >= least; }));
}

std::uint64_t syncs(Scenario& s) {
  std::uint64_t sum = 0;
  for (const auto& machine : s.world().nodes) sum += machine->disk.stats().syncs;
  return sum;
}

TEST(TrimmedObject, StaysZerosWhenTheVdiReusesTheNumberOfItsTombstonesFormerEntry) {
  Scenario s(replicated);
  const auto snapshot = [&](const std::string& tag) {
    EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", tag}), "");
    EXPECT_EQ(s.write(0, object, 64), Answer::ok);
  };
  const auto remove = [&](const std::string& tag) {
    EXPECT_EQ(s.order(client::VdiDelete{"vol0@" + tag}), "");
    s.run(seconds(20));
  };
  ASSERT_EQ(s.write(0, 0, 8), Answer::ok);
  snapshot("data");
  const Vid trimmed = vid_of(s);
  ASSERT_EQ(s.trim(0, 0, whole), Answer::ok);
  snapshot("trimmed");
  snapshot("child");
  remove("trimmed");
  snapshot("last");
  ASSERT_EQ(vid_of(s), trimmed);
  ASSERT_EQ(s.flush(0), Answer::ok);
  EXPECT_EQ(s.order(client::VdiDelete{"vol0@child"}), "");
  remove("last");
  s.power_off_all();
  s.start({0, 1, 2});
  ASSERT_TRUE(s.until([&] { return s.redundant(); }));
  s.reconnect(0);
  EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
  EXPECT_EQ(s.trouble(), "");
}

TEST(TrimmedObject, GoesFromAFormerHolderToo) {
  constexpr std::uint32_t objects = 24;
  const Shape shape{.nodes = 4, .copies = 2, .objects = objects};
  Scenario s(shape);
  ASSERT_EQ(s.order(client::GraceTime{600'000}), "");
  const auto drain = [&](bool on) {
    s.machine(0).order(cluster::Drain{s.status(2).id, on});
    s.run(seconds(20));
  };
  drain(true);
  fill(s, shape, objects);
  s.kill({3});
  s.run(seconds(10));
  drain(false);  // nodes 0 and 1 keep the objects that now belong on 2 and 3
  for (std::uint32_t i = 0; i < objects; ++i) ASSERT_EQ(s.trim(0, i * object, whole), Answer::ok);
  EXPECT_TRUE(s.until([&] { return s.objects_on(0, vid_of(s)) + s.objects_on(1, vid_of(s)) == 0; }));
  EXPECT_EQ(s.trouble(), "");
}

TEST(TrimmedObject, GoesWhetherTrimmedAtOnceOrInPieces) {
  for (const Shape& shape : {replicated, coded}) {
    Scenario s(shape);
    fill(s, shape, 3);
    ASSERT_EQ(s.write(1, 2 * object + 8, 300), Answer::ok);
    ASSERT_EQ(s.trim(1, 0, whole + 3), Answer::ok);
    ASSERT_EQ(s.trim(2, 2 * object + 101, 207), Answer::ok);
    ASSERT_EQ(s.trim(0, 2 * object, 13), Answer::ok);
    ASSERT_EQ(s.trim(1, object + 3, 5), Answer::ok);
    ASSERT_EQ(s.trim(2, 2 * object + 13, 88), Answer::ok);
    EXPECT_TRUE(loses_its_files(s, vid_of(s))) << shape.data_strips << s.trouble();
    EXPECT_EQ(s.status_of(0, 0, 3 * whole), "12582912 hole");
    ASSERT_EQ(s.write(2, object + 16, 8), Answer::ok) << "it can be written again";
    EXPECT_EQ(s.settle(), "");
  }
}

std::string trim_all_but_a_sector(const Shape& shape) {
  Scenario s(shape);
  fill(s, shape, 1);
  EXPECT_EQ(s.trim(0, 1, whole - 1), Answer::ok);
  s.run(removal_time);
  return s.settle();
}

TEST(TrimmedObject, StaysIfASectorIsLeft) {
  for (const Shape& shape : {replicated, coded}) EXPECT_EQ(trim_all_but_a_sector(shape), "");
}

TEST(TrimmedObject, StaysIfZerosWereWrittenWithNoHole) {
  for (const Shape& shape : {replicated, coded}) {
    Scenario s(shape);
    ASSERT_EQ(s.wait(s.ask(OpClass::full_zeroes, 0, 0, 16)), Answer::ok);
    ASSERT_EQ(s.trim(0, 8, whole - 8), Answer::ok);
    s.run(removal_time);
    EXPECT_EQ(s.status_of(0, 0, 8), "4096 data");
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(TrimmedObject, CostsFewSyncsAndNoRecovery) {
  constexpr std::uint32_t objects = 64;
  Shape shape = replicated;
  shape.objects = objects;
  Scenario s(shape);
  fill(s, shape, objects);
  ASSERT_EQ(s.trim(0, 0, objects * whole), Answer::ok);
  const std::uint64_t before = syncs(s);
  ASSERT_TRUE(s.until([&] { return s.world().collected(); }));
  EXPECT_LT(syncs(s) - before, objects * shape.copies / 2) << "removals share their syncs";
  ASSERT_TRUE(loses_its_files(s, vid_of(s)));
  s.stop({2});
  s.start({2});
  ASSERT_TRUE(s.until([&] { return s.redundant(); }));
  EXPECT_EQ(s.status(s.owner()).recovery.found, 0u) << "no range differs";
  EXPECT_EQ(files_of(s, vid_of(s)), 0u);
}

// The faults fall before the removal, and into each of its stages.
TEST(TrimmedObject, GoesAlthoughTheOwnerDiesOrThePowerFails) {
  for (const Shape& shape : {replicated, coded})
    for (std::uint32_t round = 0; round < 6; ++round) {
      Scenario s(shape);
      fill(s, shape, 2);
      ASSERT_EQ(s.wait(s.ask(OpClass::fua_trim, 0, 0, whole)), Answer::ok);
      const std::uint32_t owner = s.owner();
      s.run(milliseconds(round < 2 ? 0 : 1500));
      const std::uint64_t before = syncs(s);
      if (round >= 2) s.until([&] { return syncs(s) > before + (round < 4 ? 0 : shape.nodes); }, removal_time);
      if (round % 2 == 0)
        s.kill({owner});
      else
        s.power_off_all();
      EXPECT_EQ(s.settle(), "") << shape.data_strips << " " << round;
    }
}

// The strips and the index are on different nodes, so no sync covers both.
std::string lose_power_after_each_sync_of_a_removal() {
  for (std::uint64_t round = 0; round < 40; ++round) {
    Scenario s({.nodes = 6, .copies = 2, .data_strips = 2, .objects = 64, .seed = 1 + round / 8});
    const auto shares_a_node = [&](std::uint32_t index) {
      return std::ranges::any_of(std::views::iota(0u, 6u),
                                 [&](auto node) { return s.holds(node, index) && s.holds_index(node); });
    };
    std::uint32_t index = 0;
    while (index < 63 && shares_a_node(index)) ++index;
    EXPECT_EQ(s.write(0, index * object, 8), Answer::ok);
    EXPECT_EQ(s.wait(s.ask(OpClass::fua_trim, 0, index * object, whole)), Answer::ok);
    EXPECT_TRUE(s.until([&] { return s.came_by(Probe::orphan_cleared); }));
    const std::uint64_t before = syncs(s);
    s.until([&] { return syncs(s) >= before + round % 8; }, seconds(1));
    s.run(microseconds(200) * (round / 8));
    s.power_off_all();
    if (std::string wrong = s.settle(); !wrong.empty()) return wrong;
  }
  return {};
}

TEST(TrimmedObject, LeavesNoEntryWithTooFewStrips) { EXPECT_EQ(lose_power_after_each_sync_of_a_removal(), ""); }

std::string trim_and_rest() {
  Scenario s(replicated);
  fill(s, replicated, 1);
  EXPECT_EQ(s.trim(0, 0, whole), Answer::ok);
  return s.settle();
}

// The reply of the gateway that wrote first is held up, so the write falls between the query and the entry.
std::string write_during_removal() {
  Scenario s({.nodes = 4, .copies = 3, .gateways = 1, .lease = seconds(10)});
  EXPECT_TRUE(s.write_all(0, 1));
  EXPECT_EQ(s.trim(3, 0, whole), Answer::ok);
  EXPECT_EQ(s.write(3, object, 8), Answer::ok);  // its watermark confirms the trim
  s.pause(3, seconds(5));
  s.run(milliseconds(4500));
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
  s.run(removal_time);
  return s.settle();
}

TEST(TrimmedObject, StaysIfAWriteComesDuringItsRemoval) { EXPECT_EQ(write_during_removal(), ""); }

// Node 3 gets no reply to its write, which others see and trim. It retries the write at the next owner.
std::string retry_after_trim() {
  Scenario s({.nodes = 4, .copies = 3, .gateways = 1});
  const std::uint32_t owner = (s.leader() + 1) % 3;
  EXPECT_TRUE(s.write_all(owner, 1));
  EXPECT_EQ(s.read(3, 0, 8), Answer::ok);
  s.one_way({owner}, {3});
  const auto asked = s.ask(OpClass::write, 3, 0, 8);
  s.run(milliseconds(100));
  EXPECT_EQ(s.read(owner, 0, 8), Answer::ok);
  EXPECT_EQ(s.trim(owner, 0, whole), Answer::ok);
  EXPECT_EQ(s.read(owner, 0, 8), Answer::ok);
  s.run(seconds(5));
  s.kill({owner});
  EXPECT_EQ(s.wait(asked), Answer::ok);
  return s.settle();
}

TEST(TrimmedObject, OutlivesWritesThatMayBeRetried) { EXPECT_EQ(retry_after_trim(), ""); }

// A replica misses the trim and the removal. The next write gets no further than its entry, and the replica returns.
std::string old_copy_returns(Level level) {
  const Shape shape{.nodes = 4, .copies = 3, .gateways = 1, .release = level};
  Scenario s(shape);
  EXPECT_TRUE(s.write_all(3, 1));
  EXPECT_EQ(s.write(3, 64, 8), Answer::ok);
  EXPECT_EQ(s.flush(3), Answer::ok);
  s.stop({2});
  EXPECT_EQ(s.wait(s.ask(OpClass::fua_trim, 3, 0, whole)), Answer::ok);
  s.run(removal_time);
  for (const std::uint32_t node : {0u, 1u}) s.fill_disk_to_reserve(node);
  EXPECT_EQ(s.write(3, 0, 8), Answer::error);
  for (const std::uint32_t node : {0u, 1u}) s.empty_disk(node);
  s.start({2});
  return s.settle();
}

TEST(TrimmedObject, IsNotBroughtBackByAnAbsentReplica) {
  for (const Level level : {Level{disasters_level - 1}, newest_level}) EXPECT_EQ(old_copy_returns(level), "");
}

// From the clean mark on, that replica would vouch for its copy if the index were lost.
TEST(TrimmedObject, LeavesAReturnedReplicaBeforeRecoveryEnds) {
  for (const Shape& shape : {replicated, Shape{.nodes = 4, .copies = 3, .data_strips = 2}})
    expect_only_with_bug(SimBug::keep_missed_trim, [&]() -> std::string {
      Scenario s(shape);
      fill(s, shape, 4);
      s.machine(0).order(cluster::SetGrace{600'000});
      s.stop({2});
      EXPECT_EQ(s.trim(0, 0, 3 * whole), Answer::ok);
      EXPECT_TRUE(s.until([&] { return s.objects_on(0, vid_of(s)) == 1; }));
      s.start({2});
      EXPECT_TRUE(s.until([&] { return s.serves(2) && s.state(2).epochs.size() == 1; }));
      std::ptrdiff_t objects = 0;
      NodeInvariants::each_store(*s.machine(2).node(), [&](std::uint8_t, const Store& store) {
        objects += std::ranges::count_if(store.objects(), &Oid::is_data);
      });
      return objects == 1 ? s.settle() : "a trimmed object stays";
    });
}

// Object 0 is trimmed while it is shared, object 1 in pieces, and object 2 after the VDI has written to it.
std::string trim_over_snapshot(const Shape& shape) {
  Scenario s(shape);
  fill(s, shape, 4);
  EXPECT_EQ(s.snapshot_disk(0, "first", 1), "");
  const Vid child = vid_of(s);
  EXPECT_EQ(s.write(0, 2 * object + 64, 8), Answer::ok);
  EXPECT_EQ(s.trim(1, 0, whole + 3), Answer::ok);
  EXPECT_EQ(s.trim(2, object + 3, 2 * whole - 3), Answer::ok);
  EXPECT_EQ(s.snapshot_disk(0, "second", 2), "") << "before anything is removed";
  s.run(removal_time);
  EXPECT_TRUE(loses_its_files(s, child));
  EXPECT_EQ(s.order(client::VdiDelete{"vol0@second"}), "");
  EXPECT_EQ(s.clone_disk(0, "copy", 2), "");
  s.run(removal_time);
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.power_off_all();
  return s.settle();
}

TEST(TrimmedObject, HidesItsParentFromLaterSnapshotsAndClones) {
  for (const Shape& shape : {replicated, coded}) EXPECT_EQ(trim_over_snapshot(shape), "");
}

TEST(TrimmedObject, DoesNotKeepADeletedSnapshotWithoutParent) {
  Scenario s(replicated);
  fill(s, replicated, 2);
  const Vid first = vid_of(s);
  ASSERT_EQ(s.trim(0, 0, 2 * whole), Answer::ok);
  ASSERT_TRUE(loses_its_files(s, first));
  ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "t"}), "");
  ASSERT_EQ(s.order(client::VdiDelete{"vol0@t"}), "");
  EXPECT_TRUE(s.until([&] { return !s.state(0).find(first); }));
  EXPECT_EQ(s.settle(), "");
}

TEST(TrimOfSharedObjects, CostsOnlyTheIndexAndWorksOnFullDrives) {
  for (const Shape& shape : {replicated, coded}) {
    Scenario s(shape);
    fill(s, shape, 8);
    ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
    s.run(seconds(2));
    for (std::uint32_t node = 0; node < shape.nodes; ++node) {
      s.disk(node).config.capacity = s.disk(node).used() + s.machine(node).options().reserve_bytes * 7 / 8;
      s.machine(node).tell_space();
    }
    ASSERT_EQ(s.write(0, 7 * object + 512, 8), Answer::error) << "the drives are full";
    const std::size_t before = files_of(s, vid_of(s));
    ASSERT_EQ(s.trim(1, 0, 6 * whole), Answer::ok);
    EXPECT_EQ(s.status_of(0, 0, 6 * whole), "25165824 hole");
    s.run(seconds(1));
    EXPECT_LE(files_of(s, vid_of(s)), before);
    EXPECT_EQ(s.trim(2, 6 * object + 3, 1000), Answer::ok) << "the rest of the first piece is copied";
    EXPECT_EQ(s.settle(), "");
  }
}

#ifdef SD_SIM_BUGS
TEST(TrimBugs, AreCaught) {
  EXPECT_NE(with_bug(SimBug::clear_before_index_flush, lose_power_after_each_sync_of_a_removal), "");
  EXPECT_NE(with_bug(SimBug::keep_trimmed, trim_and_rest).find("wholly trimmed"), std::string::npos);
  EXPECT_NE(with_bug(SimBug::remove_with_data, [] { return trim_all_but_a_sector(replicated); }), "");
  EXPECT_NE(with_bug(SimBug::remove_under_write, write_during_removal), "");
  EXPECT_NE(with_bug(SimBug::remove_before_retry, retry_after_trim), "");
  // From the next level on, the entry of a refused write is also taken back.
  EXPECT_NE(with_bug(SimBug::entry_before_object, [] { return old_copy_returns(disasters_level - 1); }), "");
  for (const SimBug bug : {SimBug::trimmed_is_shared, SimBug::release_trimmed})
    EXPECT_NE(with_bug(bug, [] { return trim_over_snapshot(replicated); }), "");
}
#endif

TEST(TrimmedObject, IsNotStoredInTheEnd) { EXPECT_EQ(trim_and_rest(), ""); }

// The keeper returns without its writes when recovery has ended, and its return begins no new recovery.
TEST(TrimmedObject, IsRemovedAlthoughTheOwnerReloadsTheVdi) {
  expect_only_with_bug(SimBug::alarm_forgets_trimmed, [] {
    Scenario s({.nodes = 4, .copies = 3, .gateways = 1, .lease = seconds(10)});
    EXPECT_TRUE(s.write_all(0, 2));
    s.run(seconds(20));  // until the first scrub has ended
    EXPECT_EQ(s.trim(3, 0, whole), Answer::ok);
    EXPECT_EQ(s.flush(3), Answer::ok);
    EXPECT_EQ(s.write(3, object, 8), Answer::ok);
    const Epoch before = s.state(0).epoch();
    s.power_off_all();
    s.start({0, 1, 2});
    EXPECT_TRUE(
        s.until([&] { return s.serving() == 3 && s.state(0).epochs.size() == 1 && s.state(0).epoch() > before; }));
    s.start({3});
    EXPECT_EQ(s.objects_on(0, vid_of(s)), 2U);
    return s.until([&] { return s.objects_on(0, vid_of(s)) == 1; }, 2 * removal_time) ? s.settle() : "the object stays";
  });
}

TEST(AfterASnapshot, AnEmptiedCodedObjectIsRemovedOnceTheSnapshotIsGone) {
  Scenario s({.nodes = 3, .copies = 2, .data_strips = 2});
  const Vid snapshot = s.state(0).find("vol0")->vid;
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
  EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "s"}), "");
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
  EXPECT_EQ(s.order(client::VdiDelete{"vol0@s"}), "");
  EXPECT_TRUE(s.until([&] { return !s.state(0).find(snapshot); }));
  const Oid oid = Oid::data(s.state(0).find("vol0")->vid, 0);
  const auto is_stored = [&] { return std::ranges::count(s.machine(0).disk.files(), oid.value, &FileId::id) > 0; };
  EXPECT_TRUE(s.until(is_stored));
  EXPECT_EQ(s.trim(0, 0, Scenario::object), Answer::ok);
  EXPECT_TRUE(s.until([&] { return !is_stored(); }, seconds(15)));
  EXPECT_EQ(s.settle(), "");
}

}  // namespace scenario_trim_test
}  // namespace sd::sim
