// Chooses free blocks, preferring low addresses. See "Allocation" in docs/design/extent-store.md.
#pragma once
#include "core/store/extent/bitmap.hpp"
#include "core/store/extent/run_index.hpp"

namespace sd::extent {

class Allocator {
 public:
  explicit Allocator(Bitmap used = Bitmap());

  // For a large write: at `goal` if that is free, else in adjacent empty frames, from block `offset` of the first one,
  // else in the longest free runs. Returns nothing if the drive is full.
  Ranges take_large(std::uint64_t goal, std::uint32_t offset, std::uint32_t count);
  // For a small write: at `goal` if that is free. The first block of a chunk prefers `offset` in an empty frame.
  // Returns no_address if the drive is full.
  std::uint64_t take_block(std::uint64_t goal, std::uint32_t offset, bool first_of_chunk);
  // Behind the previous blocks of this kind, in frames of their own. Returns nothing if the drive is full.
  enum Packed : std::uint8_t { metadata, isolated_data };
  Ranges take_packed(std::uint32_t count, Packed kind = metadata);
  void take(Range range);
  void give_back(Range range);

  const Bitmap& used() const { return used_; }
  std::uint64_t free_blocks() const { return used_.blocks() - used_.used(); }

 private:
  // Small writes leave half of the free space in empty frames, for large ones.
  bool has_spare_frames() const { return used_.empty_frames() * blocks_per_frame > used_.gaps(); }
  std::uint64_t first_empty_frame();
  std::uint64_t first_gap();
  std::uint64_t find_empty_frames(std::uint64_t count);
  std::uint64_t index_run_at(std::uint64_t address);
  Ranges take_longest_runs(std::uint64_t count);
  std::uint64_t take_runs(std::uint64_t group, std::uint64_t least, std::uint64_t count, Ranges& taken);

  Bitmap used_;
  RunIndex runs_;  // raised when blocks are given back, and lowered when a group is searched
  // Frames at which the searches resume.
  std::uint64_t empty_cursor_ = 0, gap_cursor_ = 0, run_cursor_ = 0;
  std::array<std::uint64_t, 2> packed_ends_{};  // by Packed
};

}  // namespace sd::extent
