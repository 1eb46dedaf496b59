// Which VDIs may have requests that wait for absent replicas, or for their minimum of copies. Such VDIs get only a part
// of the memory that all share. The estimate is cheap and errs towards waiting; the cluster check has a precise one.
#pragma once
#include <map>

#include "core/cluster/placement.hpp"

namespace sd::cluster {

class Stalls {
 public:
  Stalls(const State& state, const Placement& placement) : state_(state), placement_(placement) {}

  // Also by way of its ancestors.
  bool may_stall(const Vdi& vdi);

 private:
  bool lacks_replicas(const Vdi& entry) const;

  const State& state_;
  const Placement& placement_;
  std::map<Vid, bool> known_;
  std::uint64_t known_at_ = 0;  // log index
};

// Whether a node that is down may hold a copy of this data object of the entry, or of one of its ancestors.
bool has_absent_copy(const State& state, const Placement& placement, const Vdi& vdi, std::uint32_t object);

// Whether the index of this data object was, in some period, only on nodes that are down and not declared lost.
bool is_index_away(const State& state, const Placement& placement, const Vdi& entry, std::uint32_t object);

}  // namespace sd::cluster
