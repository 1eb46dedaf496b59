// Each row of the damage table in docs/design/extent-store.md, and the read cache, which must not hide damage.
#include <gtest/gtest.h>

#include <set>

#include "core/store/testing/extent_bench.hpp"

namespace sd::extent_damage_test {

using testing::ExtentBench;

// The parameter selects blocks that cannot be read until they are written, instead of flipped bits.
class ExtentDamage : public ExtentBench, public ::testing::TestWithParam<bool> {
 protected:
  // With so little memory every object has a base, and none stays loaded.
  ExtentDamage() : ExtentBench(3u << 20, 1) {
    disk.inject = [this](const DiskOp& op) {
      const auto first = unreadable.lower_bound({op.file, op.offset}),
                 end = unreadable.lower_bound({op.file, op.offset + op.length});
      if (op.kind == DiskOp::Kind::write) unreadable.erase(first, end);
      if (op.kind != DiskOp::Kind::read) return Status::ok;
      last_read = op.offset;
      return first == end ? Status::ok : Status::io_error;
    };
    for (std::uint32_t i = 0; i < 4; ++i) put(i, 0, 20);
    drain();
  }
  void damage(FileId file, std::uint64_t offset) {
    if (GetParam())
      unreadable.insert({file, offset});
    else
      disk.flip_bit(file, offset + 20);
  }
  void damage_base(std::uint32_t object) {
    query(oid(object));
    damage(extents, last_read);
  }
  void damage_log(std::uint64_t copy, std::uint64_t position) {
    damage(extents, (copy * root().log_blocks + position % root().log_blocks) * block);
  }
  void expect_refusal(std::string_view reason) {
    crash(true);
    disk.misdirect = [](DiskOp&) { ADD_FAILURE() << "a store that does not open writes nothing"; };
    start();
    EXPECT_TRUE(store->failed());
    EXPECT_TRUE(noticed(reason)) << ::testing::PrintToString(notices);
  }

  std::set<std::pair<FileId, std::uint64_t>> unreadable;
  std::uint64_t last_read = 0;
};
INSTANTIATE_TEST_SUITE_P(, ExtentDamage, ::testing::Bool(),
                         [](const auto& each) { return each.param ? "unreadable" : "flipped"; });

TEST_P(ExtentDamage, ADataBlockIsRepairedInPlace) {
  const std::uint64_t offset = disk.find_block(extents, expected(1, 3));
  damage(extents, offset);
  EXPECT_EQ(read_chunk(oid(1), 0).damaged_blocks, 1u << 3);
  store->repair(now, ++ticket, oid(1), 3, expected(1, 3), fx);
  EXPECT_EQ(wait(ticket).status, Status::ok);
  drain();
  EXPECT_EQ(disk.find_block(extents, expected(1, 3)), offset);
  EXPECT_EQ(verify_after_power_loss(), "");
}

TEST_P(ExtentDamage, AnObjectWithoutItsBaseIsRecoveredAndItsOldBlocksAreFreed) {
  const std::uint64_t used = used_blocks();
  damage_base(1);
  EXPECT_EQ(query(oid(1)).info, (ObjectInfo{true, true, {}, {}, 0, false, true, false}));
  EXPECT_TRUE(noticed("has lost its metadata"));
  store->begin_sync(now, ++ticket, oid(1), fx);
  store->put_chunk(now, ++ticket, oid(1), 0, {1, 1}, 0xffff, contents(21, 16), fx);
  store->put_chunk(now, ++ticket, oid(1), 1, {1, 1}, 0x000f, contents(37, 4), fx);
  store->end_sync(now, ++ticket, oid(1), {1, 1}, {}, fx);
  EXPECT_EQ(wait(ticket).status, Status::ok);
  drain();
  EXPECT_EQ(used_blocks(), used);
  EXPECT_EQ(verify_after_power_loss(), "");
}

TEST_P(ExtentDamage, AnAuditSurvivesWritesAndACrashAtAnyStep) {
  for (std::uint32_t steps = 0; steps < 40; ++steps) {
    damage_base(1);
    erase(1);
    flush();
    for (std::uint32_t i = 0; i < steps; ++i) step();
    put(steps % 2 * 3, 0, 20);
    ASSERT_EQ(verify_after_power_loss(), "") << steps;
    put(1, 0, 20);
    drain();
    ASSERT_EQ(used_blocks(), 4 * 21u) << steps;
    ASSERT_FALSE(root().audit);
  }
}

TEST_P(ExtentDamage, AnAuditKeepsTheBlocksOfABaseThatIsUnreadableForAWhile) {
  damage_base(1);
  query(oid(2));
  unreadable.insert({extents, last_read});
  erase(1);
  for (int i = 0; i < 200; ++i) step();
  unreadable.clear();
  put(4, 0, 60);
  EXPECT_EQ(verify_after_power_loss(), "");
  drain();
  EXPECT_EQ(used_blocks(), 3 * 21 + 61u);
}

TEST_P(ExtentDamage, EitherSuperblockReplacesTheOther) {
  for (const std::uint32_t place : {0, 1, 1, 0}) {
    put(place, 0, 20);
    drain();
    for (const std::uint32_t each : {place, 1 - place}) {
      damage(journal, each * block);
      ASSERT_EQ(verify_after_power_loss(), "") << each;
    }
  }
}

// Replay has verified a direct write, and write-back has then changed one of its blocks in place.
TEST_P(ExtentDamage, EitherSuperblockKnowsWhatReplayHasVerified) {
  options().memory_bytes = 8u << 20;
  for (const std::uint32_t place : {0, 1, 1, 0}) {
    restart(false);
    put(0, 0, 20);
    put(0, 5, 1);
    restart(false);
    flush();
    while (store->stats().dirty_bytes > 0) step();
    damage(journal, place * block);
    restart(false);
    ASSERT_EQ(verify(), "") << place;
    drain();
  }
}

TEST_P(ExtentDamage, EitherCopyOfTheLogReplacesTheOther) {
  for (const std::uint64_t copy : {0, 1, 0, 1}) {
    damage_log(copy, root().log_tail);
    ASSERT_EQ(verify_after_power_loss(), "") << copy;
    drain();
  }
  EXPECT_TRUE(noticed("one copy of the metadata log"));
}

TEST_P(ExtentDamage, TheCopiesOfTheLogMayBeDamagedInDifferentBlocks) {
  options().memory_bytes = 8u << 20;
  restart(false);
  for (std::uint32_t i = 10; i < 500; ++i) put(i, 0, 0);
  drain();
  ASSERT_GT(root().log_head - root().log_tail, 3u);
  for (std::uint64_t at = root().log_tail; at < root().log_head; ++at) damage_log(at % 2, at);
  EXPECT_EQ(verify_after_power_loss(), "");
}

TEST_P(ExtentDamage, WithoutBothSuperblocksTheStoreDoesNotOpen) {
  for (const std::uint32_t place : {0, 1}) damage(journal, place * block);
  expect_refusal(GetParam() ? "cannot read the journal" : "both superblocks");
}

TEST_P(ExtentDamage, WithoutBothCopiesOfALogBlockTheStoreDoesNotOpen) {
  for (const std::uint64_t copy : {0, 1}) damage_log(copy, root().log_head - 1);
  expect_refusal("metadata log");
}

// The record of an unflushed direct write has survived a power loss, but its data have not.
TEST(ExtentOpening, ReadErrorsDoNotMakeReplayAcceptAWriteWithoutItsData) {
  for (const bool bad_block : {false, true}) {
    ExtentBench b(3u << 20);
    b.put(0, 0, 20);
    b.drain();
    const std::string flushed = b.text(b.read(b.oid(0), 0, 20 * b.block));
    std::optional<std::uint64_t> lost_at;
    b.disk.misdirect = [&](DiskOp& op) {
      if (op.file != b.extents || op.length != 20 * b.block) return;
      lost_at = op.offset;
      op.slices.clear();
    };
    b.put(0, 0, 20);
    while (b.disk.in_flight() > 0) b.step();
    ASSERT_TRUE(lost_at);
    unsigned errors = 0;
    b.disk.inject = [&](const DiskOp& op) {
      const bool fails = op.kind == DiskOp::Kind::read && op.file == b.extents && op.offset == *lost_at;
      return fails && (++errors == 1 || bad_block) ? Status::io_error : Status::ok;
    };
    b.restart(false);
    EXPECT_GT(errors, 0u);
    EXPECT_TRUE(b.text(b.read(b.oid(0), 0, 20 * b.block)) == flushed) << bad_block;
  }
}

TEST(ExtentOpening, AZeroedJournalIsNotTakenForANewDrive) {
  ExtentBench t;
  t.put(0, 0, 1);
  t.drain();
  std::fill_n(t.disk.contents(t.journal)->begin(), journal::area_offset, std::byte{});
  t.restart(false);
  EXPECT_TRUE(t.store->failed() && t.noticed("both superblocks"));
}

TEST(ExtentOpening, ASmallerDriveAndTheOtherKindOfStoreAreRefused) {
  ExtentBench t(4u << 20);
  t.put(0, 0, 1);
  for (const std::uint64_t bytes : {3u << 20, 0u, 4u << 20}) {
    t.options().extent_bytes = bytes;
    t.restart(false);
    EXPECT_EQ(t.store->failed(), bytes != 4u << 20);
  }
  EXPECT_EQ(t.verify(), "");
  t.options().journal_bytes /= 2;
  t.restart(false);
  EXPECT_TRUE(t.store->failed());
}

TEST(ExtentOpening, CreationSurvivesAPowerLossAtAnyStep) {
  for (std::uint64_t steps = 0; steps < 20; ++steps) {
    ExtentBench t;
    t.crash(true);
    t.disk.lose(0);
    t.disk.create({t.options().journal_bytes, t.options().extent_bytes});
    t.start(steps);
    t.restart(true);
    EXPECT_EQ(t.put(0, 0, 20), Status::ok) << steps;
    EXPECT_EQ(t.verify_after_power_loss(), "") << steps;
  }
}

TEST(ExtentCache, ServesRepeatedReadsButNotTheScrub) {
  ExtentBench t;
  t.put(0, 0, 4);
  t.drain();
  EXPECT_EQ(t.verify(), "");
  t.rot(t.oid(0), t.expected(0, 2));
  EXPECT_EQ(t.verify(), "");
  EXPECT_GE(t.store->stats().cached_reads, 4u);
  EXPECT_EQ(t.read_chunk(t.oid(0), 0).damaged_blocks, 1u << 2);
}

TEST(ExtentCache, FollowsOverwritesAndReusedBlocks) {
  ExtentBench t;
  for (std::uint32_t i = 0; i < 30; ++i) {
    if (i % 5 == 0) t.erase(i % 2);
    t.put(i % 2, 0, i % 3 == 0 ? 16 : 5);
    t.drain();
    ASSERT_EQ(t.verify(), "") << i;
  }
  EXPECT_GT(t.store->stats().cached_reads, 100u);
}

}  // namespace sd::extent_damage_test
