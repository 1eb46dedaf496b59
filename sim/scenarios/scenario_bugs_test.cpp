// Schedules for planted bugs that seeds drawn at random do not catch: each passes as things are, and fails with its
// bug.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "core/base/sim_bug_list.hpp"
#include "core/ec/geometry.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_bugs_test {

using Answer = Scenario::Answer;

#ifdef SD_SIM_BUGS
// What the run says with that bug, and that it says nothing without.
void expect_caught(SimBug bug, const std::function<std::string()>& script) {
  EXPECT_EQ(script(), "");
  planted_bug = bug;
  const std::string said = script();
  planted_bug = SimBug::count;
  EXPECT_NE(said, "");
}

// An owner falls silent until its removal is proposed; then it reaches the leader again, gets a lease, and never learns
// what the log says.
TEST(PlantedBugs, ALeaseForAMemberWhoseRemovalIsOnItsWay) {
  expect_caught(SimBug::grant_while_removing, [] {
    Scenario s({.nodes = 3, .copies = 3});
    const std::uint32_t leader = s.leader();
    const std::uint32_t owner = (leader + 1) % 3;
    const std::uint32_t other = (leader + 2) % 3;
    EXPECT_TRUE(s.write_all(owner, 2));
    EXPECT_EQ(s.owner(), owner);
    EXPECT_EQ(s.read(other, 0, 8), Answer::ok);  // its guest is connected
    s.partition({owner}, {leader, other});
    s.run(s.lease_end() - milliseconds(200));
    s.partition({leader}, {other});  // so that the removal cannot be committed
    const std::uint64_t last = s.status(leader).last_index;
    s.until([&] { return s.status(leader).last_index > last || s.leader() != leader; }, seconds(1));
    s.unblock({owner}, {leader});
    s.unblock({leader}, {owner});
    s.until([&] { return s.serves(owner); }, milliseconds(300));
    s.partition({owner}, {leader, other});
    s.unblock({leader}, {other});
    s.unblock({other}, {leader});
    s.wait(s.ask(OpClass::write, other, 0, 8), seconds(20));
    EXPECT_TRUE(planted_bug != SimBug::count || s.came_by(Probe::lease_refused_removing));
    return s.settle();
  });
}

// While one member is away the other takes writes. Then it starts without the disk that has them.
TEST(PlantedBugs, TheOnlyNewCopyIsOnADiskThatIsMissing) {
  expect_caught(SimBug::lost_disk_covers, [] {
    Scenario s({.nodes = 3, .copies = 2, .gateways = 1, .disks = 2});
    EXPECT_TRUE(s.write_all(2, 8));
    s.kill({1});
    EXPECT_TRUE(s.write_all(2, 8));
    EXPECT_EQ(s.flush(2), Answer::ok);
    s.stop({0});
    s.disk(0).fail_disk(1);
    s.start({0, 1});
    EXPECT_TRUE(s.until([&] { return s.serving() == 3; }));
    unsigned failed = 0;
    for (std::uint64_t i = 0; i < 8; ++i) failed += s.read(2, i * Scenario::object, 8) != Answer::ok;
    EXPECT_TRUE(planted_bug != SimBug::count || failed > 0) << "something was on that disk";
    return s.trouble();
  });
}

// Two members are behind. What one holds is no copy while it pulls, so one of them has to wait.
TEST(PlantedBugs, AllWhoAreBehindCopyAtOneTime) {
  expect_caught(SimBug::pull_all_at_once, [] {
    Scenario s({.nodes = 5, .copies = 3, .gateways = 2});
    EXPECT_TRUE(s.write_all(0, 1));
    EXPECT_EQ(s.order(client::DisableRecover{}, 0), "");
    s.kill({1, 2});
    EXPECT_TRUE(s.write_all(0, 1));
    s.start({1, 2});
    EXPECT_TRUE(s.until([&] { return s.serving() == 5; }));
    EXPECT_EQ(s.read(0, Scenario::object, 8), Answer::ok) << "the index comes first, and alone";
    s.run(seconds(2));
    s.ask(OpClass::read, 0, 0, 8);
    const auto pulls = [&](std::uint32_t node) { return s.status(node).recovery.pulls > 0; };
    const bool both = s.until([&] { return pulls(1) && pulls(2); }, seconds(5));
    EXPECT_GT(s.status(1).recovery.pulled_objects * s.status(2).recovery.pulled_objects + both, 0u);
    return both ? "one whole copy is left" : s.trouble();
  });
}

// A guest stays connected to a snapshot that is deleted, and of which nobody shares anything.
TEST(PlantedBugs, ADeletedSnapshotIsRead) {
  expect_caught(SimBug::read_deleted_snapshot, [] {
    Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
    EXPECT_TRUE(s.write_all(0, 2));
    EXPECT_EQ(s.snapshot_disk(0, "t", 1), "");
    EXPECT_TRUE(s.read_all(1, 1));
    EXPECT_EQ(s.write(0, 0, 16), Answer::ok);
    EXPECT_EQ(s.delete_disk(s.state(0).snapshots().begin()->first), "");
    s.run(milliseconds(500));  // before it is merged into its child
    return s.read(1, 0, 8, 1) == Answer::ok ? "it was read" : std::string();
  });
}

// An owner gets the answer to its last request for a lease just before the leader takes it out.
TEST(PlantedBugs, ALeaseCountsFromALateGrant) {
  expect_caught(SimBug::lease_from_grant, [] {
    Scenario s({.nodes = 3, .copies = 3});
    const std::uint32_t leader = s.leader(), owner = (leader + 1) % 3, other = (leader + 2) % 3;
    EXPECT_TRUE(s.write_all(owner, 1));
    EXPECT_EQ(s.read(other, 0, 8), Answer::ok);
    s.one_way({leader}, {owner});
    s.run(milliseconds(300));
    s.one_way({owner}, {leader, other});
    s.run(milliseconds(700));
    s.unblock({leader}, {owner});
    s.run(milliseconds(50));
    s.partition({owner}, {leader, other});
    s.wait(s.ask(OpClass::write, other, 0, 8), seconds(20));
    return s.settle();
  });
}

// The first write of an object waits for its entry in the index, while the disk gets another redundancy.
TEST(PlantedBugs, ADiskMovesPastAWriteThatIsUnderWay) {
  expect_caught(SimBug::move_under_writes, [] {
    Scenario s({.nodes = 3, .copies = 3, .lease = seconds(10)});
    const std::uint32_t owner = (s.leader() + 1) % 3, slow = (s.leader() + 2) % 3;
    EXPECT_TRUE(s.write_all(owner, 1));
    s.one_way({owner}, {slow});
    const auto asked = s.ask(OpClass::write, owner, 3 * Scenario::object, 8);
    s.run(milliseconds(100));
    EXPECT_EQ(s.order(client::VdiAlterCopy{"vol0", 2, 0}, owner), "");
    s.run(seconds(3));
    s.heal_network();
    EXPECT_EQ(s.wait(asked), Answer::ok);
    s.run(seconds(20));
    return s.settle();
  });
}

// A write is seen and overwritten, and its gateway hears nothing. It asks again when all members have started anew.
TEST(PlantedBugs, AWriteIsCarriedOutAgainOverALaterOne) {
  for (const SimBug bug : {SimBug::repeat_writes, SimBug::forget_origins})
    expect_caught(bug, [] {
      Scenario s({.nodes = 4, .copies = 3, .gateways = 1});
      EXPECT_EQ(s.wait(s.ask(OpClass::fua, 0, 0, 8)), Answer::ok);  // so the VDI has no keeper to recall
      EXPECT_EQ(s.read(3, 0, 8), Answer::ok);
      s.one_way({0}, {3});
      const auto asked = s.ask(OpClass::fua, 3, 0, 8);
      s.run(milliseconds(100));
      EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
      EXPECT_EQ(s.wait(s.ask(OpClass::fua, 0, 0, 8)), Answer::ok);
      s.cut_power({0, 1, 2});
      s.start({0, 1, 2});
      s.run(seconds(10));
      s.heal_network();
      EXPECT_EQ(s.wait(asked), Answer::ok);
      EXPECT_TRUE(planted_bug != SimBug::count || s.came_by(Probe::repeated_write_known));
      return s.settle();
    });
}

// An owner that stores nothing outlives a loss of power of all members. What it knows of the index is more than they
// have left; what is written and flushed afterwards must be there when another node owns the disk.
TEST(PlantedBugs, AnOwnerGoesByEntriesThatAllMembersHaveLost) {
  expect_caught(SimBug::remember_lost_entries, []() -> std::string {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      Scenario s({.nodes = 4, .copies = 3, .gateways = 1, .seed = seed});
      EXPECT_EQ(s.write(3, 0, 8), Answer::ok);
      EXPECT_EQ(s.owner(), 3u);
      s.cut_power({0, 1, 2});
      s.world().all_lost_power();
      s.start({0, 1, 2});
      EXPECT_EQ(s.write(3, 0, 8), Answer::ok) << s.trouble();
      EXPECT_EQ(s.flush(3), Answer::ok);
      s.cut_power({3});
      s.read_all(0);
      if (std::string broken = s.settle_without({3}); !broken.empty()) return broken;
    }
    return {};
  });
}

// Likewise: what a disk has written since a snapshot is the snapshot's again, not a hole in the disk's own object.
TEST(PlantedBugs, BlocksThatPowerTookAreReadFromTheDisksOwnObject) {
  // A replay would bring the blocks back.
  expect_caught(SimBug::remember_lost_entries, []() -> std::string {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      Scenario s({.nodes = 4, .copies = 3, .gateways = 1, .vdis = 2, .release = keepers_level - 1, .seed = seed});
      EXPECT_TRUE(s.write_all(3, 2));
      EXPECT_EQ(s.snapshot_disk(0, "t", 1), "");
      EXPECT_EQ(s.write(3, 64, 8), Answer::ok);
      EXPECT_EQ(s.read(3, 64, 8), Answer::ok);
      EXPECT_EQ(s.flush(3), Answer::ok);
      EXPECT_EQ(s.write(3, 0, 8), Answer::ok);
      EXPECT_EQ(s.owner(), 3u);
      s.cut_power({0, 1, 2});
      s.world().all_lost_power();
      s.start({0, 1, 2});
      s.read(3, 0, 8);
      if (std::string broken = s.settle(); !broken.empty()) return broken;
    }
    return {};
  });
}

// The last page of a member's log is gone. By the number that the leader had of it, it would be let in, and then found
// silent, again and again.
TEST(PlantedBugs, AMemberGoesOnWithoutWhatItsDiskHasLost) {
  expect_caught(SimBug::accept_lost_log, []() -> std::string {
    Scenario s({.nodes = 3, .copies = 3});
    EXPECT_TRUE(s.write_all(0, 4));
    const std::uint32_t leader = s.leader();
    const std::uint32_t member = (leader + 1) % 3;
    s.kill({member});
    EXPECT_TRUE(s.until([&] { return s.state(leader).member(s.status(leader).id) && s.serving() == 2; }));
    s.run(s.lease_end() * 2);
    const std::uint64_t epoch = s.state(leader).epoch();
    for (const FileId file : s.disk(member).files())
      if (file.kind == FileKind::raft) s.disk(member).lose_last_frame(file, false);
    s.start({member});
    s.run(seconds(10));
    if (s.state(leader).epoch() != epoch) return "it is let in";
    return s.settle_without({member});
  });
}

// A disk with one copy, one node gone for good and given up. What only it had is lost, and stays so until it is written
// again; everything else goes on, and recovery comes to its end.
std::string lose_the_only_copy() {
  // The next level records such a loss in notes, which sim/disasters tests.
  Scenario s({.nodes = 3, .copies = 1, .objects = 24, .release = disasters_level - 1});
  EXPECT_TRUE(s.write_all(0, 24));
  EXPECT_EQ(s.flush(0), Answer::ok);
  const std::uint32_t lost = (s.leader() + 1) % 3, other = s.leader();
  std::vector<std::uint64_t> gone;
  for (std::uint32_t i = 0; i < 24; ++i)
    if (s.holds(lost, i)) gone.push_back(i * Scenario::object);
  EXPECT_GE(gone.size(), 3u);
  s.kill({lost});
  s.run(seconds(5));
  EXPECT_EQ(s.order(client::RecoverForce{}, other), "");
  if (s.read(other, gone[0], 8) != Answer::error) return "what nobody has is read" + s.trouble();
  EXPECT_EQ(s.write(other, gone[0], 8), Answer::ok);
  EXPECT_EQ(s.read(other, gone[0], 8), Answer::ok);
  EXPECT_EQ(s.read(other, gone[0] + 64, 8), Answer::error);  // beside it
  EXPECT_EQ(s.trim(other, gone[1], Scenario::object), Answer::ok);
  EXPECT_EQ(s.read(other, gone[1], 8), Answer::ok);
  EXPECT_TRUE(s.until([&] { return s.state(other).epochs.size() == 1; })) << s.troubles();
  EXPECT_EQ(s.read(other, gone[2], 8), Answer::error) << "also when nobody remembers who was given up";
  EXPECT_EQ(s.write(other, gone[2], 8), Answer::ok);
  for (std::uint64_t at = 0; at < 24 * Scenario::object; at += Scenario::object)
    EXPECT_TRUE(std::ranges::find(gone, at) != gone.end() || s.read(other, at, 8) == Answer::ok);
  return s.trouble();
}

// Likewise, and the two that are gone had the index. Half of the disk was never written.
std::string lose_the_index() {
  Scenario s({.nodes = 5, .copies = 1, .objects = 24});
  EXPECT_TRUE(s.write_all(0, 12));
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(5));
  Scenario::Nodes lost, left;
  for (std::uint32_t node = 0; node < 5; ++node) (s.holds_index(node) ? lost : left).push_back(node);
  std::vector<bool> gone;
  for (std::uint32_t i = 0; i < 24; ++i) gone.push_back(s.holds(lost[0], i) || s.holds(lost[1], i));
  s.power_off_all();  // no owner remembers the index
  s.start(left);
  s.run(seconds(15));
  EXPECT_EQ(s.order(client::RecoverForce{}, left[0]), "");
  if (!s.until([&] { return s.state(left[0]).epochs.size() == 1; })) return "recovery does not end" + s.troubles();
  s.run(seconds(10));  // the collector has its turn
  s.flush(left[0]);    // a guest from before finds that its connection is gone
  for (std::uint32_t i = 0; i < 24; ++i)
    if (s.read(left[0], i * Scenario::object, 8) != (gone[i] ? Answer::error : Answer::ok))
      return "object " + std::to_string(i) + " is not as it was left" + s.trouble();
  EXPECT_GT(s.check_disk(0, left[0]).lost, 0u);
  EXPECT_TRUE(s.write_all(left[0], 24));
  EXPECT_TRUE(s.read_all(left[1]));
  return s.trouble();
}

TEST(PlantedBugs, AnIndexThatWasGivenUpNamesNothing) { expect_caught(SimBug::lost_is_unwritten, lose_the_index); }

// Likewise of a disk with one parity and two nodes gone: there the loss ends stripe by stripe.
std::string lose_too_many_strips(std::uint32_t data) {
  Scenario s({.nodes = data + 3, .copies = 2, .data_strips = data, .objects = 24, .release = disasters_level - 1});
  EXPECT_TRUE(s.write_all(0, 24));
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(5));
  Scenario::Nodes lost;
  std::uint32_t other = 0;
  for (std::uint32_t node = 0; node < data + 3; ++node)
    if (s.holds_index(node))
      other = node;
    else if (lost.size() < 2)
      lost.push_back(node);
  std::vector<std::uint64_t> gone;
  for (std::uint32_t i = 0; i < 24; ++i)
    if (s.holds(lost[0], i) && s.holds(lost[1], i)) gone.push_back(i * Scenario::object);
  if (gone.size() < 3) return "too few objects were on both";
  s.kill(lost);
  s.run(seconds(5));
  EXPECT_EQ(s.order(client::RecoverForce{}, other), "");
  if (s.read(other, gone[0], 8) != Answer::error) return "what nobody has is read" + s.trouble();
  const std::uint32_t piece = 4 * ec::Geometry({static_cast<std::uint8_t>(data), 1}).stripe() / 512;
  for (std::uint32_t at = 0; at + piece <= Scenario::object; at += piece) {
    const std::uint32_t left = std::uint32_t{Scenario::object} - at;
    EXPECT_EQ(s.write(other, gone[0] + at, left < 2 * piece ? left : piece), Answer::ok);
  }
  EXPECT_TRUE(s.until([&] { return s.state(other).epochs.size() == 1; })) << s.troubles();
  EXPECT_EQ(s.read(other, gone[1], 8), Answer::error) << "also when nobody remembers who was given up";
  EXPECT_GT(s.check_disk(0, other).lost, 0u);
  for (std::size_t i = 1; i < gone.size(); ++i) EXPECT_EQ(s.trim(other, gone[i], Scenario::object), Answer::ok);
  EXPECT_TRUE(s.read_all(other));
  s.run(seconds(5));
  EXPECT_EQ(s.check_disk(0, other).lost, 0u);
  return s.trouble();
}

TEST(PlantedBugs, StripsThatWereGivenUpReadAsZeros) {
  for (const std::uint32_t data : {2u, 3u})
    expect_caught(SimBug::lost_is_unwritten, [data] { return lose_too_many_strips(data); });
}

// A node is drained, and switched off for good as soon as it says that it is empty.
std::string switch_off_when_drained() {
  Scenario s({.nodes = 4, .copies = 1, .objects = 24});
  EXPECT_TRUE(s.write_all(0, 24));
  EXPECT_EQ(s.flush(0), Answer::ok);
  const std::uint32_t leaving = (s.leader() + 1) % 4, other = s.leader();
  const NodeId id = s.status(leaving).id;
  EXPECT_EQ(s.order(client::NodeDrain{id, true}, other), "");
  if (!s.until([&] { return s.state(other).is_drained(id); })) return "it is never empty" + s.trouble();
  s.cut_power({leaving});
  return s.settle_without({leaving});
}

TEST(PlantedBugs, ANodeCountsAsDrainedTooEarly) { expect_caught(SimBug::drained_too_early, switch_off_when_drained); }

TEST(PlantedBugs, WhatWasGivenUpReadsAsZeros) { expect_caught(SimBug::lost_is_unwritten, lose_the_only_copy); }

// Two of three stop one after the other, then the third. The first two are started again: nobody was alone in the
// meantime, so they need not wait for the third.
TEST(PlantedBugs, ANodeLeavesTheLastOneBehindAlone) {
  expect_caught(SimBug::leave_alone, []() -> std::string {
    Scenario s({.nodes = 3, .copies = 3});
    EXPECT_TRUE(s.write_all(0, 4));
    EXPECT_EQ(s.flush(0), Answer::ok);
    for (const std::uint32_t node : {0u, 1u, 2u}) {
      s.stop({node});
      s.run(milliseconds(500));
    }
    s.start({0, 1});
    EXPECT_TRUE(s.until([&] { return s.serves(0) && s.serves(1); })) << s.trouble();
    if (!s.read_all(0)) return "it waits for what cannot have been written" + s.trouble();
    return s.settle();
  });
}

// A member that has not heard of a deletion yet finds out which disk of that name there is before it shows one.
TEST(PlantedBugs, AMemberShowsADiskThatItHasNotHeardWasDeleted) {
  expect_caught(SimBug::stale_exports, [] {
    Scenario s({.nodes = 3, .copies = 3, .lease = seconds(3), .lease_margin = milliseconds(500)});
    EXPECT_TRUE(s.write_all(1, 4));
    const std::uint32_t leader = s.leader();
    const std::uint32_t late = (leader + 1) % 3;
    const std::uint32_t other = (leader + 2) % 3;
    s.one_way({leader, other}, {late});
    EXPECT_EQ(s.delete_disk("vol0", leader), "");
    EXPECT_EQ(s.create_disk("vol0", leader), "");
    s.use_disk(0, "vol0");
    EXPECT_TRUE(s.serves(late)) << "its lease is not over";
    const auto asked = s.ask(OpClass::read, late, 0, 8);
    s.run(milliseconds(500));
    s.heal_network();
    if (s.wait(asked) != Answer::ok) return "not answered: " + s.trouble();
    return s.settle();
  });
}

// A gateway that stores nothing knows a disk that was deleted, and whose number another has. What it sends on is for
// the one it knows.
TEST(PlantedBugs, ARequestForADeletedDiskMeetsTheNextOfItsNumber) {
  expect_caught(SimBug::number_is_disk, [] {
    // From retries_level on, the first write also waits for a reply from that gateway.
    Scenario s({.nodes = 4,
                .copies = 3,
                .gateways = 1,
                .lease = seconds(5),
                .lease_margin = milliseconds(500),
                .release = retries_level - 1});
    constexpr std::uint32_t gateway = 3;
    const auto vid_at = [&] {
      const cluster::Vdi* vdi = s.state(0).find("vol0");
      return vdi ? vdi->vid : 0;
    };
    EXPECT_TRUE(s.write_all(0, 2));
    EXPECT_EQ(s.read(gateway, 0, 8), Answer::ok);
    const Vid vid = vid_at();
    s.one_way({0, 1, 2}, {gateway});
    EXPECT_EQ(s.delete_disk("vol0", 0), "");
    EXPECT_TRUE(s.until([&] { return s.state(0).find(vid) == nullptr; }, seconds(3))) << "all that store purged it";
    EXPECT_EQ(s.create_disk("vol0", 0), "");
    EXPECT_EQ(vid_at(), vid);
    s.ask(OpClass::write, gateway, 0, 8);
    s.run(milliseconds(100));
    s.use_disk(0, "vol0");  // the one that is: the write is not for it
    EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
    s.run(seconds(3));  // the gateway asks again
    s.heal_network();
    s.run(seconds(2));
    if (s.read(0, 0, 8) != Answer::ok) return "not answered: " + s.trouble();
    return s.settle();
  });
}

// All power is lost just after the first write of an object, and of the object and its entry in the index only the
// object survives: it reads as zeros. Then likewise, and of another first write only the entry survives.
TEST(PlantedBugs, AnObjectThatNoIndexNamedComesBackWithTheNextEntry) {
  expect_caught(SimBug::keep_orphans, [] {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      constexpr std::uint32_t nodes = 5;
      Scenario s({.nodes = nodes, .copies = 1, .seed = seed});
      s.machine(0).order(cluster::SwitchRecovery{false});  // a clean epoch would collect the object
      EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
      for (const bool entry_is_late : {true, false}) {
        for (std::uint32_t node = 0; node < nodes; ++node)
          s.delay_syncs(node, entry_is_late ? s.holds_index(node) : s.holds(node, 0));
        s.ask(OpClass::write, 0, entry_is_late ? 0 : 64, 8);
        s.run(milliseconds(300));
        s.power_off_all();
        for (std::uint32_t node = 0; node < nodes; ++node) s.delay_syncs(node, false);
        s.start({0, 1, 2, 3, 4});
        s.until([&] { return s.serving() == nodes; });
        s.reconnect(0);
        s.read(0, 0, 256);
        if (!s.trouble().empty()) return s.trouble();
      }
    }
    return std::string();
  });
}

// Likewise, but recovery has finished, and the collector has not removed the object yet.
TEST(PlantedBugs, AnUncollectedObjectComesBackWithTheNextEntryOfACleanVdi) {
  expect_caught(SimBug::keep_orphans, [] {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      constexpr std::uint32_t nodes = 5;
      Scenario s({.nodes = nodes, .copies = 1, .seed = seed});
      EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
      for (const bool entry_is_late : {true, false}) {
        for (std::uint32_t node = 0; node < nodes; ++node)
          s.delay_syncs(node, entry_is_late ? s.holds_index(node) : s.holds(node, 0));
        s.ask(OpClass::write, 0, entry_is_late ? 0 : 64, 8);
        s.run(milliseconds(300));
        s.power_off_all();
        for (std::uint32_t node = 0; node < nodes; ++node) s.delay_syncs(node, false);
        s.start({0, 1, 2, 3, 4});
        s.until([&] { return s.serving() == nodes; });
        if (entry_is_late) {
          EXPECT_TRUE(s.until([&] { return s.state(0).epochs.size() == 1; }));
          s.machine(0).order(cluster::SwitchRecovery{false});
        }
        s.reconnect(0);
        s.read(0, 0, 256);
        if (!s.trouble().empty()) return s.trouble();
      }
    }
    return std::string();
  });
}

// Likewise, but the only node with the leftover is away while the next entry is set.
TEST(PlantedBugs, ALeftoverOnAnAbsentNodeComesBackWithTheNextEntry) {
  expect_caught(SimBug::forget_absent_orphan, [] {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      Scenario s({.nodes = 3, .copies = 2, .seed = seed});
      s.machine(0).order(cluster::SwitchRecovery{false});
      s.machine(0).order(cluster::SetGrace{600'000});
      EXPECT_EQ(s.order(client::SetMinCopies{"", 2}), "");  // the second write waits behind its entry
      std::uint32_t away = 0, index = 0;
      while (s.holds_index(away)) ++away;
      while (!s.holds(away, index)) ++index;
      const std::uint32_t one = (away + 1) % 3, other = (away + 2) % 3;
      const auto lose_power_and_read = [&](const Scenario::Nodes& back) {
        s.power_off_all();
        for (const std::uint32_t node : back) s.delay_syncs(node, false);
        s.start(back);
        EXPECT_TRUE(s.until([&] { return s.serving() == back.size(); }));
        s.reconnect(one);
        s.read(one, index * Scenario::object, 256);
      };
      EXPECT_EQ(s.read(one, 0, 8), Answer::ok);
      for (const std::uint32_t node : {one, other}) s.delay_syncs(node, true);
      s.ask(OpClass::write, one, index * Scenario::object, 8);
      s.run(milliseconds(300));
      lose_power_and_read({one, other});
      s.ask(OpClass::write, one, index * Scenario::object + 64, 8);
      s.run(seconds(10));
      lose_power_and_read({0, 1, 2});
      if (!s.trouble().empty()) return s.trouble();
    }
    return std::string();
  });
}

// The disk says ok to the writes of an object and its metadata and carries none out; then the node forgets what it knew
// of the object, and reads it again: whole, every checksum right, and old.
TEST(PlantedBugs, AReadOfACopyThatItsDiskLetGrowOld) {
  expect_caught(SimBug::believe_old_reads, [] {
    Scenario s({.nodes = 3, .copies = 3, .objects = 200});
    EXPECT_TRUE(s.write_all(0, 200));
    const std::uint32_t owner = s.owner();
    s.run(seconds(12));  // until a checkpoint
    s.disk(owner).config.lost_write_per_million = 1'000'000;
    EXPECT_EQ(s.write(owner, 0, 8), Answer::ok);
    s.run(seconds(12));
    s.disk(owner).config.lost_write_per_million = 0;
    for (std::uint32_t object = 1; object < 200; ++object)
      EXPECT_EQ(s.read(owner, object * Scenario::object, 8), Answer::ok);
    EXPECT_EQ(s.read(owner, 0, 8), Answer::ok);
    EXPECT_TRUE(planted_bug != SimBug::count || s.came_by(Probe::read_from_older_copy));
    return s.trouble();
  });
}

// Nobody asks for the objects, and no epoch changes: only the scrub comes by.
TEST(PlantedBugs, MetadataThatRotAtOneMember) {
  expect_caught(SimBug::lost_copy_untold, [] {
    Scenario s({.nodes = 3, .copies = 3, .objects = 200, .limits = {.attached_idle_ms = 7'200'000}});
    EXPECT_TRUE(s.write_all(0, 200));
    s.run(seconds(12));  // until a checkpoint
    const std::uint32_t other = (s.owner() + 1) % 3;
    for (int bits = 0; bits < 10; ++bits) EXPECT_TRUE(s.disk(other).flip_bit(FileKind::object_meta));
    s.run(seconds(3700));
    return s.settle();
  });
}

// A member that has lost what was not flushed comes back on a full disk, which has no room for that: history must stay
// open until it has.
TEST(PlantedBugs, AFullMemberThatLacksItsCopies) {
  expect_caught(SimBug::full_counts_as_copy, [] {
    std::string said;
    for (std::uint32_t who = 0; who < 3; ++who) {
      Scenario s({.nodes = 3, .copies = 3});
      EXPECT_TRUE(s.write_all(0, 6));
      s.fill_disk_to_reserve(who);  // a node without space for its log would be sidelined
      s.cut_power({who});
      s.run(seconds(1));
      s.start({who});
      s.until([&] { return s.serves(who); });
      const auto clean_too_early = [&] {
        return s.state(who).epochs.size() == 1 && s.status(who).recovery.objects_without_space > 0;
      };
      if (s.until(clean_too_early, seconds(20))) return std::string("the epoch is clean, and a copy is missing");
      s.read_all((who + 1) % 3);
      s.empty_disk(who);
      said += s.settle();
    }
    return said;
  });
}

TEST(FullMember, StripsThatItHasNoRoomForAreReadFromTheOthers) {
  Scenario s({.nodes = 3, .copies = 2, .data_strips = 2});
  ASSERT_TRUE(s.write_all(0, 1));
  s.stop({2});
  for (std::uint64_t i = 1; i < 4; ++i) ASSERT_EQ(s.write(0, i * Scenario::object, 128), Answer::ok);
  s.fill_disk(2);
  s.disk(2).config.capacity += 128u << 10;  // for the cluster's log
  s.start({2});
  ASSERT_TRUE(s.until([&] { return s.serves(2); }));
  for (std::uint64_t i = 1; i < 4; ++i) EXPECT_EQ(s.read(0, i * Scenario::object, 128), Answer::ok);
  EXPECT_TRUE(s.came_by(Probe::replica_excluded));
  s.empty_disk(2);
  EXPECT_EQ(s.settle(), "");
}

// A voter is back with a new disk, before anybody has missed it: the others tell the leader of it, which cannot reach
// it. With a vote it would be the third of four that a majority needs, and not know of which group.
TEST(PlantedBugs, AVoteForOneThatHoldsNothingOfTheLog) {
  expect_caught(SimBug::promote_unheard, [] {
    std::string said;
    // Node ids decide which node gets the vote.
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {
      const SimBug bug = std::exchange(planted_bug, SimBug::count);  // it would be caught while the cluster forms
      Scenario s({.nodes = 4, .copies = 2, .zones = 3, .seed = seed});
      planted_bug = bug;
      EXPECT_TRUE(s.write_all(0, 2));
      const std::uint32_t leader = s.leader();
      std::uint32_t victim = (leader + 1) % 4;
      while (!s.status(victim).voter) victim = (victim + 1) % 4;
      s.cut_power({victim});
      s.wipe(victim);
      s.partition({leader}, {victim});
      s.start({victim});
      s.run(seconds(2));
      s.kill({leader});  // and with it whatever it had on its way
      said += s.settle();
    }
    return said;
  });
}

// Nobody is told whom to call, and nobody knows what is committed until there is a leader.
TEST(PlantedBugs, AColdStartOfNodesThatKnowNobody) {
  expect_caught(SimBug::call_nobody, [] {
    Scenario s({.nodes = 3, .copies = 3});
    EXPECT_TRUE(s.write_all(0, 2));
    EXPECT_EQ(s.flush(0), Scenario::Answer::ok);
    s.power_off_all();
    s.forget_seeds({0, 1, 2});
    return s.settle();
  });
}

// The disk of a member cannot read for a while, which is when its data moves elsewhere: what its successors lack, it
// still has.
TEST(PlantedBugs, ACopyThatCouldNotBeReadWhenItMoved) {
  expect_caught(SimBug::collect_unread, [] {
    Scenario s({.nodes = 3, .copies = 1, .objects = 12});
    EXPECT_TRUE(s.write_all(0, 12));
    s.run(seconds(8));  // all of it is in object files, and nothing in memory
    const NodeId id = s.status(2).id;
    s.disk(2).config.read_error_per_million = 1'000'000;
    EXPECT_EQ(s.order(client::NodeDrain{id, true}), "");
    EXPECT_TRUE(s.until([&] { return s.leader() < 3 && s.state(s.leader()).is_drained(id); })) << s.trouble();
    s.run(milliseconds(100));
    s.disk(2).config.read_error_per_million = 0;
    s.run(seconds(10));
    EXPECT_TRUE(planted_bug != SimBug::count || s.came_by(Probe::repaired_by_leftover));
    return s.settle();
  });
}

// A disk from before the present incarnation, whose number it repeats; the one member that has what was written in it
// is away.
TEST(PlantedBugs, AIncarnationThatIsRepeated) {
  expect_caught(SimBug::repeat_incarnation, [] {
    std::string said;
    for (std::uint64_t seed = 1; seed <= 4; ++seed) {  // what is lost with the power is a matter of chance
      Scenario s({.nodes = 3, .copies = 3, .seed = seed});
      s.write_all(0, 4);
      s.flush(0);
      s.cut_power({2});
      const auto image = s.disk(2).image();
      s.start({2});
      s.until([&] { return s.redundant(); }, seconds(120));
      s.write_all(0, 4);
      s.cut_power({0, 2});
      s.disk(2).restore(*image);
      s.partition({1}, {0, 2});
      s.start({0, 2});
      s.run(seconds(5));
      s.read_all(0);
      s.heal_network();
      said += s.settle_without({2});
    }
    return said;
  });
}

// What was flushed is with one member that is away, and with one whose disk is put back to before.
TEST(PlantedBugs, AnOldDiskThatIsLetIn) {
  expect_caught(SimBug::old_disk_joins, [] {
    Scenario s({.nodes = 3, .copies = 2});  // most objects are with nodes 0 and 2
    s.write_all(1, 8);
    s.flush(1);
    s.cut_power({0});
    const auto image = s.disk(0).image();
    s.start({0});
    s.until([&] { return s.redundant(); }, seconds(120));
    s.write_all(1, 8);
    s.flush(1);
    s.cut_power({0, 2});
    s.kill({1});
    s.disk(0).restore(*image);
    s.start({0, 1});
    s.run(seconds(35));
    s.read_all(1);
    s.cut_power({0});
    s.start({2});
    return s.settle_without({0});
  });
}

// Likewise; but the one whose disk is put back was being drained, and is forgotten together with the incarnation that
// its disk must know.
TEST(PlantedBugs, AMemberThatIsForgottenWhileItIsNeeded) {
  expect_caught(SimBug::forget_early, [] {
    Scenario s({.nodes = 4, .copies = 2, .objects = 16});
    std::uint32_t drained = 0;
    while (s.status(drained).voter) ++drained;
    const std::uint32_t reader = s.leader();
    s.write_all(reader, 16);
    s.flush(reader);
    s.cut_power({drained});
    const auto image = s.disk(drained).image();
    s.start({drained});
    s.until([&] { return s.redundant(); }, seconds(120));
    s.write_all(reader, 16);
    s.flush(reader);
    const NodeId id = s.status(drained).id;
    std::uint32_t other = reader;  // some object is with these two alone
    for (std::uint32_t object = 0; object < 16; ++object)
      for (std::uint32_t node = 0; node < 4; ++node)
        if (s.holds(drained, object) && s.holds(node, object) && node != drained && node != reader) other = node;
    s.cut_power({drained, other});
    EXPECT_EQ(s.order(client::NodeDrain{id, true}, reader), "");
    s.run(seconds(10));
    EXPECT_TRUE(planted_bug != SimBug::count || s.state(reader).member(id))
        << "history is open: it may be the only one to have something";
    s.disk(drained).restore(*image);
    s.start({drained});
    s.run(seconds(35));
    s.read_all(reader);
    s.cut_power({drained});
    s.start({other});
    s.until([&] { return s.serves(other); });
    s.run(seconds(1));
    return s.settle_without({drained});
  });
}

// A write is on its way to the only copy's journal when the cluster changes; found there by the owner, it is flushed.
TEST(PlantedBugs, AWriteThatIsToldOfBeforeItIsInTheJournal) {
  expect_caught(SimBug::tell_unwritten, [] {
    Scenario s({.nodes = 4, .copies = 1});
    EXPECT_TRUE(s.write_all(0, 8));
    const std::uint32_t owner = s.owner();
    std::uint32_t index = 0, member = owner;
    for (; index < 8 && (member == owner || member == s.leader()); ++index)
      for (std::uint32_t node = 0; node < 4; ++node)
        if (s.holds(node, index)) member = node;
    --index;
    std::uint32_t other = 0;
    while (other == owner || other == member || other == s.leader()) ++other;
    s.disk(member).config.write_min = s.disk(member).config.write_max = seconds(3);
    const auto asked = s.ask(OpClass::fua, owner, index * Scenario::object + 8, 8);
    s.run(milliseconds(20));
    s.kill({other});
    s.wait(asked);
    s.power_off_all();
    s.disk(member).config.write_min = s.disk(member).config.write_max = microseconds(50);
    return s.settle();
  });
}

// Two owners, one after the other, are cut off while they write to themselves: neither write was acknowledged, each is
// above what the others have. What a client has seen of the first is gone when the second comes back, unless it was
// written down which history counts.
TEST(PlantedBugs, AHistoryThatWasNotChosenAndComesBack) {
  expect_caught(SimBug::skip_establish, [] {
    std::string said;
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      Scenario s({.nodes = 3, .copies = 3, .seed = seed});
      const std::uint32_t third = s.leader();
      const std::uint32_t first = (third + 1) % 3;
      const std::uint32_t second = (third + 2) % 3;
      EXPECT_TRUE(s.write_all(first, 1));
      EXPECT_EQ(s.owner(), first);
      s.partition({first}, {second, third});
      s.ask(OpClass::write, first, 0, 8);
      EXPECT_EQ(s.read(second, 0, 16), Answer::ok);
      EXPECT_TRUE(planted_bug != SimBug::count || s.came_by(Probe::establishes));
      EXPECT_EQ(s.owner(), second);
      EXPECT_EQ(s.write(second, Scenario::object, 8), Answer::ok);  // the first one asks all nodes
      s.heal_network();
      s.partition({second}, {first, third});
      s.ask(OpClass::write, second, 8, 8);
      EXPECT_EQ(s.read(third, 0, 16), Answer::ok);
      said += s.settle();
    }
    return said;
  });
}

// An owner dies in the first write of an object; the next one finds nothing of it. What guests are told then, zeros or
// a trim that is done, must stay so when the first owner is back with its write.
TEST(PlantedBugs, AFirstWriteThatIsShownAfterItsAbsence) {
  expect_caught(SimBug::show_unwritten_zeros, [] {
    std::string said;
    for (const bool trims : {false, true})
      for (std::uint32_t effects = 0; effects < 24; ++effects) {
        // From listing_level on, a clean epoch supersedes the write too.
        Scenario s({.nodes = 3, .copies = 2, .old_level = true});
        EXPECT_EQ(s.read(0, 0, 8), Answer::ok);
        s.kill_after(0, effects);
        s.ask(OpClass::write, 0, 3 * Scenario::object, 8);
        s.run(milliseconds(60));
        EXPECT_EQ(trims ? s.trim(1, 3 * Scenario::object, 8) : s.read(1, 3 * Scenario::object, 8), Answer::ok);
        s.start({0});
        said += s.settle();
      }
    return said;
  });
}

// A parity strip holds something else than it should, and its checksum says the same.
TEST(PlantedBugs, AParityThatDoesNotFitAndAChecksumThatDoes) {
  expect_caught(SimBug::scrub_ignores_parity, [] {
    Scenario s({.nodes = 3, .copies = 2, .data_strips = 2});
    EXPECT_EQ(s.write(0, 0, 512), Answer::ok);
    EXPECT_EQ(s.flush(0), Answer::ok);
    s.run(seconds(12));  // until a checkpoint
    std::uint32_t node = 0;
    while (s.strip_on(node, 0) != 3) ++node;
    s.kill({node});
    EXPECT_TRUE(s.falsify(node, 0, 3));
    s.start({node});
    EXPECT_TRUE(s.until([&] { return s.redundant(); }));
    EXPECT_TRUE(s.check_disk().done);
    return s.settle();
  });
}

// Likewise a copy.
TEST(PlantedBugs, ACopyThatDiffersAndAChecksumThatDoesNotTell) {
  expect_caught(SimBug::check_compares_nothing, [] {
    Scenario s({.nodes = 3, .copies = 3});
    EXPECT_EQ(s.write(0, 0, 512), Answer::ok);
    EXPECT_EQ(s.flush(0), Answer::ok);
    s.run(seconds(12));  // until a checkpoint
    s.kill({1});
    EXPECT_TRUE(s.falsify(1, 0, 3));
    s.start({1});
    EXPECT_TRUE(s.until([&] { return s.redundant(); }));
    EXPECT_TRUE(s.check_disk().done);
    return s.settle();
  });
}

// A write has reached one member, which dies. What the others have is written down in its place, with a newer version,
// and while that is on its way another one dies. The version that is then found does not include the write.
TEST(PlantedBugs, AWriteThatIsNotInWhatWasWrittenDownAfterIt) {
  expect_caught(SimBug::newer_means_done, [] {
    std::string said;
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      Scenario s({.nodes = 5, .copies = 4, .gateways = 1, .seed = seed});
      const std::uint32_t owner = 4;
      EXPECT_TRUE(s.write_all(owner, 1));
      if (s.leader() == owner) continue;
      const std::uint32_t leader = s.leader();
      const std::uint32_t late = (leader + 1) % 4;
      const std::uint32_t early = (leader + 2) % 4;
      const std::uint32_t lone = (leader + 3) % 4;
      const NodeId lone_id = s.status(lone).id;
      s.partition({owner}, {leader, late, early});
      const auto asked = s.ask(OpClass::write, owner, 0, 8);
      s.run(milliseconds(20));
      s.kill({lone});
      EXPECT_TRUE(s.until([&] {
        return !s.state(leader).member(lone_id)->up && !s.state(late).member(lone_id)->up &&
               !s.state(early).member(lone_id)->up;
      }));
      s.heal_network();
      EXPECT_TRUE(s.until([&] { return s.came_by(Probe::establishes); }));
      s.one_way({owner}, {late});
      s.run(milliseconds(20));
      s.kill({early});
      s.run(milliseconds(500));
      s.heal_network();
      EXPECT_EQ(s.wait(asked), Answer::ok);
      EXPECT_TRUE(s.came_by(Probe::establishes_twice));
      said += s.settle();
    }
    return said;
  });
}

// Seconds of data wait for the path to an owner and back, whose lease is one second.
TEST(PlantedBugs, HeartbeatsBehindData) {
  expect_caught(SimBug::beats_behind_bulk, [] {
    Scenario s({.nodes = 3, .copies = 3});
    const std::uint32_t owner = (s.leader() + 1) % 3;
    EXPECT_TRUE(s.write_all(owner, 8));
    s.narrow_links(owner, 1000);
    for (std::uint32_t i = 0; i < 96; ++i) s.ask(OpClass::write, i % 3, i % 8 * Scenario::object + i / 8 * 128, 128);
    const bool silent = s.until([&] { return s.serving() < 3; }, seconds(6));
    return silent ? "a node lost its lease, though it lived and was heard" : s.settle();
  });
}

// One write takes several leases to cross a link.
TEST(PlantedBugs, HeartbeatsBehindOneLargeFrame) {
  expect_caught(SimBug::frames_sent_whole, [] {
    Scenario s({.nodes = 3, .copies = 3});
    const std::uint32_t owner = (s.leader() + 1) % 3;
    EXPECT_TRUE(s.write_all(owner, 1));
    s.narrow_links(owner, 1000);
    s.ask(OpClass::write, owner, 0, Scenario::object);
    const bool silent = s.until([&] { return s.serving() < 3; }, seconds(6));
    return silent ? "a node lost its lease behind one frame" : s.settle();
  });
}

#endif

}  // namespace scenario_bugs_test
}  // namespace sd::sim
