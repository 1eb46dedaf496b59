#include "core/cluster/min_copies.hpp"

#include <set>

#include "core/cluster/copy_limit.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/redundancy.hpp"

namespace sd::cluster {

std::uint8_t spare_replicas(const State& state, const Vdi& vdi) {
  const std::uint8_t copies = min_copies_setting(state, vdi);
  if (copies == 0) return 0;
  const std::uint8_t parity = expected_redundancy(state, vdi.pool, requested_redundancy(vdi)).parity;
  if (copies == auto_min_copies) return parity >= 2 ? 1 : 0;
  return std::min(static_cast<std::uint8_t>(copies - 1), parity);
}

std::uint8_t min_replicas(const State& state, const Vdi& vdi) {
  return min_replicas(requested_redundancy(vdi), spare_replicas(state, vdi));
}

std::size_t storage_domains(const State& state, PoolId pool) {
  return count_domains(state.members, state.pools.at(pool),
                       [&](const Member& member) { return is_storage_node(state, member); });
}

bool leaves_no_spare(const State& state, const Vdi& vdi, std::size_t domains) {
  return spare_replicas(state, vdi) > 0 && min_replicas(state, vdi) >= std::min<std::size_t>(vdi.copies, domains);
}

// An object has one replica in each of some zones. At worst these are the zones in which a node does not write.
std::size_t fewest_writers(const EpochRecord& epoch, std::size_t replicas) {
  std::set<std::uint32_t> zones, impaired;
  for (const RingMember& member : epoch.members) {
    zones.insert(member.zone);
    if (!member.up) impaired.insert(member.zone);
  }
  const std::size_t placed = std::min(replicas, zones.size());
  return placed - std::min(placed, impaired.size());
}

Result perform(State& state, std::uint64_t, const SetMinCopies& set) {
  if (state.level < min_copies_level) return {Status::not_supported};
  if (!state.formatted) return {Status::not_formatted};
  const bool is_auto = set.copies == auto_min_copies && state.level >= auto_min_copies_level;
  if (set.copies > limits::max_copies && !is_auto) return {Status::invalid};
  if (set.disk.vid == 0) {
    state.min_copies = set.copies;
    return {};
  }
  Vdi* vdi = entry_of(state, set.disk);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  const auto set_floor = [&](Vdi& entry) { state.lookup.change(entry, [&] { entry.min_copies = set.copies; }); };
  set_floor(*vdi);
  if (vdi->successor != 0) set_floor(state.vdis.at(vdi->successor));
  // The writes that an unsealed snapshot waits for are this VDI's.
  for (Vid above = vdi->parent; state.unsealed().contains(above); above = state.vdis.at(above).parent)
    set_floor(state.vdis.at(above));
  return {};
}

}  // namespace sd::cluster
