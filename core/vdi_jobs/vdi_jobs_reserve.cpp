// Conversions leave the last free space of a node to the guests, as recovery does (core/space/fullness.hpp).
#include <algorithm>

#include "core/cluster/domains.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/vdi_jobs/vdi_jobs.hpp"

namespace sd {

// A conversion that gives this node its space back must go on, because it may be the only way to free some.
static bool frees_space_of(const cluster::State& state, const cluster::Vdi& disk, const cluster::Member& member) {
  const cluster::Vdi& successor = *state.find(disk.successor);
  if (disk.returning) return is_in_pool(state.pools.at(successor.pool), member);
  const Redundancy from = requested_redundancy(disk), to = requested_redundancy(successor);
  return disk.pool == successor.pool && disk.parent == 0 && to.size() * from.data <= from.size() * to.data;
}

// The members of the object have just replied to the write, so the volume knows their present state.
bool VdiJobs::takes_reserve(const Errand& errand) const {
  if (errand.copy == Oid{}) return false;
  const Vid target = errand.copy.vid();
  const auto volume = volumes_.find(target);
  const cluster::Vdi *disk = state_.find(errand.disk), *entry = state_.find(target);
  if (volume == volumes_.end() || volume->second->nearly_full().empty() || !disk || disk->successor == 0 || !entry)
    return false;
  return std::ranges::any_of(placement_.of(state_, target).acting(errand.copy, entry->copies), [&](NodeId id) {
    const cluster::Member* member = state_.member(id);
    return member && std::ranges::binary_search(volume->second->nearly_full(), id) &&
           !frees_space_of(state_, *disk, *member);
  });
}

}  // namespace sd
