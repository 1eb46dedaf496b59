// The metadata log of an extent store over many checkpoints: sweeps, wrap-around and compaction.
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/store/testing/extent_bench.hpp"

namespace sd::extent_log_test {

using testing::ExtentBench;

// The state takes several log blocks, so a sweep takes several checkpoints.
constexpr std::uint32_t objects = 700;
void populate(ExtentBench& t) {
  for (std::uint32_t i = 0; i < objects; ++i) ASSERT_EQ(t.put(i, 0, i % 20 == 0 ? 1 : 0), Status::ok);
  t.drain();
}

TEST(ExtentLog, WrapsAroundWhileObjectsChangeOnBothSidesOfTheSweep) {
  ExtentBench t(4u << 20);
  populate(t);
  std::uint32_t partial_sweeps = 0;
  for (std::uint32_t round = 1; t.root().log_tail < 4 * t.root().log_blocks; ++round) {
    for (std::uint32_t i = 0; i < 6; ++i) {
      const auto object = static_cast<std::uint32_t>(t.random.below(objects / 10) * 10);
      ASSERT_EQ(i == 0 ? t.erase(object) : i == 1 ? t.trim(object, 0, 2) : t.put(object, i % 3, 1), Status::ok);
    }
    const std::uint64_t tail = t.root().log_tail;
    t.checkpoint();
    partial_sweeps += t.root().log_tail == tail;
    if (round % 11 != 0) continue;
    ASSERT_EQ(t.verify_after_power_loss(), "") << round;
  }
  EXPECT_GT(partial_sweeps, 20u);
}

TEST(ExtentLog, WritesTheWholeStateIfRestartsKeepInterruptingTheSweep) {
  ExtentBench t(4u << 20);
  populate(t);
  std::uint32_t whole_states = 0;
  for (std::uint32_t round = 0; round < 40; ++round) {
    const journal::ExtentRoot before = t.root();
    t.restart(true);
    t.put(round, 0, 1);
    t.checkpoint();
    whole_states += t.root().log_tail == before.log_head;
    ASSERT_LE(t.root().log_head - t.root().log_tail, before.log_blocks / 2);
  }
  EXPECT_GT(whole_states, 1u);
  EXPECT_LT(whole_states, 10u);
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

// The process ends at the failed sync, and the page cache keeps what never became durable.
TEST(ExtentLog, IsNotReadFromThePageCacheAfterASyncFailedDuringItsCreation) {
  expect_only_bug_breaks(SimBug::cached_new_extents, [] {
    ExtentBench t;
    t.crash(false);
    t.disk.lose(0);
    t.disk.durability = {};
    t.disk.create({t.options().journal_bytes, t.options().extent_bytes});
    bool written = false;
    t.disk.inject = [&](const DiskOp& op) {
      if (op.file != ExtentBench::extents) return Status::ok;
      written = written || op.kind == DiskOp::Kind::write;
      return written && op.kind == DiskOp::Kind::sync ? Status::io_error : Status::ok;
    };
    t.start();
    EXPECT_TRUE(t.store->failed());
    t.disk.inject = {};
    t.restart(false);
    return t.store->ready() && t.disk.durability.violation().empty();
  });
}

TEST(ExtentLog, TheDeltasOfOneObjectAreBounded) {
  ExtentBench t(4u << 20);
  for (std::uint32_t i = 0; i < 300; ++i) {
    t.put(0, i * 3, 1);
    t.checkpoint();
    ASSERT_LE(t.store->stats().delta_bytes, 4096u);
  }
  EXPECT_GT(t.store->stats().bases_written, 0u);
  EXPECT_LT(t.store->stats().bases_written, 10u);
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

TEST(ExtentLog, ColdObjectsAreCompactedToFitLessMemory) {
  ExtentBench t(4u << 20);
  for (std::uint32_t i = 0; i < 60; ++i) t.put(i, 0, 8);
  t.drain();
  const std::uint64_t before = t.store->stats().delta_bytes;
  t.options().memory_bytes = 2 * before;
  t.restart(true);
  t.drain();
  EXPECT_LE(t.store->stats().delta_bytes, before / 3);
  EXPECT_GT(t.store->stats().delta_bytes, 0u) << "no more than necessary";
  EXPECT_EQ(t.verify_after_power_loss(), "");
}

}  // namespace sd::extent_log_test
