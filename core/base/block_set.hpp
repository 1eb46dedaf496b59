// Sets of the blocks of one object.
#pragma once

#include <bitset>
#include <cstdint>

#include "core/base/limits.hpp"

namespace sd {

using Blocks = std::bitset<limits::blocks_per_object>;

// The blocks [first, end).
inline Blocks blocks_between(std::uint32_t first, std::uint32_t end) {
  return end <= first ? Blocks{} : ~Blocks{} >> (limits::blocks_per_object - (end - first)) << first;
}

// Those that hold any byte of the range.
inline Blocks blocks_touched(std::uint32_t offset, std::uint32_t length) {
  return blocks_between(offset / limits::block_size, (offset + length + limits::block_size - 1) / limits::block_size);
}

// Those of which the range holds every byte.
inline Blocks blocks_covered(std::uint32_t offset, std::uint32_t length) {
  return blocks_between((offset + limits::block_size - 1) / limits::block_size, (offset + length) / limits::block_size);
}

struct BlockRun {
  std::uint32_t first = 0;
  std::uint32_t end = 0;

  [[nodiscard]] bool empty() const { return first == end; }
  [[nodiscard]] Blocks blocks() const { return blocks_between(first, end); }
  [[nodiscard]] std::uint32_t offset() const { return first * limits::block_size; }
  [[nodiscard]] std::uint32_t length() const { return (end - first) * limits::block_size; }
};

// The first adjacent blocks of the set from block `from` on, at most `most`. Empty if there is none.
inline BlockRun first_run(const Blocks& blocks, std::uint32_t from = 0,
                          std::uint32_t most = limits::blocks_per_object) {
  while (from < blocks.size() && !blocks[from]) ++from;
  BlockRun run{from, from};
  while (run.end < blocks.size() && run.end - run.first < most && blocks[run.end]) ++run.end;
  return run;
}

}  // namespace sd
