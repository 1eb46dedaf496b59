// The space of one object, from the replicas that several nodes have listed.
#pragma once
#include <cstdint>
#include <span>

#include "core/api/usage_protocol.hpp"

namespace sd::client {

struct MergedObject {
  std::uint64_t used_blocks = 0;
  std::uint64_t away_blocks = 0;  // on absent nodes
  bool estimated = false;         // a data strip was missing
};

// Of copies the largest counts. Of strips the data strips are added up. A missing data strip is estimated from the
// others and a parity, which has a block in every row in which any data strip has one. That is exact for whole stripes
// and for blocks that are alone in their row and their object, and close for scattered blocks.
// `replicas` is not empty; its contents may be arbitrary.
MergedObject merge_replicas(std::span<const ObjectUsage> replicas);

}  // namespace sd::client
