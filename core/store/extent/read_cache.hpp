// Verified blocks by their address on the drive. Set-associative, and least recently used within a set.
//
// It copies blocks instead of keeping slices, which could pin much larger buffers. Memory is taken on first use.
#pragma once
#include <array>
#include <memory>
#include <span>
#include <vector>

#include "core/base/limits.hpp"
#include "core/base/slice.hpp"
#include "core/store/extent/range_set.hpp"

namespace sd::extent {

class ReadCache {
 public:
  // Larger reads bypass the cache, so that a backup does not empty it.
  static constexpr std::uint64_t max_read_blocks = 16;

  explicit ReadCache(std::uint64_t bytes) : capacity_(bytes / (ways * sizeof(Block) + sizeof(Set))) {}

  // Empty unless every block is cached.
  Slice read(Range range, BufferPool& pool);
  void insert(std::uint64_t address, std::span<const std::byte> blocks);
  // These blocks are being written: replaces those that are cached.
  void update(std::uint64_t address, std::span<const std::byte> blocks);

 private:
  static constexpr std::size_t ways = 4;
  using Block = std::array<std::byte, limits::block_size>;
  struct Way {
    std::uint64_t address = no_address;
    std::unique_ptr<Block> block;
  };
  using Set = std::array<Way, ways>;  // most recently used first

  Set& set_of(std::uint64_t address);
  Block* find(std::uint64_t address);

  std::size_t capacity_;  // in sets
  std::vector<Set> sets_;
};

}  // namespace sd::extent
