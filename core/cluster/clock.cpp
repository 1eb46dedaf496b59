#include "core/cluster/clock.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace {

// 1970 began on a Thursday.
std::uint64_t shift_of(const Timetable& times) { return std::uint64_t{3} * day_s + times.every_s - times.offset_s; }

// Of the reservations, mutes and invitations; UINT64_MAX if there is none.
std::uint64_t first_expiry_ms(const State& state) {
  std::uint64_t first = UINT64_MAX;
  for (const auto& [id, reservation] : state.reservations) first = std::min(first, reservation.until_ms);
  for (const Mute& mute : state.mutes) first = std::min(first, mute.until_ms);
  for (const auto& [id, invitation] : state.invitations) first = std::min(first, invitation.until.uptime_ms);
  return first;
}

void expire_orders(State& state) {
  const std::uint64_t now_ms = state.clock.uptime_ms;
  for (const auto& [id, reservation] : state.reservations)
    if (reservation.until_ms <= now_ms && is_in_maintenance(state, id))
      note_event(state, "the maintenance of " + node_text(*state.member(id)) + " has expired");
  std::erase_if(state.reservations, [&](const auto& each) { return each.second.until_ms <= now_ms; });
  std::erase_if(state.mutes, [&](const Mute& mute) { return mute.until_ms <= now_ms; });
  std::erase_if(state.invitations, [&](const auto& each) { return each.second.has_expired(state.clock); });
}

}  // namespace

std::uint64_t Timetable::period_of(std::uint64_t wall_s) const { return (wall_s + shift_of(*this)) / every_s; }

std::uint64_t Timetable::next_s() const { return (period_of(last.wall_s) + 1) * every_s - shift_of(*this); }

bool Timetable::due(const Clock& now) const {
  if (SD_BUG(schedule_runs_twice) && period_of(now.wall_s) != period_of(last.wall_s)) return true;
  return now.wall_s >= next_s() || now.ms_since(last) >= std::uint64_t{every_s} * 1500;
}

std::uint64_t Timetable::missed(std::uint64_t wall_s) const {
  return wall_s < next_s() ? 0 : (wall_s - next_s()) / every_s;
}

bool wants_tick(const State& state, const Tick& tick) {
  const std::uint64_t expiry_ms = first_expiry_ms(state);
  if (state.schedules.empty() && state.trash.items.empty() && state.mirrors.empty() && expiry_ms == UINT64_MAX)
    return false;
  const Clock now = tick.after(state.clock);
  return tick.elapsed_ms >= Tick::interval_ms || schedules_due(state, now) || trash_due(state, now) ||
         mirrors_due(state, now) || expiry_ms <= now.uptime_ms;
}

Result perform(State& state, std::uint64_t index, const Tick& tick) {
  if (state.level < protection_level) return {Status::not_supported};
  if (tick.wall_s > max_wall_s || tick.elapsed_ms > Tick::max_elapsed_ms) return {Status::invalid};
  state.clock = tick.after(state.clock);
  expire_orders(state);
  if (state.shut_down) return {};
  expire_trash(state, index);
  run_schedules(state, index);
  run_mirrors(state, index);
  return {};
}

}  // namespace sd::cluster
