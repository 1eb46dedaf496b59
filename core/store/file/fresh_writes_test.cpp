// Large writes to what was never written go to the disk once, and keep every promise of the store.
#include "core/store/file/fresh_writes.hpp"

#include <gtest/gtest.h>

#include <ranges>

#include "core/base/planted_bug_test.hpp"
#include "core/store/testing/both_stores.hpp"

namespace sd {
namespace fresh_writes_test {

using testing::StoreBench;
constexpr std::uint32_t block = limits::block_size;
constexpr std::uint32_t large = 256u << 10;

class FreshWrites : public testing::BothStores {
 protected:
  static StoreOptions options(std::uint64_t extent_bytes = 4u << 20) {
    StoreOptions o;
    o.journal_bytes = on_extents() ? 2u << 20 : 16u << 20;
    o.preallocate_journal = false;
    return with_layout(o, extent_bytes);
  }
  FreshWrites() {
    t.disk.inject = [this](const DiskOp& op) {
      if (op.kind == DiskOp::Kind::write) written += op.length;
      return Status::ok;
    };
  }
  // A file store journals its first write, which announces the files of the next objects.
  static std::uint64_t first_placed() { return on_extents() ? 1 : 0; }
  static Oid object(std::uint32_t i) { return Oid::data(3, i); }
  // Writes an object from its beginning, in order; the first version is {1, 1}.
  void fill(std::uint32_t i, std::uint32_t pieces) {
    for (std::uint32_t p = 0; p < pieces; ++p)
      ASSERT_EQ(t.write(object(i), {1, p + 1}, p == 0 ? Version{} : Version{1, p}, p * large, piece(i, p)).status,
                Status::ok);
  }
  Slice piece(std::uint32_t i, std::uint32_t p) { return t.pattern(large, i * 100 + p); }
  bool holds(std::uint32_t i, std::uint32_t p) {
    return StoreBench::text(t.read(object(i), p * large, large)) == piece(i, p).text();
  }

  StoreBench t{options(12u << 20)};
  std::uint64_t written = 0;
};
SD_TEST_BOTH_STORES(FreshWrites);

using FreshFiles = FreshWrites;
SD_TEST_FILE_STORE(FreshFiles);

TEST_P(FreshWrites, WhoWritesADiskInOrderWritesEveryByteOnce) {
  fill(0, 1);  // nothing was said of new objects yet
  t.flush();
  written = 0;
  for (std::uint32_t i = 1; i <= 8; ++i) fill(i, 4);
  t.flush();
  t.checkpoint();
  EXPECT_EQ(t.store->stats().placed_writes, 32 + first_placed());
  EXPECT_LT(written, 8 * 4 * large * 108 / 100) << "the data, and little besides";
  t.restart(true);
  for (std::uint32_t i = 0; i <= 8; ++i) EXPECT_TRUE(holds(i, 0));
}

// The checkpoint's own sync appends a batch that changes no object.
TEST_P(FreshWrites, TheJournalEmptiesIfACheckpointBeginsBeforeTheirSync) {
  fill(0, 1);
  t.flush();
  fill(1, 2);
  t.checkpoint();
  t.drain();
  EXPECT_EQ(t.store->stats().journal_used, 0u);
}

TEST_P(FreshFiles, PassThePageCacheOnlyWhileOthersWait) {
  constexpr std::uint32_t size = 1u << 20;
  fill(0, 1);
  t.flush();
  // So many writes at once, of a new object. What of them goes past the cache.
  auto uncached = [&, i = 0u](std::uint32_t writes, std::uint32_t length, bool marked) mutable {
    ++i;
    for (std::uint32_t p = 0; p < writes; ++p)
      t.store->write(t.now, ++t.ticket, object(i), {1, p + 1}, p == 0 ? Version{} : Version{1, p}, p * length,
                     t.pattern(length, p), t.fx, {}, marked);
    EXPECT_EQ(t.wait(t.ticket).status, Status::ok);
    return std::exchange(t.uncached_bytes, 0);
  };
  EXPECT_EQ(uncached(1, size, true), 0u);
  EXPECT_EQ(uncached(4, size, false), 0u);
  EXPECT_EQ(uncached(4, size - block, true), 0u);
  EXPECT_EQ(uncached(4, size, true), 2 * size) << "the first is alone when it begins, and so is the last";
}

TEST_P(FreshWrites, WhatWasFlushedOutlivesAPowerFailure) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    StoreBench s(options(), seed);
    const Slice data = s.pattern(large, seed);
    s.write(object(0), {1, 1}, {}, 0, data);
    s.flush();
    s.write(object(1), {1, 1}, {}, 0, data);
    EXPECT_EQ(s.store->stats().placed_writes, 1 + first_placed());
    s.flush();
    s.restart(true);
    EXPECT_EQ(StoreBench::text(s.read(object(1), 0, large)), data.text());
    EXPECT_TRUE(s.notices.empty());
  }
}

TEST_P(FreshWrites, WhatWasNotFlushedIsThereWholeOrNotAtAll) {
  int there = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    StoreBench s(options(), seed);
    const Slice data = s.pattern(large, seed);
    s.write(object(0), {1, 1}, {}, 0, data);
    s.flush();
    s.write(object(1), {1, 1}, {}, 0, data);
    s.restart(true);
    EXPECT_TRUE(s.notices.empty()) << s.notices.front();
    if (!s.query(object(1)).info.exists) continue;
    ++there;
    EXPECT_EQ(StoreBench::text(s.read(object(1), 0, large)), data.text());
  }
  EXPECT_LT(there, 60);
}

TEST_P(FreshWrites, AnAcknowledgedWriteOutlivesTheProcess) {
  fill(0, 1);
  t.flush();
  fill(1, 4);
  t.restart(false);
  for (std::uint32_t p = 0; p < 4; ++p) EXPECT_TRUE(holds(1, p));
  // And what replay has seen is durable afterwards, also when it was changed since.
  const Slice change = t.pattern(block, 7);
  t.write(object(1), {1, 5}, {1, 4}, 0, change);
  t.flush();
  t.drain();
  t.restart(true);
  EXPECT_EQ(StoreBench::text(t.read(object(1), 0, block)), change.text());
  EXPECT_TRUE(holds(1, 3));
}

TEST_P(FreshWrites, ASlowReplayEnds) {
  for (Time latency = milliseconds(20); latency <= milliseconds(400); latency += milliseconds(20)) {
    StoreBench s(options());
    const Slice data = s.pattern(large, 1);
    for (std::uint32_t i = 0; i < 4; ++i) s.write(object(i), {1, 1}, {}, 0, data);
    s.checkpoint();
    s.write(object(0), {1, 2}, {1, 1}, 0, data);
    for (std::uint32_t i = 1; i < 4; ++i) s.write(object(i), {1, 2}, {1, 1}, large, data);
    s.opening_latency = latency;
    s.restart(false);
    EXPECT_EQ(StoreBench::text(s.read(object(3), large, large)), data.text());
  }
}

TEST_P(FreshWrites, ReplayEndsAtABatchThatLostOnlyOneOfItsWrites) {
  for (const std::uint32_t lost : {1u, 2u}) {
    StoreBench s(options());
    const Slice data = s.pattern(large, 1);
    s.write(object(0), {1, 1}, {}, 0, data);
    s.flush();
    for (const std::uint32_t i : {1u, 2u})
      s.store->write(s.now, ++s.ticket, object(i), {1, 1}, {}, 0, s.pattern(large, 1 + i), s.fx);
    for (s.collect(); s.disk.in_flight() > 0; s.collect()) s.store->on_disk(s.now, s.disk.complete_any(), s.fx);
    s.wait(s.ticket);
    ASSERT_EQ(s.store->stats().placed_writes, 2 + first_placed());
    s.crash(false);
    s.rot(object(lost), s.pattern(large, 1 + lost));
    s.start();
    EXPECT_EQ(StoreBench::text(s.read(object(0), 0, large)), data.text());
    for (const std::uint32_t i : {1u, 2u}) EXPECT_FALSE(s.query(object(i)).info.exists);
  }
}

TEST_P(FreshFiles, WhatWasWrittenBeforeGoesThroughTheJournal) {
  fill(0, 1);
  t.flush();
  fill(1, 2);
  const auto placed = t.store->stats().placed_writes;
  t.write(object(1), {1, 3}, {1, 2}, 0, piece(1, 3));
  EXPECT_EQ(t.store->stats().placed_writes, placed);
  EXPECT_EQ(StoreBench::text(t.read(object(1), 0, large)), piece(1, 3).text());
}

TEST_P(FreshWrites, SmallWritesElsewhereInTheObjectAreNotInTheWay) {
  fill(0, 1);
  t.flush();
  const auto before = t.store->stats().placed_writes;
  t.write(object(1), {1, 1}, {}, 3 * large, t.pattern(block, 1));
  for (std::uint32_t p = 0; p < 3; ++p) t.write(object(1), {1, p + 2}, {1, p + 1}, p * large, piece(1, p));
  EXPECT_EQ(t.store->stats().placed_writes, before + 3);
  t.restart(false);
  for (std::uint32_t p = 0; p < 3; ++p) EXPECT_TRUE(holds(1, p));
}

TEST_P(FreshFiles, WithoutSpaceNothingIsLeftOfANewObject) {
  fill(0, 1);
  t.flush();
  bool full = true;
  t.disk.inject = [&](const DiskOp& op) {
    return full && op.kind == DiskOp::Kind::write && op.file.kind == FileKind::object ? Status::no_space : Status::ok;
  };
  EXPECT_EQ(t.write(object(1), {1, 1}, {}, 0, piece(1, 0)).status, Status::no_space);
  full = false;
  t.drain();
  EXPECT_FALSE(t.query(object(1)).info.exists);
  EXPECT_FALSE(t.disk.exists({FileKind::object, 0, object(1).value}));
  t.restart(true);
  EXPECT_TRUE(t.notices.empty());
}

// The first replay overwrites a block that it has checked, so no later one can check that again.
TEST_P(FreshFiles, SurviveCrashesInTwoReplays) {
  const auto survives = [](std::uint64_t steps_of_second_replay) {
    StoreBench bench(options());
    const Slice small = bench.pattern(2 * block, 7);
    bench.write(object(0), {1, 1}, {}, 0, bench.pattern(large, 1));
    bench.checkpoint();
    bench.write(object(0), {1, 2}, {1, 1}, 0, small);
    bench.write(object(0), {1, 3}, {1, 2}, large, bench.pattern(large, 2));
    bench.write(object(0), {1, 4}, {1, 3}, large - block, small);
    EXPECT_EQ(bench.store->stats().placed_writes, 1U);
    bench.options().max_dirty_bytes = block;  // replay writes back after each batch
    bench.restart(false);
    bench.crash(false);
    bench.start(steps_of_second_replay);
    bench.restart(false);
    return StoreBench::text(bench.read(object(0), large - block, 2 * block)) == small.text();
  };
  expect_only_bug_breaks(SimBug::replay_forgets_checks,
                         [&] { return std::ranges::all_of(std::views::iota(0U, 30U), survives); });
}

// The batch that confirms a flushed write lies behind one that replay refuses and erases.
TEST_P(FreshWrites, DamageToFlushedDataIsReportedAfterAnInterruptedReplay) {
  for (std::uint64_t steps_of_first_replay = 0; steps_of_first_replay < 40; ++steps_of_first_replay) {
    StoreBench bench(options());
    bench.write(object(0), {1, 1}, {}, 0, bench.pattern(large, 1));
    bench.flush();
    const Slice flushed = bench.pattern(large, 2), torn = bench.pattern(large, 3);
    bench.write(object(1), {1, 1}, {}, 0, flushed);
    bench.store->flush(bench.now, ++bench.ticket, bench.fx);
    bench.store->write(bench.now, ++bench.ticket, object(2), {1, 1}, {}, 0, Slice(torn), bench.fx);
    bench.wait(bench.ticket - 1);
    bench.crash(false);
    bench.rot(object(1), flushed);
    bench.rot(object(2), torn);
    bench.start(steps_of_first_replay);
    bench.restart(false);
    EXPECT_FALSE(bench.query(object(2)).info.exists);
    ASSERT_EQ(bench.read(object(1), 0, block).status, Status::damaged) << steps_of_first_replay;
  }
}

}  // namespace fresh_writes_test
}  // namespace sd
