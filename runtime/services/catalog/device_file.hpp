// One file of a database as SQLite sees it, in a range of a block device. Writes stay in memory until `write_back`, and
// then go out as few large pieces; SQLite's own are small and cross the borders of blocks.
#pragma once
#include <array>
#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <vector>

#include "runtime/services/env/block_device.hpp"

namespace sd::catalog {

class DeviceFile {
 public:
  // Of `capacity` bytes from `begin` on. With `keeps_blocks` what was written stays in memory until the file is
  // truncated: SQLite reads its log again soon after writing it.
  DeviceFile(BlockDevice& device, std::uint64_t begin, std::uint64_t capacity, bool keeps_blocks)
      : device_(device), begin_(begin), capacity_(capacity), keeps_blocks_(keeps_blocks) {}

  std::uint64_t size() const { return size_; }
  void set_size(std::uint64_t bytes) { size_ = bytes; }  // as it is known from the device; once, first

  // Bytes past the end read as zeros.
  Status read(std::uint64_t offset, std::span<std::byte> to);
  Status write(std::uint64_t offset, std::span<const std::byte> from);
  // Changes nothing on the device: `trim` does, once the new size is durable.
  void truncate(std::uint64_t bytes);
  // Zeroes whole blocks on the device, from the first one that begins at or after `from` up to `to` or the capacity.
  Status trim(std::uint64_t from, std::uint64_t to);
  // Whether the file is empty while its first block on the device holds data.
  std::expected<bool, Status> has_stale_head();
  // Sends everything to the device, which has it durably after its next flush, or at once.
  Status write_back(bool durably = false);
  bool is_dirty() const { return !dirty_.empty(); }
  bool is_dirty(std::uint64_t block) const { return dirty_.contains(block); }

 private:
  using Block = std::array<std::byte, block_size>;

  Block* find(std::uint64_t block);
  Status read_block(std::uint64_t block, std::span<std::byte, block_size> to);

  BlockDevice& device_;
  std::uint64_t begin_, capacity_;
  bool keeps_blocks_;
  std::uint64_t size_ = 0;
  std::map<std::uint64_t, std::unique_ptr<Block>> blocks_;
  std::set<std::uint64_t> dirty_;  // of these, what the device does not have yet
  // What was read ahead, as blocks that follow each other are asked for.
  std::vector<std::byte> window_;
  std::uint64_t window_begin_ = 0, last_read_ = 0;  // blocks
};

}  // namespace sd::catalog
