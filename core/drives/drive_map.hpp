// Which drive of a node should hold each object, and which shard runs that drive. It is immutable, so shards share it.
// An object may be elsewhere: see DiskRing.
#pragma once
#include <vector>

#include "core/ring/ring.hpp"

namespace sd::disks {

struct DriveMap {
  struct Drive {
    std::uint64_t id = 0;
    std::uint8_t number = 0;
    ShardIndex shard = 0;
  };
  Ring ring;
  std::vector<Drive> drives;  // those in use

  Drive home_of(Oid oid) const;  // all zero if there is no drive
};

}  // namespace sd::disks
