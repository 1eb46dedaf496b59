// The owner's part in keeping unflushed writes (core/cluster/keepers.hpp). The gateways of the clients follow the same
// log, but may lag behind it, so the owner enforces its rules.
#include "core/base/sim_bug.hpp"
#include "core/gateway/gateway.hpp"

namespace sd {

namespace {
std::uint64_t term_of(const cluster::Keeper& keeper) { return keeper.may_replay() ? keeper.since : 0; }
}  // namespace

// Of a change. ok; stale: another node keeps writes, and has to be recalled first; behind: a replay of an ended term,
// or of data that a shrink has cut off.
Status Gateway::judge_keeper(Pending& p, const cluster::Keeper& keeper) {
  IoRequest& change = p.request;
  const std::uint64_t term = term_of(keeper);
  if (SD_BUG(replay_over_newer_write)) return Status::ok;
  const bool was_cut_off =
      keeper.shrunk_to != 0 && change.offset + change.length > keeper.shrunk_to && !SD_BUG(replay_past_shrink);
  if (change.replays) return change.keeper == term && !was_cut_off ? Status::ok : Status::behind;
  if (term != 0 && change.origin.gateway != keeper.node) return Status::stale;
  if (change.keeper != 0 && (change.keeper != term || keeper.recalled)) change.fua = true;
  return Status::ok;
}

// A change of another node that began in another term could otherwise be applied after this one.
bool Gateway::awaits_other_term(Pending& p, const cluster::Keeper& keeper) {
  p.term = term_of(keeper);
  if (keeper.changed_at == 0) return false;
  std::uint64_t& settled = settled_keepers_[p.request.created_index];
  if (settled == keeper.changed_at) return false;
  bool any = false, waits = false;
  pending_.each([&](std::uint64_t, Pending& other) {
    if (!other.is_running_change_of(p.request.created_index) || other.term == p.term) return;
    any = true;
    if (other.request.origin.gateway != p.request.origin.gateway) waits = other.awaited = true;
  });
  if (!any) settled = keeper.changed_at;
  return waits;
}

// The flush that ends a recalled term must cover the writes that began before the recall.
bool Gateway::awaits_kept_writes(const IoRequest& flush) {
  bool waits = false;
  pending_.each([&](std::uint64_t, Pending& other) {
    const IoRequest& change = other.request;
    if (other.is_running_change_of(flush.created_index) && !change.fua && change.keeper <= flush.keeper)
      waits = other.awaited = true;
  });
  return waits;
}

// Its reply may lack the keeper's writes, and its gateway may not know that yet.
bool Gateway::predates_alarm(const Pending& p) const {
  return p.first_index < state_.last_alarm && p.request.concerns_keeper() && !p.request.is_change() &&
         p.first_index < cluster::keeper_of(state_, p.request.created_index).alarm_at && !SD_BUG(flush_ignores_alarm);
}

}  // namespace sd
