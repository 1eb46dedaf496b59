#include "core/cluster/placement.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/cluster/domains.hpp"

namespace sd::cluster {

bool same_shares(const EpochRecord& a, const EpochRecord& b) {
  return std::ranges::equal(a.members, b.members, [](const RingMember& x, const RingMember& y) {
    return x.id == y.id && x.zone == y.zone && x.vnodes == y.vnodes;
  });
}

void Placement::follow(const State& state) {
  pools_index_ = state.pools_index;
  history_index_ = state.history_index;
  epochs_ = state.epochs.size();
  epoch_index_ = state.epochs.empty() ? 0 : state.epochs.back().log_index;
  for (PoolId pool = 0; pool < max_pools; ++pool)
    if (!of(pool).empty() || state.pools.contains(pool)) follow_pool(state, pool);
}

bool Placement::is_current(const State& state) const {
  return pools_index_ == state.pools_index && history_index_ == state.history_index && epochs_ == state.epochs.size() &&
         (epochs_ == 0 || epoch_index_ == state.epochs.back().log_index);
}

void Placement::follow_pool(const State& state, PoolId pool) {
  std::vector<Period>& periods = pools_[pool].periods_;
  std::vector<Period> before = std::exchange(periods, {});
  pools_[pool].pool_ = pool;
  auto old = before.begin();
  for (EpochRecord& view : history_of(state, pool)) {
    Period period;
    period.record = std::move(view);
    period.all_up = std::ranges::all_of(period.record.members, &RingMember::up);
    // Both lists are in order. A snapshot may bring other epochs under the same numbers.
    while (old != before.end() && old + 1 != before.end() && old->record.epoch < period.record.epoch) ++old;
    period.ring = old != before.end() && same_shares(old->record, period.record) ? old->ring : ring_for(period.record);
    if (before.empty() || !same_shares(before.back().record, period.record)) ++ring_changes_;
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

std::span<const PoolPlacement::Period> PoolPlacement::history(const State& state, ObjectRange range) const {
  if (periods_.size() <= 1 || state.level < ranges_level) return periods_;
  const std::uint64_t clean = clean_period(state, pool_, SD_BUG(history_of_other_range) ? ObjectRange{0, 1} : range);
  const auto index = [](const Period& period) { return period.record.log_index; };
  return {std::ranges::upper_bound(periods_.begin() + 1, periods_.end(), clean, {}, index) - 1, periods_.end()};
}

std::size_t fewest_intact(const State& state, std::span<const Placement::Period> history, Redundancy redundancy) {
  std::size_t fewest = redundancy.size();
  for (const Placement::Period& period : history) {
    std::set<std::uint32_t> impaired;
    for (const RingMember& then : period.record.members) {
      const Member* now = state.member(then.id);
      if (!then.up || !now || !now->takes_writes() || now->incarnation != then.incarnation ||
          now->changed_at > period.record.log_index)
        impaired.insert(then.zone);
    }
    const std::size_t placed = std::min<std::size_t>(redundancy.size(), period.ring.zones());
    fewest = std::min(fewest, placed - std::min(placed, impaired.size()));
  }
  return fewest;
}

const RingMember* PoolPlacement::Period::find(NodeId id) const {
  const auto at = std::ranges::lower_bound(record.members, id, {}, &RingMember::id);
  return at != record.members.end() && at->id == id ? &*at : nullptr;
}

Incarnation PoolPlacement::Period::incarnation(NodeId id) const {
  const RingMember* m = find(id);
  return m ? m->incarnation : 0;
}

bool PoolPlacement::Period::took_writes(NodeId id) const {
  const RingMember* m = find(id);
  return m && m->up;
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
