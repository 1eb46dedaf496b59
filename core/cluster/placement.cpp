#include "core/cluster/placement.hpp"

#include <algorithm>
#include <utility>

#include "core/cluster/domains.hpp"

namespace sd::cluster {

bool same_shares(const EpochRecord& a, const EpochRecord& b) {
  return std::ranges::equal(a.members, b.members, [](const RingMember& x, const RingMember& y) {
    return x.id == y.id && x.zone == y.zone && x.vnodes == y.vnodes;
  });
}

void Placement::follow(const State& state) {
  pools_index_ = state.pools_index;
  for (PoolId pool = 0; pool < max_pools; ++pool)
    if (!of(pool).empty() || state.pools.contains(pool)) follow_pool(state, pool);
}

bool Placement::is_current(const State& state) const {
  const PoolPlacement& any = of(default_pool);
  return pools_index_ == state.pools_index && any.periods().size() == state.epochs.size() &&
         (any.empty() || any.current().record.log_index == state.epochs.back().log_index);
}

void Placement::follow_pool(const State& state, PoolId pool) {
  std::vector<Period>& periods = pools_[pool].periods_;
  std::vector<Period> before = std::exchange(periods, {});
  periods.reserve(state.epochs.size());
  auto old = before.begin();
  for (const EpochRecord& epoch : state.epochs) {
    Period period;
    period.record = pool_view(epoch, pool);
    period.all_up = std::ranges::all_of(period.record.members, &RingMember::up);
    // Both lists are in order. A snapshot may bring other epochs under the same numbers.
    while (old != before.end() && old->record.epoch < epoch.epoch) ++old;
    period.ring = old != before.end() && same_shares(old->record, period.record) ? old->ring : ring_for(period.record);
    periods.push_back(std::move(period));
  }
}

// Most epochs only say who is up, and so have the ring of the epoch before. Pools of the same nodes share one too.
Ring Placement::ring_for(const EpochRecord& record) const {
  for (const PoolPlacement& pool : pools_)
    if (!pool.empty() && same_shares(pool.current().record, record)) return pool.current().ring;
  std::vector<RingNode> nodes;
  for (const RingMember& m : record.members) nodes.push_back({m.id, m.zone, m.vnodes});
  return Ring(nodes);
}

const RingMember* PoolPlacement::Period::find(NodeId id) const {
  const auto at = std::ranges::lower_bound(record.members, id, {}, &RingMember::id);
  return at != record.members.end() && at->id == id ? &*at : nullptr;
}

Incarnation PoolPlacement::Period::incarnation(NodeId id) const {
  const RingMember* m = find(id);
  return m ? m->incarnation : 0;
}

bool PoolPlacement::Period::given_up(NodeId id) const {
  const RingMember* m = find(id);
  return m && m->given_up;
}

ActingSet PoolPlacement::Period::acting(Oid oid, std::size_t copies) const {
  ActingSet members = ring.locate(oid, copies);
  if (!all_up)
    members.erase(std::remove_if(members.begin(), members.end(), [&](NodeId id) { return !find(id)->up; }),
                  members.end());
  return members;
}

ActingSet PoolPlacement::holders(const State& state, Oid oid, std::size_t copies) const {
  ActingSet holders;
  for (const Period& period : periods_)
    for (const NodeId id : period.ring.locate(oid, copies)) {
      const Member* m = state.member(id);
      if (m && m->up && std::ranges::find(holders, id) == holders.end()) holders.push_back(id);
    }
  return holders;
}

}  // namespace sd::cluster
