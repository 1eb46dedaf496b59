#include "runtime/services/catalog/device_file.hpp"

#include <algorithm>
#include <cstring>

namespace sd::catalog {

namespace {

constexpr std::size_t max_dirty = 1024;  // blocks; more are written back early
constexpr std::size_t read_ahead = 64;   // blocks
constexpr std::size_t blocks_of_piece = 256;

}  // namespace

DeviceFile::Block* DeviceFile::find(std::uint64_t block) {
  const auto at = blocks_.find(block);
  return at == blocks_.end() ? nullptr : at->second.get();
}

Status DeviceFile::read_block(std::uint64_t block, std::span<std::byte, block_size> to) {
  const std::uint64_t end = (size_ + block_size - 1) / block_size;
  if (block >= end) {
    std::ranges::fill(to, std::byte{0});
    return Status::ok;
  }
  if (block < window_begin_ || block >= window_begin_ + window_.size() / block_size) {
    const std::uint64_t count = block == last_read_ + 1 ? std::min<std::uint64_t>(read_ahead, end - block) : 1;
    window_.resize(count * block_size);
    if (const Status status = device_.read(begin_ + block * block_size, window_); status != Status::ok) {
      window_.clear();
      return status;
    }
    window_begin_ = block;
  }
  last_read_ = block;
  std::memcpy(to.data(), window_.data() + (block - window_begin_) * block_size, block_size);
  return Status::ok;
}

Status DeviceFile::read(std::uint64_t offset, std::span<std::byte> to) {
  std::array<std::byte, block_size> bytes;
  while (!to.empty()) {
    const std::uint64_t block = offset / block_size;
    const std::size_t within = offset % block_size, n = std::min(to.size(), block_size - within);
    const std::byte* from = bytes.data();
    if (const Block* cached = find(block))
      from = cached->data();
    else if (const Status status = read_block(block, bytes); status != Status::ok)
      return status;
    std::memcpy(to.data(), from + within, n);
    to = to.subspan(n);
    offset += n;
  }
  return Status::ok;
}

Status DeviceFile::write(std::uint64_t offset, std::span<const std::byte> from) {
  if (offset + from.size() > capacity_) return Status::no_space;
  const std::uint64_t end = offset + from.size();
  while (!from.empty()) {
    const std::uint64_t block = offset / block_size;
    const std::size_t within = offset % block_size, n = std::min(from.size(), block_size - within);
    Block* cached = find(block);
    if (!cached) {
      auto made = std::make_unique<Block>();
      if (n < block_size)
        if (const Status status = read_block(block, *made); status != Status::ok) return status;
      cached = blocks_.emplace(block, std::move(made)).first->second.get();
    }
    std::memcpy(cached->data() + within, from.data(), n);
    dirty_.insert(block);
    from = from.subspan(n);
    offset += n;
  }
  size_ = std::max(size_, end);
  return dirty_.size() < max_dirty ? Status::ok : write_back();
}

Status DeviceFile::write_back(bool durably) {
  if (dirty_.empty()) return Status::ok;
  window_.clear();
  std::vector<std::vector<std::byte>> runs;
  std::vector<BlockDevice::Piece> pieces;
  std::uint64_t next = 0;
  for (const std::uint64_t block : dirty_) {
    if (runs.empty() || block != next || runs.back().size() == blocks_of_piece * block_size) {
      runs.emplace_back();
      pieces.push_back({begin_ + block * block_size, {}});
    }
    const Block& bytes = *find(block);
    runs.back().insert(runs.back().end(), bytes.begin(), bytes.end());
    next = block + 1;
  }
  for (std::size_t i = 0; i < runs.size(); ++i) pieces[i].bytes = runs[i];
  const Status status = durably ? device_.write_durably(pieces) : device_.write(pieces);
  if (status != Status::ok) return status;
  if (!keeps_blocks_) blocks_.clear();
  dirty_.clear();
  return Status::ok;
}

void DeviceFile::truncate(std::uint64_t bytes) {
  if (bytes >= size_) return;
  const std::uint64_t begin = (bytes + block_size - 1) / block_size;
  blocks_.erase(blocks_.lower_bound(begin), blocks_.end());
  dirty_.erase(dirty_.lower_bound(begin), dirty_.end());
  window_.clear();
  size_ = bytes;
}

Status DeviceFile::trim(std::uint64_t from, std::uint64_t to) {
  const std::uint64_t begin = (from + block_size - 1) / block_size;
  const std::uint64_t end = (std::min(to, capacity_) + block_size - 1) / block_size;
  return begin < end ? device_.trim(begin_ + begin * block_size, (end - begin) * block_size) : Status::ok;
}

std::expected<bool, Status> DeviceFile::has_stale_head() {
  if (size_ > 0) return false;
  Block head;
  if (const Status status = device_.read(begin_, head); status != Status::ok) return std::unexpected(status);
  return head != Block{};
}

}  // namespace sd::catalog
