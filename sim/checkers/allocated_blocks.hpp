// The blocks of a VDI that are certain to be allocated on every replica, so that overwriting them needs no space: they
// were written, a later flush has succeeded, and no guest has ever trimmed or zeroed them. A trim counts from when it
// is sent and for good, because an unanswered one may take effect at any time.
//
// It knows nothing of snapshots, after which every block needs space again.
#pragma once
#include <cstdint>
#include <map>

#include "core/base/limits.hpp"
#include "core/base/time.hpp"

namespace sd::sim {

class AllocatedBlocks {
 public:
  // Ranges are in sectors.
  void on_trim_sent(std::uint64_t first, std::uint32_t count) {
    for (std::uint64_t block = first / per_block; block * per_block < first + count; ++block)
      blocks_[block].trimmed = true;
  }
  void on_written(Time now, std::uint64_t first, std::uint32_t count) {
    for (std::uint64_t block = first / per_block; block * per_block < first + count; ++block)
      if (Block& known = blocks_[block]; known.written == never) known.written = now;
  }
  void on_flushed(Time now, Time began) {
    for (auto& [number, block] : blocks_)
      if (block.written < began && block.flushed == never) block.flushed = now;
  }
  void on_power_lost() {
    for (auto& [number, block] : blocks_)
      if (block.flushed == never) block.written = never;
  }
  // Whether the whole range was allocated before that time.
  bool covers(Time at, std::uint64_t first, std::uint32_t count) const {
    for (std::uint64_t block = first / per_block; block * per_block < first + count; ++block) {
      const auto known = blocks_.find(block);
      if (known == blocks_.end() || known->second.trimmed || known->second.flushed >= at) return false;
    }
    return true;
  }

 private:
  static constexpr std::uint64_t per_block = limits::block_size / limits::sector_size;
  struct Block {
    Time written = never, flushed = never;
    bool trimmed = false;
  };
  std::map<std::uint64_t, Block> blocks_;
};

}  // namespace sd::sim
