// An extent store whose file has become larger.
#include "core/store/extent/extent_growth.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/store/testing/extent_bench.hpp"

namespace sd::extent_growth_test {

using store_detail::extent_geometry;
using store_detail::grown_geometry;
using testing::ExtentBench;
constexpr std::uint64_t block = limits::block_size, mb = 1u << 20, gb = mb << 10;

// The store is stopped afterwards.
void enlarge(ExtentBench& t, std::uint64_t bytes, bool may_move_log) {
  t.flush();
  t.crash(true);
  t.disk.enlarge(t.extents, bytes);
  t.options().extent_bytes = bytes;
  t.options().may_move_log = may_move_log;
}

// Leaves checkpointed objects, and direct, small and pending writes in the journal.
void use(ExtentBench& t, std::uint32_t first) {
  for (std::uint32_t i = 0; i < 6; ++i) t.put(first + i, i, 20);
  t.checkpoint();
  t.put(first, 8, 20);
  t.put(first + 1, 100, 2);
  t.put(first + 2, 0, 16, true);
}

// Returns the bytes that it took.
std::uint64_t fill(ExtentBench& t, std::uint32_t first) {
  std::uint32_t objects = 0;
  while (t.put(first + objects, 0, 32) == Status::ok) ++objects;
  return objects * 32 * block;
}

TEST(ExtentGrowth, TheNewSpaceTakesData) {
  for (const bool may_move_log : {false, true}) {
    ExtentBench t;
    std::uint64_t stored = fill(t, 0);
    for (const std::uint32_t size : {4, 24, 28}) {
      enlarge(t, size * mb, may_move_log);
      t.start();
      EXPECT_EQ(t.root().log_is_moved(), may_move_log && size > 4);
      EXPECT_GE(t.store->stats().total_bytes, size * mb * 8 / 10);
      EXPECT_GE(stored += fill(t, 1000 * size), size * mb * 3 / 4);
      ASSERT_EQ(t.verify_after_power_loss(), "") << size;
    }
    EXPECT_FALSE(t.noticed("unused"));
  }
}

TEST(ExtentGrowth, AStoreThatGrowsWhileItIsCreatedOpensAfterACrash) {
  expect_only_bug_breaks(SimBug::extent_log_before_super, [] {
    for (unsigned steps = 0; steps < 16; ++steps) {
      ExtentBench t;
      t.crash(false);
      for (const FileId file : {FileId{FileKind::journal}, t.extents})
        std::ranges::fill(*t.disk.contents(file), std::byte{});
      t.start(3);
      t.disk.enlarge(t.extents, t.options().extent_bytes = 24 * mb);
      t.store->grow(24 * mb, t.options().may_move_log = true);
      for (unsigned i = 0; i < steps && t.disk.in_flight() > 0; ++i) t.step();
      t.restart(false);
      if (!t.store->ready()) return false;
    }
    return true;
  });
}

TEST(ExtentGrowth, AMovedLogHoldsAsManyObjectsAsThatOfANewStore) {
  const auto create_all = [](ExtentBench& t) {
    std::uint32_t objects = 0;
    while (t.put(objects, 0, 0) == Status::ok) ++objects;
    return objects;
  };
  ExtentBench grown(8 * mb), made(24 * mb);
  const std::uint32_t before = create_all(grown);
  enlarge(grown, 24 * mb, true);
  grown.start();
  const std::uint32_t after = create_all(grown);
  EXPECT_GT(after, before * 3 / 2);
  EXPECT_EQ(after, create_all(made));
  EXPECT_EQ(grown.verify_after_power_loss(), "");
}

// The limits are those that release 0.2.0 checks.
TEST(ExtentGrowth, BelowLevel5TheLogStaysAndLimitsTheSize) {
  for (const std::uint64_t from : {128 * mb, 8 * gb, 4096 * gb})
    for (const std::uint64_t factor : {1, 2, 3, 100}) {
      const journal::ExtentRoot before = extent_geometry(from), root = grown_geometry(before, factor * from, false);
      EXPECT_FALSE(root.log_is_moved());
      EXPECT_EQ(root.log_blocks, before.log_blocks);
      EXPECT_EQ(root.data_blocks, std::min(512 * root.log_blocks, factor * from / block - 2 * root.log_blocks));
      EXPECT_GE(root.data_blocks, std::min<std::uint64_t>(factor, 2) * before.data_blocks);
      const journal::ExtentRoot later = grown_geometry(root, factor * from, true);
      EXPECT_GE(later.end_block(), factor * from / block * 96 / 100) << "at level 5 it takes the rest";
    }
}

TEST(ExtentGrowth, AMovedLogWaitsForSpaceBehindItAndASmallerFileIsRefused) {
  ExtentBench t;
  use(t, 0);
  enlarge(t, 40 * mb, true);
  t.start();
  const std::uint64_t end = t.root().end_block();
  enlarge(t, 41 * mb, true);
  t.start();
  EXPECT_EQ(t.root().end_block(), end);
  EXPECT_TRUE(t.noticed("leaves 1 MiB unused"));
  EXPECT_EQ(t.verify(), "");
  t.options().extent_bytes = 39 * mb;
  t.restart(false);
  EXPECT_TRUE(t.store->failed() && t.noticed("does not match the size"));
}

TEST(ExtentGrowth, AStoreThatGrewEmptyIsNotTakenForANewOne) {
  ExtentBench t;
  enlarge(t, 24 * mb, true);
  t.start();
  use(t, 0);
  std::fill_n(t.disk.contents(t.journal)->begin(), journal::area_offset, std::byte{});
  t.restart(false);
  EXPECT_TRUE(t.store->failed() && t.noticed("both superblocks"));
}

// Interrupts each growth after every number of drive operations. Returns the first loss.
std::string grow_with_crashes(bool may_move_log, bool power) {
  bool interrupted = true;
  for (std::uint64_t steps = 0; steps < 1000; ++steps) {
    if (!std::exchange(interrupted, false)) return "";
    ExtentBench t;
    for (const std::uint32_t size : {24, 27}) {
      use(t, 10 * size);
      enlarge(t, size * mb, may_move_log);
      t.start(steps);
      interrupted = interrupted || !t.store->ready();
      t.restart(power);
      if (std::string error = t.verify(); !error.empty()) return error + ", after step " + std::to_string(steps);
      if (t.root().end_block() * block < size * mb - mb) return "it has not grown";
      if (t.root().log_is_moved() != may_move_log) return "its log is in the wrong place";
    }
    use(t, 0);
    if (std::string error = t.verify_after_power_loss(); !error.empty()) return error;
  }
  return "it does not open";
}

TEST(ExtentGrowth, ACrashAtAnyStepLosesNothing) {
  for (const bool may_move_log : {false, true})
    for (const bool power : {false, true}) EXPECT_EQ(grow_with_crashes(may_move_log, power), "");
}

void enlarge_running(ExtentBench& t, std::uint64_t bytes, bool may_move_log) {
  t.disk.enlarge(t.extents, bytes);
  t.options().extent_bytes = bytes;
  t.options().may_move_log = may_move_log;
  t.store->grow(bytes, may_move_log);
  t.store->tick(t.now, t.fx);
  t.collect();
}

// A full store grows twice, and writes go on meanwhile. Interrupts each growth after every number of attempts.
std::string grow_while_running(bool may_move_log) {
  for (std::uint32_t attempts = 0; attempts < 24; ++attempts) {
    ExtentBench t;
    std::uint32_t object = 0;
    while (t.put(object, 0, 20) == Status::ok) ++object;
    for (const std::uint32_t size : {24, 27}) {
      enlarge_running(t, size * mb, may_move_log);
      for (std::uint32_t i = 0; i < attempts; ++i) {
        t.put(++object, 0, 20);
        if (t.disk.in_flight() > 0) t.step();
      }
      if (attempts % 2 == 1 && size == 24) continue;
      if (std::string error = t.verify_after_power_loss(); !error.empty()) return error;
    }
  }
  return "";
}

TEST(ExtentGrowth, ARunningStoreGrowsWithoutLoss) {
  for (const bool may_move_log : {false, true}) EXPECT_EQ(grow_while_running(may_move_log), "");
}

TEST(ExtentGrowth, AFullStoreTakesWritesAgainWithoutARestart) {
  ExtentBench t;
  std::uint32_t object = 0;
  while (t.put(object, 0, 20) == Status::ok) ++object;
  enlarge_running(t, 24 * mb, false);
  t.drain();
  EXPECT_FALSE(t.root().log_is_moved());
  EXPECT_EQ(t.put(object, 0, 20), Status::ok);
  enlarge_running(t, 48 * mb, true);
  t.drain();
  EXPECT_TRUE(t.root().log_is_moved());
  for (std::uint32_t i = 0; i < 400; ++i) ASSERT_EQ(t.put(++object, 0, 20), Status::ok);
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

// The other one must not name the old log, whose blocks hold data by now.
TEST(ExtentGrowth, EitherSuperblockOpensTheGrownStore) {
  for (const std::uint64_t place : {0, 1}) {
    ExtentBench t;
    for (const std::uint32_t size : {24, 27}) {
      use(t, 10 * size);
      enlarge(t, size * mb, true);
      t.start();
    }
    t.crash(true);
    t.disk.flip_bit(t.journal, place * journal::super_bytes + 20);
    EXPECT_GE(t.root().end_block() * block, 26 * mb);
    t.start();
    EXPECT_EQ(t.verify(), "");
  }
}

#ifdef SD_SIM_BUGS
TEST(ExtentGrowth, SpaceThatIsUsedTooEarlyIsFound) {
  planted_bug = SimBug::extent_grows_early;
  const std::string error = grow_while_running(true);
  planted_bug = SimBug::count;
  EXPECT_NE(error, "");
}

TEST(ExtentGrowth, ALogThatMovesWithoutASyncIsFound) {
  ExtentBench t;
  use(t, 0);
  enlarge(t, 24 * mb, true);
  planted_bug = SimBug::extent_unsynced_log;
  t.start();
  planted_bug = SimBug::count;
  t.restart(true);
  EXPECT_NE(t.verify(), "");
}
#endif

}  // namespace sd::extent_growth_test
