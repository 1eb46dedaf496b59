#include "core/store/extent/read_cache.hpp"

#include <cstring>

namespace sd::extent {

// Adjacent blocks use adjacent sets, which keeps a large write in few CPU cache lines.
ReadCache::Set& ReadCache::set_of(std::uint64_t address) {
  return sets_[(address + (address / 256 * 0x9e3779b97f4a7c15ull >> 32)) % sets_.size()];
}

ReadCache::Block* ReadCache::find(std::uint64_t address) {
  Set& set = set_of(address);
  const auto way = std::ranges::find(set, address, &Way::address);
  if (way == set.end()) return nullptr;
  std::rotate(set.begin(), way, way + 1);
  return set.front().block.get();
}

Slice ReadCache::read(Range range, BufferPool& pool) {
  if (sets_.empty() || range.count > max_read_blocks) return {};
  std::array<const Block*, max_read_blocks> blocks{};
  for (std::size_t i = 0; i < range.count; ++i)
    if (!(blocks[i] = find(range.first + i))) return {};
  Slice data = pool.allocate(range.count * sizeof(Block));
  for (std::size_t i = 0; i < range.count; ++i)
    std::memcpy(data.mutable_data() + i * sizeof(Block), blocks[i], sizeof(Block));
  return data;
}

void ReadCache::insert(std::uint64_t address, std::span<const std::byte> blocks) {
  if (capacity_ == 0 || blocks.size() > max_read_blocks * sizeof(Block)) return;
  sets_.resize(capacity_);
  for (std::size_t at = 0; at < blocks.size(); at += sizeof(Block), ++address) {
    if (find(address)) continue;
    Set& set = set_of(address);
    std::rotate(set.begin(), set.end() - 1, set.end());
    Way& way = set.front();
    way.address = address;
    if (!way.block) way.block = std::make_unique<Block>();
    std::memcpy(way.block->data(), blocks.data() + at, sizeof(Block));
  }
}

void ReadCache::update(std::uint64_t address, std::span<const std::byte> blocks) {
  if (sets_.empty()) return;
  for (std::size_t at = 0; at < blocks.size(); at += sizeof(Block), ++address)
    if (Block* block = find(address)) std::memcpy(block->data(), blocks.data() + at, sizeof(Block));
}

}  // namespace sd::extent
