#include "core/cluster/storage_loss.hpp"

#include "core/cluster/state.hpp"

namespace sd::cluster {

// The node does not say which objects a lost drive had, so it may have had any.
static bool is_blind_in(const State& state, const EpochRecord& period, const RingMember& then) {
  const auto found = state.storage_losses.find(then.id);
  if (found == state.storage_losses.end()) return false;
  const StorageLoss& loss = found->second;
  if (loss.drive_since && (period.log_index <= *loss.drive_since || !state.is_up(then.id, then.incarnation)))
    return true;
  const bool is_accepted = period.log_index < state.forced_at;
  return loss.writes_through != 0 && starts_of(then.incarnation) <= starts_of(loss.writes_through) && !is_accepted;
}

Presence presence_of(const State& state, const EpochRecord& period, const RingMember& then) {
  if (!then.up) return Presence::absent;
  const bool runs = state.is_up(then.id);
  if (runs && !is_blind_in(state, period, then)) return Presence::present;
  if (then.given_up) return Presence::given_up;
  return runs ? Presence::blind : Presence::down;
}

}  // namespace sd::cluster
