// Blocks that a VDI has written in pieces which it still shares with a snapshot: docs/design/snapshots.md.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_own_blocks_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t piece = limits::piece_size / limits::sector_size;

void share_two_pieces(Scenario& s) {
  EXPECT_EQ(s.write(0, 0, piece), Answer::ok);
  EXPECT_EQ(s.write(0, piece, piece), Answer::ok);
  EXPECT_EQ(s.snapshot_disk(0, "t", 1), "");
}

std::string read_after_restart(Scenario& s, const Scenario::Nodes& nodes) {
  s.power_off_all();
  s.start(nodes);
  s.until([&] { return s.serving() == nodes.size(); });
  return s.settle();
}

std::string zeros_over_shared_blocks() {
  Scenario s({.nodes = 3, .copies = 2, .data_strips = 2, .vdis = 2});
  share_two_pieces(s);
  EXPECT_EQ(s.wait(s.ask(OpClass::full_zeroes, 0, 8, 8)), Answer::ok);
  for (const std::uint64_t half : {0, 4})
    EXPECT_EQ(s.wait(s.ask(OpClass::full_zeroes, 0, piece + half, 4)), Answer::ok);
  EXPECT_EQ(s.flush(0), Answer::ok);
  return read_after_restart(s, {0, 1, 2});
}

// Each strip is away in turn, during a copy and during reads.
std::string reads_without_a_strip(std::uint32_t strips) {
  const std::uint32_t nodes = strips + 1;
  for (std::uint32_t away = 0; away < nodes; ++away) {
    Scenario s({.nodes = nodes, .copies = 2, .data_strips = strips, .vdis = 2});
    share_two_pieces(s);
    for (std::uint64_t at = 0; at < 2 * piece; at += 40) EXPECT_EQ(s.write(0, at, 8), Answer::ok);
    EXPECT_EQ(s.flush(0), Answer::ok);
    s.kill({away});
    const std::uint32_t node = (away + 1) % nodes;
    EXPECT_EQ(s.trim(node, 16, 8), Answer::ok);
    EXPECT_EQ(s.write(node, piece + 9, 1), Answer::ok);
    if (!s.read_all(node)) return "a read has failed: " + s.trouble();
    if (std::string said = s.settle(); !said.empty()) return said;
  }
  return "";
}

std::string sectors_written_together(std::uint32_t strips) {
  Scenario s({.nodes = 3, .copies = 2, .data_strips = strips, .vdis = 2});
  share_two_pieces(s);
  std::vector<Scenario::Asked> asked;
  asked.reserve(40);
  for (std::uint32_t i = 0; i < 40; ++i) asked.push_back(s.ask(OpClass::write, i % 3, piece - 61 + i * 3, 3));
  for (const auto& each : asked) EXPECT_EQ(s.wait(each), Answer::ok);
  return s.settle();
}

// The object's node syncs the trim, and the index's node syncs nothing.
std::string power_fails_during_a_trim() {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Scenario s({.nodes = 3, .copies = 1, .vdis = 2, .seed = seed});
    EXPECT_TRUE(s.write_all(0, 8));
    EXPECT_EQ(s.snapshot_disk(0, "t", 1), "");
    EXPECT_TRUE(s.write_all(0, 8));
    EXPECT_EQ(s.flush(0), Answer::ok);
    s.run(seconds(10));
    for (std::uint32_t node = 0; node < 3; ++node) s.delay_syncs(node, s.holds_index(node));
    for (std::uint64_t index = 0; index < 8; ++index) s.ask(OpClass::zeroes, 0, index * Scenario::object, piece);
    s.run(milliseconds(300));
    for (std::uint32_t node = 0; node < 3; ++node) s.delay_syncs(node, false);
    if (std::string said = read_after_restart(s, {0, 1, 2}); !said.empty()) return said;
  }
  return "";
}

std::string power_fails_after_fua_writes(std::uint32_t strips) {
  Scenario s({.nodes = 3, .copies = strips, .data_strips = strips, .vdis = 2});
  share_two_pieces(s);
  for (std::uint64_t i = 0; i < 16; ++i) EXPECT_EQ(s.wait(s.ask(OpClass::fua, 0, i % 4 * 8, 7)), Answer::ok);
  return read_after_restart(s, {0, 1, 2});
}

// One strip loses an unflushed write and another stays away, so peering drops it. The owner runs on.
std::string peering_drops_a_write(Level release) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Scenario s({.nodes = 5, .copies = 2, .data_strips = 2, .gateways = 2, .vdis = 2, .release = release, .seed = seed});
    EXPECT_TRUE(s.write_all(3, 1));
    EXPECT_EQ(s.snapshot_disk(0, "t", 1), "");
    EXPECT_EQ(s.write(3, 64, 8), Answer::ok);
    EXPECT_EQ(s.read(3, 64, 8), Answer::ok);
    EXPECT_EQ(s.flush(3), Answer::ok);
    EXPECT_EQ(s.write(3, 0, 8), Answer::ok);
    s.cut_power({0, 1});
    s.world().all_lost_power();
    s.start({0});
    s.run(seconds(5));
    s.read(3, 0, 8);
    if (std::string said = s.settle(); !said.empty()) return said;
  }
  return "";
}

TEST(OwnBlocks, AreForgottenWithADroppedWrite) {
  for (const Level release : {Level{keepers_level - 1}, newest_level}) EXPECT_EQ(peering_drops_a_write(release), "");
}

// At level 4 a power loss can leave a write in a piece that stays missing. It must not appear later.
TEST(OwnBlocks, OfAnEarlierLevelDoNotCount) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Scenario s({.nodes = 3, .copies = 2, .data_strips = 2, .vdis = 2, .release = 4, .seed = seed});
    share_two_pieces(s);
    ASSERT_EQ(s.write(0, 8, 8), Answer::ok);
    for (const std::uint32_t node : {0U, 1U, 2U}) {
      s.stop({node});
      s.machine(node).install({});
      s.start({node});
      ASSERT_TRUE(s.until([&] { return s.redundant(); }));
    }
    ASSERT_EQ(s.order(client::UpgradeFinalize{}, 0), "");
    const auto copies_pieces = [&] { return s.state(0).find(std::string_view("vol0"))->whole_pieces; };
    EXPECT_TRUE(copies_pieces());
    ASSERT_EQ(s.write(0, piece + 8, 8), Answer::ok);
    EXPECT_TRUE(s.came_by(Probe::piece_copied_later));
    ASSERT_EQ(s.snapshot_disk(0, "later", 1, 0), "");
    EXPECT_FALSE(copies_pieces());
    ASSERT_EQ(s.write(0, 9, 8), Answer::ok);
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(OwnBlocks, ZerosHideTheSnapshotWithErasureCoding) { EXPECT_EQ(zeros_over_shared_blocks(), ""); }

TEST(OwnBlocks, AreKnownWithoutOneStrip) {
  for (const std::uint32_t strips : {2U, 3U}) EXPECT_EQ(reads_without_a_strip(strips), "") << strips;
}

TEST(OwnBlocks, KeepConcurrentWritesToTheirSectors) {
  for (const std::uint32_t strips : {1U, 2U}) EXPECT_EQ(sectors_written_together(strips), "") << strips;
}

TEST(OwnBlocks, NeverRevertToTheSnapshotAfterAPowerLoss) { EXPECT_EQ(power_fails_during_a_trim(), ""); }

TEST(OwnBlocks, AreDurableAfterAnFuaWrite) {
  for (const std::uint32_t strips : {1U, 2U}) EXPECT_EQ(power_fails_after_fua_writes(strips), "") << strips;
}

#ifdef SD_SIM_BUGS
TEST(OwnBlocks, PlantedBugsAreCaught) {
  EXPECT_NE(with_bug(SimBug::zeros_stay_shared, zeros_over_shared_blocks), "");
  EXPECT_NE(with_bug(SimBug::unsure_is_own, [] { return reads_without_a_strip(2); }), "");
  EXPECT_NE(with_bug(SimBug::widen_under_write, [] { return sectors_written_together(1); }), "");
  EXPECT_NE(with_bug(SimBug::remember_lost_entries, [] { return peering_drops_a_write(keepers_level - 1); }), "");
  EXPECT_NE(with_bug(SimBug::zero_before_entry, power_fails_during_a_trim), "");
  EXPECT_NE(with_bug(SimBug::fua_unsynced, [] { return power_fails_after_fua_writes(1); }), "");
}
#endif

}  // namespace scenario_own_blocks_test
}  // namespace sd::sim
