// The encoding of a change to an object's metadata in the extent store. `v` is a varint, and a version is two of them.
//
//   u8       flags: 1 incomplete, 2 torn, 4 lossy, 8 all origins, 16 interrupted, 32 note
//   version  of the object, then ObjectMeta::base
//   runs     from block 0 on, each v (blocks << 2 | kind), ended by 0. Kind 0: unchanged; 1: unallocated; 2: lost, with
//            a u32 checksum per block; 3: stored, with a v address and the checksums
//   chunks   for each chunk with a changed block, v 0: no version; 1: a version follows; 2 + n: n before the object's
//   origins  those added to RecentWrites::last; with flag 8 all of `last`, then `forgotten`. A list is a v count of
//            either u8 0, u64 gateway, v number, or u8 1 and the v difference to the previous number of that gateway
//   note     with flag 32: u32 length, then the bytes
#pragma once
#include <string>

#include "core/base/codec.hpp"
#include "core/store/extent/extent_map.hpp"
#include "core/store/object_meta.hpp"

namespace sd::store_detail {

inline constexpr std::uint32_t max_base_blocks = 5;  // no delta is longer

// What has changed, or more.
struct MetaChanges {
  BlockMap blocks{};
  std::size_t origins = 0;
  bool note = false;

  static MetaChanges everything();
};

void append_delta(std::string& out, const ObjectMeta& meta, const extent::ExtentMap& map, const MetaChanges& changes);

// Applies one delta. Fails the reader if it is malformed or names a block beyond `data_blocks`.
void apply_delta(Reader& in, ObjectMeta& meta, extent::ExtentMap& map, std::uint64_t data_blocks,
                 std::size_t remembered_writes);

}  // namespace sd::store_detail
