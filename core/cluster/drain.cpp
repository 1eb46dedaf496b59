#include "core/cluster/drain.hpp"

#include <algorithm>
#include <set>

namespace sd::cluster {

std::size_t zones_needed_to_drain(const State& state, const Member& member) {
  if (!state.formatted || member.vnodes == 0 || !member.placed) return 0;  // it has no data to move
  std::set<std::uint32_t> zones;
  for (const auto& [id, other] : state.members)
    if (id != member.id && other.up && other.placed && !other.draining && other.vnodes > 0) zones.insert(other.zone);
  std::size_t needed = state.copies;
  for (const auto& [vid, vdi] : state.vdis)
    if (!vdi.deleting) needed = std::max<std::size_t>(needed, vdi.copies);
  return needed - std::min(needed, zones.size());
}

}  // namespace sd::cluster
