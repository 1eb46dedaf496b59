// What one entry of a snapshot chain stores of one data object, without its ancestors' data. The entry *covers* a block
// if a read of that block does not go to an ancestor: the block is allocated, or its piece is not missing.
#pragma once
#include <vector>

#include "core/base/block_set.hpp"
#include "core/volume/object_map.hpp"
#include "core/volume/own_blocks.hpp"

namespace sd {

inline constexpr std::uint32_t blocks_per_piece = limits::piece_size / limits::block_size;

// The whole blocks of zeros in `data`, which begins at `offset` of its object.
Blocks blocks_of_zeros(std::uint32_t offset, const Slice& data);
// Likewise, and the blocks at its ends of which it has a part that is all zeros.
Blocks blocks_zeroed_by(std::uint32_t offset, const Slice& data);
Blocks blocks_of(Pieces pieces);
// The pieces that contain any of the blocks.
Pieces pieces_of(const Blocks& blocks);

struct Layer {
  bool own = false;    // the entry has an object here
  Pieces present = 0;  // not missing: a hole in these pieces reads as zeros
  Blocks held;         // allocated; with erasure coding perhaps more, and below level 5 all of the present pieces
  Vid next = 0;        // the ancestor that the entry reads other blocks from; 0: they are zeros

  Blocks covered() const { return held | blocks_of(present); }

  static constexpr std::size_t encoded_size = 9 + limits::blocks_per_object / 8;
  Payload encode(BufferPool& pool) const;
  // Of consecutive objects. Bytes that are left over are ignored.
  static std::vector<Layer> decode(const Payload& payload);
};

}  // namespace sd
