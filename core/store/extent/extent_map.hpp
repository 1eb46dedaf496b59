// Where the blocks of one object are on the drive.
#pragma once
#include <cstdint>
#include <vector>

#include "core/store/extent/range_set.hpp"

namespace sd::extent {

class ExtentMap {
 public:
  // The longest run from block `first` on, `count` blocks at most, that is adjacent on the drive or has no_address.
  Range find(std::uint32_t first, std::uint32_t count) const;
  // How many of these blocks have an address.
  std::uint32_t mapped(std::uint32_t first, std::uint32_t count) const;
  // The address that would put `block` in line with a neighbor in [from, until); no_address if it has none.
  std::uint64_t goal(std::uint32_t block, std::uint32_t from, std::uint32_t until) const;
  Ranges all() const;
  std::size_t runs() const { return extents_.size(); }

  // The blocks must have no address yet.
  void insert(std::uint32_t first, Range range);
  // Returns the addresses that the blocks had.
  Ranges erase(std::uint32_t first, std::uint32_t count);

 private:
  struct Extent {
    std::uint64_t address : 40;
    std::uint32_t first : 12;
    std::uint32_t count : 12;
    std::uint32_t begin() const { return first; }
    std::uint32_t end() const { return first + count; }
    std::uint64_t address_of(std::uint32_t block) const { return std::uint64_t{address} + block - first; }
  };
  std::size_t first_ending_after(std::uint32_t block) const;
  std::size_t split_at(std::uint32_t block);

  std::vector<Extent> extents_;  // in ascending order
};

}  // namespace sd::extent
