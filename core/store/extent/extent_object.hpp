// What the extent store keeps for one object.
#pragma once
#include <array>
#include <string_view>
#include <vector>

#include "core/store/extent/meta_delta.hpp"

namespace sd::store_detail {

// Its metadata as of the last checkpoint that has begun. Always in memory.
struct StoredMeta {
  std::array<std::uint64_t, max_base_blocks> base{};  // addresses
  std::uint32_t base_crc = 0;
  std::uint16_t mapped_blocks = 0;
  std::uint8_t base_blocks = 0;
  std::vector<char> deltas;

  extent::Ranges base_ranges() const {
    extent::Ranges ranges;
    for (std::size_t i = 0; i < base_blocks; ++i) extent::append(ranges, {base[i], 1});
    return ranges;
  }
  void add_deltas(std::string_view more) {
    deltas.reserve(deltas.size() + more.size());  // exactly, because the memory limit counts sizes
    deltas.insert(deltas.end(), more.begin(), more.end());
  }
};

// Part of a loaded object.
struct ObjectExtents {
  bool in_use = false;     // false in a file store
  bool replaced = false;   // `changes` are relative to an empty object, not to StoredMeta
  bool base_lost = false;  // it owns blocks that `map` lacks
  bool wants_base = false;
  extent::ExtentMap map;
  MetaChanges changes;  // since the last checkpoint began
  // While its base is read:
  std::string base;
  std::uint8_t ranges_read = 0;
};

}  // namespace sd::store_detail
