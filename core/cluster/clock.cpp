#include "core/cluster/clock.hpp"

#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace {

// 1970 began on a Thursday.
std::uint64_t shift_of(const Timetable& times) { return std::uint64_t{3} * day_s + times.every_s - times.offset_s; }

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
  if (state.schedules.empty() && state.trash.items.empty() && state.mirrors.empty()) return false;
  const Clock now = tick.after(state.clock);
  return tick.elapsed_ms >= Tick::interval_ms || schedules_due(state, now) || trash_due(state, now) ||
         mirrors_due(state, now);
}

Result perform(State& state, std::uint64_t index, const Tick& tick) {
  if (state.level < protection_level) return {Status::not_supported};
  if (tick.wall_s > max_wall_s || tick.elapsed_ms > Tick::max_elapsed_ms) return {Status::invalid};
  state.clock = tick.after(state.clock);
  if (state.shut_down) return {};
  expire_trash(state, index);
  run_schedules(state, index);
  run_mirrors(state, index);
  return {};
}

}  // namespace sd::cluster
