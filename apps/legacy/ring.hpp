// The consistent hashing of the old release.
#pragma once
#include <cstdint>
#include <span>
#include <vector>

#include "apps/legacy/state.hpp"

namespace sd::legacy {

class Ring {
 public:
  // Throws Error if the ring would not fit into memory.
  explicit Ring(std::span<const Epoch::Node> nodes);
  // Whether these nodes give the same ring.
  bool fits(std::span<const Epoch::Node> nodes) const;
  // The nodes that store the object, one per zone, as positions in `nodes`.
  std::vector<std::size_t> locate(ObjectId object, std::size_t copies) const;

 private:
  std::vector<Epoch::Node> nodes_;                             // ordered by id, which breaks ties between points
  std::vector<std::pair<std::uint64_t, std::size_t>> points_;  // hash and node, ascending
  std::size_t zones_ = 0;
};

}  // namespace sd::legacy
