#include "sim/checkers/floor_checker.hpp"

#include <algorithm>
#include <set>

#include "core/cluster/redundancy.hpp"
#include "sim/checkers/pool_model.hpp"

namespace sd::sim {

void FloorChecker::on_state(const cluster::State& state, const PoolModel* pools) {
  if (state.epochs.empty()) return;
  std::set<std::uint32_t> zones;
  std::uint32_t nodes = 0;
  for (const cluster::RingMember& member : state.epochs.back().members) {
    if (!member.up) continue;
    zones.insert(member.zone);
    if (pools) nodes |= 1u << pools->machine_of(state.members.at(member.id));
  }
  for (const auto& [vid, vdi] : state.vdis) {
    if (!vdi.is_disk() && vdi.predecessor == 0) continue;
    const Redundancy redundancy = cluster::requested_redundancy(vdi);
    const std::size_t floor = std::min<std::size_t>(redundancy.data + state.min_copies - 1u, redundancy.size());
    std::uint64_t& last = last_writable_[vdi.name];
    const std::size_t domains = pools ? pools->domains(pools->entries.at(vid).pool, nodes) : zones.size();
    if (state.min_copies == 0 || domains >= floor) last = std::max(last, state.applied);
  }
}

bool FloorChecker::may_acknowledge(const std::string& vdi, std::uint64_t oldest_index) const {
  const auto known = last_writable_.find(vdi);
  return known == last_writable_.end() || known->second >= oldest_index;
}

}  // namespace sd::sim
