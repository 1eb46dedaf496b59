// After losses beyond the redundancy, only what is really gone fails.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_lost_data_test {

using Answer = Scenario::Answer;
constexpr std::uint64_t object = Scenario::object;
constexpr std::uint32_t objects = 24;

const cluster::Vdi& vdi_of(const Scenario& s, std::uint32_t node) {
  return *s.state(node).find(std::string_view("vol0"));
}

bool convert(Scenario& s, std::uint32_t node, Redundancy to) {
  EXPECT_EQ(s.order(client::VdiAlterCopy{"vol0", to.coded() ? std::uint8_t{0} : to.size(), to.policy()}, node), "");
  return s.until([&] { return vdi_of(s, node).successor == 0; }, seconds(200));
}

// --- A lost block in a conversion

void damage_sector(Scenario& s, std::uint64_t sector, const Scenario::Nodes& nodes) {
  for (const std::uint32_t node : nodes)
    for (const SimDisk::GuestPage& page : s.disk(node).guest_pages())
      if (page.sector == sector) s.disk(node).damage(page, false);
}

void fill_and_restart(Scenario& s) {
  EXPECT_EQ(s.write(0, 0, 256), Answer::ok);
  EXPECT_EQ(s.write(0, object - 64, 128), Answer::ok);
  EXPECT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(15));
  s.power_off_all();
  s.start({0, 1, 2, 3});
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  s.reconnect(0);
}

std::string convert_with_a_lost_block(std::uint64_t extents, bool shared, std::initializer_list<Redundancy> targets) {
  Scenario s({.nodes = 4, .copies = 2, .extent_bytes = extents, .objects = 2});
  fill_and_restart(s);
  if (shared) s.order(client::VdiSnapshot{"vol0", "s"});
  damage_sector(s, 16, {0, 1, 2, 3});
  for (const Redundancy target : targets) {
    if (!convert(s, 0, target)) return "the conversion stalls" + s.trouble();
    if (s.read(0, 16, 8) != Answer::error) return "the lost block is read" + s.trouble();
    if (s.read(0, 0, 16) != Answer::ok || s.read(0, 24, 1000) != Answer::ok ||
        s.read(0, object - 128, 256) != Answer::ok)
      return "other blocks are lost" + s.trouble();
  }
  EXPECT_EQ(s.write(0, 0, 384), Answer::ok) << "whole stripes";
  if (shared) s.delete_disk("vol0@s");
  return s.settle();
}

TEST(LostBlock, StaysLostAloneThroughConversions) {
  for (const std::uint64_t extents : {0u, 64u << 20})
    for (const bool shared : {false, true}) {
      EXPECT_EQ(convert_with_a_lost_block(extents, shared, {{1, 2}, {2, 2}}), "") << extents << shared;
      EXPECT_EQ(convert_with_a_lost_block(extents, shared, {{3, 1}, {1, 1}}), "") << extents << shared;
    }
}

TEST(LostBlock, IsNotGivenUpWhileANodeWithACopyIsAway) {
  Scenario s({.nodes = 4, .copies = 2, .objects = 2});
  s.machine(0).order(cluster::SetGrace{600'000});
  fill_and_restart(s);
  Scenario::Nodes holders, others;
  for (std::uint32_t node = 0; node < 4; ++node) (s.holds(node, 0) ? holders : others).push_back(node);
  damage_sector(s, 16, {holders[0]});
  s.kill({holders[1]});
  s.run(seconds(5));
  EXPECT_FALSE(convert(s, others[0], {1, 2}));
  s.start({holders[1]});
  EXPECT_TRUE(s.until([&] { return vdi_of(s, others[0]).successor == 0; }));
  EXPECT_EQ(s.settle(), "");
}

TEST(LostBlock, StaysLostAloneIfTheOwnerFailsDuringItsCopy) {
  for (std::uint32_t effects = 0; effects < 40; effects += 5) {
    Scenario s({.nodes = 4, .copies = 2, .objects = 2});
    s.machine(0).order(cluster::SetGrace{600'000});
    fill_and_restart(s);
    damage_sector(s, 16, {0, 1, 2, 3});
    const std::uint32_t owner = s.owner(), other = (owner + 1) % 4;
    ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, Redundancy{2, 2}.policy()}, other), "");
    ASSERT_TRUE(s.until([&] { return s.came_by(Probe::lost_object_made); }));
    const std::uint32_t victim = effects % 2 == 0 ? owner : (owner + 2) % 4;
    s.kill_after(victim, 1 + effects, true);
    s.run(seconds(3));
    s.start({victim});
    ASSERT_TRUE(s.until([&] { return vdi_of(s, other).successor == 0; })) << effects << s.troubles();
    s.reconnect(other);
    EXPECT_EQ(s.read(other, 16, 8), Answer::error) << effects;
    EXPECT_EQ(s.read(other, 24, 1000), Answer::ok) << effects;
    EXPECT_EQ(s.trouble(), "");
    if (!Scenario::has_probes) break;
  }
}

TEST(DamagedBlocks, AnUnalignedWriteSucceedsIfEachReplicaHasLostAnotherEnd) {
  for (const std::uint64_t extents : {0u, 64u << 20}) {
    Scenario s({.nodes = 4, .copies = 2, .extent_bytes = extents, .objects = 2});
    fill_and_restart(s);
    std::uint64_t sector = 16;
    for (std::uint32_t node = 0; node < 4; ++node)
      if (s.holds(node, 0)) damage_sector(s, std::exchange(sector, 24), {node});
    EXPECT_EQ(s.write(0, 22, 4), Answer::ok);
    EXPECT_EQ(s.read(0, 0, 256), Answer::ok);
    EXPECT_EQ(s.settle(), "");
  }
}

// --- A lost block in a snapshot

void lose_a_shared_block(Scenario& s) {
  fill_and_restart(s);
  EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "s"}), "");
  for (const std::uint64_t sector : {16u, 80u}) damage_sector(s, sector, {0, 1, 2, 3});  // one row of a 2:1 code
  EXPECT_EQ(s.read(0, 16, 8), Answer::error);
}

void expect_whole_after_flatten(Scenario& s) {
  EXPECT_EQ(s.order(client::VdiFlatten{"vol0", 2}), "");
  EXPECT_EQ(s.delete_disk("vol0@s"), "");
  EXPECT_EQ(s.settle(), "");
}

TEST(LostSharedBlock, FailsOnlyTheRequestsThatNeedIt) {
  for (const std::uint64_t extents : {0u, 64u << 20}) {
    Scenario s({.nodes = 4, .copies = 2, .extent_bytes = extents, .objects = 2});
    lose_a_shared_block(s);
    const auto inside = s.ask(OpClass::write, 0, 17, 1), beside = s.ask(OpClass::write, 0, 25, 1);
    EXPECT_EQ(s.wait(inside), Answer::error);
    EXPECT_EQ(s.wait(beside), Answer::ok);
    EXPECT_EQ(s.trim(0, 35, 30), Answer::ok);
    EXPECT_EQ(s.trim(0, 200, 1000), Answer::ok);
    EXPECT_NE(s.order(client::VdiFlatten{"vol0", 2}), "");
    EXPECT_EQ(s.read(0, 16, 8), Answer::error);
    EXPECT_EQ(s.read(0, 24, 56), Answer::ok);
    EXPECT_EQ(s.write(0, 15, 10), Answer::ok);
    EXPECT_EQ(s.write(0, 80, 8), Answer::ok);
    expect_whole_after_flatten(s);
  }
}

// Reads merge the runs of an ancestor. Each cut of a mirror would report the block between them as new damage.
std::string reads_around_an_overwritten_lost_block() {
  Scenario s({.nodes = 4, .copies = 2, .objects = 2});
  const auto damage_met = [&] {
    std::uint64_t blocks = 0;
    for (std::uint32_t node = 0; node < 4; ++node) blocks += s.machine(node).standing().damaged_blocks;
    return blocks;
  };
  fill_and_restart(s);
  EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "old"}), "");
  damage_sector(s, 16, {0, 1, 2, 3});
  EXPECT_EQ(s.write(0, 16, 8), Answer::ok);
  EXPECT_EQ(s.read(0, 0, 64), Answer::ok);
  s.run(seconds(10));
  for (const char* tag : {"a", "b", "c"}) {  // deep enough for reads that skip the entries between
    EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", tag}), "");
    EXPECT_EQ(s.write(0, 16, 8), Answer::ok);
  }
  const std::uint64_t before = damage_met();
  EXPECT_GT(before, 0U);
  EXPECT_EQ(s.read(0, 0, 64), Answer::ok);
  return damage_met() == before ? s.trouble() : "the lost block is read again";
}

TEST(LostSharedBlock, IsNotReadAgainOnceItIsOverwritten) {
  expect_only_with_bug(SimBug::span_over_known_damage, reads_around_an_overwritten_lost_block);
}

TEST(LostSharedBlock, IsReplacedByATrimThatKeepsItsNeighbours) {
  for (const std::uint32_t strips : {1u, 2u}) {
    Scenario s({.nodes = 4, .copies = 2, .data_strips = strips, .objects = 2});
    lose_a_shared_block(s);
    const auto inside = s.ask(OpClass::write, 0, 17, 1), elsewhere = s.ask(OpClass::write, 0, object - 9, 1);
    EXPECT_EQ(s.wait(inside), Answer::error);
    EXPECT_EQ(s.wait(elsewhere), Answer::ok);
    EXPECT_EQ(s.trim(0, 16, 72), Answer::ok);
    EXPECT_EQ(s.read(0, 0, 256), Answer::ok);
    expect_whole_after_flatten(s);
  }
}

// --- A lost index

// Objects 0 to 15 are written, and after the snapshot a part of the first 8 again.
void lose_the_index(const Shape& shape, bool with_snapshot) {
  Scenario s(shape);
  std::vector<Scenario::Nodes> before(objects);
  const auto holders_of = [&](std::uint32_t i) {
    Scenario::Nodes holders;
    for (std::uint32_t node = 0; node < shape.nodes; ++node)
      if (s.holds(node, i)) holders.push_back(node);
    return holders;
  };
  for (std::uint32_t i = 0; i < objects; ++i) before[i] = holders_of(i);
  for (std::uint32_t i = 0; i < 16; ++i) ASSERT_EQ(s.write(0, i * object, 512), Answer::ok);
  if (with_snapshot) s.order(client::VdiSnapshot{"vol0", "s"});
  for (std::uint32_t i = 0; i < 8; ++i) ASSERT_EQ(s.write(0, i * object + 8, 8 + i), Answer::ok);
  ASSERT_EQ(s.flush(0), Answer::ok);
  s.run(seconds(5));
  Scenario::Nodes lost, left;
  for (std::uint32_t node = 0; node < shape.nodes; ++node) (s.holds_index(node) ? lost : left).push_back(node);
  const auto is_gone = [&](const Scenario::Nodes& holders) {
    return std::ranges::count_if(holders, [&](std::uint32_t n) { return std::ranges::count(lost, n) > 0; }) >=
           shape.copies;
  };
  std::vector<std::uint32_t> gone, kept;
  for (std::uint32_t i = 0; i < objects; ++i)
    if (is_gone(holders_of(i)))
      gone.push_back(i);
    else if (!is_gone(before[i]))
      kept.push_back(i);
  ASSERT_GE(gone.size(), 2u);
  ASSERT_GE(kept.size(), 5u);
  s.power_off_all();
  s.start(left);
  s.run(seconds(15));
  const std::uint32_t node = left[0];
  ASSERT_EQ(s.order(client::RecoverForce{}, node), "");
  ASSERT_TRUE(s.until([&] { return s.state(node).epochs.size() == 1; }, seconds(120))) << s.troubles();
  s.run(seconds(10));
  s.flush(node);  // the guest finds its connection closed
  EXPECT_LE(s.objects_on(node, vdi_of(s, node).vid), 16u) << "what is lost or unwritten takes no files";
  const auto expect_as_left = [&] {
    for (const std::uint32_t i : kept) EXPECT_EQ(s.read(node, i * object, 1024), Answer::ok) << i;
    for (const std::uint32_t i : gone) EXPECT_EQ(s.read(node, i * object + 768, 8), Answer::error) << i;
  };
  expect_as_left();
  EXPECT_EQ(s.write(node, gone[0] * object, 384), Answer::ok);
  EXPECT_EQ(s.read(node, gone[0] * object, 384), Answer::ok);
  EXPECT_EQ(s.trim(node, gone[1] * object, 384), Answer::ok);
  if (shape.objects == objects) {
    EXPECT_TRUE(convert(s, node, {1, 2}));
  }
  expect_as_left();
  EXPECT_EQ(s.trim(node, gone.back() * object, object), Answer::ok);
  EXPECT_EQ(s.read(node, gone.back() * object, 1024), Answer::ok);
  EXPECT_EQ(s.trouble(), "");
}

// The next level also returns surviving strips, and doubts what the snapshot shows: sim/disasters tests that.
TEST(LostIndex, IsRebuiltOverASnapshot) {
  lose_the_index({.nodes = 5, .copies = 1, .objects = objects, .release = disasters_level - 1}, true);
  lose_the_index({.nodes = 5, .copies = 2, .data_strips = 2, .objects = objects, .release = disasters_level - 1}, true);
  lose_the_index({.nodes = 7, .copies = 2, .data_strips = 3, .objects = objects, .release = disasters_level - 1}, true);
}

TEST(Scale, ALostIndexIsRebuiltBeyondTwoTerabytes) {
  const auto large_journal = [](Config& config) { config.journal_bytes = 32u << 20; };
  lose_the_index({.nodes = 5, .copies = 1, .objects = limits::index_entries_per_object + 100, .tune = large_journal},
                 false);
}

#ifdef SD_SIM_BUGS
TEST(LostBlock, PlantedBugIsCaught) {
  EXPECT_TRUE(with_bug(SimBug::convert_lost_to_zeros, [] {
                return convert_with_a_lost_block(0, false, {{1, 2}});
              }).contains("the lost block is read"));
}
#endif

}  // namespace scenario_lost_data_test
}  // namespace sd::sim
