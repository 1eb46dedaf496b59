#include "apps/legacy/ring.hpp"

#include <algorithm>

#include "apps/legacy/fnv.hpp"

namespace sd::legacy {

namespace {

constexpr std::size_t max_ring_points = 1u << 24;

std::uint64_t ring_hash(std::uint64_t value) {
  const std::uint64_t once = fnv(value, fnv_basis);
  return fnv(once, once);
}

}  // namespace

Ring::Ring(std::span<const Epoch::Node> nodes) : nodes_(nodes.begin(), nodes.end()) {
  std::set<std::uint32_t> zones;
  for (std::size_t n = 0; n < nodes.size(); ++n) {
    if (points_.size() > max_ring_points) throw Error(Error::Kind::refused, "the old cluster has too many vnodes");
    std::uint64_t hash = ring_hash(nodes[n].id);
    for (unsigned i = 0; i < nodes[n].vnodes; ++i) {
      hash = fnv(hash, hash);
      points_.emplace_back(hash, n);
    }
    zones.insert(nodes[n].zone);
  }
  std::ranges::sort(points_);
  zones_ = zones.size();
}

bool Ring::fits(std::span<const Epoch::Node> nodes) const {
  return std::ranges::equal(nodes_, nodes, [](const Epoch::Node& a, const Epoch::Node& b) {
    return a.id == b.id && a.zone == b.zone && a.vnodes == b.vnodes;
  });
}

std::vector<std::size_t> Ring::locate(ObjectId object, std::size_t copies) const {
  std::vector<std::size_t> found;
  auto at = std::ranges::lower_bound(points_, std::pair(ring_hash(object), std::size_t{0}));
  for (std::size_t seen = 0; seen < points_.size() && found.size() < std::min(copies, zones_); ++seen, ++at) {
    if (at == points_.end()) at = points_.begin();
    const auto same_zone = [&](std::size_t other) { return nodes_[other].zone == nodes_[at->second].zone; };
    if (std::ranges::none_of(found, same_zone)) found.push_back(at->second);
  }
  return found;
}

}  // namespace sd::legacy
