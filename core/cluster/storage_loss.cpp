#include "core/cluster/storage_loss.hpp"

#include "core/cluster/state.hpp"

namespace sd::cluster {

static Presence presence_of_running(const State& state, const EpochRecord& period, const RingMember& then) {
  const auto found = state.storage_losses.find(then.id);
  if (found == state.storage_losses.end()) return Presence::present;
  const StorageLoss& loss = found->second;
  const bool is_accepted = period.log_index < state.forced_at;
  if (loss.writes_through != 0 && starts_of(then.incarnation) <= starts_of(loss.writes_through) && !is_accepted)
    return Presence::blind;
  // The node does not say which objects a lost drive had, so it may have had any.
  if (!loss.drive_since || (period.log_index > *loss.drive_since && state.is_up(then.id, then.incarnation)))
    return Presence::present;
  return are_declared_lost(state, then.id, loss.missing.drives) ? Presence::given_up : Presence::blind;
}

Presence presence_of(const State& state, const EpochRecord& period, const RingMember& then) {
  if (!then.up) return Presence::absent;
  const Presence presence = state.is_up(then.id) ? presence_of_running(state, period, then) : Presence::down;
  return presence != Presence::present && then.given_up ? Presence::given_up : presence;
}

}  // namespace sd::cluster
