// An order of all data and index objects in which those of one VDI are adjacent: its data, then its index.
#pragma once
#include <algorithm>
#include <cstdint>

#include "core/base/ids.hpp"

namespace sd {

using Position = std::uint64_t;

constexpr Position first_position(Vid vid) { return Position{vid} << 33; }
constexpr Position first_index_position(Vid vid) { return first_position(vid) | Position{1} << 32; }
constexpr Position position_of(Oid oid) {
  return (oid.is_data() ? first_position(oid.vid()) : first_index_position(oid.vid())) + oid.index();
}
constexpr Vid vid_at(Position position) { return static_cast<Vid>(position >> 33); }
inline constexpr Position end_position = first_position(max_vid + 1);

// The first data object, and the first index object, at this position or after it.
constexpr Oid data_from(Position position) {
  const Vid vid = vid_at(position);
  return position < first_index_position(vid) ? Oid::data(vid, static_cast<std::uint32_t>(position))
                                              : Oid::data(vid + 1, 0);
}
constexpr Oid index_from(Position position) {
  const Vid vid = vid_at(position);
  return Oid::index_object(vid, position < first_index_position(vid) ? 0 : static_cast<std::uint32_t>(position));
}

struct ObjectRange {
  Position begin = 0, end = 0;

  static constexpr ObjectRange all() { return {0, end_position}; }
  static constexpr ObjectRange of(Vid vid) { return {first_position(vid), first_position(vid + 1)}; }
  static constexpr ObjectRange of(Oid oid) { return {position_of(oid), position_of(oid) + 1}; }

  constexpr bool empty() const { return begin >= end; }
  constexpr bool contains(Oid oid) const { return begin <= position_of(oid) && position_of(oid) < end; }
  constexpr ObjectRange within(ObjectRange other) const {
    return {std::max(begin, other.begin), std::min(end, other.end)};
  }
  // Grows to the smallest range that also includes the other.
  constexpr void include(ObjectRange other) {
    if (other.empty()) return;
    *this = empty() ? other : ObjectRange{std::min(begin, other.begin), std::max(end, other.end)};
  }
  friend constexpr bool operator==(ObjectRange, ObjectRange) = default;
  static void fields(auto& r, auto& f) {
    f(r.begin, r.end);
    f.demand(r.begin <= r.end && r.end <= end_position);
  }
};

}  // namespace sd
