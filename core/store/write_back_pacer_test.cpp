#include "core/store/write_back_pacer.hpp"

#include <gtest/gtest.h>

#include "core/store/context.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd::store_detail {
namespace write_back_pacer_test {

struct PacedWriteBack : ::testing::Test {
  PacedWriteBack() {
    for (int block = 0; block < 250; ++block) data.append(4096, static_cast<char>(block));
    const Slice all = pool.copy_of(data);
    ops.push_back({DiskOp::Kind::write, {}, make_tag(Tag::apply, 1), 0, 0, {all.part(0, 8192), all.from(8192)}});
    pacer.on_use(0, 1);
  }
  BufferPool pool;
  std::string data;
  std::vector<DiskOp> ops;
  WriteBackPacer pacer;
};

TEST_F(PacedWriteBack, OneVdiAloneIsNotPaced) {
  pacer.on_use(0, 1);
  pacer.take(0, ops, 0);
  EXPECT_EQ(ops.size(), 1u);
}

TEST_F(PacedWriteBack, ASplitWriteCompletesOnceWithTheErrorOfAnyPortion) {
  pacer.on_use(0, 2);
  pacer.take(0, ops, 0);
  pacer.release(0, 0, ops);
  EXPECT_EQ(ops.size(), 3u);
  pacer.release(0, 80, ops);
  EXPECT_EQ(ops.size(), 6u);
  std::string written;
  for (std::size_t i = 0; i < ops.size(); ++i) {
    EXPECT_EQ(ops[i].offset, written.size());
    for (const Slice& slice : ops[i].slices) written.append(reinterpret_cast<const char*>(slice.data()), slice.size());
    DiskDone done{ops[i].tag, ops[i].kind, i == 1 ? Status::no_space : Status::ok, 0, {}, {}};
    const bool last = written.size() == data.size();
    EXPECT_EQ(pacer.on_done(done), last);
    EXPECT_TRUE(!last || done.status == Status::no_space);
    pacer.release(i < 5 ? 0 : seconds(1), 0, ops);
  }
  EXPECT_EQ(ops.size(), 9u) << "the rest goes at once when one VDI is left";
  EXPECT_TRUE(written == data);
}

TEST(WriteBackOfTwoVdis, IsPacedUnlessThatIsTurnedOff) {
  for (const bool paces : {true, false}) {
    StoreOptions options;
    options.preallocate_journal = false;
    options.paces_write_back = paces;
    sd::testing::StoreBench t(options);
    for (std::uint32_t i = 0; i < 16; ++i) t.write(Oid::data(1 + i % 2, i), {1, 1}, {}, 0, t.pattern(4096, i));
    std::size_t most = 0;
    while (t.store->stats().applies < 16 && t.step()) most = std::max<std::size_t>(most, t.disk.in_flight());
    EXPECT_EQ(most, paces ? 3u : 16u);
  }
}

}  // namespace write_back_pacer_test
}  // namespace sd::store_detail
