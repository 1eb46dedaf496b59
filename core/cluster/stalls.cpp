#include "core/cluster/stalls.hpp"

#include "core/cluster/min_copies.hpp"

namespace sd::cluster {

bool Stalls::lacks_replicas(const Vdi& entry) const {
  const PoolPlacement& pool = placement_.of(entry.pool);
  if (pool.empty()) return true;
  const Redundancy redundancy = entry.redundancy(Oid::data(entry.vid, 0));
  return fewest_intact(state_, pool.history(state_, ObjectRange::of(entry.vid)), redundancy) < redundancy.data ||
         (entry.frozen == 0 && fewest_writers(pool.current().record, redundancy.size()) < min_replicas(state_, entry));
}

bool Stalls::may_stall(const Vdi& vdi) {
  if (std::exchange(known_at_, state_.applied) != state_.applied) known_.clear();
  const auto [at, is_new] = known_.try_emplace(vdi.vid);
  for (const Vdi* each = is_new ? &vdi : nullptr; each && !at->second; each = state_.find(each->parent))
    at->second = lacks_replicas(*each);
  return at->second;
}

bool has_absent_copy(const State& state, const Placement& placement, const Vdi& vdi, std::uint32_t object) {
  for (const Vdi* each = &vdi; each; each = state.find(each->parent)) {
    const Oid oid = Oid::data(each->vid, object);
    const auto history = placement.of(each->pool).history(state, oid);
    for (const Placement::Period& period : history)
      for (const NodeId id : period.ring.locate(oid, each->redundancy(oid).size()))
        if (const Member* member = state.member(id); member && !member->up && member->placed && !period.given_up(id))
          return true;
  }
  return false;
}

bool is_index_away(const State& state, const Placement& placement, const Vdi& entry, std::uint32_t object) {
  const Oid oid = Oid::index_object(entry.vid, object / limits::index_entries_per_object);
  const auto history = placement.of(entry.pool).history(state, oid);
  for (std::size_t i = 0; i < history.size(); ++i) {
    if (i + 1 < history.size() && history[i + 1].record.log_index <= entry.created_index) continue;
    const ActingSet replicas = history[i].acting(oid, entry.redundancy(oid).size());
    if (std::ranges::none_of(replicas, [&](NodeId id) { return state.is_up(id); }) &&
        !std::ranges::all_of(replicas, [&](NodeId id) { return history[i].given_up(id); }))
      return true;
  }
  return false;
}

}  // namespace sd::cluster
