#include <gtest/gtest.h>

#include "core/store/testing/store_bench.hpp"

namespace sd::file_layout_test {

constexpr std::uint32_t block = limits::block_size;

// The new batches reuse sequence numbers that the slot claims to include.
TEST(FileLayout, ASlotThatIsAheadOfADamagedJournalHidesNoLaterWrite) {
  const Oid oid = Oid::data(1, 0);
  testing::StoreBench t(testing::small_journal());
  for (std::uint64_t n = 1; n <= 3; ++n) t.write(oid, {1, n}, {n > 1, n - 1}, 0, t.pattern(block, n));
  t.disk.inject = [](const DiskOp& op) {
    const bool superblock =
        op.kind == DiskOp::Kind::write && op.file.kind == FileKind::journal && op.offset < journal::area_offset;
    return superblock ? Status::io_error : Status::ok;
  };
  t.checkpoint();
  ASSERT_TRUE(t.store->failed());
  t.disk.inject = nullptr;
  t.crash(true);
  t.disk.contents({FileKind::journal})->at(journal::area_offset) ^= std::byte{1};
  t.start();

  ASSERT_EQ(t.write(oid, {1, 4}, {1, 3}, 0, t.pattern(block, 4)).status, Status::ok);
  ASSERT_EQ(t.flush().status, Status::ok);
  t.restart(true);
  EXPECT_EQ(t.query(oid).info.version, (Version{1, 4}));
  EXPECT_TRUE(t.text(t.read(oid, 0, block)) == t.pattern(block, 4).text());
}

}  // namespace sd::file_layout_test
