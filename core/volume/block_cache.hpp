// Blocks of disks at their owner, for what this node cannot read from its own disk: objects of other nodes, and
// erasure-coded ones. One cache serves all VDIs of a shard. The blocks are in memory, or in a file (cache_file.hpp).
//
// Each block may lie in one of `ways` places, which its name tells. Of these the one goes that is expected to be read
// last: RRIP (Jaleel et al., "High Performance Cache Replacement Using Re-Reference Interval Prediction", ISCA 2010).
// It was chosen over LRU since a block that is read for the first time is expected to be read late, so a scan does not
// push out what is read often; and over queues (ARC, S3-FIFO) since it needs no list, and no memory for each use.
//
// The cache knows nothing of writes; see cached_reads.hpp.
#pragma once
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "core/volume/cache_file.hpp"

namespace sd {

struct BlockCacheStats {
  std::uint64_t capacity = 0;  // bytes, as are all below
  std::uint64_t used = 0;
  std::uint64_t hit = 0;  // that were asked for and are in the cache
  std::uint64_t missed = 0;
};

class BlockCache {
 public:
  static constexpr std::size_t block = 4096;

  // Takes a little more than `bytes`, as it fills.
  explicit BlockCache(std::uint64_t bytes);
  // In a file of that size; takes 25 bytes of memory for each block.
  BlockCache(std::uint64_t bytes, BufferPool& pool);
  CacheFile* file() { return file_.get(); }  // null: there is none

  // A number under which blocks are kept. Who takes a new one has forgotten what it had.
  std::uint64_t new_space() { return ++spaces_; }

  // Fills `out` from [offset, offset + out.size()). False, and `out` means nothing, if a part of that is missing.
  bool read(std::uint64_t space, std::uint64_t offset, std::span<std::byte> out);
  // Likewise from the file: the number of a read that it will answer, or 0.
  std::uint64_t fetch(Vid vid, std::uint64_t space, std::uint64_t offset, std::uint64_t length);
  // Keeps the whole blocks of it.
  void insert(std::uint64_t space, std::uint64_t offset, std::span<const std::byte> data);
  // Forgets all blocks that the range touches.
  void remove(std::uint64_t space, std::uint64_t offset, std::uint64_t length);
  void remove_all();

  const BlockCacheStats& stats() const { return stats_; }

 private:
  static constexpr std::size_t ways = 16;
  static constexpr std::uint8_t soon = 0, late = 2, last = 3;

  struct Entry {
    std::uint64_t space = 0;  // 0: empty
    std::uint64_t number = 0;
    std::uint32_t crc = 0;
    std::uint8_t expected = last;  // when it is read again
  };
  std::size_t set_of(std::uint64_t space, std::uint64_t number) const;
  Entry* find(std::uint64_t space, std::uint64_t number);
  Entry& make_room(std::size_t set);
  std::size_t place_of(const Entry& entry) const { return static_cast<std::size_t>(&entry - entries_.data()); }
  std::byte* data_of(const Entry& entry) { return data_.get() + place_of(entry) * block; }
  void clear(Entry& entry);

  std::uint64_t spaces_ = 0;
  std::vector<Entry> entries_;
  std::unique_ptr<std::byte[]> data_;
  std::unique_ptr<CacheFile> file_;
  BlockCacheStats stats_;
};

}  // namespace sd
