#include "core/cluster/write_loss.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "core/cluster/state.hpp"

namespace sd::cluster {

namespace write_loss {

enum class Absent : std::uint8_t { keep_writes, lose_writes };

// A member that was forgotten is in no history.
bool has_lost(const State& state, const RingMember& then, const EpochRecord& period) {
  const Member* now = state.member(then.id);
  return then.up && now && now->lost_volatile_at > period.log_index;
}

bool is_absent(const State& state, const RingMember& then, const EpochRecord& period) {
  return then.up && state.member(then.id) && !state.is_up(then.id) && !has_lost(state, then, period);
}

// Whether some object may have too few replicas left that hold its writes of the period.
bool is_exposed(const State& state, const EpochRecord& period, Redundancy redundancy, Absent absent) {
  std::set<std::uint32_t> zones, without_writes;
  bool any_lost = false;
  for (const RingMember& then : period.members) {
    zones.insert(then.zone);
    const bool lost = has_lost(state, then, period);
    any_lost = any_lost || lost;
    if (!then.up || lost || (absent == Absent::lose_writes && is_absent(state, then, period)))
      without_writes.insert(then.zone);
  }
  return any_lost && without_writes.size() + redundancy.data > std::min<std::size_t>(redundancy.size(), zones.size());
}

// Calls visit(kind, period) for one VDI of each kind, with each period of its pool that has ended.
void each_past_period(const State& state, const auto& visit) {
  if (state.level < keepers_level || state.keepers.empty() || state.epochs.size() <= 1) return;
  std::map<PoolId, std::vector<EpochRecord>> histories;
  for (const Vdi* kind : state.kinds()) {
    const auto [history, is_new] = histories.try_emplace(kind->pool);
    if (is_new) history->second = history_of(state, kind->pool);
    for (std::size_t i = 0; i + 1 < history->second.size(); ++i) visit(*kind, history->second[i]);
  }
}

// The index has at least as many replicas to spare.
Redundancy of_data(const Vdi& vdi) { return vdi.redundancy(Oid::data(vdi.vid, 0)); }

std::set<NodeId> awaited_members(const State& state) {
  std::set<NodeId> awaited;
  each_past_period(state, [&](const Vdi& kind, const EpochRecord& period) {
    if (!is_exposed(state, period, of_data(kind), Absent::lose_writes)) return;
    for (const RingMember& then : period.members)
      if (is_absent(state, then, period)) awaited.insert(then.id);
  });
  return awaited;
}

}  // namespace write_loss

void alarm_keepers(State& state, std::uint64_t index) {
  using namespace write_loss;
  const auto kind_of = [](const Vdi& vdi) { return std::tuple(vdi.pool, vdi.copies, vdi.policy); };
  const auto is_news = [&](const RingMember& then) {
    return then.up && state.member(then.id) && state.member(then.id)->lost_volatile_at == index;
  };
  std::set<decltype(kind_of(Vdi{}))> exposed;
  each_past_period(state, [&](const Vdi& kind, const EpochRecord& period) {
    if (std::ranges::any_of(period.members, is_news) && is_exposed(state, period, of_data(kind), Absent::keep_writes))
      exposed.insert(kind_of(kind));
  });
  if (exposed.empty()) return;
  for (auto& [known_as, keeper] : state.keepers) {
    const Vdi* vdi = keeper.since != 0 ? state.known(known_as) : nullptr;
    const Vdi* successor = vdi ? state.find(vdi->successor) : nullptr;
    if ((vdi && exposed.contains(kind_of(*vdi))) || (successor && exposed.contains(kind_of(*successor))))
      on_writes_at_risk(state, index, keeper);
  }
}

void count_absent_as_lost(State& state, std::uint64_t index) {
  for (const NodeId id : write_loss::awaited_members(state)) state.members.at(id).lost_volatile_at = index;
}

bool needs_outwait(const State& state) { return !write_loss::awaited_members(state).empty(); }

bool has_outwaited(const State& state) {
  return state.outwaited_at != 0 && state.outwaited_at == state.epochs.back().log_index;
}

}  // namespace sd::cluster
