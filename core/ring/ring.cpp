#include "core/ring/ring.hpp"

#include <algorithm>
#include <bit>

namespace sd {

namespace {

std::uint64_t fnv_of(std::uint64_t value, std::uint64_t basis) {
  std::uint64_t hash = basis;
  for (int i = 0; i < 8; ++i) hash = (hash ^ (value >> (8 * i) & 0xff)) * 0x100000001b3ull;
  return hash;
}

// FNV of a value, hashed once more with its own result, which spreads small differences.
std::uint64_t hash_of(std::uint64_t value) {
  const std::uint64_t once = fnv_of(value, 0xcbf29ce484222325ull);
  return fnv_of(once, once);
}

}  // namespace

Ring::Ring(std::span<const RingNode> nodes) {
  std::vector<std::uint32_t> zones;
  std::vector<Point> points;
  for (const RingNode& node : nodes) {
    if (node.vnodes == 0) continue;
    std::uint64_t hash = hash_of(node.id);
    for (std::uint16_t i = 0; i < node.vnodes; ++i) {
      hash = fnv_of(hash, hash);
      points.push_back({hash, node.id, node.zone});
    }
    zones.push_back(node.zone);
  }
  std::ranges::sort(points,
                    [](const Point& a, const Point& b) { return a.hash != b.hash ? a.hash < b.hash : a.id < b.id; });
  std::ranges::sort(zones);
  zones_ = static_cast<std::size_t>(std::ranges::unique(zones).begin() - zones.begin());
  if (!points.empty()) points_ = std::make_shared<const std::vector<Point>>(std::move(points));
}

std::uint64_t Ring::place_of(Oid oid) { return hash_of(oid.value); }

ActingSet Ring::locate(Oid oid, std::size_t copies) const { return locate_at(place_of(oid), copies); }

std::vector<std::uint64_t> Ring::arc_ends() const {
  std::vector<std::uint64_t> ends;
  if (points_)
    for (const Point& point : *points_) ends.push_back(point.hash);
  ends.push_back(UINT64_MAX);
  ends.erase(std::ranges::unique(ends).begin(), ends.end());
  return ends;
}

ActingSet Ring::locate_at(std::uint64_t place, std::size_t copies) const {
  ActingSet result;
  if (!points_) return result;
  const std::vector<Point>& points = *points_;
  boost::container::small_vector<std::uint32_t, 8> used;
  const std::size_t wanted = std::min(copies, zones_);
  auto at = std::ranges::lower_bound(points, place, {}, &Point::hash);
  if (wanted == 1) {
    result.push_back((at == points.end() ? points.front() : *at).id);
    return result;
  }
  for (std::size_t seen = 0; seen < points.size() && result.size() < wanted; ++seen, ++at) {
    if (at == points.end()) at = points.begin();
    if (std::ranges::find(used, at->zone) != used.end()) continue;
    used.push_back(at->zone);
    result.push_back(at->id);
  }
  return result;
}

// Goes round backwards. The members of an arc are those of the next arc, with the arc's own point in front, which
// displaces the member of its zone or else the last one. The first lap only finds the members of the last arc.
std::map<NodeId, std::uint64_t> Ring::shares(std::size_t copies) const {
  std::map<NodeId, std::uint64_t> shares;
  if (!points_ || copies == 0) return shares;
  const std::vector<Point>& points = *points_;
  std::vector<std::pair<std::uint32_t, std::uint64_t*>> members;  // zone and share
  for (const bool counts : {false, true})
    for (std::size_t i = points.size(); i-- > 0;) {
      auto at = std::ranges::find(members, points[i].zone, [](const auto& member) { return member.first; });
      if (at == members.end()) at = members.size() < copies ? members.emplace(at) : at - 1;
      *at = {points[i].zone, &shares[points[i].id]};
      std::rotate(members.begin(), at, at + 1);
      if (!counts) continue;
      const std::uint64_t end = points[i].hash >> 32;
      const std::uint64_t arc = i > 0 ? end - (points[i - 1].hash >> 32) : whole + end - (points.back().hash >> 32);
      for (const auto& [zone, share] : members) *share += arc;
    }
  return shares;
}

}  // namespace sd
