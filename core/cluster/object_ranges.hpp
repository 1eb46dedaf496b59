// A bounded set of object numbers, for the cluster log.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

namespace sd::cluster {

// Data objects of one entry. Beyond max_ranges the nearest ranges are joined, so the set may have others too.
struct ObjectRanges {
  static constexpr std::size_t max_ranges = 12;
  std::vector<std::pair<std::uint32_t, std::uint32_t>> ranges;  // first and last object; ascending and apart

  [[nodiscard]] bool empty() const { return ranges.empty(); }
  [[nodiscard]] bool covers(std::uint32_t object) const { return next(object) == object; }
  [[nodiscard]] bool covers(const ObjectRanges& other) const;
  // The first object of the set from this one on.
  [[nodiscard]] std::optional<std::uint32_t> next(std::uint64_t from) const;
  void add(std::uint32_t first, std::uint32_t last);
  void add(std::uint32_t object) { add(object, object); }
  void add(const ObjectRanges& other);

  friend bool operator==(const ObjectRanges&, const ObjectRanges&) = default;
  static void fields(auto& r, auto& f) { f.list(r.ranges, max_ranges); }
};

}  // namespace sd::cluster
