// Ranges of 4 KB blocks on a drive, and sets of them.
#pragma once
#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <map>

namespace sd::extent {

inline constexpr std::uint64_t no_address = UINT64_MAX;
inline constexpr std::uint64_t max_blocks = 1ull << 38;  // 1 PB

struct Range {
  std::uint64_t first = 0;
  std::uint64_t count = 0;

  std::uint64_t end() const { return first + count; }
  bool lies_below(std::uint64_t limit) const { return first <= limit && count <= limit - first; }
  friend bool operator==(const Range&, const Range&) = default;
};

using Ranges = boost::container::small_vector<Range, 4>;

// Extends the last range if `range` continues it.
void append(Ranges& ranges, Range range);

// Adjacent ranges are merged. Adding and removing are idempotent.
class RangeSet {
 public:
  void add(Range range);
  void remove(Range range);

  bool empty() const { return ends_.empty(); }
  std::size_t ranges() const { return ends_.size(); }
  std::uint64_t blocks() const { return blocks_; }
  Range front() const { return {ends_.begin()->first, ends_.begin()->second - ends_.begin()->first}; }
  // The parts of the set that lie in `range`, in ascending order.
  Ranges within(Range range) const;
  Ranges all() const { return within({0, max_blocks}); }

 private:
  std::map<std::uint64_t, std::uint64_t> ends_;  // by first block
  std::uint64_t blocks_ = 0;
};

}  // namespace sd::extent
