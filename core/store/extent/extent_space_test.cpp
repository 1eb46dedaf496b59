// The space of an extent store: what writes take, how it is counted and discarded, and what works when it is full.
#include <gtest/gtest.h>

#include "core/store/context.hpp"
#include "core/store/testing/extent_bench.hpp"

namespace sd::extent_space_test {

using testing::ExtentBench;
constexpr std::uint32_t block = limits::block_size;

// Creates objects of this many blocks, then of one, until the store is full. Returns their number.
std::uint32_t fill(ExtentBench& t, std::uint32_t blocks) {
  std::uint32_t objects = 0;
  for (const std::uint32_t size : {blocks, 1u})
    while (t.put(objects, 0, size) == Status::ok) ++objects;
  EXPECT_EQ(t.put(objects, 0, 1), Status::no_space);
  EXPECT_LE(t.store->stats().free_bytes, 8 * block);
  return objects;
}

TEST(ExtentSpace, ScatteredWritesCanFillTheWholeStore) {
  ExtentBench t(4u << 20);
  std::uint32_t writes = 0;
  while (t.put(writes % 20, writes / 20 * 16 + writes % 13, 1) == Status::ok) ++writes;
  EXPECT_GE(writes * block, t.store->stats().total_bytes * 95 / 100) << "each was alone in its chunk";
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

TEST(ExtentSpace, IsolatedBlocksOfSparseObjectsAreWrittenBackTogether) {
  ExtentBench t;
  for (std::uint32_t object = 0; object < 16; ++object) t.put(object, object * 37, 1);
  unsigned writes = 0;
  t.disk.inject = [&](const DiskOp& op) {
    writes += store_detail::kind_of_tag(op.tag) == store_detail::Tag::apply;
    return Status::ok;
  };
  t.drain();
  EXPECT_EQ(writes, 1u);
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

TEST(ExtentSpace, SmallWritesInAnyOrderLeaveAChunkOfADenseObjectContiguous) {
  ExtentBench t;
  for (std::uint32_t chunk = 32; chunk < 64; ++chunk)
    for (const std::uint32_t object : {0, 1}) t.put(object, chunk * 16 + 3, 1);
  for (std::uint32_t i = 0; i < 16; ++i)
    for (const std::uint32_t object : {0, 1}) t.put(object, (5 + i * 7) % 16, 1);
  t.drain();
  t.store->read(t.now, ++t.ticket, t.oid(0), 0, 16 * block, t.fx);
  EXPECT_EQ(t.fx.disk.size(), 1u);
}

TEST(ExtentSpace, UsedSpaceIsExactlyThatOfTheObjects) {
  ExtentBench t(4u << 20, 4096);
  for (std::uint32_t i = 0; i < 400; ++i) {
    const auto object = static_cast<std::uint32_t>(t.random.below(6)),
               first = static_cast<std::uint32_t>(t.random.below(60));
    const auto count = static_cast<std::uint32_t>(1 + t.random.below(30));
    ASSERT_EQ(i % 23 == 0  ? t.erase(object)
              : i % 4 == 0 ? t.trim(object, first, count)
                           : t.put(object, first, count),
              Status::ok);
    if (i % 37 == 0) t.restart(false);
    if (i % 23 == 0) t.drain();  // the base of a removed object counts until the next checkpoint
    std::uint64_t blocks = 0;
    for (const ObjectKey key : t.store->keys())
      blocks += t.store->allocation(key).blocks + t.store->allocation(key).meta_blocks;
    ASSERT_EQ(t.used_blocks(), blocks) << i;
  }
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

TEST(ExtentSpace, ADroppedUpdateReturnsItsBlocks) {
  ExtentBench t;
  t.put(0, 0, 20, true);
  t.checkpoint();
  EXPECT_EQ(t.verify_after_power_loss(), "");
  EXPECT_GE(t.used_blocks(), 20u);
  t.settle(t.oid(0), {}, true);
  EXPECT_EQ(t.used_blocks(), 1u) << "for metadata, until the next checkpoint";
  t.restart(false);
  t.drain();
  EXPECT_EQ(t.used_blocks(), 0u);
}

TEST(ExtentSpace, TrimsAndDeletesAreDiscardedAfterTheirCheckpoint) {
  for (const Status result : {Status::ok, Status::io_error}) {
    ExtentBench t;
    std::vector<std::uint32_t> discards;
    t.disk.inject = [&](const DiskOp& op) {
      if (op.kind != DiskOp::Kind::punch) return Status::ok;
      discards.push_back(op.length / block);
      return result;
    };
    for (const std::uint32_t object : {0, 1, 1}) t.put(object, 0, 48);
    t.trim(0, 1, 3);
    t.trim(0, 16, 20);
    t.flush();
    EXPECT_TRUE(discards.empty());
    t.drain();
    t.erase(1);
    t.drain();
    EXPECT_EQ(discards, (std::vector{20u, 48u})) << "neither the short trim nor the overwrite";
    EXPECT_EQ(t.used_blocks(), 25 + 1u);
    EXPECT_EQ(t.verify_after_power_loss(), "");
  }
}

TEST(ExtentSpace, AFullStoreOverwritesSettlesTrimsDeletesAndRestarts) {
  ExtentBench t;
  ASSERT_EQ(t.put(100, 0, 2, true), Status::ok);
  ASSERT_EQ(t.put(101, 0, 16, true), Status::ok);
  const std::uint32_t objects = fill(t, 40);
  EXPECT_EQ(t.verify_after_power_loss(), "");
  for (std::uint32_t i = 0; i < 30; ++i) ASSERT_EQ(t.put(i % 5, 0, i % 2 == 0 ? 40 : 3), Status::ok);
  EXPECT_EQ(t.put(0, 0, 4, true), Status::ok);
  for (const std::uint32_t object : {0, 100, 101}) EXPECT_EQ(t.commit(object), Status::ok);
  EXPECT_EQ(t.put(0, 100, 30), Status::no_space);
  EXPECT_EQ(t.trim(1, 0, 40), Status::ok);
  EXPECT_EQ(t.put(0, 100, 30), Status::ok) << "it waits for the checkpoint that frees the space";
  EXPECT_EQ(t.verify_after_power_loss(), "");
  for (std::uint32_t i = 0; i < objects; ++i) ASSERT_EQ(t.erase(i), Status::ok);
  t.drain();
  EXPECT_EQ(t.used_blocks(), 18 + 2u);
}

TEST(ExtentSpace, PendingOverwritesOfAFullStoreWaitForEachOtherButDoNotBlockWrites) {
  ExtentBench t;
  fill(t, 40);
  while (t.put(0, 0, 1, true) == Status::ok) EXPECT_EQ(t.put(1, 0, 40), Status::ok);
  EXPECT_EQ(t.put(0, 0, 1, true), Status::busy);
  EXPECT_EQ(t.commit(0), Status::ok);
  EXPECT_EQ(t.put(0, 0, 1, true), Status::ok);
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

// Each object needs its first base in time, and there are more objects than blocks in the margin.
TEST(ExtentSpace, OverwritesOfAFullStoreDoNotRunOutOfSpaceForMetadata) {
  ExtentBench t;
  fill(t, 8);
  for (std::uint32_t round = 0; round < 130; ++round) {
    for (std::uint32_t i = 0; i < 36; ++i) ASSERT_EQ(t.put(i, round % 8, 1), Status::ok) << "round " << round;
    t.checkpoint();
  }
  EXPECT_GE(t.store->stats().bases_written, 30u);
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

TEST(ExtentSpace, TheObjectLimitRefusesOnlyNewObjects) {
  ExtentBench t(8u << 20);
  std::uint32_t objects = 0;
  while (t.put(objects, 0, 0) == Status::ok) ++objects;
  EXPECT_GT(objects, 1000u);
  EXPECT_EQ(t.store->space_left(), 0u);
  EXPECT_EQ(t.verify_after_power_loss(), "");
  EXPECT_EQ(t.put(objects, 0, 0), Status::no_space);
  EXPECT_EQ(t.put(1, 0, 0), Status::ok);
  EXPECT_EQ(t.erase(0), Status::ok);
  t.drain();
  EXPECT_EQ(t.put(objects, 0, 0), Status::ok);
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

}  // namespace sd::extent_space_test
