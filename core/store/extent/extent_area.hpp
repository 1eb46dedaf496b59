// The file of an extent store: its geometry and limits, and the state that the parts of its layout share.
#pragma once
#include <algorithm>

#include "core/store/context.hpp"
#include "core/store/extent/ledger.hpp"
#include "core/store/journal.hpp"

namespace sd::store_detail {

inline constexpr FileId extent_file{FileKind::extents, 0, 0};
inline constexpr std::uint64_t min_log_blocks = 64;
inline constexpr std::uint64_t max_data_per_log_block = 512;  // in blocks; the log must hold their bitmap
inline constexpr std::size_t max_write_slices = 64;

inline std::uint64_t whole_frames(std::uint64_t blocks) { return blocks - blocks % extent::blocks_per_frame; }
inline std::uint64_t extent_file_blocks(std::uint64_t bytes) {
  return std::min(bytes / limits::block_size, extent::max_blocks);
}

// The sizes of the areas in a new file.
inline journal::ExtentRoot extent_geometry(std::uint64_t file_bytes) {
  const std::uint64_t blocks = extent_file_blocks(file_bytes);
  const std::uint64_t log =
      std::max(min_log_blocks, whole_frames(blocks / 256 + std::min<std::uint64_t>(blocks / 64, 32768)));
  return {.log_blocks = log, .data_blocks = whole_frames(blocks - 2 * log)};
}

struct ExtentArea {
  journal::ExtentRoot root;  // as the next superblock will have it
  extent::Ledger ledger;
  std::uint64_t delta_bytes = 0;
  std::uint64_t objects_with_deltas = 0;
  std::uint64_t objects_with_base = 0;

  std::uint64_t log_offset(unsigned copy, std::uint64_t position) const {
    return (root.first_log_block() + copy * root.log_blocks + position % root.log_blocks) * limits::block_size;
  }
  std::uint64_t data_offset(std::uint64_t address) const {
    return (root.first_data_block() + address) * limits::block_size;
  }
  // Blocks that only metadata and trims may take.
  std::uint64_t margin() const { return std::clamp<std::uint64_t>(ledger.used().blocks() / 64, 32, 16384); }
};

inline DiskOp extent_write(std::uint64_t tag, std::uint64_t offset, Slice data) {
  DiskOp op{DiskOp::Kind::write, extent_file, tag, offset, static_cast<std::uint32_t>(data.size()), {}};
  op.slices.push_back(std::move(data));
  return op;
}

// Joins the last write if the data continues it.
inline void append_write(std::vector<DiskOp>& writes, std::uint64_t tag, std::uint64_t offset, Slice data) {
  if (writes.empty() || writes.back().offset + writes.back().length != offset ||
      writes.back().slices.size() == max_write_slices)
    return writes.push_back(extent_write(tag, offset, std::move(data)));
  writes.back().length += static_cast<std::uint32_t>(data.size());
  writes.back().slices.push_back(std::move(data));
}

}  // namespace sd::store_detail
