// Deleting a snapshot of an erasure-coded VDI returns the space of overwritten blocks and of their parity.
#include <gtest/gtest.h>

#include "core/base/random.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_coded_reclaim_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t block_sectors = 8;
constexpr std::uint32_t base_blocks = 384;
// The base ends in the second object, so it includes the short last stripe of codes like 3:1.
constexpr std::uint64_t base_first = limits::blocks_per_object - base_blocks / 2 - 16;

// "vol0" has a base of data. The guests of VDIs 1 and 2 use its snapshots and clones.
class Coded : public Scenario {
 public:
  explicit Coded(std::uint32_t data = 2, std::uint32_t parity = 1, Shape shape = {.nodes = 0})
      : Scenario(with_code(data, parity, shape)), nodes_(with_code(data, parity, shape).nodes), random_(shape.seed) {
    for (std::uint32_t at = 0; at < base_blocks; at += 16) EXPECT_TRUE(write_blocks(at, 16)) << trouble();
    filled_ = at_rest();
  }

  bool write_blocks(std::uint64_t at, std::uint32_t count, std::uint32_t vdi = 0) {
    return write(0, (base_first + at) * block_sectors, count * block_sectors, vdi) == Answer::ok;
  }
  // At random places of the base that are aligned to blocks only.
  void overwrite(std::uint32_t writes, std::uint32_t blocks = 1) {
    for (std::uint32_t i = 0; i < writes; ++i)
      EXPECT_TRUE(write_blocks(random_.below(base_blocks - blocks), blocks)) << trouble();
    EXPECT_EQ(flush(0), Answer::ok);
  }
  void snapshot(const std::string& tag) { EXPECT_EQ(order(client::VdiSnapshot{"vol0", tag}), ""); }
  void remove(const std::string& tag) { EXPECT_EQ(delete_disk("vol0@" + tag, 0), ""); }

  // Blocks of data and parity in a plain store. An index object has one block.
  std::uint64_t stored(std::uint32_t node) {
    const auto is_index = [](FileId file) { return file.kind == FileKind::object && !Oid{file.id}.is_data(); };
    return disk(node).used(FileKind::object) / limits::block_size - std::ranges::count_if(disk(node).files(), is_index);
  }
  std::uint64_t stored() {
    std::uint64_t blocks = 0;
    for (std::uint32_t node = 0; node < nodes_; ++node) blocks += stored(node);
    return blocks;
  }
  std::uint64_t at_rest() {
    do run(seconds(6));
    while (std::exchange(last_, stored()) != stored());
    return last_;
  }
  std::uint64_t traffic() { return world().network.stats().bytes; }
  std::uint64_t traffic_during(Time length) {
    const std::uint64_t before = traffic();
    run(length);
    return traffic() - before;
  }
  std::uint64_t filled() const { return filled_; }  // before the first snapshot
  std::size_t hidden() const { return state(0).hidden().size(); }

  // Other users take all space that becomes free on these nodes, down to `percent` of the reserve. Returns the most
  // objects that a node has lacked for want of space.
  std::uint64_t run_full(const Nodes& nodes, std::uint32_t percent, Time length) {
    std::uint64_t lacking = 0;
    for (const Time end = now() + length; now() < end && trouble().empty(); run(std::min(length, milliseconds(50))))
      for (const std::uint32_t node : nodes) {
        auto& capacity = disk(node).config.capacity;
        capacity = std::min(capacity, disk(node).used() + machine(node).options().reserve_bytes * percent / 100);
        machine(node).tell_space();
        lacking = std::max(lacking, status(node).recovery.objects_without_space);
      }
    return lacking;
  }

 private:
  static Shape with_code(std::uint32_t data, std::uint32_t parity, Shape shape) {
    shape.nodes = std::max(shape.nodes, data + parity);
    shape.data_strips = data;
    shape.copies = parity + 1;
    shape.vdis = 3;
    return shape;
  }
  std::uint32_t nodes_;
  Random random_;
  std::uint64_t filled_ = 0, last_ = 0;
};

// Empty if the VDI ends up with the space that it had before the snapshot, without a merge.
std::string delete_after_overwrites(std::uint32_t data, std::uint32_t parity, std::uint32_t blocks) {
  Coded s(data, parity);
  s.snapshot("old");
  s.overwrite(blocks == 1 ? 12 : blocks == 4 ? 4 : 2, blocks);
  if (s.at_rest() <= s.filled()) return "the overwrites take no space";
  s.remove("old");
  if (const std::uint64_t left = s.at_rest(); left > s.filled())
    return std::to_string(left - s.filled()) + " blocks are not freed";
  if (s.hidden() != 1) return "the whole base was copied";
  return s.settle();
}

TEST(DeletedCodedSnapshot, LeavesWhatTheVdiUsedBefore) {
  for (const auto& [data, parity] : {std::pair{2u, 1u}, {3u, 1u}, {4u, 2u}})
    for (const std::uint32_t blocks : {1u, 4u, 16u})
      EXPECT_EQ(delete_after_overwrites(data, parity, blocks), "") << data << ":" << parity << ", " << blocks;
}

TEST(DeletedCodedSnapshot, CopiesOnlyTheRowsThatChanged) {
  constexpr std::uint32_t writes = 8;
  Coded s;
  s.snapshot("old");
  s.overwrite(writes);
  s.at_rest();
  const std::uint64_t idle = s.traffic_during(seconds(10));
  s.remove("old");
  // For each row, two trims and one write of a block, each of which reads one block and sends two.
  EXPECT_LE(s.traffic_during(seconds(10)), idle + writes * 12 * limits::block_size);
  EXPECT_EQ(s.stored(), s.filled());
}

TEST(DeletedCodedSnapshot, FreesAllOnDrivesThatStayFull) {
  Coded s;
  s.snapshot("old");
  s.overwrite(24);
  const std::uint64_t overwritten = s.at_rest();
  s.run_full({0, 1, 2}, 90, seconds(2));
  s.write(0, 0, block_sectors, 2);  // the replies tell its owner that the drives are full
  ASSERT_EQ(s.write(0, block_sectors, block_sectors, 2), Answer::error);
  const std::uint64_t others = s.at_rest() - overwritten;
  s.remove("old");
  EXPECT_EQ(s.run_full({0, 1, 2}, 90, seconds(20)), 0u);
  EXPECT_EQ(s.stored(), s.filled() + others);
  EXPECT_EQ(s.settle(), "");
}

// One node has too little of its reserve left. Its store would refuse the moved blocks, and the others would take them.
std::string delete_without_reserve() {
  Coded s;
  s.snapshot("old");
  constexpr std::uint32_t rows = 16;
  for (std::uint32_t i = 0; i < rows; ++i) s.write_blocks(i * 17, 1);
  s.at_rest();
  s.run_full({1}, 5, seconds(2));
  s.remove("old");
  s.slow_links(1, 40);  // so that overwrites meet the moves that fail
  for (const Time end = s.now() + seconds(3); s.now() < end;) {
    if (s.run_full({1}, 5, 1) > 0) return "an object has lost a strip";
    if (!s.write_blocks(0, 1)) return "an overwrite fails " + s.trouble();
  }
  s.slow_links(1, 1);
  if (s.run_full({1}, 5, seconds(6)) > 0 || s.stored() != s.filled() + rows) return "not just the old blocks are freed";
  s.empty_disk(1);
  if (!s.until([&] { return s.stored() == s.filled(); }, seconds(30))) return "their parity is not freed";
  return s.settle();
}

TEST(DeletedCodedSnapshot, MovesNothingToADriveWithoutReserve) { EXPECT_EQ(delete_without_reserve(), ""); }

TEST(DeletedCodedSnapshot, FreesAllOnFullExtentDrives) {
  Coded s(2, 1, {.extent_bytes = 4u << 20, .objects = 16});
  const auto free_bytes = [&] { return s.status(0).space_free + s.status(1).space_free + s.status(2).space_free; };
  s.snapshot("old");
  ASSERT_TRUE(s.write_blocks(0, 16) && s.write_blocks(base_blocks - 16, 16));
  s.at_rest();
  const std::uint64_t with_objects = free_bytes();
  s.overwrite(24);
  s.at_rest();
  const std::uint64_t taken = with_objects - free_bytes();
  for (std::uint64_t at = 0; s.write(0, at, 128, 2) == Answer::ok;) at += 128;
  s.at_rest();
  const std::uint64_t full = free_bytes();
  s.remove("old");
  s.run(seconds(20));
  EXPECT_GE(free_bytes(), full + taken + 48 * limits::block_size - taken / 8);
  EXPECT_EQ(s.settle(), "");
}

TEST(DeletedCodedSnapshots, LeaveWhatTheVdiUsedBeforeInAnyOrder) {
  for (const std::string_view order : {"abc", "cba", "bac"}) {
    Coded s;
    for (const char* tag : {"a", "b", "c"}) {
      s.snapshot(tag);
      s.overwrite(8);
    }
    for (const char tag : order) {
      s.remove({tag});
      s.at_rest();
    }
    EXPECT_EQ(s.stored(), s.filled()) << order;
    EXPECT_EQ(s.settle(), "") << order;
  }
}

TEST(DeletedCodedSnapshot, KeepsWhatALaterSnapshotReads) {
  Coded s(3, 1);
  s.snapshot("old");
  s.overwrite(8);
  // Whole pieces, whose ends are inside stripes.
  ASSERT_EQ(s.trim(0, (base_first + 48) * block_sectors, 64 * block_sectors), Answer::ok);
  ASSERT_EQ(s.snapshot_disk(0, "new", 1), "");
  s.overwrite(8);
  s.remove("old");
  s.at_rest();
  ASSERT_TRUE(s.read_all(1, 1)) << s.trouble();
  ASSERT_EQ(s.trim(0, (base_first + 48) * block_sectors, 64 * block_sectors), Answer::ok);
  s.use_disk(1, "vol1");
  s.remove("new");
  EXPECT_LE(s.at_rest(), s.filled() - 64 - 64 / 3 + 1);
  EXPECT_EQ(s.settle(), "");
}

TEST(DeletedCodedTemplate, FreesTheBlocksThatAllClonesHaveOverwritten) {
  Coded s;
  s.snapshot("old");
  s.use_disk(1, "vol1");
  ASSERT_EQ(s.clone_disk(0, "clone", 2), "");
  // Blocks 32 and 40 are a row, so their parity goes too.
  for (const std::uint32_t vdi : {0u, 2u})
    for (const std::uint32_t at : {3u, 32u, 40u, 100 + vdi}) ASSERT_TRUE(s.write_blocks(at, 1, vdi));
  const std::uint64_t before = s.at_rest();
  s.remove("old");
  EXPECT_EQ(s.at_rest(), before - 4);
  EXPECT_EQ(s.settle(), "");
}

TEST(DeletedCodedSnapshot, IsFreedWhileANodeIsAway) {
  for (const std::uint32_t away : {1u, 2u}) {
    Coded s;
    s.machine(0).order(cluster::SetGrace{600'000});
    s.snapshot("old");
    s.overwrite(8);
    s.at_rest();
    const std::uint64_t before = s.stored(0) + s.stored(3 - away);
    s.cut_power({away});
    s.remove("old");
    s.at_rest();
    EXPECT_LT(s.stored(0) + s.stored(3 - away), before);
    EXPECT_TRUE(s.read_all(0)) << s.trouble();
    s.start({away});
    EXPECT_TRUE(s.until([&] { return s.stored() == s.filled(); }));
    EXPECT_EQ(s.settle(), "");
  }
}

// The absent node has a strip of the VDI's object, but none of the snapshot's. Some seeds have no such node.
std::string delete_while_the_vdi_lacks_a_strip(std::uint64_t seed = 1) {
  constexpr std::uint32_t nodes = 6, rows = 8;
  Coded s(2, 1, {.nodes = nodes, .seed = seed});
  s.machine(0).order(cluster::SetGrace{600'000});
  std::vector<std::uint32_t> others;
  for (std::uint32_t node = 1; node < nodes; ++node)
    if (!s.holds(node, 0)) others.push_back(node);
  s.snapshot("old");
  for (std::uint32_t i = 0; i < rows; ++i) s.write_blocks(i * 17ull, 1);
  const auto away = std::ranges::find_if(others, [&](std::uint32_t node) { return s.holds(node, 0); });
  if (away == others.end()) return seed < 8 ? delete_while_the_vdi_lacks_a_strip(seed + 1) : "no such node";
  const std::uint64_t before = s.at_rest();
  s.cut_power({*away});
  s.remove("old");
  if (s.at_rest() != before - rows) return "not just the old blocks are freed";
  s.start({*away});
  if (!s.until([&] { return s.stored() == s.filled(); })) return "their parity is not freed";
  return s.settle();
}

TEST(DeletedCodedSnapshot, MovesNothingToAnObjectWithFewerStrips) {
  EXPECT_EQ(delete_while_the_vdi_lacks_a_strip(), "");
}

// The power fails later in each round.
TEST(DeletedCodedSnapshot, IsFreedAcrossAPowerLoss) {
  for (std::uint32_t round = 0; round < 8; ++round) {
    Coded s(2, 1, {.seed = round + 1});
    s.snapshot("old");
    s.overwrite(16);
    s.at_rest();
    s.remove("old");
    const std::uint64_t before = s.traffic();
    ASSERT_TRUE(s.until([&] { return s.traffic() > before + (round + 1) * 60'000; }));
    s.power_off_all();
    s.start({0, 1, 2});
    EXPECT_TRUE(s.until([&] { return s.stored() == s.filled(); })) << round << ": " << s.stored() << s.trouble();
    EXPECT_EQ(s.settle(), "") << round;
  }
}

TEST(DeletedCodedSnapshot, KeepsUpWithAGuestThatReadsAndWrites) {
  Coded s;
  s.snapshot("old");
  s.overwrite(8);
  s.remove("old");
  for (std::uint32_t i = 0; i < 400; ++i) {
    if (i % 20 == 0) s.overwrite(1);
    ASSERT_EQ(s.read(i % 3, (base_first + i % 12 * 32) * block_sectors, 32 * block_sectors), Answer::ok) << s.trouble();
    s.run(milliseconds(20));
  }
  EXPECT_TRUE(s.until([&] { return s.stored() == s.filled(); }));
  EXPECT_EQ(s.settle(), "");
}

// The VDI cannot own a block of zeros, so those stay in the snapshot.
TEST(DeletedCodedSnapshot, OffersItsZerosOnlyOnce) {
  Coded s;
  ASSERT_EQ(s.wait(s.ask(OpClass::full_zeroes, 0, base_first * block_sectors, 128 * block_sectors)), Answer::ok);
  s.snapshot("old");
  for (std::uint32_t i = 0; i < 8; ++i) ASSERT_TRUE(s.write_blocks(i * 16 + i % 2 * 8, 4));
  s.at_rest();
  const std::uint64_t idle = s.traffic_during(seconds(20));
  s.remove("old");
  s.run(seconds(2));
  EXPECT_LE(s.traffic_during(seconds(20)), idle + 8 * limits::block_size);
  EXPECT_LE(s.stored(), s.filled());
  EXPECT_EQ(s.hidden(), 1u);
  EXPECT_EQ(s.settle(), "");
}

#ifdef SD_SIM_BUGS
TEST(DeletedCodedSnapshot, PlantedBugsAreCaught) {
  EXPECT_NE(with_bug(SimBug::keep_split_rows, [] { return delete_after_overwrites(2, 1, 1); }), "");
  EXPECT_NE(with_bug(SimBug::move_without_reserve, delete_without_reserve), "");
  EXPECT_NE(with_bug(SimBug::move_to_fewer_replicas, [] { return delete_while_the_vdi_lacks_a_strip(); }), "");
}
#endif

}  // namespace scenario_coded_reclaim_test
}  // namespace sd::sim
