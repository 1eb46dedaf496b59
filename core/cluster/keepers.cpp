#include "core/cluster/keepers.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace {

// Null unless a command that has seen this version of the record applies, and a term is running.
Keeper* running_term(State& state, std::uint64_t known_as, std::uint64_t seen) {
  const auto at = state.keepers.find(known_as);
  return at != state.keepers.end() && at->second.since != 0 && at->second.changed_at == seen ? &at->second : nullptr;
}

Keeper* replaying_keeper(State& state, const Vdi& vdi) {
  const auto at = state.keepers.find(vdi.known_as);
  return at != state.keepers.end() && at->second.may_replay() ? &at->second : nullptr;
}

void end_term(std::uint64_t index, Keeper& keeper) {
  keeper = {.changed_at = index, .alarm_at = keeper.alarm_at, .lost_through = keeper.lost_through};
}

void lose_term(State& state, std::uint64_t index, Keeper& keeper) {
  if (!SD_BUG(flush_hides_loss)) keeper.lost_through = keeper.since;
  state.last_alarm = keeper.alarm_at = index;
  end_term(index, keeper);
}

void evict_keeper(State& state, std::uint64_t index, Keeper& keeper) {
  if (keeper.replay_due) return lose_term(state, index, keeper);
  keeper.recalled = keeper.evicted = true;
  keeper.changed_at = index;
}

}  // namespace

const Keeper& keeper_of(const State& state, std::uint64_t known_as) {
  static const Keeper none;
  const auto at = state.keepers.find(known_as);
  return at == state.keepers.end() ? none : at->second;
}

std::uint64_t write_position(const State& state, std::uint64_t known_as, NodeId node) {
  if (state.level < keepers_level) return 0;
  const Keeper& keeper = keeper_of(state, known_as);
  return keeper.may_replay() && keeper.node == node ? keeper.since : state.applied + 1;
}

std::uint64_t write_position_of_holder(const State& state, const Vdi& vdi) {
  if (state.level < keepers_level) return 0;
  const Keeper& keeper = keeper_of(state, vdi.known_as);
  if (!vdi.lock.held()) return state.applied + 1;
  return keeper.since != 0 ? std::min(keeper.since, vdi.lock.since()) : vdi.lock.since();
}

void on_writes_at_risk(State& state, std::uint64_t index, Keeper& keeper) {
  if (keeper.evicted) return lose_term(state, index, keeper);
  keeper.replay_due = true;
  state.last_alarm = keeper.alarm_at = keeper.changed_at = index;
}

void evict_keepers_at(State& state, std::uint64_t index, NodeId node) {
  for (auto& [known_as, keeper] : state.keepers)
    if (keeper.may_replay() && keeper.node == node) evict_keeper(state, index, keeper);
}

void cancel_replay_of_fenced(State& state, std::uint64_t index, const Vdi& vdi) {
  Keeper* keeper = replaying_keeper(state, vdi);
  if (!keeper || !keeper->replay_due) return;
  if (std::ranges::count(state.holders_of(vdi).connections, keeper->node, &HolderConnection::node) == 0)
    evict_keeper(state, index, *keeper);
}

void limit_replay_to_size(State& state, std::uint64_t index, const Vdi& vdi) {
  Keeper* keeper = replaying_keeper(state, vdi);
  if (!keeper) return;
  keeper->shrunk_to = keeper->shrunk_to == 0 ? vdi.size : std::min(keeper->shrunk_to, vdi.size);
  keeper->recalled = true;  // so it keeps nothing that is written after the VDI has grown again
  keeper->changed_at = index;
}

Result perform(State& state, std::uint64_t index, const KeepWrites& keep) {
  if (state.level < keepers_level) return {Status::not_supported};
  const Vdi* vdi = state.known(keep.known_as);
  if (!vdi || !vdi->is_disk()) return {Status::not_found};
  const Keeper& before = keeper_of(state, keep.known_as);
  if (before.changed_at != keep.seen || !state.is_up(keep.node, keep.incarnation)) return {Status::stale};
  if (before.since != 0 && (before.node != keep.node || !before.replay_due)) return {Status::exists};
  Keeper& keeper = state.keepers[keep.known_as];
  if (keeper.since == 0) keeper.since = index;
  keeper.node = keep.node;
  keeper.replay_due = false;
  keeper.changed_at = index;
  return {};
}

Result perform(State& state, std::uint64_t index, const RecallKeeper& recall) {
  Keeper* keeper = running_term(state, recall.known_as, recall.seen);
  if (!keeper || keeper->recalled) return {Status::stale};
  keeper->recalled = true;
  keeper->changed_at = index;
  return {};
}

Result perform(State& state, std::uint64_t index, const ReleaseKeeper& release) {
  Keeper* keeper = running_term(state, release.known_as, release.seen);
  if (!keeper || keeper->replay_due) return {Status::stale};
  end_term(index, *keeper);
  return {};
}

Result perform(State& state, std::uint64_t index, const EvictKeeper& evict) {
  Keeper* keeper = running_term(state, evict.known_as, evict.seen);
  if (!keeper || keeper->evicted) return {Status::stale};
  evict_keeper(state, index, *keeper);
  return {};
}

}  // namespace sd::cluster
