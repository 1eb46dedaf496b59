// What the extent store costs with its default options: drive bytes, operations, syncs and memory. Each test prints
// its figures.
#include <gtest/gtest.h>
#include <malloc.h>

#include <iostream>

#include "core/base/random.hpp"
#include "core/store/store_invariants.hpp"
#include "core/store/testing/counting_bench.hpp"

namespace sd::extent_counts_test {

using testing::CountingBench;
constexpr std::uint32_t block = limits::block_size, mb = 1u << 20;
constexpr std::uint64_t gb = 1u << 30, tb = gb << 10, objects_per_gb = gb / limits::object_size;

StoreOptions drive_of(std::uint64_t bytes) {
  StoreOptions options;
  options.extent_bytes = bytes;
  options.preallocate_journal = false;
  return options;
}

Oid oid(std::uint64_t i) { return Oid::data(1, static_cast<std::uint32_t>(i)); }

double figure(std::string_view name, std::uint64_t amount, std::uint64_t per) {
  const double value = static_cast<double>(amount) / static_cast<double>(per);
  std::cout << name << ": " << value << "\n";
  return value;
}

void fill(CountingBench& t, std::uint64_t first, std::uint64_t end, std::uint32_t bytes = limits::object_size) {
  for (std::uint64_t i = first; i < end; ++i) {
    t.write(oid(i), 0, bytes);
    t.run(milliseconds(4));
  }
  t.checkpoint();
  t.counts = {};
}

// 10,000 writes a second, in journal batches of 1 to `largest_batch`, with a flush after every 32.
void write_randomly(CountingBench& t, std::uint64_t objects, std::uint64_t writes, std::uint64_t largest_batch) {
  Random random(t.store().stats().records);
  for (std::uint64_t i = 1, left = 0; i <= writes; ++i) {
    if (left == 0) left = 1 + random.below(largest_batch);
    const std::uint64_t at = random.below(objects * limits::blocks_per_object);
    t.write(oid(at / limits::blocks_per_object), at % limits::blocks_per_object * block, block);
    if (--left == 0) t.run();
    if (i % 32 != 0) continue;
    t.run(microseconds(3200));
    t.flush();
  }
}

// The journal takes hundreds of blocks in one drive request, and write-back only one.
TEST(ExtentCounts, WritersThatOutrunWriteBackNeverStall) {
  constexpr std::uint64_t objects = objects_per_gb, writes = 100'000, depth = 256;
  for (const bool thin : {false, true})
    for (const std::uint64_t journal_mb : {32u, 256u}) {
      StoreOptions options = drive_of(4 * gb);
      options.journal_bytes = journal_mb * mb;
      CountingBench t(options);
      fill(t, 0, objects, thin ? block : limits::object_size);
      Random random(1);
      std::uint64_t steps = 0, silent = 0, longest = 0;
      for (std::uint64_t sent = 0, done = 0; done < writes && silent < writes; ++steps) {
        for (; sent < done + depth; ++sent) {
          const std::uint64_t at = random.below(objects * limits::blocks_per_object);
          t.write(oid(at / limits::blocks_per_object), at % limits::blocks_per_object * block, block);
        }
        const std::size_t replies = t.step();
        done += replies;
        longest = std::max(longest, silent = replies > 0 ? 0 : silent + 1);
      }
      EXPECT_LE(figure("longest pause, in round trips to the drive", longest, 1), 8);
      EXPECT_GE(figure("writes per round trip", writes, steps), 0.9 * options.max_apply_ops);
    }
}

// Strips are those of 1 MB writes to a 4+2 and to an 8+3 VDI.
TEST(ExtentCounts, LargeOverwritesAreWrittenOnce) {
  constexpr std::uint64_t writes = 3000;
  for (const std::uint32_t size : {mb, mb / 4, mb / 8}) {
    CountingBench t(drive_of(2 * gb));
    fill(t, 0, objects_per_gb, 4 * size);
    Random random(1);
    for (std::uint64_t i = 0; i < writes; ++i) {
      const std::uint64_t at = random.below(4 * objects_per_gb);
      size == mb ? t.write(oid(at / 4), at % 4 * size, size) : t.prepare(oid(at / 4), at % 4 * size, size);
      t.run(milliseconds(5));
      t.flush();
      if (size != mb) t.settle(oid(at / 4));
      t.run();
    }
    t.checkpoint();
    EXPECT_LE(figure("drive bytes per byte", t.counts.written_bytes, writes * size), 1.15) << size;
    EXPECT_LE(figure("drive reads and writes per write", t.counts.reads + t.counts.writes, writes),
              size == mb ? 3.5 : 4.5);
  }
}

void expect_cheap_small_writes(CountingBench& t, std::uint64_t objects, std::uint64_t writes) {
  t.checkpoint();
  t.counts = {};
  const StoreStats before = t.store().stats();
  write_randomly(t, objects, writes, 7);
  t.checkpoint();
  const StoreStats after = t.store().stats();
  figure("writes per batch", writes, after.batches - before.batches);
  EXPECT_GT(figure("bases per write", after.bases_written - before.bases_written, writes), 0.002) << "steady state";
  EXPECT_LE(figure("drive bytes per byte", t.counts.written_bytes, writes * block), 3);
  EXPECT_LE(figure("drive writes per write", t.counts.writes, writes), 1.7);
  EXPECT_LE(figure("drive reads per write", t.counts.reads, writes), 1);
  EXPECT_LE(figure("syncs per flush", t.counts.syncs, writes / 32), 1.1);
  EXPECT_EQ(check_space(t.store()), "");
}

TEST(ExtentCounts, SmallWritesOver1GB) {
  CountingBench t(drive_of(2 * gb));
  fill(t, 0, objects_per_gb);
  write_randomly(t, objects_per_gb, 30'000, 32);
  expect_cheap_small_writes(t, objects_per_gb, 60'000);
}

// In the steady state the objects have all amounts of deltas up to 2 KB. One large write each gets there much sooner
// than a million small ones.
TEST(ExtentCounts, SmallWritesOver100GB) {
  constexpr std::uint64_t objects = 100 * objects_per_gb;
  CountingBench t(drive_of(128 * gb));
  fill(t, 0, objects);
  for (std::uint64_t i = 0; i < objects; ++i) {
    t.write(oid(i), 0, i % 500 * block);
    t.run();
  }
  expect_cheap_small_writes(t, objects, 64'000);

  write_randomly(t, objects, 1600, 7);
  t.counts = {};
  t.start();
  EXPECT_LE(figure("MB read at start-up", t.counts.read_bytes, mb), 256);
  EXPECT_EQ(check_space(t.store()), "");
}

TEST(ExtentCounts, SmallWritesOverAThin100GBTakeTheirOwnSize) {
  constexpr std::uint64_t writes = 100'000;
  CountingBench t(drive_of(128 * gb));
  write_randomly(t, 100 * objects_per_gb, writes, 7);
  t.checkpoint();
  const StoreStats stats = t.store().stats();
  EXPECT_LE(figure("drive bytes per byte", t.counts.written_bytes, writes * block), 3);
  EXPECT_LE(stats.total_bytes - stats.free_bytes, (writes + stats.objects) * block) << "and a block per object";
}

TEST(ExtentCounts, TheSyncsOfACheckpointDoNotDependOnItsObjects) {
  for (const std::uint32_t size : {block, 16 * block})
    for (const std::uint64_t objects : {1, 1000}) {
      CountingBench t(drive_of(gb));
      t.counts = {};
      for (std::uint64_t i = 0; i < objects; ++i) t.write(oid(i), 0, size);
      t.checkpoint();
      EXPECT_EQ(t.store().stats().checkpoints, 1u);
      EXPECT_EQ(t.counts.syncs, size == block ? 4u : 5u) << objects;
    }
}

// What stopping the store frees. Zero with a sanitizer's allocator.
std::uint64_t stop_and_measure_heap(CountingBench& t) {
  const auto heap = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; };
  const std::uint64_t before = heap();
  t.stop();
  return before - heap();
}

// Two stores at 1/32 of the default memory, with all caches full. Their difference is what grows with the data, and the
// rest grows with the option. Each object lacks a block, so that no part of the bitmap is elided.
TEST(ExtentCounts, MemoryAndStartUpReadsPerStoredTB) {
  constexpr std::uint64_t scale = 32, step_gb = 8;
  std::uint64_t heap[2]{}, read[2]{};
  for (const std::uint64_t i : {0, 1}) {
    const std::uint64_t objects = (i + 1) * step_gb * objects_per_gb;
    StoreOptions options = drive_of(objects * limits::object_size * 9 / 8);
    options.memory_bytes /= scale;
    CountingBench t(options);
    fill(t, 0, objects, limits::object_size - block);
    t.start();
    read[i] = t.counts.read_bytes;
    write_randomly(t, objects, 40'000, 32);
    t.checkpoint();
    for (std::uint64_t k = 0; k < objects; ++k) {
      t.read(oid(k), 0, 4 * block);
      t.run();
    }
    heap[i] = stop_and_measure_heap(t);
  }
  EXPECT_LE(figure("MB read at start-up per TB", (read[1] - read[0]) * (1024 / step_gb), mb), 64);
  if (heap[0] == 0) GTEST_SKIP() << "the allocator has no statistics";
  const std::uint64_t growth = heap[1] - heap[0];
  const double per_tb = figure("MB of heap per TB", growth * (1024 / step_gb), mb);
  const double fixed = figure("MB of heap for caches", (heap[0] - growth) * scale, mb);
  EXPECT_LE(fixed + per_tb, 300);
}

TEST(ExtentCounts, A30TBDriveCostsLittleUntilItIsUsed) {
  CountingBench t(drive_of(30 * tb));
  EXPECT_LE(t.counts.written_bytes, mb);
  EXPECT_GE(t.store().stats().free_bytes, 30 * tb / 100 * 99);
  fill(t, 0, 40);
  write_randomly(t, 80, 1024, 7);
  const std::uint64_t free_bytes = t.store().stats().free_bytes;
  t.start();
  EXPECT_LE(figure("MB read at start-up", t.counts.read_bytes, mb), 40);
  EXPECT_EQ(t.store().stats().free_bytes, free_bytes);
  t.checkpoint();
  EXPECT_EQ(check_space(t.store()), "");
  EXPECT_LE(figure("MB of heap", stop_and_measure_heap(t), mb), 16);
}

}  // namespace sd::extent_counts_test
