// Splits a trim of an erasure-coded VDI where its whole stripes begin and end.
//
// Whole stripes are freed without a payload. A range with a partial stripe is encoded and sent like a write of zeros.
// The split is made at the client's gateway, because each part needs its own origin for retries.
#pragma once
#include <boost/container/static_vector.hpp>
#include <numeric>

#include "core/ec/geometry.hpp"

namespace sd {

struct TrimPart {
  std::uint64_t offset = 0, length = 0;
  friend bool operator==(const TrimPart&, const TrimPart&) = default;
};
using TrimParts = boost::container::static_vector<TrimPart, 3>;

// Empty if nothing is gained by a split. `shares`: the VDI has an ancestor, whose pieces a split must not tear.
inline TrimParts split_trim(Redundancy redundancy, bool shares, std::uint64_t offset, std::uint64_t length) {
  if (!redundancy.coded()) return {};
  const std::uint64_t stripe = std::lcm(ec::Geometry(redundancy).stripe(), shares ? limits::piece_size : 1);
  const std::uint64_t end = offset + length;
  // Stripes start anew in each object.
  const auto stripe_start = [&](std::uint64_t at) { return at - at % limits::object_size % stripe; };
  const std::uint64_t next_object = (offset / limits::object_size + 1) * limits::object_size;
  const std::uint64_t first =
      stripe_start(offset) == offset ? offset : std::min(stripe_start(offset) + stripe, next_object);
  const std::uint64_t last = stripe_start(end);
  if (end < offset || first >= last || last - first == length) return {};
  TrimParts parts;
  for (const TrimPart part : {TrimPart{offset, first - offset}, {first, last - first}, {last, end - last}})
    if (part.length > 0) parts.push_back(part);
  return parts;
}

}  // namespace sd
