// Nodes that have no space for their copies: guests go on, and the cluster stays degraded until space returns.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/health/cluster_check.hpp"
#include "core/node/metrics.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_reserve_test {

using Answer = Scenario::Answer;
using Nodes = Scenario::Nodes;

// Of simulated nodes: copies stop at the first mark, and guests' new blocks at half of it.
constexpr std::uint64_t reserve = 2u << 20;
constexpr std::uint32_t objects = 32;

void fill(Scenario& s, std::uint32_t count, std::uint32_t sectors) {
  for (std::uint32_t i = 0; i < count; ++i) EXPECT_EQ(s.write(0, i * Scenario::object, sectors), Answer::ok);
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(10));  // until it is written back
}

void leave_free(Scenario& s, const Nodes& nodes, std::uint64_t bytes) {
  for (const std::uint32_t node : nodes) {
    s.disk(node).config.capacity = s.disk(node).used() + bytes;
    s.machine(node).tell_space();
  }
  s.run(milliseconds(200));
}

std::uint64_t free_on(Scenario& s, std::uint32_t node) { return s.disk(node).config.capacity - s.disk(node).used(); }
bool is_clean(const Scenario& s) { return s.state(0).epochs.size() == 1; }

// Overwrites and reads a block of each object. False if a request fails, or waits for an absent node.
bool use_all(Scenario& s, std::uint32_t node, std::uint32_t count) {
  for (std::uint32_t i = 0; i < count; ++i)
    for (const OpClass kind : {OpClass::write, OpClass::read})
      if (s.wait(s.ask(kind, node, i * Scenario::object, 8), seconds(10)) != Answer::ok) return false;
  return s.flush(node) == Answer::ok;
}

std::string finding(const Scenario& s, std::uint32_t node) {
  for (const client::Finding& found : client::check_cluster(s.state(node), s.status(node), {}).findings)
    if (found.code == "DEGRADED_NO_SPACE") return found.text;
  return {};
}

// Node 3 dies, and the survivors have space for a small part of its data. Returns what is wrong afterwards.
std::string lose_a_node(Scenario& s, std::uint32_t sectors, bool guests_first) {
  fill(s, objects, sectors);
  leave_free(s, {0, 1, 2}, reserve + (400u << 10));
  const auto log_bytes = [&](std::uint32_t node) { return s.disk(node).used(FileKind::raft); };
  const std::uint64_t log_before[] = {log_bytes(0), log_bytes(1), log_bytes(2)};
  if (guests_first) s.machine(0).order(cluster::SwitchRecovery{false});
  s.run(seconds(1));
  s.kill({3});
  s.until([&] { return !is_clean(s); });
  if (guests_first && !use_all(s, 0, objects)) return "a guest's request failed";
  s.machine(0).order(cluster::SwitchRecovery{true});
  if (s.until([&] { return is_clean(s); }, seconds(10))) return "the epoch is clean";
  for (const std::uint32_t node : {0u, 1u, 2u})
    if (free_on(s, node) + log_bytes(node) - log_before[node] < reserve - (256u << 10))
      return "copies took the reserve";  // markers take a little
  return s.trouble();
}

void restart_each(Scenario& s) {
  for (const std::uint32_t node : {0u, 1u, 2u}) {
    if (node == 0) s.stop({node});
    if (node == 1) s.kill({node});
    if (node == 2) s.cut_power({node});
    s.start({node});
    s.run(seconds(5));
    EXPECT_TRUE(use_all(s, node, objects)) << "after the restart of " << node << ": " << s.trouble();
  }
}

TEST(Reserve, APinTakesEffectWhileCopiesWaitForSpace) {
  Scenario s(
      {.nodes = 4, .copies = 3, .objects = objects, .tune = [](Config& config) { config.follow_delay = seconds(10); }});
  ASSERT_EQ(lose_a_node(s, 512, false), "");
  ASSERT_TRUE(use_all(s, 0, objects));
  const std::uint32_t other = (s.owner() + 1) % 3;
  ASSERT_EQ(s.order(client::VdiSet{"vol0", {.pin = s.status(other).id}}, 0), "");
  EXPECT_TRUE(s.until([&] { return s.owner() == other; }, seconds(5)));
  EXPECT_FALSE(s.until([&] { return is_clean(s); }, seconds(10)));
  for (const std::uint32_t node : {0u, 1u, 2u}) s.empty_disk(node);
  EXPECT_TRUE(s.until([&] { return is_clean(s); }, seconds(60)));
  EXPECT_EQ(s.settle(), "");
}

void degrade_and_recover(const Shape& shape, std::uint32_t sectors) {
  Scenario s(shape);
  ASSERT_EQ(lose_a_node(s, sectors, false), "");
  EXPECT_TRUE(use_all(s, 1, objects)) << s.trouble();
  EXPECT_TRUE(s.came_by(Probe::replica_excluded));
  EXPECT_NE(finding(s, 0).find("'vol0'"), std::string::npos);
  restart_each(s);
  EXPECT_EQ(s.write(0, 4096, 8), Answer::ok) << "the reserve is there for new blocks";

  s.run(limits::absence_timeout + seconds(5));  // then the log stops waiting for the unflushed writes of the lost node
  const auto written = [&] { return s.machine(0).node()->metrics(s.machine(0).local_time()).store.journal_syncs; };
  const std::uint64_t syncs = written(), epoch = s.state(0).epoch();
  s.run(seconds(30));
  EXPECT_LE(written(), syncs + 2) << "waiting for space writes nothing";
  EXPECT_FALSE(is_clean(s));

  for (const std::uint32_t node : {0u, 1u, 2u}) s.empty_disk(node);
  EXPECT_TRUE(s.until([&] { return is_clean(s); }, seconds(15)));
  EXPECT_TRUE(s.came_by(Probe::missing_copy_made));
  s.run(seconds(3));
  EXPECT_EQ(s.state(0).epoch(), epoch);
  for (const std::uint32_t node : {0u, 1u, 2u}) EXPECT_EQ(finding(s, node), "");
  EXPECT_EQ(s.settle(), "");
}

// The next owner's flush reaches only replicas that were excluded from some of the writes.
std::string flush_after_the_owner_died() {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {  // a power loss may spare an unsynced write
    Scenario s({.nodes = 5, .copies = 2, .objects = objects, .seed = seed});
    fill(s, objects, 64);
    std::uint32_t index = 0;
    while (index < objects && (!s.holds(0, index) || !s.holds(4, index))) ++index;
    if (index == objects) continue;
    leave_free(s, {1, 2, 3}, reserve - (256u << 10));
    s.machine(0).order(cluster::Drain{s.status(4).id, true});
    s.run(seconds(15));
    for (int i = 0; i < 8; ++i) EXPECT_EQ(s.write(1, index * Scenario::object, 64), Answer::ok);
    EXPECT_TRUE(s.came_by(Probe::replica_excluded));
    s.kill({0});
    s.wait(s.ask(OpClass::flush, 1, 0, 0), seconds(5));
    s.power_off_all();
    if (std::string trouble = s.settle(); !trouble.empty()) return trouble;
  }
  return "";
}

TEST(Reserve, WritesAreSyncedWhileAReplicaIsExcluded) {
  EXPECT_EQ(flush_after_the_owner_died(), "");
#ifdef SD_SIM_BUGS
  EXPECT_TRUE(with_bug(SimBug::never_write_through, flush_after_the_owner_died).contains("a flushed write is gone"));
#endif
}

TEST(Reserve, GuestsUseCopiesThatSurvivorsCannotComplete) {
  degrade_and_recover({.nodes = 4, .copies = 3, .objects = objects}, 512);
}

TEST(Reserve, GuestsUseStripsThatSurvivorsCannotComplete) {
  degrade_and_recover({.nodes = 4, .copies = 2, .data_strips = 2, .objects = objects}, 512);
}

// The survivors have no space for what is still theirs until they give up what the new nodes have taken over.
TEST(Reserve, AddedNodesEndTheShortage) {
  Scenario s({.nodes = 6, .copies = 3, .objects = objects});
  const auto drain = [&](bool on) {
    for (const std::uint32_t node : {4u, 5u}) s.machine(0).order(cluster::Drain{s.status(node).id, on});
    s.run(seconds(5));
  };
  drain(true);
  ASSERT_EQ(lose_a_node(s, 512, false), "");
  leave_free(s, {0, 1, 2}, reserve + limits::object_size - (64u << 10));
  drain(false);
  EXPECT_TRUE(s.until([&] { return is_clean(s); }));
  EXPECT_TRUE(s.came_by(Probe::surplus_released));
  for (const std::uint32_t node : {0u, 1u, 2u}) s.empty_disk(node);
  EXPECT_EQ(s.settle(), "");
}

TEST(Reserve, AReturningNodeTakesOverwritesAndNoNewBlocks) {
  for (const Shape& shape : {Shape{.nodes = 3, .copies = 3}, Shape{.nodes = 3, .copies = 2, .data_strips = 2}}) {
    Scenario s(shape);
    fill(s, 4, 128);
    leave_free(s, {2}, reserve - (256u << 10));
    s.stop({2});
    ASSERT_TRUE(use_all(s, 0, 4));
    ASSERT_EQ(s.write(0, 1024, 128), Answer::ok);
    s.start({2});
    s.run(seconds(10));
    EXPECT_TRUE(s.came_by(Probe::pull_overwrites_only));
    EXPECT_GE(s.status(2).recovery.pulled_objects, 3u);
    EXPECT_EQ(s.status(2).recovery.objects_without_space, 1u);
    EXPECT_TRUE(use_all(s, 2, 4)) << s.trouble();
    s.empty_disk(2);
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(Reserve, TheOnlyCopyMovesIntoTheReserveForGuestsOnly) {
  Scenario s({.nodes = 3, .copies = 1});
  fill(s, 8, 64);
  leave_free(s, {0, 1}, reserve - (64u << 10));
  const std::uint32_t moving = s.objects_on(2, s.state(0).find(std::string_view("vol0"))->vid);
  ASSERT_GT(moving, 0u);
  s.machine(0).order(cluster::Drain{s.status(2).id, true});
  s.run(seconds(20));
  EXPECT_EQ(s.status(0).recovery.objects_without_space + s.status(1).recovery.objects_without_space, moving);
  EXPECT_TRUE(use_all(s, 0, 8)) << s.trouble();
  EXPECT_TRUE(s.came_by(Probe::pull_uses_reserve));
  EXPECT_TRUE(s.until([&] { return is_clean(s); }));
  EXPECT_EQ(s.settle(), "");
}

TEST(Reserve, AFormerReplicaServesReadsWhenNoCopyFits) {
  for (Shape shape : {Shape{.nodes = 3, .copies = 1}, Shape{.nodes = 5, .copies = 2, .data_strips = 2}}) {
    shape.objects = objects;
    Scenario s(shape);
    fill(s, objects, 512);
    const std::uint32_t staying = shape.nodes - shape.copies;
    for (std::uint32_t node = 0; node < staying; ++node)
      leave_free(s, {node}, s.machine(node).options().reserve_bytes / 4);
    for (std::uint32_t node = staying; node < shape.nodes; ++node)
      s.machine(0).order(cluster::Drain{s.status(node).id, true});
    s.run(seconds(10));
    EXPECT_TRUE(s.read_all(0)) << s.trouble();
    EXPECT_FALSE(s.write_all(0, objects)) << "some object has no acting replica: " << shape.nodes;
    for (std::uint32_t node = 0; node < staying; ++node) s.empty_disk(node);
    s.run(seconds(1));
    EXPECT_TRUE(s.write_all(0, objects));
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(Reserve, AConversionThatRunsOutOfSpaceStopsNoOverwrite) {
  Scenario s({.nodes = 3, .copies = 2, .objects = objects});
  fill(s, objects, 512);
  leave_free(s, {0, 1, 2}, reserve);
  s.machine(0).order(cluster::AlterVdi{s.state(0).find(std::string_view("vol0"))->disk(), 3, 0});
  for (unsigned round = 0; round < 3; ++round) {
    s.run(seconds(3));
    EXPECT_TRUE(use_all(s, round, objects)) << "round " << round << ": " << s.trouble();
  }
  EXPECT_EQ(s.state(0).find(std::string_view("vol0"))->copies, 2) << "it has not finished";
  for (const std::uint32_t node : {0u, 1u, 2u}) s.empty_disk(node);
  EXPECT_TRUE(s.until([&] { return s.state(0).find(std::string_view("vol0"))->copies == 3; }));
  EXPECT_EQ(s.settle(), "");
}

// The drive fills up before a write is written back, so the journal cannot be emptied any more.
TEST(Reserve, OverwritesOutlastTheJournalOfAFullDrive) {
  for (const Shape& shape : {Shape{.nodes = 3, .copies = 3}, Shape{.nodes = 3, .copies = 2, .data_strips = 2}}) {
    Scenario s(shape);
    fill(s, 1, 512);
    for (std::uint32_t i = 0; i < 8; ++i) ASSERT_EQ(s.write(0, 1024 + 16 * i, 8), Answer::ok);
    ASSERT_EQ(s.write(0, 2048, 128), Answer::ok);
    s.fill_disk(2);
    const std::uint64_t writes = 3 * s.machine(2).options().journal_bytes / (256u << 10);
    for (std::uint64_t i = 0; i < writes; ++i) ASSERT_EQ(s.write(0, 0, 512), Answer::ok) << "write " << i;
    EXPECT_TRUE(s.came_by(Probe::replica_excluded));
    EXPECT_TRUE(s.until([&] { return !is_clean(s); }, seconds(5))) << "the cluster knows that it is degraded";
    s.empty_disk(2);
    EXPECT_EQ(s.settle(), "");
  }
}

// Guests then use more objects than the rest of that journal has room for markers.
std::string uses_many_objects_beside_a_full_journal() {
  constexpr std::uint32_t count = 64;
  Scenario s({.objects = count});
  fill(s, count, 8);
  EXPECT_EQ(s.write(0, 0, 512), Answer::ok);
  EXPECT_EQ(s.write(0, 2048, 128), Answer::ok);
  s.fill_disk(2);
  for (std::uint64_t bytes = 0; bytes < 2 * s.machine(2).options().journal_bytes; bytes += 256U << 10)
    EXPECT_EQ(s.write(0, 0, 512), Answer::ok);
  if (!use_all(s, 0, count)) return "a request fails";
  s.empty_disk(2);
  return s.settle();
}

TEST(Reserve, ANodeWithoutRoomForMarkersIsSidelined) {
  expect_only_with_bug(SimBug::full_journal_stays_in, uses_many_objects_beside_a_full_journal);
}

std::string reads_beside_a_full_journal_that_is_needed() {
  constexpr std::uint32_t count = 768;
  Scenario s({.nodes = 3, .copies = 2, .objects = count});
  fill(s, count, 8);
  EXPECT_EQ(s.write(0, 0, 512), Answer::ok);
  EXPECT_EQ(s.write(0, 2048, 128), Answer::ok);
  const std::uint32_t full = s.holds(1, 0) ? 1 : 2;
  s.fill_disk(full);
  for (std::uint64_t bytes = 0; bytes < 2 * s.machine(full).options().journal_bytes; bytes += 256U << 10)
    EXPECT_EQ(s.write(0, 0, 512), Answer::ok);
  EXPECT_TRUE(s.came_by(Probe::replica_excluded));
  EXPECT_EQ(s.order(client::NodeDrain{s.status(3 - full).id, true}), "");
  s.run(seconds(1));
  for (std::uint32_t i = 0; i < count; ++i)  // one by one, so that markers share no block of the journal
    if (s.wait(s.ask(OpClass::read, 0, i * Scenario::object, 8)) != Answer::ok) return "a read fails";
  s.empty_disk(full);
  return s.settle();
}

TEST(Reserve, ReadsNeedNoMarker) {
  expect_only_with_bug(SimBug::read_needs_marker, reads_beside_a_full_journal_that_is_needed);
}

// A node of an earlier release may become the owner, and would trust an excluded replica.
TEST(Reserve, NoReplicaIsExcludedBelowItsLevel) {
  Scenario s({.nodes = 3, .copies = 2, .data_strips = 2, .old_level = true});
  fill(s, 1, 128);
  s.stop({2});
  ASSERT_EQ(s.write(0, Scenario::object, 128), Answer::ok);
  leave_free(s, {2}, 128u << 10);
  s.start({2});
  ASSERT_TRUE(s.until([&] { return s.serves(2); }));
  EXPECT_EQ(s.read(0, Scenario::object, 128), Answer::ok);
  EXPECT_TRUE(s.came_by(Probe::reads_without_full_member));
  EXPECT_EQ(s.write(0, Scenario::object, 8), Answer::error);
  s.empty_disk(2);
  EXPECT_EQ(s.settle(), "");
}

// The only replica that has the last flushed write goes away, and an outdated one comes back. The excluded replica must
// not vouch for the epoch in between, however long that takes.
std::string outdated_replica_returns(bool power_loss, std::uint64_t seed) {
  Scenario s({.nodes = 5, .copies = 2, .gateways = 2, .seed = seed});
  EXPECT_EQ(s.write(4, 0, 64), Answer::ok);
  Nodes nodes = {0, 1, 2};
  std::ranges::stable_partition(nodes, [&](std::uint32_t node) { return s.holds(node, 0); });
  const std::uint32_t current = nodes[0], outdated = nodes[1], excluded = nodes[2];
  s.machine(4).order(cluster::SwitchRecovery{false});
  leave_free(s, {excluded}, reserve - (256u << 10));
  s.stop({outdated});
  EXPECT_EQ(s.read(4, Scenario::object, 8), Answer::ok);  // recovers the index
  EXPECT_EQ(s.flush(4), Answer::ok);
  s.run(seconds(10));
  EXPECT_EQ(s.write(4, 0, 8), Answer::ok);
  EXPECT_EQ(s.flush(4), Answer::ok);
  if (power_loss) s.cut_power({excluded});
  s.kill({current});
  s.run(seconds(3));
  s.start({outdated, excluded});
  s.run(seconds(35));
  if (s.read(4, 0, 8) == Answer::ok) return "outdated data was served";
  s.empty_disk(excluded);
  s.machine(4).order(cluster::SwitchRecovery{true});
  return s.settle();
}

TEST(Reserve, AnExcludedReplicaVouchesForNothing) {
  EXPECT_EQ(outdated_replica_returns(false, 1), "");
  EXPECT_EQ(outdated_replica_returns(true, 1), "");
}

// Node 2 returns with an old copy and cannot finish its pull. Node 1 leaves, node 0 fails, and node 1 is back.
Answer read_after_unfinished_pull(bool for_lack_of_space, Shape shape = {}) {
  shape.nodes = 5;
  shape.gateways = shape.witnesses = 2;
  Scenario s(shape);
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
  s.machine(0).order(cluster::SwitchRecovery{false});
  s.run(seconds(10));
  s.stop({2});
  for (std::uint32_t i = 0; i < 4; ++i) EXPECT_EQ(s.write(0, i * 512, 512), Answer::ok);
  if (for_lack_of_space) leave_free(s, {2}, reserve - (256u << 10));
  s.start({2});
  s.run(seconds(5));
  s.stop({1});
  EXPECT_EQ(s.read(0, Scenario::object, 8), Answer::ok);  // recovers the index
  EXPECT_EQ(s.flush(0), Answer::ok);
  if (for_lack_of_space) {
    EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
    EXPECT_EQ(s.flush(0), Answer::ok);
  } else {
    s.narrow_links(2, 1000);
    s.ask(OpClass::read, 0, 0, 8);
    s.run(milliseconds(200));
  }
  s.cut_power({0});
  s.run(seconds(10));  // for a checkpoint
  s.stop({2});
  s.empty_disk(2);
  s.start({1, 2});
  s.run(seconds(40));
  return s.wait(s.ask(OpClass::read, 1, 0, 8), seconds(35));
}

TEST(Reserve, AnInterruptedCopyCoversAnEpochAndAnExcludedOneDoesNot) {
  EXPECT_EQ(read_after_unfinished_pull(false), Answer::ok);
  EXPECT_EQ(read_after_unfinished_pull(false, {.extent_bytes = 64u << 20}), Answer::ok);
  EXPECT_EQ(read_after_unfinished_pull(false, {.release = causes_level - 1}), Answer::pending);
  EXPECT_EQ(read_after_unfinished_pull(true), Answer::pending);
}

std::string lose_one_of_four(bool guests_first) {
  Scenario s({.nodes = 4, .copies = 3, .objects = objects});
  return lose_a_node(s, 512, guests_first);
}

TEST(Reserve, CopiesForGuestsStopThereToo) { EXPECT_EQ(lose_one_of_four(true), ""); }

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, CopiesThatTakeTheReserve) {
  EXPECT_EQ(with_bug(SimBug::pull_ignores_reserve, [] { return lose_one_of_four(true); }), "copies took the reserve");
  EXPECT_EQ(with_bug(SimBug::pulls_share_space, [] { return lose_one_of_four(false); }), "copies took the reserve");
}

TEST(PlantedBugs, ACleanEpochWithMissingCopies) {
  EXPECT_EQ(with_bug(SimBug::clean_while_short, [] { return lose_one_of_four(false); }), "the epoch is clean");
}

TEST(PlantedBugs, AnExcludedReplicaThatIsTrusted) {
  const auto outcome = [] { return read_after_unfinished_pull(true) == Answer::error ? "" : "old data was served"; };
  EXPECT_NE(with_bug(SimBug::exclusion_looks_interrupted, outcome), "");
  for (const SimBug bug : {SimBug::incomplete_covers, SimBug::marker_is_leftover})
    EXPECT_NE(with_bug(bug, [] { return outdated_replica_returns(false, 1); }), "");
  // A power loss spares some of what was not synced.
  std::string said;
  for (std::uint64_t seed = 1; seed <= 8 && said.empty(); ++seed)
    said = with_bug(SimBug::marker_unflushed, [&] { return outdated_replica_returns(true, seed); });
  EXPECT_NE(said, "");
}
#endif

}  // namespace scenario_reserve_test
}  // namespace sd::sim
