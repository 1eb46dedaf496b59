// The on-disk format of the extent store: a golden image, and each codec with good and bad input.
#include <gtest/gtest.h>

#include "core/store/extent/direct_data.hpp"
#include "core/store/extent/meta_delta.hpp"
#include "core/store/extent/varint.hpp"
#include "core/store/testing/extent_image.hpp"

namespace sd::extent_format_test {

using namespace store_detail;
using testing::ExtentImage;
using testing::hex_bytes;
using testing::StoreBench;
constexpr std::uint32_t block = limits::block_size, blocks = limits::blocks_per_object;

// The first byte of each block: . for zeros, ! for damage.
std::string letters(StoreBench& t, ObjectKey key) {
  std::string text;
  for (std::uint32_t i = 0; i < 8; ++i) {
    t.store->read(t.now, ++t.ticket, key, i * block, 1, t.fx);
    const StoreDone done = t.wait(t.ticket);
    text += done.status == Status::ok ? std::max(StoreBench::text(done)[0], '.') : '!';
  }
  return text;
}

TEST(ExtentFormat, TheGoldenImageOpens) {
  StoreBench t(ExtentImage::options());
  t.crash(false);
  ExtentImage::write(t);
  const ObjectKey object{Oid{1}}, strip{Oid{2}, 3};
  for (int round = 0; round < 2; ++round) {  // then as the store has written it
    t.notices.clear();
    t.restart(false);
    ASSERT_EQ(t.notices, std::vector<std::string>{});
    EXPECT_EQ(t.store->keys(), (std::vector{object, strip}));
    EXPECT_EQ(t.query(object.oid).info, (ObjectInfo{true, false, {2, 302}, {1, 7}, 7, true}));
    EXPECT_EQ(t.query(object.oid).recent, (RecentWrites{{{7, 9}, {7, 11}, {7, 12}, {7, 13}}, {{8, 4}}}));
    EXPECT_EQ(letters(t, object), "ab!cdef.");
    EXPECT_EQ(t.read_chunk(object, 0).damaged_crcs, std::vector{0xdeadbeef});
    EXPECT_EQ(t.read_chunk(object, 1).chunk_version, (Version{1, 5}));
    EXPECT_EQ(letters(t, strip), "xyz.....");
    EXPECT_EQ(t.store->stats().pending_updates, 1u);
    EXPECT_EQ(check_space(*t.store), "");
    t.checkpoint();
  }
}

TEST(ExtentFormat, VarintsRoundTripAndKeepTheirBound) {
  for (unsigned shift = 0; shift < 64; ++shift)
    for (const std::uint64_t value : {std::uint64_t{1} << shift, UINT64_MAX >> shift}) {
      std::string text;
      put_varint(text, value);
      Reader whole(text), bounded(text), cut(std::string_view(text).substr(0, text.size() - 1));
      EXPECT_EQ(get_varint(whole, value), value);
      get_varint(bounded, value - 1);
      get_varint(cut);
      EXPECT_TRUE(whole.complete() && bounded.failed() && cut.failed());
    }
}

struct Metadata {
  ObjectMeta meta;
  extent::ExtentMap map;

  std::string encode(const MetaChanges& changes = MetaChanges::everything()) const {
    std::string text;
    append_delta(text, meta, map, changes);
    return text;
  }
  bool apply(std::string_view delta, std::uint64_t data_blocks = extent::max_blocks) {
    Reader in(delta);
    apply_delta(in, meta, map, data_blocks, 8);
    return in.complete();
  }
  bool equals(Metadata other) const {
    for (std::uint32_t i = 0; i < blocks; ++i) {
      if (map.find(i, 1) != other.map.find(i, 1)) return false;
      if (!meta.is_allocated(i)) other.meta.block_crc[i] = meta.block_crc[i];
    }
    return meta == other.meta;
  }
};

// Trims, loses or writes a range.
void change(Metadata& object, MetaChanges& changes, Random& random) {
  ObjectMeta& meta = object.meta;
  const auto first = static_cast<std::uint32_t>(random.below(blocks));
  const auto count = static_cast<std::uint32_t>(1 + random.below(std::min(blocks - first, 150u)));
  const std::uint64_t how = random.below(4);
  if (random.below(8) == 0) meta.base = std::exchange(meta.version, {random.next(), random.next()});
  meta.version.sequence += std::uint64_t{1} << random.below(35);
  for (bool* flag : {&meta.incomplete, &meta.torn, &meta.lossy}) *flag = random.below(2) == 0;
  object.map.erase(first, count);
  meta.clear_blocks(first, count);
  for (std::uint32_t i = 0; how > 0 && i < count; ++i)
    meta.set_block(first + i, static_cast<std::uint32_t>(random.next()));
  if (how > 1) object.map.insert(first, {random.below(extent::max_blocks - count), count});
  meta.touch_chunks(first, count, meta.version);
  meta.recent.remember({random.below(3), random.below(8)}, 8);
  set_blocks(changes.blocks, first, count, true);
  ++changes.origins;
}

TEST(ExtentFormat, DeltasAndBasesRebuildTheMetadata) {
  Random random(1);
  Metadata object, from_deltas;
  for (int i = 0; i < 300; ++i) {
    MetaChanges changes;
    for (std::uint64_t left = random.below(12); left > 0; --left) change(object, changes, random);
    const std::string delta = object.encode(changes);
    Metadata from_base;
    ASSERT_TRUE(from_deltas.apply(delta) && from_deltas.equals(object)) << i;
    ASSERT_TRUE(from_base.apply(object.encode()) && from_base.equals(object)) << i;
    ASSERT_FALSE(Metadata().apply(delta.substr(0, random.below(delta.size())))) << i;
  }
}

TEST(ExtentFormat, TheLargestBaseFitsItsBlocks) {
  Metadata object;
  object.meta.version = object.meta.base = {UINT64_MAX, UINT64_MAX};
  object.meta.chunk_version.fill({UINT64_MAX - 1, UINT64_MAX});
  for (std::uint32_t i = 0; i < blocks; ++i) {
    object.meta.set_block(i, i);
    object.map.insert(i, {extent::max_blocks - 1 - i, 1});
  }
  for (std::uint64_t i = 1; i <= max_recent + max_forgotten; ++i)
    object.meta.recent.remember({i, UINT64_MAX - 1}, max_recent);
  EXPECT_LE(object.encode().size(), max_base_blocks * block);
}

TEST(ExtentFormat, MalformedDeltasAreRejected) {
  EXPECT_TRUE(Metadata().apply(hex_bytes("00 0101 0000  07 0f 00000000 00  02 00"), 16));
  EXPECT_FALSE(Metadata().apply(hex_bytes("00 0101 0000  07 10 00000000 00  02 00"), 16)) << "beyond the drive";
  EXPECT_FALSE(Metadata().apply(hex_bytes("00 0101 0000  8020 05 00  02 00"))) << "beyond the object";
  EXPECT_FALSE(Metadata().apply(hex_bytes("00 0101 0000  01  00"))) << "an empty run";
  EXPECT_FALSE(Metadata().apply(hex_bytes("80 0101 0000  00  00"))) << "an unknown flag";
}

TEST(ExtentFormat, ADirectRecordMustNameExactlyItsBlocks) {
  BufferPool pool;
  const Slice data = pool.zeros(3 * block);
  const auto valid = [&](const extent::Ranges& ranges) {
    journal::Record record;
    record.direct = true;
    record.count = 3;
    return DirectData(record, DirectData::encode(ranges, {&data, 1}, pool).bytes()).is_valid(100);
  };
  EXPECT_TRUE(valid({{98, 2}, {0, 1}}));
  EXPECT_FALSE(valid({{99, 2}, {0, 1}}));
  EXPECT_FALSE(valid({{UINT64_MAX, 2}, {0, 1}}));
  EXPECT_FALSE(valid({{8, 2}, {0, 2}}));
  EXPECT_FALSE(valid({{8, 3}, {0, 0}}));
  EXPECT_FALSE(valid({}));
}

}  // namespace sd::extent_format_test
