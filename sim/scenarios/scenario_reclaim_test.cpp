// What snapshots cost, what deleting them frees, and flattening.
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "core/base/random.hpp"
#include "core/base/sim_bug_list.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_reclaim_test {

using Answer = Scenario::Answer;
constexpr std::uint64_t object = Scenario::object, block = limits::block_size;
constexpr std::uint32_t block_sectors = 8;
#ifdef NDEBUG
constexpr std::uint32_t days = 365;
#else
constexpr std::uint32_t days = 24;  // slow with sanitizers
#endif

struct Cost {
  std::uint64_t messages = 0, syncs = 0, network_bytes = 0;
  Cost operator-(const Cost& o) const {
    return {messages - o.messages, syncs - o.syncs, network_bytes - o.network_bytes};
  }
};

// Guests 0 use "vol0". Guests 1 and 2 look at snapshots and clones.
class Cluster : public Scenario {
 public:
  explicit Cluster(Shape shape) : Scenario(with_viewers(shape)), nodes_(shape.nodes), copies_(shape.copies) {}

  // In object files, all copies together. Each entry that was written to has one block of index.
  std::uint64_t stored() {
    std::uint64_t bytes = 0;
    for (std::uint32_t node = 0; node < nodes_; ++node) bytes += disk(node).used(FileKind::object);
    return bytes;
  }
  // After reclaiming has ended: blocks of one copy of the data, without the index.
  std::uint64_t data_blocks() {
    rest();
    const auto has_index = [](const auto& entry) { return entry.second.owner != 0 && !entry.second.deleting; };
    std::uint64_t index = 0;
    for (std::uint32_t node = 0; node < nodes_; ++node)
      for (const FileId file : disk(node).files())
        if (file.kind == FileKind::object && !Oid{file.id}.is_data()) ++index;
    EXPECT_LE(index, std::ranges::count_if(state(0).vdis, has_index) * std::uint64_t{nodes_});
    return (stored() / block - index) / copies_;
  }
  void rest() {
    for (std::uint64_t before = UINT64_MAX; std::exchange(before, stored()) != before;) run(seconds(6));
    until([&] { return world().collected(); });
  }
  // Runs for this long, and returns the most that was stored meanwhile.
  std::uint64_t peak_during(Time length) {
    std::uint64_t peak = 0;
    for (const Time end = now() + length; now() < end && trouble().empty(); run(milliseconds(10)))
      peak = std::max(peak, stored());
    return peak;
  }
  Cost cost() {
    Cost sum{world().network.stats().deliveries, 0, world().network.stats().bytes};
    for (std::uint32_t node = 0; node < nodes_; ++node) sum.syncs += disk(node).stats().syncs;
    return sum;
  }
  bool write_blocks(std::uint64_t first, std::uint32_t count, std::uint32_t vdi = 0) {
    for (std::uint32_t done = 0; done < count; done += 32)
      if (write(0, (first + done) * block_sectors, std::min(32u, count - done) * block_sectors, vdi) != Answer::ok)
        return false;
    return true;
  }
  // Its viewers move on first.
  std::string remove(const std::string& name, std::uint32_t viewer = 1) {
    use_disk(viewer, "vol" + std::to_string(viewer));
    return delete_disk(name);
  }
  std::string flatten(const std::string& name, std::uint32_t objects = client::max_flattened_objects) {
    return order(client::VdiFlatten{name, objects}, 0);
  }
  const cluster::Vdi& vdi(const std::string& name) { return *state(0).find(std::string_view(name)); }
  std::size_t hidden() { return state(0).hidden().size(); }

 private:
  static Shape with_viewers(Shape shape) {
    shape.vdis = 3;
    return shape;
  }
  std::uint32_t nodes_, copies_;
};

std::string tag(std::uint32_t day) { return "d" + std::to_string(day); }

// --- The cost of snapshots

class DailySnapshots : public ::testing::TestWithParam<std::uint32_t> {};  // objects that are written to

TEST_P(DailySnapshots, StoreWhatChanged) {
  constexpr std::uint32_t writes = 2, base = 256;
  Cluster s({.nodes = 2, .copies = 1, .objects = GetParam()});
  for (std::uint32_t i = 0; i < 2; ++i) ASSERT_TRUE(s.write_blocks(i * limits::blocks_per_object, base / 2));
  Random random(1);
  for (std::uint32_t day = 0; day < days; ++day) {
    ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", tag(day)}, 0), "");
    for (std::uint32_t i = 0; i < writes; ++i) {
      const std::uint64_t index = random.below(GetParam());
      ASSERT_TRUE(s.write_blocks(index * limits::blocks_per_object + random.below(limits::blocks_per_object), 1));
    }
  }
  EXPECT_LE(s.data_blocks(), base + days * writes);
  EXPECT_TRUE(s.read_all(1)) << s.trouble();
}

INSTANTIATE_TEST_SUITE_P(Objects, DailySnapshots, ::testing::Values(2u, 200u));

// Each day's snapshot ends up on another node than the one before, so that every step along the chain is a message.
TEST(LongChain, IsReadWithOneRequestForEachBlock) {
  constexpr std::uint32_t depth = 20, reads = 50;
  Cluster s({.nodes = 2, .copies = 2});
  ASSERT_TRUE(s.write_blocks(0, reads));
  for (std::uint32_t day = 0; day < depth; ++day) {
    ASSERT_EQ(s.snapshot_disk(day == 0 ? 0 : 2, "t", 1), "");
    ASSERT_EQ(s.clone_disk(1, tag(day), 2), "");
    ASSERT_EQ(s.write((day + 1) % 2, (100 + day) * block_sectors, block_sectors, 2), Answer::ok);
  }
  ASSERT_TRUE(s.read_all(0, 2)) << s.trouble();
  const Cost before = s.cost();
  for (std::uint32_t i = 0; i < reads; ++i) ASSERT_EQ(s.read(0, i * block_sectors, block_sectors, 2), Answer::ok);
  // To the guest, and at most once between the nodes.
  EXPECT_LE((s.cost() - before).network_bytes, reads * (2 * block + 1024));
}

class RollingRetention : public ::testing::TestWithParam<bool> {};  // deletes the oldest, or one in the middle

TEST_P(RollingRetention, StoresOnlyLiveBlocksInFewEntries) {
  constexpr std::uint32_t kept = 4, writes = 4, base = 256, rounds = days / 6 + kept;
  Cluster s({.nodes = 2, .copies = 1, .objects = 4});
  ASSERT_TRUE(s.write_blocks(0, base));
  // For each block the day of its last write, as of now and of each snapshot.
  std::map<std::uint64_t, std::uint32_t> current;
  for (std::uint64_t i = 0; i < base; ++i) current[i] = 0;
  std::deque<std::pair<std::uint32_t, decltype(current)>> snapshots;
  Random random(2);
  for (std::uint32_t day = 1; day <= rounds; ++day) {
    ASSERT_EQ(s.snapshot_disk(0, tag(day), 1), "");
    snapshots.emplace_back(day, current);
    for (std::uint32_t i = 0; i < writes; ++i) {
      const std::uint64_t at = random.below(i % 2 == 0 ? base : 4 * limits::blocks_per_object);
      ASSERT_TRUE(s.write_blocks(at, 1));
      current[at] = day;
    }
    if (snapshots.size() <= kept) continue;
    const auto deleted = snapshots.begin() + (GetParam() ? 0 : 1);
    ASSERT_EQ(s.delete_disk("vol0@" + tag(deleted->first)), "");
    snapshots.erase(deleted);
    s.run(seconds(4));
    ASSERT_LE(s.hidden(), 5u) << day;
    if (day % 16 == 0) {
      ASSERT_TRUE(s.read_all(1, 1)) << s.trouble();
    }
  }
  std::set<std::pair<std::uint64_t, std::uint32_t>> live(current.begin(), current.end());
  for (const auto& [day, blocks] : snapshots) live.insert(blocks.begin(), blocks.end());
  EXPECT_EQ(s.data_blocks(), live.size());
  EXPECT_EQ(s.settle(), "");
}

INSTANTIATE_TEST_SUITE_P(Oldest, RollingRetention, ::testing::Bool());

// --- Deleting

// Empty if deleting a template leaves the space as it was, and the clones intact.
std::string delete_template() {
  constexpr std::uint32_t clones = 4, blocks = 64;
  Cluster s({.nodes = 2, .copies = 2});
  if (!s.write_blocks(0, blocks) || s.snapshot_disk(0, "t", 1) != "") return "not prepared";
  for (std::uint32_t i = 0; i < clones; ++i)
    if (s.clone_disk(1, tag(i), 2) != "" || !s.write_blocks(2, 1, 2) || !s.write_blocks(500, blocks, 2))
      return "not cloned";
  s.use_disk(0, "vol1");
  s.rest();
  const std::uint64_t before = s.stored();
  if (s.delete_disk("vol0") != "" || s.remove("vol0@t") != "") return "not deleted";
  if (s.peak_during(seconds(6)) > before) return "it needs space";
  if (s.data_blocks() != blocks - 1 + clones * (1 + blocks)) return "it keeps the block that all clones have written";
  return s.read_all(1, 2) ? s.trouble() : "not read: " + s.trouble();
}

TEST(DeletedTemplate, StaysShared) { EXPECT_EQ(delete_template(), ""); }

TEST(DeletedSnapshot, FreesOverwrittenBlocksOnFullDrives) {
  for (const std::uint32_t strips : {1u, 2u}) {
    Cluster s({.nodes = 3, .copies = 2, .data_strips = strips});
    for (std::uint32_t i = 0; i < 2; ++i) ASSERT_TRUE(s.write_blocks(i * limits::blocks_per_object, 128));
    ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
    for (std::uint32_t i = 0; i < 2; ++i) ASSERT_TRUE(s.write_blocks(i * limits::blocks_per_object, 96));
    s.rest();
    for (std::uint32_t node = 0; node < 3; ++node) s.fill_disk_to_reserve(node);
    s.run(seconds(2));
    const std::uint64_t before = s.stored(), overwritten = 2 * 96 * block * (strips + 1) / strips;
    ASSERT_EQ(s.remove("vol0@t"), "");
    EXPECT_LE(s.peak_during(seconds(3)), before) << strips;
    s.rest();
    EXPECT_EQ(s.stored(), before - overwritten) << strips;
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(DeletedSnapshot, FreesBlocksWhileANodeIsDown) {
  Cluster s({.nodes = 3, .copies = 3});
  ASSERT_EQ(s.machine(0).order(cluster::SetGrace{600'000}), true);
  ASSERT_TRUE(s.write_blocks(0, 128));
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  ASSERT_TRUE(s.write_blocks(0, 32));
  s.rest();
  const std::uint64_t before = s.disk(0).used(FileKind::object);
  s.cut_power({2});
  ASSERT_TRUE(s.until([&] { return s.state(0).epochs.size() > 1; }));
  ASSERT_EQ(s.remove("vol0@t"), "");
  EXPECT_TRUE(s.until([&] { return s.disk(0).used(FileKind::object) == before - 32 * block; }));
  EXPECT_EQ(s.settle(), "");
}

// The large first snapshot is not copied, and the cost does not depend on how much it holds.
TEST(DeletedSnapshot, CostsWhatChanged) {
  constexpr std::uint32_t changed = 8;
  Cluster s({.nodes = 3, .copies = 3});
  ASSERT_TRUE(s.write_blocks(0, limits::blocks_per_object));
  ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "old"}), "");
  for (std::uint32_t i = 0; i < changed; ++i) ASSERT_TRUE(s.write_blocks(std::uint64_t{i} * 100, 1));
  ASSERT_EQ(s.snapshot_disk(0, "new", 1), "");
  s.rest();
  const Cost start = s.cost();
  s.run(seconds(5));
  const Cost before = s.cost(), idle = before - start;
  const std::uint64_t stored = s.stored();
  ASSERT_EQ(s.delete_disk("vol0@old"), "");
  EXPECT_LE(s.peak_during(seconds(5)), stored);
  const Cost cost = s.cost() - before;
  EXPECT_LE(cost.messages, idle.messages + 40 + 8 * changed);
  EXPECT_LE(cost.syncs, idle.syncs + 30);
  EXPECT_LE(cost.network_bytes, idle.network_bytes + changed * block) << "no data is copied";
  EXPECT_EQ(s.data_blocks(), limits::blocks_per_object);
  EXPECT_EQ(s.settle(), "");
}

TEST(MergedSnapshot, NeedsSpaceForTwoStepsAtMost) {
  constexpr std::uint32_t objects = days > 100 ? 6 : 2, half = limits::blocks_per_object / 2;
  Cluster s({.nodes = 1, .copies = 1});
  for (std::uint32_t i = 0; i < objects; ++i) ASSERT_TRUE(s.write_blocks(i * limits::blocks_per_object, half));
  ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
  for (std::uint32_t i = 0; i < objects; ++i) ASSERT_TRUE(s.write_blocks(i * limits::blocks_per_object + half, half));
  s.rest();
  const std::uint64_t before = s.stored();
  ASSERT_EQ(s.remove("vol0@t"), "");
  EXPECT_LE(s.peak_during(seconds(4)), before + 2 * std::uint64_t{limits::object_size});
  EXPECT_EQ(s.data_blocks(), objects * 2 * half);
  EXPECT_EQ(s.hidden(), 0u);
  EXPECT_EQ(s.settle(), "");
}

// base -> deleted -> next -> vol0. The deleted snapshot has trimmed and zeroed data of the base, and has an object that
// `next` lacks. vol0 has cached where that object is, and reads it all the time.
std::string merge_in_the_middle(std::uint32_t strips) {
  Cluster s({.nodes = 3, .copies = 2, .data_strips = strips});
  if (!s.write_blocks(0, 96) || s.snapshot_disk(0, "base", 1) != "") return "no base";
  if (s.trim(0, 256, 256) != Answer::ok || s.trim(0, 8, 8) != Answer::ok || !s.write_blocks(1024, 2))
    return "not changed";
  if (s.order(client::VdiSnapshot{"vol0", "deleted"}) != "" || !s.write_blocks(64, 64) || !s.write_blocks(2048, 1))
    return "not changed again";
  if (s.snapshot_disk(0, "next", 2) != "" || !s.read_all(0)) return "no next snapshot";
  if (s.delete_disk("vol0@deleted") != "") return "not deleted";
  for (const Time end = s.now() + seconds(20); s.hidden() > 0 || s.state(0).snapshots().size() > 2;
       s.run(milliseconds(50)))
    if (s.now() > end || s.read(0, object, 16) != Answer::ok) return "not merged: " + s.trouble();
  // The next snapshots reuse the number of the released entry.
  s.rest();
  for (std::uint32_t day = 0; day < 2; ++day)
    if (s.order(client::VdiSnapshot{"vol0", tag(day)}) != "" || !s.write_blocks(1030 + day, 1)) return "no snapshot";
  return s.settle();
}

TEST(MergedSnapshot, KeepsItsZerosAndIsFoundByAllDescendants) {
  EXPECT_EQ(merge_in_the_middle(1), "");
  EXPECT_EQ(merge_in_the_middle(2), "");
}

// The snapshot has another owner. A read of it is lost, and is resent after the VDI has come to cover the block, by a
// merge or by a write.
std::string read_while_the_block_is_freed() {
  for (const bool merges : {true, false})
    for (Time delay = 0; delay < seconds(1); delay += milliseconds(250)) {
      Cluster s({.nodes = 3, .copies = 3, .follow_delay = seconds(600)});
      if (!s.write_blocks(0, 64) || s.order(client::VdiSnapshot{"vol0", "s"}) != "") return "no snapshot";
      if (!s.write_blocks(64, merges ? 64 : 1) || s.order(client::VdiSet{"vol0", {.pin = s.status(1).id}}) != "")
        return "no pin";
      if (!s.until([&] { return s.owner() == 1; }) || s.read(1, 8, 8) != Answer::ok) return "not moved";
      if (s.delete_disk("vol0@s", 1) != "") return "not deleted";
      s.run(delay);
      s.one_way({1}, {0});
      const auto read = s.ask(OpClass::read, 1, 0, 8);
      s.run(milliseconds(5));
      s.reject({1}, {0});
      s.run(milliseconds(5));
      s.heal_network();
      s.run(milliseconds(100));
      if (!merges) s.write(1, 0, 8);
      if (s.wait(read) != Answer::ok || !s.trouble().empty()) return "the read fails: " + s.trouble();
    }
  return {};
}

TEST(MergedSnapshot, GivesNoFreedBlockToAReadInFlight) { EXPECT_EQ(read_while_the_block_is_freed(), ""); }

TEST(ShrunkVdi, GivesBackItsEndByBlocks) {
  Cluster s({.nodes = 1, .copies = 1});
  ASSERT_TRUE(s.write_blocks(0, 64));
  ASSERT_EQ(s.order(client::VdiShrink{"vol0", 10 * block + 512, true}), "");
  EXPECT_EQ(s.data_blocks(), 11u);
  EXPECT_EQ(s.read(0, 0, 10 * block_sectors + 1), Answer::ok);
  EXPECT_EQ(s.trouble(), "");
}

std::string read_long_chain() {
  Cluster s({.nodes = 2, .copies = 1});
  for (std::uint32_t day = 0; day < 6; ++day)
    if (!s.write_blocks(day, 3) || s.snapshot_disk(0, tag(day), 1) != "") return "not prepared";
  if (!s.read_all(1) || s.delete_disk("vol0@d2") != "") return "not read: " + s.trouble();
  s.rest();
  return s.settle();
}

TEST(LongChain, IsReadAcrossADeletion) { EXPECT_EQ(read_long_chain(), ""); }

// --- Flattening

std::string flatten_clone(std::uint32_t strips) {
  Cluster s({.nodes = 3, .copies = 2, .data_strips = strips, .objects = 4});
  if (!s.write_all(0, 4) || s.snapshot_disk(0, "t", 1) != "" || s.clone_disk(1, "copy", 2) != "") return "not cloned";
  s.use_disk(0, "vol1");
  if (!s.write_blocks(40, 1, 2) || s.delete_disk("vol0") != "" || s.remove("vol0@t") != "") return "not deleted";
  if (s.flatten("copy", 1) != "" || s.vdi("copy").inherited != 3 * limits::object_size) return "no progress";
  const auto beside = s.ask(OpClass::write, 1, object + 3, 9, 2);
  if (s.flatten("copy") != "" || s.wait(beside) != Answer::ok || s.flush(1, 2) != Answer::ok) return "not flattened";
  if (s.vdi("copy").parent != 0 || s.hidden() != 0) return "the template stays";
  s.power_off_all();
  return s.settle();
}

TEST(FlattenedClone, OutlivesItsTemplate) {
  EXPECT_EQ(flatten_clone(1), "");
  EXPECT_EQ(flatten_clone(2), "");
}

TEST(FlattenedClone, StopsOnFullDrivesAndContinuesLater) {
  Cluster s({.nodes = 2, .copies = 2});
  ASSERT_TRUE(s.write_all(0, 3));
  ASSERT_EQ(s.clone_disk(0, "copy", 2), "");
  ASSERT_TRUE(s.write_blocks(5, 1, 2));
  s.fill_disk_to_reserve(1);
  s.run(seconds(2));
  EXPECT_NE(s.flatten("copy").find("space"), std::string::npos);
  EXPECT_NE(s.vdi("copy").parent, 0u);
  EXPECT_TRUE(s.read_all(0, 2)) << s.trouble();
  s.empty_disk(1);
  s.run(seconds(2));
  EXPECT_EQ(s.flatten("copy"), "");
  EXPECT_EQ(s.vdi("copy").parent, 0u);
  EXPECT_EQ(s.settle(), "");
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, ShowWhenSnapshotsAreDeletedOrFlattened) {
  const std::pair<SimBug, std::function<std::string()>> scripts[] = {
      {SimBug::punch_seen, delete_template},
      {SimBug::fill_every_child, delete_template},
      {SimBug::read_moved_blocks, [] { return merge_in_the_middle(1); }},
      {SimBug::read_across_merge, read_while_the_block_is_freed},
      {SimBug::shortcut_skips_blocks, read_long_chain},
      {SimBug::detach_early, [] { return flatten_clone(1); }}};
  for (const auto& [bug, script] : scripts) {
    planted_bug = bug;
    const std::string outcome = script();
    planted_bug = SimBug::count;
    EXPECT_NE(outcome, "") << bug_name(bug);
  }
}
#endif

}  // namespace scenario_reclaim_test
}  // namespace sd::sim
