#include "core/store/extent/range_set.hpp"

#include <iterator>

namespace sd::extent {

void append(Ranges& ranges, Range range) {
  if (!ranges.empty() && ranges.back().end() == range.first)
    ranges.back().count += range.count;
  else
    ranges.push_back(range);
}

void RangeSet::add(Range range) {
  if (range.count == 0) return;
  remove(range);
  blocks_ += range.count;
  std::uint64_t end = range.end();
  auto next = ends_.lower_bound(range.first);
  if (next != ends_.end() && next->first == end) {
    end = next->second;
    next = ends_.erase(next);
  }
  if (next != ends_.begin() && std::prev(next)->second == range.first)
    std::prev(next)->second = end;
  else
    ends_.emplace_hint(next, range.first, end);
}

void RangeSet::remove(Range range) {
  for (const Range part : within(range)) {
    const auto at = std::prev(ends_.upper_bound(part.first));
    if (at->second > part.end()) ends_.emplace(part.end(), at->second);
    if (at->first < part.first)
      at->second = part.first;
    else
      ends_.erase(at);
    blocks_ -= part.count;
  }
}

Ranges RangeSet::within(Range range) const {
  Ranges parts;
  auto at = ends_.upper_bound(range.first);
  if (at != ends_.begin()) --at;
  for (; at != ends_.end() && at->first < range.end(); ++at) {
    const std::uint64_t first = std::max(at->first, range.first), end = std::min(at->second, range.end());
    if (first < end) parts.push_back({first, end - first});
  }
  return parts;
}

}  // namespace sd::extent
