// Updates that are prepared, and then settled or dropped: each rule once. The random test is store_crash_test.cpp.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "core/store/journal.hpp"
#include "core/store/object_meta.hpp"
#include "core/store/store_invariants.hpp"
#include "core/store/testing/both_stores.hpp"

namespace sd {
namespace store_pending_test {

using testing::StoreBench;
constexpr std::uint32_t block = limits::block_size;
const ObjectKey a{Oid::data(1, 1), 1}, b{Oid::data(1, 2), 3};

Version v(std::uint64_t sequence) { return {1, sequence}; }

std::string sum(std::string one, std::string_view other) {
  for (std::size_t i = 0; i < other.size(); ++i) one[i] = static_cast<char>(one[i] ^ other[i]);
  return one;
}

class StorePending : public testing::StoreBench, public testing::BothStores {
 protected:
  StorePending() : StoreBench(small_journal()) {}
  explicit StorePending(const StoreOptions& options) : StoreBench(options) {}

  StoreDone write(ObjectKey key, Version version, Version prev, std::uint32_t offset, Slice data) {
    store->write(now, ++ticket, key, version, prev, offset, std::move(data), fx);
    return wait(ticket);
  }
  StoreDone query(ObjectKey key) {
    store->query(now, ++ticket, key, fx);
    return wait(ticket);
  }
  std::string read(ObjectKey key, std::uint32_t offset, std::uint32_t length) {
    store->read(now, ++ticket, key, offset, length, fx);
    const StoreDone d = wait(ticket);
    return d.status == Status::ok ? text(d) : std::string(to_string(d.status));
  }
  // Without telling what there is: it is long.
  bool reads(ObjectKey key, std::uint32_t offset, std::string_view what) {
    return read(key, offset, static_cast<std::uint32_t>(what.size())) == what;
  }
  // The same of what is settled, as others copy it; in the first chunk.
  bool holds(ObjectKey key, std::uint32_t offset, std::string_view what) {
    store->read_chunk(now, ++ticket, key, 0, fx);
    const StoreDone d = wait(ticket);
    const std::string good = text(d);
    std::string all;
    for (std::uint32_t i = 0, at = 0; i < limits::blocks_per_chunk; ++i) {
      const bool allocated = (d.chunks >> i & 1) != 0;
      all += allocated ? good.substr(at, block) : std::string(block, '\0');
      at += allocated ? block : 0;
    }
    return all.substr(offset, what.size()) == what;
  }
  void cut_power() {
    flush();
    restart(true);
  }
  std::vector<Version> pending(ObjectKey key) {
    std::vector<Version> out;
    for (const auto& each : query(key).pending) out.push_back(each.version);
    return out;
  }
  std::string some(std::size_t size, std::uint64_t stamp) { return std::string(pattern(size, stamp).text()); }
};
SD_TEST_BOTH_STORES(StorePending);

using FileStorePending = StorePending;
SD_TEST_FILE_STORE(FileStorePending);

TEST_P(StorePending, WhatIsPreparedIsToldByQueryAndShownByReadsOnly) {
  write(a, v(1), {}, 0, pattern(2 * block, 1));
  store->chunks_since(now, ++ticket, a, v(1), fx);
  EXPECT_EQ(wait(ticket).chunks, 0u);
  const auto d = prepare(a, v(2), v(1), Prepare::put, block, pattern(2 * block, 2), {7, 8});
  EXPECT_EQ(d.status, Status::ok);
  EXPECT_EQ(d.info.version, v(1));
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(holds(a, 0, some(2 * block, 1) + std::string(block, '\0')));
    EXPECT_TRUE(reads(a, 0, some(block, 1) + some(2 * block, 2))) << "reads show what is pending";
    store->read_chunk(now, ++ticket, a, 0, fx);
    EXPECT_EQ(text(wait(ticket)), some(2 * block, 1));
    store->map(now, ++ticket, a, fx);
    EXPECT_EQ(wait(ticket).bitmap[0], 3u);
    store->chunks_since(now, ++ticket, a, v(1), fx);
    EXPECT_EQ(wait(ticket).chunks, 0u);
    const auto q = query(a);
    EXPECT_EQ(q.info, (ObjectInfo{true, false, v(1), {}, 2}));
    EXPECT_EQ(q.pending, (std::vector<PendingVersion>{{v(2), {7, 8}}}));
    EXPECT_TRUE(q.recent.last.empty()) << "whose write it is belongs to what is pending";
    if (i == 0) checkpoint();
    if (i == 1) restart(false);
  }
  const auto settled = settle(a, v(2));
  EXPECT_EQ(settled.status, Status::ok);
  EXPECT_EQ(settled.info, (ObjectInfo{true, false, v(2), {}, 3}));
  EXPECT_EQ(query(a).recent.last, (OriginQueue{{7, 8}}));
  EXPECT_TRUE(pending(a).empty());
  store->chunks_since(now, ++ticket, a, v(1), fx);
  EXPECT_EQ(wait(ticket).chunks, 1u);
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(reads(a, 0, some(block, 1) + some(2 * block, 2)));
    checkpoint();
  }
}

TEST_P(StorePending, AddGoesOnTopOfWhatTheStripHoldsPendingOrNot) {
  write(a, v(1), {}, 0, pattern(block, 1));
  const std::string first = some(block, 1) + std::string(2 * block, '\0');
  checkpoint();
  // From the middle of a block that is in the file to the middle of one that is nowhere.
  EXPECT_EQ(prepare(a, v(2), v(1), Prepare::add, 100, pattern(2 * block, 2)).status, Status::ok);
  const std::string second = sum(first, std::string(100, '\0') + some(2 * block, 2));
  EXPECT_EQ(prepare(a, v(3), v(2), Prepare::add, block + 9, pattern(block, 3)).status, Status::ok);
  const std::string third = sum(second, std::string(block + 9, '\0') + some(block, 3));
  EXPECT_TRUE(holds(a, 0, first));
  EXPECT_TRUE(reads(a, 0, third));
  settle(a, v(2));
  EXPECT_TRUE(holds(a, 0, second));
  restart(false);
  settle(a, v(3));
  EXPECT_TRUE(reads(a, 0, third));
}

TEST_P(StorePending, AddOfManyBlocksReadsTheFileInRuns) {
  write(a, v(1), {}, 0, pattern(16 * block, 1));
  checkpoint();
  store->prepare(now, ++ticket, a, v(2), v(1), Prepare::add, 0, 16 * block, pattern(16 * block, 2), fx);
  EXPECT_EQ(fx.disk.size(), 1u);
  EXPECT_EQ(wait(ticket).status, Status::ok);
  settle(a, v(2));
  EXPECT_TRUE(reads(a, 0, sum(some(16 * block, 1), some(16 * block, 2))));
}

TEST_P(StorePending, PartsOfBlocksAreMergedWithTheNewestView) {
  prepare(a, v(1), {}, Prepare::put, 0, pattern(block, 1));
  prepare(a, v(2), v(1), Prepare::put, 10, pattern(20, 2));
  prepare_zero(a, v(3), v(2), 20, block + 50);
  prepare(a, v(4), v(3), Prepare::put, block + 5, pattern(5, 4));
  EXPECT_FALSE(query(a).info.exists);
  std::string want = some(block, 1) + std::string(block, '\0');
  want.replace(10, 20, some(20, 2));
  settle(a, v(2));
  EXPECT_TRUE(holds(a, 0, want));
  std::fill(want.begin() + 20, want.begin() + block, '\0');
  settle(a, v(3));
  EXPECT_TRUE(holds(a, 0, want));
  EXPECT_EQ(query(a).info.allocated_blocks, 1u);
  want.replace(block + 5, 5, some(5, 4));
  settle(a, v(4));
  EXPECT_TRUE(holds(a, 0, want));
}

TEST_P(StorePending, WholeBlocksThatBecomeZerosGiveTheirSpaceBackOnceSettled) {
  write(a, v(1), {}, 0, pattern(3 * block, 1));
  checkpoint();
  prepare_zero(a, v(2), v(1), block / 2, 2 * block);
  EXPECT_EQ(query(a).info.allocated_blocks, 3u);
  cut_power();
  settle(a, v(2));
  EXPECT_EQ(query(a).info.allocated_blocks, 2u);
  std::string want = some(3 * block, 1);
  std::fill_n(want.begin() + block / 2, 2 * block, '\0');
  EXPECT_TRUE(reads(a, 0, want));
  EXPECT_EQ(prepare_zero(a, v(3), v(2), 9 * block + 1, block).status, Status::ok);
  EXPECT_EQ(settle(a, v(3)).info.allocated_blocks, 2u) << "where there is nothing, nothing is allocated";
}

TEST_P(StorePending, DroppingTheNewestRestoresWhatWasBefore) {
  write(a, v(1), {}, 0, pattern(block, 1));
  for (std::uint64_t i = 2; i <= 4; ++i) prepare(a, v(i), v(i - 1), Prepare::add, 0, pattern(block, i));
  EXPECT_EQ(settle(a, v(2), true).info.version, v(2));
  EXPECT_TRUE(pending(a).empty());
  restart(false);
  EXPECT_TRUE(pending(a).empty()) << "what was dropped stays so";
  EXPECT_TRUE(reads(a, 0, sum(some(block, 1), some(block, 2))));
  EXPECT_EQ(prepare(a, {2, 3}, v(2), Prepare::put, 0, pattern(block, 9)).status, Status::ok);
  EXPECT_EQ(settle(a, {1, 1}, true).info.version, v(2)) << "older than what is settled: all else is dropped";
  EXPECT_TRUE(pending(a).empty());
  EXPECT_EQ(store->stats().pending_updates, 0u);
  EXPECT_EQ(store->stats().pending_bytes, 0u);
  cut_power();
  EXPECT_TRUE(pending(a).empty());
  EXPECT_EQ(query(a).info.base, Version{});
}

TEST_P(StorePending, VersionsMustFollowEachOther) {
  EXPECT_EQ(prepare(a, v(2), v(1), Prepare::put, 0, pattern(block, 1)).status, Status::behind);
  EXPECT_FALSE(query(a).info.exists);
  EXPECT_TRUE(store->keys().empty());
  EXPECT_EQ(prepare(a, v(2), {}, Prepare::put, 0, pattern(block, 1)).status, Status::ok);
  EXPECT_EQ(prepare(a, v(6), v(2), Prepare::put, 0, pattern(block, 2)).status, Status::ok);
  EXPECT_EQ(prepare(a, v(2), {}, Prepare::add, 0, pattern(block, 3)).status, Status::ok) << "a duplicate";
  EXPECT_EQ(prepare(a, v(6), v(2), Prepare::add, 0, pattern(block, 3)).status, Status::ok) << "a duplicate";
  EXPECT_EQ(prepare(a, v(4), v(2), Prepare::put, 0, pattern(block, 3)).status, Status::behind) << "never heard of";
  EXPECT_EQ(prepare(a, v(1), {}, Prepare::put, 0, pattern(block, 3)).status, Status::behind) << "never heard of";
  EXPECT_EQ(prepare(a, v(7), v(2), Prepare::put, 0, pattern(block, 3)).status, Status::behind);
  EXPECT_EQ(write(a, v(7), v(6), 0, pattern(block, 3)).status, Status::behind) << "not before the others are settled";
  EXPECT_EQ(settle(a, v(4)).status, Status::behind);
  EXPECT_EQ(settle(a, v(7), true).status, Status::behind);
  EXPECT_EQ(pending(a), (std::vector<Version>{v(2), v(6)}));
  EXPECT_EQ(settle(a, v(6)).info.version, v(6));
  EXPECT_TRUE(reads(a, 0, some(block, 2)));
  EXPECT_EQ(settle(a, v(2)).info.version, v(6)) << "again";
  EXPECT_EQ(settle(a, v(6), true).info.version, v(6)) << "again";
  EXPECT_EQ(prepare(a, v(2), {}, Prepare::put, 0, pattern(block, 3)).status, Status::ok)
      << "older than what is settled";
  EXPECT_EQ(write(a, v(7), v(6), 0, pattern(block, 4)).status, Status::ok);
  EXPECT_EQ(settle(b, v(1)).status, Status::behind);
  EXPECT_EQ(settle(b, {}).status, Status::ok);
  EXPECT_EQ(store->keys(), std::vector<ObjectKey>{a});
}

TEST_P(StorePending, AVersionWithoutDataCanBePendingToo) {
  write(a, v(1), {}, 0, pattern(block, 1));
  EXPECT_EQ(prepare(a, {2, 1}, v(1), Prepare::put, 0, {}).status, Status::ok);
  EXPECT_EQ(prepare(a, {2, 2}, {2, 1}, Prepare::add, 0, {}).status, Status::ok);
  EXPECT_EQ(prepare_zero(a, {2, 3}, {2, 2}, 0, 0).status, Status::ok);
  checkpoint();
  cut_power();
  EXPECT_EQ(pending(a), (std::vector<Version>{{2, 1}, {2, 2}, {2, 3}}));
  settle(a, {2, 3});
  EXPECT_EQ(query(a).info, (ObjectInfo{true, false, {2, 3}, v(1), 1}));
}

TEST_P(StorePending, ArgumentsThatCannotBeAreRefused) {
  EXPECT_EQ(prepare(a, v(1), {}, Prepare::put, limits::object_size - 1, pattern(2, 1)).status, Status::invalid);
  store->prepare(now, ++ticket, a, v(1), {}, Prepare::add, 0, 2, pattern(3, 1), fx);
  EXPECT_EQ(wait(ticket).status, Status::invalid);
  store->prepare(now, ++ticket, a, v(1), {}, Prepare::zero, 0, 3, pattern(3, 1), fx);
  EXPECT_EQ(wait(ticket).status, Status::invalid);
  EXPECT_EQ(prepare(a, v(1), {}, Prepare::put, 0, pattern(200 << 10, 1)).status, Status::invalid)
      << "with a journal of 1 MB not so much can be pending";
  EXPECT_EQ(prepare(a, v(1), {}, Prepare::put, 0, pattern(64 << 10, 1)).status, Status::ok);
}

TEST_P(StorePending, CopiesBeginWithoutIt) {
  write(a, v(1), {}, 0, pattern(block, 1));
  prepare(a, v(2), v(1), Prepare::put, 0, pattern(block, 2));
  store->begin_sync(now, ++ticket, a, fx);
  EXPECT_EQ(wait(ticket).status, Status::ok);
  EXPECT_TRUE(pending(a).empty());
  EXPECT_EQ(prepare(a, v(2), v(1), Prepare::put, 0, pattern(block, 2)).status, Status::behind);
  EXPECT_EQ(settle(a, v(1)).status, Status::behind);
  restart(false);
  EXPECT_TRUE(pending(a).empty());
  EXPECT_TRUE(query(a).info.incomplete);
  // Of an object that is not there yet.
  prepare(b, v(1), {}, Prepare::put, 0, pattern(block, 2));
  store->begin_sync(now, ++ticket, b, fx);
  EXPECT_EQ(wait(ticket).status, Status::ok);
  store->end_sync(now, ++ticket, b, v(7), {}, fx);
  EXPECT_EQ(wait(ticket).info, (ObjectInfo{true, false, v(7), {}, 0}));
  EXPECT_TRUE(pending(b).empty());
}

TEST_P(StorePending, WhatIsNewerIsDroppedAndNothingSettled) {
  write(a, {1, 1}, {}, 0, pattern(block, 1));
  prepare(a, {1, 2}, {1, 1}, Prepare::put, 0, pattern(block, 2));
  prepare(a, {1, 3}, {1, 2}, Prepare::put, 0, pattern(block, 3));
  const auto drop = [&](Version above, std::uint64_t generation) {
    store->drop_pending(now, ++ticket, a, above, generation, fx);
    return wait(ticket).status;
  };
  EXPECT_EQ(drop({1, 9}, 2), Status::behind) << "it never was there";
  EXPECT_EQ(drop({1, 2}, 1), Status::ok);
  EXPECT_EQ(pending(a), (std::vector<Version>{{1, 2}, {1, 3}})) << "they are of that generation";
  EXPECT_EQ(drop({1, 2}, 2), Status::ok);
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(pending(a), (std::vector<Version>{{1, 2}}));
    EXPECT_EQ(query(a).info.version, (Version{1, 1}));
    EXPECT_TRUE(reads(a, 0, some(block, 2)));
    i == 0 ? checkpoint() : restart(false);
  }
  prepare(b, {1, 1}, {}, Prepare::put, 0, pattern(block, 1));
  store->drop_pending(now, ++ticket, b, {}, 2, fx);
  EXPECT_EQ(wait(ticket).status, Status::ok);
  restart(false);
  EXPECT_TRUE(pending(b).empty());
  EXPECT_FALSE(query(b).info.exists);
}

TEST_P(StorePending, RemovingForgetsItToo) {
  write(a, v(1), {}, 0, pattern(block, 1));
  prepare(a, v(2), v(1), Prepare::put, 0, pattern(block, 2));
  EXPECT_EQ(remove(a, v(1)).status, Status::behind) << "the newest version counts";
  EXPECT_EQ(remove(a, v(2)).status, Status::ok);
  prepare(b, v(1), {}, Prepare::put, 0, pattern(block, 2));
  EXPECT_EQ(store->keys(), std::vector<ObjectKey>{b}) << "stored, if only pending";
  restart(false);
  EXPECT_EQ(store->keys(), std::vector<ObjectKey>{b});
  EXPECT_EQ(remove(b, v(2)).status, Status::ok) << "an older one than was looked at";
  checkpoint();
  restart(false);
  EXPECT_TRUE(store->keys().empty());
  EXPECT_EQ(store->stats().pending_updates, 0u);
}

TEST_P(StorePending, WhatNeverWasIsForgottenWhenItIsDropped) {
  prepare(a, v(1), {}, Prepare::put, 0, pattern(block, 2));
  EXPECT_EQ(settle(a, {}, true).status, Status::ok);
  EXPECT_TRUE(store->keys().empty());
  checkpoint();
  cut_power();
  EXPECT_TRUE(store->keys().empty());
  EXPECT_EQ(store->stats().loaded_objects, 0u);
}

TEST_P(StorePending, DamageIsFoundWhenItsBytesAreNeeded) {
  write(a, v(1), {}, 0, pattern(2 * block, 1));
  checkpoint();
  rot(a, pattern(2 * block, 1), 1);
  EXPECT_EQ(prepare(a, v(2), v(1), Prepare::add, 0, pattern(2 * block, 2)).status, Status::damaged);
  EXPECT_EQ(prepare(a, v(2), v(1), Prepare::put, block + 1, pattern(10, 2)).status, Status::damaged);
  EXPECT_EQ(prepare_zero(a, v(2), v(1), block + 1, 10).status, Status::damaged);
  EXPECT_TRUE(pending(a).empty());
  EXPECT_EQ(prepare(a, v(2), v(1), Prepare::add, 0, pattern(block, 2)).status, Status::ok);
  EXPECT_EQ(prepare(a, v(3), v(2), Prepare::put, block, pattern(block, 3)).status, Status::ok);
  EXPECT_EQ(prepare(a, v(4), v(3), Prepare::add, block, pattern(block, 4)).status, Status::ok)
      << "what is pending there is good";
  settle(a, v(4));
  EXPECT_TRUE(reads(a, block, sum(some(block, 3), some(block, 4))));
}

TEST_P(StorePending, ARepairIsOfWhatIsSettled) {
  write(a, v(1), {}, 0, pattern(block, 1));
  checkpoint();
  prepare(a, v(2), v(1), Prepare::put, 0, pattern(block, 2));
  rot(a, pattern(block, 1));
  EXPECT_TRUE(reads(a, 0, some(block, 2))) << "what is pending there is good";
  store->read_chunk(now, ++ticket, a, 0, fx);
  EXPECT_EQ(wait(ticket).status, Status::damaged);
  store->repair(now, ++ticket, a, 0, pattern(block, 2), fx);
  EXPECT_EQ(wait(ticket).status, Status::behind);
  store->repair(now, ++ticket, a, 0, pattern(block, 1), fx);
  EXPECT_EQ(wait(ticket).status, Status::ok);
  EXPECT_TRUE(holds(a, 0, some(block, 1)));
  settle(a, v(2));
  EXPECT_TRUE(holds(a, 0, some(block, 2)));
}

TEST_P(FileStorePending, SpaceIsAskedForWhenPreparingAndNotWhenSettling) {
  write(a, v(1), {}, 0, pattern(block, 1));
  prepare(a, v(2), v(1), Prepare::put, block, pattern(block, 2));
  store->set_space(100 * block, 1u << 30);
  EXPECT_EQ(store->space_left(), 98 * block) << "what is pending will need its space";
  bool full = true;
  disk.inject = [&](const DiskOp& op) {
    return full && op.kind == DiskOp::Kind::write && op.file.kind == FileKind::object ? Status::no_space : Status::ok;
  };
  store->checkpoint(now, fx);
  collect();
  for (int i = 0; i < 30; ++i) step();
  EXPECT_EQ(prepare(a, v(3), v(2), Prepare::put, 9 * block, pattern(block, 3)).status, Status::no_space);
  EXPECT_EQ(prepare(a, v(3), v(2), Prepare::put, block, pattern(block, 3)).status, Status::ok) << "it has its space";
  EXPECT_EQ(settle(a, v(3)).status, Status::ok);
  full = false;
  checkpoint();
  EXPECT_TRUE(reads(a, 0, some(block, 1) + some(block, 3)));
}

class StorePendingBounds : public StorePending {
 protected:
  static StoreOptions options() {
    StoreOptions o = small_journal();
    o.max_pending = 3;
    o.max_pending_bytes = 10 * block;  // a record counts as a block
    o.max_dirty_bytes = 24 * block;
    return o;
  }
  StorePendingBounds() : StorePending(options()) {}
};
SD_TEST_BOTH_STORES(StorePendingBounds);

TEST_P(StorePendingBounds, OfOneObject) {
  for (std::uint64_t i = 1; i <= 3; ++i)
    EXPECT_EQ(prepare(a, v(i), i > 1 ? v(i - 1) : Version{}, Prepare::put, 0, {}).status, Status::ok);
  EXPECT_EQ(prepare(a, v(4), v(3), Prepare::put, 0, {}).status, Status::busy);
  EXPECT_EQ(prepare(a, v(3), v(2), Prepare::put, 0, {}).status, Status::ok) << "a duplicate takes no room";
  settle(a, v(1));
  EXPECT_EQ(prepare(a, v(4), v(3), Prepare::put, 0, {}).status, Status::ok);
}

TEST_P(StorePendingBounds, OfAllObjects) {
  EXPECT_EQ(prepare(a, v(1), {}, Prepare::put, 0, pattern(9 * block, 1)).status, Status::ok);
  EXPECT_EQ(prepare(b, v(1), {}, Prepare::put, 0, {}).status, Status::busy);
  EXPECT_EQ(prepare(b, v(1), {}, Prepare::put, 0, pattern(10 * block, 1)).status, Status::invalid) << "it never can be";
  EXPECT_EQ(store->stats().dirty_bytes, 9 * block);
  // Others go on, although a round cannot free what is pending.
  const ObjectKey c{Oid::data(1, 3)};
  for (std::uint64_t i = 1; i <= 20; ++i)
    EXPECT_EQ(write(c, v(i), i > 1 ? v(i - 1) : Version{}, 0, pattern(20 * block, i)).status, Status::ok);
  settle(a, v(1));
  EXPECT_EQ(prepare(b, v(1), {}, Prepare::put, 0, pattern(9 * block, 1)).status, Status::ok);
}

TEST_P(StorePending, ItDoesNotPinTheJournalsTail) {
  write(a, v(1), {}, 0, pattern(block, 1));
  prepare(a, v(2), v(1), Prepare::add, 100, pattern(2 * block, 2));
  prepare_zero(a, v(3), v(2), 50, block);
  prepare(b, v(1), {}, Prepare::put, 3, pattern(block, 4));
  const std::string first = some(block, 1) + std::string(2 * block, '\0');
  const std::string second = sum(first, std::string(100, '\0') + some(2 * block, 2));
  std::string third = second;
  std::fill_n(third.begin() + 50, block, '\0');
  const ObjectKey c{Oid::data(1, 3)};
  std::uint64_t n = 0;
  for (int lap = 0; lap < 30; ++lap) {
    for (int i = 0; i < 5; ++i, ++n)
      ASSERT_EQ(write(c, v(n + 1), n > 0 ? v(n) : Version{}, 0, pattern(16 * block, n)).status, Status::ok);
    ASSERT_EQ(check_state(*store), "");
    if (lap % 5 == 4) lap % 2 == 0 ? cut_power() : restart(false);
    if (lap % 7 == 6) checkpoint();
    ASSERT_EQ(pending(a), (std::vector<Version>{v(2), v(3)}));
    ASSERT_EQ(pending(b), (std::vector<Version>{v(1)}));
  }
  drain();
  checkpoint();
  EXPECT_LE(store->stats().journal_used, 10 * block) << "one batch of what is pending";
  EXPECT_TRUE(holds(a, 0, first));
  settle(a, v(2));
  EXPECT_TRUE(holds(a, 0, second));
  settle(b, v(1));
  checkpoint();
  cut_power();
  settle(a, v(3));
  EXPECT_TRUE(reads(a, 0, third));
  EXPECT_TRUE(reads(b, 3, some(block, 4)));
  checkpoint();
  EXPECT_EQ(store->stats().journal_used, 0u);
}

class StorePendingSmallJournal : public StorePending {
 protected:
  static StoreOptions options() {
    StoreOptions o = with_layout({});
    o.journal_bytes = min_journal_bytes * 4;
    return o;
  }
  StorePendingSmallJournal() : StorePending(options()) {}
};
SD_TEST_BOTH_STORES(StorePendingSmallJournal);

// A checkpoint that is cut short has written what is pending once more, and has not moved the tail.
TEST_P(StorePendingSmallJournal, CutShortAgainAndAgainACheckpointStillFindsRoom) {
  write(a, v(1), {}, 0, pattern(block, 1));
  ASSERT_EQ(prepare(a, v(2), v(1), Prepare::put, 0, pattern(5 * block, 2)).status, Status::ok);
  ASSERT_EQ(prepare(b, v(1), {}, Prepare::put, 0, pattern(2 * block, 3)).status, Status::busy);
  const std::uint64_t capacity = store->stats().journal_capacity;
  std::uint64_t most = 0;
  for (int i = 0; i < 12; ++i) {
    store->checkpoint(now, fx);
    collect();
    if (store->stats().carried == 1 && disk.in_flight() == 1) store->on_disk(now, disk.complete(0), fx);
    most = std::max(most, store->stats().journal_used);
    ASSERT_EQ(check_state(*store), "");
    restart(false);
    ASSERT_EQ(pending(a), std::vector<Version>{v(2)}) << i;
  }
  EXPECT_GT(most + 6 * block, capacity) << "there was no room for another copy";
  drain();
  checkpoint();
  EXPECT_LE(store->stats().journal_used, 12 * block);
  EXPECT_FALSE(store->failed());
  EXPECT_EQ(write(b, v(1), {}, 0, pattern(15 * block, 3)).status, Status::ok);
  restart(false);
  settle(a, v(2));
  EXPECT_TRUE(reads(a, 0, some(5 * block, 2)));
}

TEST_P(FileStorePending, WhoLosesTheMetadataUnderWhatIsPendingIsIncomplete) {
  write(a, v(1), {}, 0, pattern(block, 1));
  checkpoint();
  write(a, v(2), v(1), 0, pattern(block, 2));
  prepare(a, v(3), v(2), Prepare::put, 0, pattern(block, 3));
  checkpoint();
  auto& meta = *disk.contents({FileKind::object_meta, a.strip, a.oid.value});
  meta[100] ^= std::byte{1};  // the second slot that was written
  restart(false);
  EXPECT_TRUE(query(a).info.incomplete);
  EXPECT_TRUE(pending(a).empty());
  EXPECT_FALSE(notices.empty());
  checkpoint();
  restart(false);
  EXPECT_TRUE(query(a).info.incomplete) << "and stays so";
  EXPECT_EQ(read(a, 0, block), to_string(Status::behind));
}

TEST_P(StorePending, AJournalOfAnotherVersionIsRefusedWithASentence) {
  write(a, v(1), {}, 0, pattern(block, 1));
  crash(false);
  auto& journal = *disk.contents({FileKind::journal, 0, 0});
  for (std::size_t place = 0; place < 2; ++place)
    if (std::byte& version = journal[place * journal::super_bytes + 7]; version != std::byte{0})
      version = std::byte{'2'};
  notices.clear();
  start();
  EXPECT_TRUE(store->failed());
  ASSERT_FALSE(notices.empty());
  EXPECT_NE(notices[0].find("another version of sheep"), std::string::npos);
}

}  // namespace store_pending_test
}  // namespace sd
