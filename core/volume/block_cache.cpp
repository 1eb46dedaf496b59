#include "core/volume/block_cache.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/crc32c.hpp"

namespace sd {

BlockCache::BlockCache(std::uint64_t bytes)
    : entries_(std::max<std::size_t>(bytes / block / ways, 1) * ways),
      data_(std::make_unique_for_overwrite<std::byte[]>(entries_.size() * block)) {
  stats_.capacity = entries_.size() * block;
}

BlockCache::BlockCache(std::uint64_t bytes, BufferPool& pool)
    : entries_(std::max<std::size_t>(bytes / block / ways, 1) * ways),
      file_(std::make_unique<CacheFile>(entries_.size(), pool)) {
  stats_.capacity = entries_.size() * block;
}

std::size_t BlockCache::set_of(std::uint64_t space, std::uint64_t number) const {
  const std::uint64_t mixed = (number + space * 0x9e3779b97f4a7c15ull) * 0xff51afd7ed558ccdull;
  return (mixed ^ mixed >> 32) % (entries_.size() / ways) * ways;
}

BlockCache::Entry* BlockCache::find(std::uint64_t space, std::uint64_t number) {
  const std::size_t set = set_of(space, number);
  for (std::size_t i = set; i < set + ways; ++i)
    if (entries_[i].space == space && entries_[i].number == number) return &entries_[i];
  return nullptr;
}

void BlockCache::clear(Entry& entry) {
  entry = {};
  stats_.used -= block;
}

bool BlockCache::read(std::uint64_t space, std::uint64_t offset, std::span<std::byte> out) {
  for (std::size_t at = 0; at < out.size();) {
    const std::uint64_t from = offset + at;
    const std::size_t size = std::min<std::size_t>(block - from % block, out.size() - at);
    Entry* entry = find(space, from / block);
    if (entry && crc32c({data_of(*entry), block}) != entry->crc) {  // memory that forgets
      clear(*entry);
      entry = nullptr;
    }
    if (!entry) {
      stats_.missed += out.size();
      return false;
    }
    entry->expected = soon;
    std::memcpy(out.data() + at, data_of(*entry) + from % block, size);
    at += size;
  }
  stats_.hit += out.size();
  return true;
}

std::uint64_t BlockCache::fetch(Vid vid, std::uint64_t space, std::uint64_t offset, std::uint64_t length) {
  boost::container::small_vector<CacheFile::Block, 33> blocks;
  const std::uint64_t end = offset + length;
  for (; offset < end; offset += blocks.back().length) {
    Entry* entry = find(space, offset / block);
    if (!entry) break;
    entry->expected = soon;
    const auto skipped = static_cast<std::uint32_t>(offset % block);
    blocks.push_back(
        {place_of(*entry), entry->crc, skipped, static_cast<std::uint32_t>(std::min(block - skipped, end - offset))});
  }
  const std::uint64_t read = offset == end ? file_->read(vid, {blocks.data(), blocks.size()}) : 0;
  (read == 0 ? stats_.missed : stats_.hit) += length;
  return read;
}

// An empty place, or that of the block that is expected last.
BlockCache::Entry& BlockCache::make_room(std::size_t set) {
  const auto places = std::span(entries_).subspan(set, ways);
  const auto empty = std::ranges::find(places, 0u, &Entry::space);
  if (empty != places.end()) return *empty;
  const auto oldest = std::ranges::max_element(places, {}, &Entry::expected);
  const auto age = static_cast<std::uint8_t>(last - oldest->expected);
  for (Entry& entry : places) entry.expected = static_cast<std::uint8_t>(entry.expected + age);
  clear(*oldest);
  return *oldest;
}

void BlockCache::insert(std::uint64_t space, std::uint64_t offset, std::span<const std::byte> data) {
  std::uint64_t number = (offset + block - 1) / block;
  for (; (number + 1) * block <= offset + data.size(); ++number) {
    const auto from = data.subspan(number * block - offset, block);
    Entry* entry = find(space, number);
    if (entry && file_) continue;
    if (!entry) {
      entry = &make_room(set_of(space, number));
      *entry = {space, number, 0, late};
      stats_.used += block;
    }
    entry->crc = crc32c(from);
    if (!file_)
      std::memcpy(data_of(*entry), from.data(), block);
    else if (!file_->write(place_of(*entry), from))
      clear(*entry);
  }
}

void BlockCache::remove(std::uint64_t space, std::uint64_t offset, std::uint64_t length) {
  if (length == 0) return;
  for (std::uint64_t number = offset / block; number <= (offset + length - 1) / block; ++number)
    if (Entry* entry = find(space, number)) clear(*entry);
}

void BlockCache::remove_all() {
  std::ranges::fill(entries_, Entry{});
  stats_.used = 0;
}

}  // namespace sd
