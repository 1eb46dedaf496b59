#include "core/vdi_jobs/coded_rows.hpp"

#include <algorithm>

namespace sd {

Blocks split_rows(const ec::Geometry& geometry, const Blocks& ours, const Blocks& theirs) {
  const std::uint32_t unit = geometry.unit() / limits::block_size, stripe = geometry.stripe() / limits::block_size;
  Blocks split;
  if (ours.none() || theirs.none()) return split;
  for (std::uint32_t first = 0; first < limits::blocks_per_object; first += stripe) {
    const std::uint32_t end = std::min(first + stripe, limits::blocks_per_object);
    // A write that runs from one unit into the next allocates parity for every row of the stripe.
    bool all_rows = false;
    for (std::uint32_t at = first + unit; at < end; at += unit) all_rows = all_rows || (theirs[at - 1] && theirs[at]);
    for (std::uint32_t row = first; row < first + unit; ++row) {
      bool in_ours = false, in_theirs = all_rows;
      for (std::uint32_t at = row; at < end; at += unit) {
        in_ours = in_ours || ours[at];
        in_theirs = in_theirs || theirs[at];
      }
      for (std::uint32_t at = row; at < end && in_ours && in_theirs; at += unit) split.set(at);
    }
  }
  return split;
}

std::vector<BlockRange> ranges_to_free(std::uint32_t stripe_blocks, const Blocks& garbage, const Blocks& stays) {
  std::vector<BlockRange> ranges;
  const auto add = [&](std::uint32_t first, std::uint32_t end) {
    if (first < end && (garbage & blocks_between(first, end)).any()) ranges.push_back({first, end});
  };
  for (std::uint32_t first = 0, end = 0; first < limits::blocks_per_object; first = end + 1) {
    for (end = first; end < limits::blocks_per_object && !stays[end];) ++end;
    const std::uint32_t first_whole = (first + stripe_blocks - 1) / stripe_blocks * stripe_blocks;
    const std::uint32_t end_whole = end == limits::blocks_per_object ? end : end / stripe_blocks * stripe_blocks;
    if (first_whole >= end_whole) {
      add(first, end);
      continue;
    }
    add(first, first_whole);
    add(first_whole, end_whole);
    add(end_whole, end);
  }
  return ranges;
}

}  // namespace sd
