// A drive that runs out of inodes or blocks: new objects are refused in time, and removals still free space.
#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd {
namespace store_full_test {

using testing::small_journal;
using testing::StoreBench;
constexpr std::uint32_t block = limits::block_size;

Oid oid(std::uint32_t i) { return Oid::data(1, i); }

// A store whose drive has this many inodes for the files of objects.
class SmallDrive : public StoreBench {
 public:
  SmallDrive(std::size_t inodes, std::uint64_t seed, StoreOptions options = small_journal())
      : StoreBench(options, seed) {
    disk.inject = [this, inodes](const DiskOp& op) {
      const bool creates = op.kind == DiskOp::Kind::write && !disk.exists(op.file);
      return creates && files() >= inodes ? Status::no_space : Status::ok;
    };
  }
  std::size_t files() const {
    std::size_t count = 0;
    for (std::uint32_t i = 0; i < 16; ++i)
      for (const FileKind kind : {FileKind::object, FileKind::object_meta})
        count += disk.exists({kind, 0, oid(i).value});
    return count;
  }
  Status create(std::uint32_t i) { return write(oid(i), {1, 1}, {}, 0, pattern(block, i)).status; }
  bool holds(std::uint32_t i) { return text(read(oid(i), 0, block)) == pattern(block, i).text(); }
  Status remove(std::uint32_t i) {
    store->remove(now, ++ticket, oid(i), fx);
    return wait(ticket).status;
  }
  void run(int steps) {
    while (steps-- > 0 && step()) disk.durability.check(0, observe(*store));
  }
};

TEST(StoreFull, NewObjectsAreCountedAgainstFreeInodes) {
  StoreOptions options = small_journal();
  options.reserve_bytes = limits::object_size;
  SmallDrive t(10, 1, options);
  t.store->set_space(1ull << 40, 1ull << 41, 10);
  for (std::uint32_t i = 0; i < 4; ++i) ASSERT_EQ(t.create(i), Status::ok);
  EXPECT_EQ(t.create(4), Status::no_space);
  t.store->set_space(1ull << 40, 1ull << 41, 10);
  EXPECT_EQ(t.create(4), Status::no_space) << "the files of the first four do not exist yet";
  EXPECT_EQ(t.write(oid(0), {1, 2}, {1, 1}, 0, t.pattern(block, 0)).status, Status::ok);
  t.checkpoint();
  EXPECT_EQ(t.store->stats().journal_used, 0u);
}

// Objects 0 and 1 have their files. The round for 2 and 3 is stuck, at their data files or at their metadata.
void get_stuck(SmallDrive& t) {
  for (const std::uint32_t i : {0, 1}) ASSERT_EQ(t.create(i), Status::ok);
  t.checkpoint();
  for (const std::uint32_t i : {2, 3}) ASSERT_EQ(t.create(i), Status::ok);
  t.store->checkpoint(t.now, t.fx);
  t.collect();
  t.run(100);
  ASSERT_EQ(t.create(4), Status::no_space);
}

// The node stops reporting a full drive with the same news.
TEST(StoreFull, WritesAreTakenAsSoonAsSpaceIsReported) {
  SmallDrive t(4, 1);
  get_stuck(t);
  while (t.disk.in_flight() > 0 || t.store->next_deadline() < t.now + milliseconds(500)) ASSERT_TRUE(t.step());
  t.store->set_space(0, 1ull << 41, 0);
  EXPECT_GT(t.store->next_deadline(), t.now);
  t.disk.inject = {};
  t.store->set_space(1ull << 40, 1ull << 41, 100);
  EXPECT_LE(t.store->next_deadline(), t.now);
  t.run(100);
  EXPECT_EQ(t.create(4), Status::ok);
}

TEST(StoreFull, RemovalsPassARoundThatWaitsForSpace) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    SmallDrive t(4 + seed % 4, seed);
    get_stuck(t);
    const std::uint32_t kept = static_cast<std::uint32_t>(t.random.below(4));
    for (std::uint32_t i = 0; i < 4; ++i) EXPECT_TRUE(i == kept || t.remove(i) == Status::ok);
    ASSERT_EQ(t.flush().status, Status::ok);
    if (seed % 3 == 0) {
      t.run(static_cast<int>(t.random.below(20)));
      t.restart(true);
    }
    t.run(300);
    ASSERT_EQ(t.files(), 2u) << seed;
    EXPECT_EQ(t.store->objects(), std::vector{oid(kept)});
    EXPECT_EQ(t.create(4), Status::ok);
    t.restart(true);
    EXPECT_TRUE(t.holds(kept)) << seed;
    EXPECT_EQ(t.disk.durability.violation(), "") << seed;
  }
}

TEST(StoreFull, OverwritesLeaveJournalSpaceForRemovals) {
  SmallDrive t(4, 1);
  get_stuck(t);
  std::uint64_t version = 1;
  while (t.write(oid(0), {1, version + 1}, {1, version}, 0, t.pattern(block, 0)).status == Status::ok) ++version;
  for (const std::uint32_t i : {1, 2, 3}) EXPECT_EQ(t.remove(i), Status::ok);
  t.run(300);
  EXPECT_EQ(t.files(), 2u);
  EXPECT_EQ(t.store->stats().journal_used, 0u);
}

TEST(StoreFull, ASyncThatFailsWhileTheJournalIsFullStopsTheStore) {
  StoreBench t(small_journal());
  t.write(oid(0), {1, 1}, {}, 0, t.pattern(block, 1));
  t.disk.inject = [](const DiskOp&) { return Status::no_space; };
  t.store->flush(t.now, 100, t.fx);
  t.store->write(t.now, 101, oid(0), {1, 2}, {1, 1}, 0, t.pattern(block, 2), t.fx);
  t.store->flush_batch(t.now, t.fx);
  t.collect();
  ASSERT_EQ(t.disk.in_flight(), 2u);
  t.store->on_disk(t.now, t.disk.complete(1), t.fx);  // the batch
  t.store->on_disk(t.now, t.disk.complete(0), t.fx);  // the sync
  EXPECT_TRUE(t.store->failed());
}

#ifdef SD_SIM_BUGS
TEST(StoreFull, FilesThatGoBeforeTheRemovalIsDurableAreNoticed) {
  SmallDrive t(4, 1);
  get_stuck(t);
  planted_bug = SimBug::remove_ahead_unsynced;
  t.remove(0);
  t.run(100);
  planted_bug = SimBug::count;
  EXPECT_NE(t.disk.durability.violation(), "");
}
#endif

}  // namespace store_full_test
}  // namespace sd
