#include "core/cluster/reservations.hpp"

#include <algorithm>

#include "core/cluster/perform.hpp"

namespace sd::cluster {

bool is_reserved(const State& state, NodeId node, Reservation::Kind at_least) {
  const auto at = state.reservations.find(node);
  return at != state.reservations.end() && at->second.kind >= at_least;
}

void end_reservation(State& state, NodeId node, Reservation::Kind at_most) {
  const auto at = state.reservations.find(node);
  if (at != state.reservations.end() && at->second.kind <= at_most) state.reservations.erase(at);
}

Result perform(State& state, std::uint64_t index, const Reserve& reserve) {
  if (state.level < operations_level) return {Status::not_supported};
  if (!std::ranges::all_of(reserve.nodes, [&](NodeId id) { return state.member(id); })) return {Status::not_found};
  const std::uint64_t until_ms = state.clock.uptime_after(reserve.span_s);
  for (const NodeId id : reserve.nodes) {
    const auto [at, is_new] = state.reservations.try_emplace(id, reserve.kind, index, until_ms, reserve.ticket);
    Reservation& held = at->second;
    if (is_new) continue;
    held.ticket = 0;
    if (held.kind < reserve.kind) held = {reserve.kind, index, until_ms};
    // Only maintenance can be shortened: others may rely on the rest of a stop's time.
    if (held.kind == reserve.kind)
      held.until_ms = held.kind == Reservation::Kind::maintenance ? until_ms : std::max(held.until_ms, until_ms);
  }
  return {};
}

Result perform(State& state, std::uint64_t /*index*/, const Unreserve& unreserve) {
  if (state.level < operations_level) return {Status::not_supported};
  for (const NodeId id : unreserve.nodes)
    if (const auto at = state.reservations.find(id);
        at != state.reservations.end() && (unreserve.ticket == 0 || unreserve.ticket == at->second.ticket))
      state.reservations.erase(at);
  return {};
}

}  // namespace sd::cluster
