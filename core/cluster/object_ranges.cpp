#include "core/cluster/object_ranges.hpp"

#include <algorithm>

namespace sd::cluster {

std::optional<std::uint32_t> ObjectRanges::next(std::uint64_t from) const {
  for (const auto& [first, last] : ranges)
    if (from <= last && first <= last) return std::max(first, static_cast<std::uint32_t>(from));
  return {};
}

bool ObjectRanges::covers(const ObjectRanges& other) const {
  return std::ranges::all_of(other.ranges, [&](const auto& part) {
    return std::ranges::any_of(ranges,
                               [&](const auto& own) { return own.first <= part.first && part.second <= own.second; });
  });
}

void ObjectRanges::add(std::uint32_t first, std::uint32_t last) {
  if (first > last) return;
  ranges.insert(std::ranges::upper_bound(ranges, std::pair(first, last)), {first, last});
  const auto gap_before = [&](std::size_t i) { return std::int64_t{ranges[i].first} - ranges[i - 1].second; };
  while (ranges.size() > 1) {
    std::size_t nearest = 1;
    for (std::size_t i = 2; i < ranges.size(); ++i)
      if (gap_before(i) < gap_before(nearest)) nearest = i;
    if (gap_before(nearest) > 1 && ranges.size() <= max_ranges) return;
    ranges[nearest - 1].second = std::max(ranges[nearest - 1].second, ranges[nearest].second);
    ranges.erase(ranges.begin() + static_cast<std::ptrdiff_t>(nearest));
  }
}

void ObjectRanges::add(const ObjectRanges& other) {
  for (const auto& [first, last] : other.ranges) add(first, last);
}

}  // namespace sd::cluster
