// The payload of a journal record whose data is elsewhere: its addresses and checksums.
#pragma once
#include <span>

#include "core/store/extent/range_set.hpp"
#include "core/store/journal.hpp"

namespace sd::store_detail {

// A payload takes 16 bytes for each block at most, so from here on it is much smaller than the data.
inline constexpr std::uint32_t min_direct_blocks = 3;

// Refers to the payload that it was made from.
class DirectData {
 public:
  // Of a direct record, or of a Kind::place record, whose addresses are blocks of the object's file.
  DirectData(const journal::Record& record, std::span<const std::byte> payload);
  static Slice encode(const extent::Ranges& ranges, std::span<const Slice> data, BufferPool& pool);

  // The other functions require this.
  bool is_valid(std::uint64_t data_blocks) const;
  const extent::Ranges& ranges() const { return ranges_; }
  // `index` counts from the record's first block.
  std::uint32_t checksum(std::uint32_t index) const;
  extent::Range find(std::uint32_t index, std::uint32_t count) const;  // as ExtentMap::find

 private:
  extent::Ranges ranges_;
  std::span<const std::byte> checksums_;
};

}  // namespace sd::store_detail
