#include "core/store/extent/direct_data.hpp"

#include <string>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"

namespace sd::store_detail {

using limits::block_size;

DirectData::DirectData(const journal::Record& record, std::span<const std::byte> payload) {
  Reader in(payload);
  if (record.direct) {
    for (std::uint32_t left = in.count(record.count); left > 0; --left) ranges_.push_back({in.u64(), in.u32()});
  } else {
    ranges_.push_back({record.first, record.count});
  }
  checksums_ = in.bytes(record.count * sizeof(std::uint32_t));
}

Slice DirectData::encode(const extent::Ranges& ranges, std::span<const Slice> data, BufferPool& pool) {
  std::string text;
  text.reserve(block_size);
  Writer out(text);
  out.u32(static_cast<std::uint32_t>(ranges.size()));
  for (const extent::Range range : ranges) {
    out.u64(range.first);
    out.u32(static_cast<std::uint32_t>(range.count));
  }
  for (const Slice& slice : data)
    for (std::size_t at = 0; at < slice.size(); at += block_size) out.u32(crc32c(slice.data() + at, block_size));
  text.resize((text.size() + block_size - 1) / block_size * block_size);
  return pool.copy_of(text);
}

bool DirectData::is_valid(std::uint64_t data_blocks) const {
  std::uint64_t blocks = 0;
  for (const extent::Range range : ranges_) {
    if (range.count == 0 || !range.lies_below(data_blocks)) return false;
    blocks += range.count;
  }
  return blocks > 0 && blocks * sizeof(std::uint32_t) == checksums_.size();
}

std::uint32_t DirectData::checksum(std::uint32_t index) const {
  return Reader(checksums_.subspan(index * sizeof(std::uint32_t))).u32();
}

extent::Range DirectData::find(std::uint32_t index, std::uint32_t count) const {
  auto range = ranges_.begin();
  std::uint64_t skipped = index;
  for (; skipped >= range->count; ++range) skipped -= range->count;
  return {range->first + skipped, std::min<std::uint64_t>(count, range->count - skipped)};
}

}  // namespace sd::store_detail
