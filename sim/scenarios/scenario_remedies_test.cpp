// An operator's remedy for a failed drive or node gives up nothing that has survived.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/admin/cluster_view.hpp"
#include "core/node/node_invariants.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_remedies_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t objects = 24;
constexpr std::uint64_t object = Scenario::object;

void keep_drives_roomy(Config& config) { config.crowds_drives = false; }

void fill(Scenario& s) {
  EXPECT_TRUE(s.write_all(0, objects)) << s.trouble();
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(10));  // until it is written back
}

bool is_clean(const Scenario& s) { return s.state(0).epochs.size() == 1; }

// For each object, on running nodes.
std::vector<std::uint32_t> copies_of(Scenario& s) {
  std::vector<std::uint32_t> copies(objects);
  const Vid vid = s.state(0).find(std::string_view("vol0"))->vid;
  for (const auto& machine : s.world().nodes)
    if (machine->running())
      NodeInvariants::each_store(*machine->node(), [&](std::uint8_t, const Store& store) {
        for (std::uint32_t index = 0; index < objects; ++index) copies[index] += store.holds(Oid::data(vid, index));
      });
  return copies;
}

void expect_survivors_readable(Scenario& s, const std::vector<std::uint32_t>& copies, std::uint32_t needed) {
  EXPECT_GT(std::ranges::count_if(copies, [&](std::uint32_t left) { return left < needed; }), 0);
  for (std::uint32_t index = 0; index < objects; ++index)
    EXPECT_EQ(s.wait(s.ask(OpClass::read, 0, index * object, 8), seconds(2)),
              copies[index] >= needed ? Answer::ok : Answer::error)
        << index << s.trouble();
}

// --- Taking a drive back

std::string take_back_after_an_exclusion(std::uint32_t data_strips) {
  constexpr std::uint32_t excluded = 2, away = 1;
  constexpr std::uint64_t space_for_guests_only = 1800U << 10;
  Scenario s({.nodes = 2 + data_strips,
              .copies = 2,
              .data_strips = data_strips,
              .disks = 2,
              .objects = objects,
              .tune = keep_drives_roomy});
  s.machine(0).order(cluster::SetGrace{600'000});
  fill(s);
  s.disk(excluded).config.capacity = s.disk(excluded).used() + space_for_guests_only;
  s.machine(excluded).tell_space();
  s.machine(excluded).disconnect_drive(1);
  s.run(seconds(3));
  fill(s);
  EXPECT_GT(s.status(excluded).recovery.objects_without_space, 0U);
  s.kill({away, excluded});
  s.machine(excluded).take_drive_back(1);
  s.start({excluded});
  s.run(seconds(40));
  for (std::uint32_t index = 0; index < objects; ++index) s.ask(OpClass::read, 0, index * object, 8);
  s.run(seconds(2));
  s.empty_disk(excluded);
  s.start({away});
  s.run(seconds(30));  // until the remains of the outranked copies are removed
  return s.settle();
}

TEST(TakeBack, AnOldCopyDoesNotOutrankAnExclusion) {
  expect_only_with_bug(SimBug::old_copy_outranks_marker, [] { return take_back_after_an_exclusion(1); });
  EXPECT_EQ(take_back_after_an_exclusion(2), "");
}

TEST(TakeBack, ReturnsOnlyCopiesThatWereWaitedFor) {
  Scenario s({.copies = 1, .disks = 3, .objects = objects, .tune = keep_drives_roomy});
  fill(s);
  s.machine(2).disconnect_drive(1);
  s.run(seconds(5));
  EXPECT_GT(std::ranges::count(copies_of(s), 0U), 0);
  s.kill({2});
  s.machine(2).take_drive_back(1);
  EXPECT_EQ(s.settle(), "");
}

// --- Declaring a loss

void declare_missing_drives(Scenario& s, std::vector<std::uint64_t> nodes = {}) {
  ASSERT_TRUE(s.until([&] { return !client::missing_drives(s.state(0)).empty(); }));
  ASSERT_EQ(s.order(client::DeclareLoss{std::move(nodes), client::missing_drives(s.state(0))}, 0), "");
  ASSERT_TRUE(s.until([&] { return is_clean(s); })) << s.troubles();
}

TEST(DeclaredLoss, OfADriveCostsOnlyItsObjects) {
  for (const std::uint32_t nodes : {1U, 3U})
    for (const std::uint8_t drive : {1, 2}) {
      Scenario s({.nodes = nodes, .copies = 1, .disks = 3, .objects = objects, .tune = keep_drives_roomy});
      fill(s);
      s.machine(nodes - 1).lose_disk(drive);
      const auto copies = copies_of(s);
      declare_missing_drives(s);
      expect_survivors_readable(s, copies, 1);
      fill(s);
      EXPECT_TRUE(s.read_all(0)) << nodes << s.trouble();
    }
}

TEST(DeclaredLoss, OfANodeAndOfAnotherNodesDriveCostsOnlyWhatBothHad) {
  for (const std::uint32_t data_strips : {1U, 2U}) {
    Scenario s({.nodes = 2 + data_strips,
                .copies = 2,
                .data_strips = data_strips,
                .disks = 2,
                .objects = objects,
                .tune = keep_drives_roomy});
    fill(s);
    const NodeId dead = s.status(1).id;
    s.kill({1});
    s.machine(2).lose_disk(1);
    const auto copies = copies_of(s);
    ASSERT_TRUE(s.until([&] { return s.state(0).missing() == std::vector{dead}; }));
    declare_missing_drives(s, {dead});
    expect_survivors_readable(s, copies, data_strips);
  }
}

TEST(DeclaredLoss, LeavesANodeAloneThatItDoesNotName) {
  Scenario s({.nodes = 5, .copies = 1, .objects = objects});
  fill(s);
  const NodeId dead = s.status(3).id, away = s.status(4).id;
  EXPECT_NE(s.order(client::DeclareLoss{{dead}}, 0), "") << "it is up";
  s.kill({3});
  const auto copies = copies_of(s);
  s.kill({4});
  ASSERT_TRUE(s.until([&] { return s.state(0).missing().size() == 2; }));
  ASSERT_EQ(s.order(client::DeclareLoss{{dead}}, 0), "");
  s.run(seconds(40));
  EXPECT_EQ(s.state(0).missing(), std::vector{away});
  s.start({4});
  ASSERT_TRUE(s.until([&] { return is_clean(s); })) << s.troubles();
  expect_survivors_readable(s, copies, 1);
}

TEST(DeclaredLoss, DoesNotExtendToADriveThatFailsLater) {
  Scenario s({.copies = 1, .disks = 3, .objects = objects, .tune = keep_drives_roomy});
  fill(s);
  s.machine(2).lose_disk(1);
  const auto copies = copies_of(s);
  ASSERT_TRUE(s.until([&] { return !client::missing_drives(s.state(0)).empty(); }));
  const client::DeclareLoss first{{}, client::missing_drives(s.state(0))};
  s.machine(2).disconnect_drive(2);
  ASSERT_NE(copies_of(s), copies);
  ASSERT_EQ(s.order(first, 0), "");
  EXPECT_FALSE(s.until([&] { return is_clean(s); }, seconds(40)));
  s.kill({2});
  s.machine(2).take_drive_back(2);
  s.start({2});
  ASSERT_TRUE(s.until([&] { return is_clean(s); })) << s.troubles();
  expect_survivors_readable(s, copies, 1);
}

// --- Lost and damaged blocks do not hold up recovery

std::string move_lost_objects(std::uint32_t data_strips) {
  const std::uint32_t copies = data_strips, nodes = 3 + data_strips * data_strips;
  // From the next level on, a note stands for the lost blocks.
  Scenario s({.nodes = nodes,
              .copies = copies,
              .data_strips = data_strips,
              .objects = objects,
              .release = disasters_level - 1});
  fill(s);
  for (std::uint32_t node = 1, killed = 0; node < nodes && killed < copies; ++node) {
    if (s.holds_index(node)) continue;
    ++killed;
    s.kill({node});
  }
  EXPECT_TRUE(s.until([&] { return s.state(0).missing().size() == copies; }));
  EXPECT_EQ(s.order(client::RecoverForce{}, 0), "");
  EXPECT_TRUE(s.until([&] { return is_clean(s); }));
  const Epoch before = s.state(0).epoch();
  s.machine(0).order(cluster::SetWeights{{{s.status(0).id, 4096}}});
  if (!s.until([&] { return s.state(0).epoch() > before && is_clean(s); }, seconds(8))) return "recovery stalls";
  return s.status(0).recovery.lost_blocks > 0 ? s.trouble() : "no lost object has moved";
}

TEST(LostObjects, AreCopiedWithoutASearch) {
  for (const std::uint32_t data_strips : {1U, 2U})
    expect_only_with_bug(SimBug::search_for_lost_blocks, [&] { return move_lost_objects(data_strips); });
}

std::string unplug_with_a_bad_block(std::uint32_t copies, bool unreadable) {
  Scenario s({.copies = copies, .disks = 2, .objects = objects, .tune = keep_drives_roomy});
  fill(s);
  s.stop({2});
  s.start({2});
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  s.run(seconds(20));  // until the first scrub has ended
  const auto pages = s.disk(2).guest_pages();
  const auto page = std::ranges::find(pages, 1, [](const SimDisk::GuestPage& each) { return each.file.disk; });
  if (page == pages.end()) return "the drive is empty";
  s.disk(2).damage(*page, unreadable);
  EXPECT_EQ(s.order(client::NodeDiskChange{NodeMachine::drive_path(1), client::DiskChange::unplug}, 2), "");
  if (!s.until([&] { return s.machine(2).disks_in_use().size() == 1; }, seconds(20))) return "the drive stays";
  if (copies > 1)
    return s.status(2).recovery.repaired_blocks == 1 && s.read_all(2) ? s.trouble() : "it is not repaired";
  for (std::uint32_t index = 0; index < objects; ++index)
    if (s.read(0, index * object, 8) != (index * object == page->sector ? Answer::error : Answer::ok))
      return "object " + std::to_string(index) + " is wrong";
  return s.trouble();
}

TEST(DriveDrain, RepairsABadBlockOrMovesItAsLost) {
  expect_only_with_bug(SimBug::move_ignores_damage, [] { return unplug_with_a_bad_block(3, false); });
  EXPECT_EQ(unplug_with_a_bad_block(3, true), "");
  EXPECT_EQ(unplug_with_a_bad_block(1, false), "");
}

TEST(DriveDrain, MovesADamagedStripThatTheOthersHaveOutdated) {
  expect_only_with_bug(SimBug::move_repairs_for_ever, [] {
    Scenario s({.nodes = 4, .copies = 3, .data_strips = 2, .disks = 2, .objects = objects, .tune = keep_drives_roomy});
    fill(s);
    s.machine(0).order(cluster::SwitchRecovery{false});
    s.stop({2});
    fill(s);
    for (const SimDisk::GuestPage& page : s.disk(2).guest_pages()) s.disk(2).damage(page, false);
    s.start({2});
    EXPECT_TRUE(s.until([&] { return s.serves(2); }));
    EXPECT_EQ(s.order(client::NodeDiskChange{NodeMachine::drive_path(1), client::DiskChange::unplug}, 2), "");
    if (!s.until([&] { return s.machine(2).disks_in_use().size() == 1; })) return std::string("the drive stays");
    s.machine(0).order(cluster::SwitchRecovery{true});
    EXPECT_TRUE(s.until([&] { return s.redundant(); }));
    s.kill({0});
    return s.read_all(2) ? s.trouble() : "the strips were not rebuilt";
  });
}

}  // namespace scenario_remedies_test
}  // namespace sd::sim
