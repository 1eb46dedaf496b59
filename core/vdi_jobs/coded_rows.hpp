// Which blocks of a deleted erasure-coded snapshot to move and to free. A *row* is the D data blocks of an object that
// share their P parity blocks.
#pragma once
#include <vector>

#include "core/ec/geometry.hpp"
#include "core/volume/layer.hpp"

namespace sd {

// All blocks of the rows for which both objects store parity. Moving `ours` in these rows to the other object needs no
// new parity there, and frees ours.
Blocks split_rows(const ec::Geometry& geometry, const Blocks& ours, const Blocks& theirs);

struct BlockRange {
  std::uint32_t first = 0, end = 0;
  friend bool operator==(const BlockRange&, const BlockRange&) = default;
};

// The fewest ranges that contain all of `garbage` and nothing of `stays`, each either whole stripes or without a whole
// stripe. Whole stripes are freed without reading or sending data. For copies, a stripe is one block.
std::vector<BlockRange> ranges_to_free(std::uint32_t stripe_blocks, const Blocks& garbage, const Blocks& stays);

}  // namespace sd
