#include "core/store/extent/run_index.hpp"

#include <algorithm>
#include <bit>

#include "core/base/assert.hpp"

namespace sd::extent {

RunIndex::RunIndex(std::uint64_t groups) : nodes_(2 * std::bit_ceil(groups)) {}

void RunIndex::set(std::uint64_t group, std::uint64_t bound) {
  std::uint64_t at = leaves() + group;
  nodes_[at] = static_cast<std::uint16_t>(bound);
  for (at /= 2; at > 0; at /= 2) nodes_[at] = std::max(nodes_[2 * at], nodes_[2 * at + 1]);
}

std::uint64_t RunIndex::first_with(std::uint64_t bound) const {
  SD_ASSERT(bound > 0 && bound <= highest(), "some group has the bound");
  std::uint64_t at = 1;
  while (at < leaves()) at = nodes_[2 * at] >= bound ? 2 * at : 2 * at + 1;
  return at - leaves();
}

}  // namespace sd::extent
