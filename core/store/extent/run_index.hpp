// For each group of a bitmap, an upper bound of its longest free run. A tree of maxima finds the groups that may have
// long runs without reading the bitmap.
#pragma once
#include <cstdint>
#include <vector>

namespace sd::extent {

class RunIndex {
 public:
  explicit RunIndex(std::uint64_t groups);  // all bounds are 0

  void set(std::uint64_t group, std::uint64_t bound);
  std::uint64_t bound(std::uint64_t group) const { return nodes_[leaves() + group]; }
  std::uint64_t highest() const { return nodes_[1]; }
  // The first group with at least this bound, which is between 1 and highest().
  std::uint64_t first_with(std::uint64_t bound) const;

 private:
  std::uint64_t leaves() const { return nodes_.size() / 2; }

  std::vector<std::uint16_t> nodes_;  // node n is the maximum of nodes 2n and 2n + 1
};

}  // namespace sd::extent
