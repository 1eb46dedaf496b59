#include "core/cluster/history.hpp"

#include <algorithm>
#include <bitset>
#include <set>

#include "core/base/sim_bug.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace history_rules {

using Pools = std::bitset<max_pools>;

// A period is described by the last of its epochs.
bool ends_period(const State& state, std::size_t epoch, PoolId pool) {
  if (epoch + 1 == state.epochs.size()) return true;
  const EpochRecord& next = state.epochs[epoch + 1];
  return !next.continues.contains(pool) || next.period(pool) != state.epochs[epoch].period(pool);
}

// Positions in State::epochs, one for each period of the pool's history.
std::vector<std::size_t> periods_of(const State& state, PoolId pool) {
  std::vector<std::size_t> found;
  const std::uint64_t clean = clean_period(state, pool);
  for (std::size_t i = 0; i < state.epochs.size(); ++i) {
    if (!ends_period(state, i, pool)) continue;
    if (state.level >= ranges_level && state.epochs[i].period(pool) <= clean) found.clear();
    found.push_back(i);
  }
  return found;
}

// An owner that has gone down or restarted may have left a write on only some of the replicas.
Pools concerned_pools(const State& state, const EpochRecord& record) {
  const auto has_changed = [&](NodeId id) {
    const Member* member = state.member(id);
    return member && member->changed_at == record.log_index;
  };
  Pools concerned;
  for (const auto& [id, pool] : state.pools) {
    const std::vector<RingMember> members = pool_view(record, id).members;
    concerned[id] = members != pool_view(state.epochs.back(), id).members ||
                    std::ranges::any_of(members, has_changed, &RingMember::id);
  }
  if (concerned.count() == state.pools.size() || SD_BUG(owner_loss_concerns_no_pool)) return concerned;
  for (const auto& [id, member] : state.members)
    if (has_changed(id))
      for (const auto& [vid, vdi] : state.vdis)
        if (vdi.owner == id && !vdi.deleting) concerned.set(vdi.pool);
  return concerned;
}

// A period that repeats the one before tells peering nothing more, unless some range was clean in it.
void mark_needed(const State& state, PoolId pool, std::vector<bool>& needed) {
  const auto clean = state.clean.find(pool);
  if (clean == state.clean.end()) return;
  std::set<std::uint64_t> fronts;
  for (const auto& [position, period] : clean->second.starts) fronts.insert(period);
  std::optional<EpochRecord> before;
  for (const std::size_t i : periods_of(state, pool)) {
    EpochRecord view = pool_view(state.epochs[i], pool);
    if (before && view.members == before->members && !fronts.contains(view.log_index) &&
        (view.log_index < state.forced_at) == (before->log_index < state.forced_at))
      continue;
    needed[i] = true;
    before = std::move(view);
  }
}

}  // namespace history_rules

std::uint64_t CleanRanges::oldest(ObjectRange range) const {
  std::uint64_t found = UINT64_MAX;
  for (auto at = std::prev(starts.upper_bound(range.begin)); at != starts.end() && at->first < range.end; ++at)
    found = std::min(found, at->second);
  return found;
}

void CleanRanges::set(ObjectRange range, std::uint64_t period) {
  if (range.empty()) return;
  const auto first = starts.lower_bound(range.begin), last = starts.upper_bound(range.end);
  const std::uint64_t after = std::prev(last)->second;
  const bool starts_range = range.begin == 0 || std::prev(first)->second != period;
  const bool ends_range = range.end != end_position && after != period;
  if (starts.size() - std::distance(first, last) + starts_range + ends_range > max_clean_ranges) return;
  starts.erase(first, last);
  if (starts_range) starts[range.begin] = period;
  if (ends_range) starts[range.end] = after;
}

std::uint64_t current_period(const State& state, PoolId pool) { return state.epochs.back().period(pool); }

std::uint64_t clean_period(const State& state, PoolId pool, ObjectRange range) {
  if (state.level < ranges_level) return state.epochs.front().log_index;
  const auto at = state.clean.find(pool);
  return at == state.clean.end() ? current_period(state, pool) : at->second.oldest(range);
}

bool is_clean(const State& state, PoolId pool, ObjectRange range) {
  if (state.epochs.size() <= 1) return true;
  if (state.level < ranges_level) return false;
  const auto at = state.clean.find(pool);
  return at == state.clean.end() ||
         (range != ObjectRange::all() && at->second.oldest(range) == current_period(state, pool));
}

std::vector<EpochRecord> history_of(const State& state, PoolId pool) {
  std::vector<EpochRecord> periods;
  if (state.epochs.empty()) return periods;
  for (const std::size_t i : history_rules::periods_of(state, pool))
    periods.push_back(pool_view(state.epochs[i], pool));
  return periods;
}

bool is_in_open_history(const State& state, NodeId member) {
  if (state.epochs.size() <= 1) return false;
  if (state.level < ranges_level) return true;
  for (const auto& [pool, ranges] : state.clean)
    for (const EpochRecord& period : history_of(state, pool))
      if (std::ranges::binary_search(period.members, member, {}, &RingMember::id)) return true;
  return false;
}

void append_epoch(State& state, EpochRecord record, bool concerns_all) {
  if (!state.formatted) state.epochs.clear();  // no data yet, so no history either
  const std::uint64_t index = record.log_index;
  if (state.level >= ranges_level && !state.epochs.empty()) {
    const auto concerned = history_rules::concerned_pools(state, record);
    for (const auto& [id, pool] : state.pools)
      if (concerns_all || concerned[id])
        state.clean.try_emplace(id, CleanRanges{{{0, current_period(state, id)}}});
      else
        record.continues[id] = current_period(state, id);
  }
  state.epochs.push_back(std::move(record));
  prune_history(state, index);
}

void split_history(State& state) {
  if (state.epochs.size() <= 1) return;
  for (const auto& [id, pool] : state.pools) state.clean[id] = {{{0, state.epochs.front().log_index}}};
}

void prune_history(State& state, std::uint64_t index) {
  if (state.level < ranges_level) return;
  std::vector<bool> needed(state.epochs.size());
  needed.back() = true;
  for (const auto& [id, pool] : state.pools) history_rules::mark_needed(state, id, needed);
  std::vector<EpochRecord> kept;
  for (std::size_t i = 0; i < needed.size(); ++i)
    if (needed[i]) kept.push_back(std::move(state.epochs[i]));
  state.epochs = std::move(kept);
  state.history_index = index;
}

bool history_is_consistent(const State& state) {
  return std::ranges::all_of(state.clean, [&](const auto& each) {
    const auto& starts = each.second.starts;
    return state.pools.contains(each.first) && starts.contains(0) && starts.rbegin()->first < end_position;
  });
}

Result perform(State& state, std::uint64_t index, const MarkRangesClean& mark) {
  if (state.level < ranges_level) return {Status::not_supported};
  const auto at = state.clean.find(mark.pool);
  if (at == state.clean.end() || (mark.epoch != state.epoch() && !SD_BUG(clean_in_later_epoch))) return {Status::stale};
  CleanRanges& clean = at->second;
  const std::uint64_t period = current_period(state, mark.pool), before = clean.oldest(ObjectRange::all());
  for (const ObjectRange range : mark.ranges) clean.set(range, period);
  const std::uint64_t oldest = clean.oldest(ObjectRange::all());
  if (oldest == period) state.clean.erase(at);
  if (oldest != before) prune_history(state, index);
  return {};
}

}  // namespace sd::cluster
