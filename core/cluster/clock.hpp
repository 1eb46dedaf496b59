// Time in the cluster state. The leader appends Tick commands, so all nodes decide from the same readings.
//
// The wall clock names and aligns things, and may jump either way. Uptime comes from the leaders' monotonic clocks and
// stands still without a leader. Only uptime lets something expire. See docs/design/protection.md.
#pragma once
#include <cstdint>

namespace sd::cluster {

inline constexpr std::uint32_t hour_s = 3600, day_s = 24 * hour_s, week_s = 7 * day_s;
inline constexpr std::uint32_t max_duration_s = 3660 * day_s;
inline constexpr std::uint64_t max_wall_s = 253'402'300'799;  // the end of the year 9999

struct Clock {
  std::uint64_t wall_s = 0;  // since 1970; 0: unknown
  std::uint64_t uptime_ms = 0;
  std::uint64_t ms_since(const Clock& then) const {
    return uptime_ms > then.uptime_ms ? uptime_ms - then.uptime_ms : 0;
  }
  std::uint64_t uptime_after(std::uint32_t span_s) const { return uptime_ms + std::uint64_t{span_s} * 1000; }
  std::uint32_t seconds_until(std::uint64_t then_ms) const {  // rounded up
    return then_ms > uptime_ms ? static_cast<std::uint32_t>((then_ms - uptime_ms + 999) / 1000) : 0;
  }
  static void fields(auto& c, auto& f) { f(c.wall_s, c.uptime_ms); }
};

// Sets the clock and does what is due.
struct Tick {
  static constexpr std::uint32_t interval_ms = 10'000;  // at the longest, while anything waits for a time
  static constexpr std::uint32_t max_elapsed_ms = 2 * interval_ms;
  std::uint64_t wall_s = 0;
  std::uint32_t elapsed_ms = 0;  // since the previous Tick of the same term
  Clock after(const Clock& before) const { return {wall_s, before.uptime_ms + elapsed_ms}; }
  static void fields(auto& c, auto& f) { f(c.wall_s, c.elapsed_ms); }
};

// Something that happens once in each period. Periods count from a Monday, 00:00 UTC, plus `offset_s`.
struct Timetable {
  std::uint32_t every_s = 1, offset_s = 0;
  Clock last = {};  // of the last run, or of the creation

  std::uint64_t period_of(std::uint64_t wall_s) const;
  std::uint64_t next_s() const;  // when the period after `last` begins
  // A later period has begun, or the wall clock was set back and one and a half periods have passed.
  bool due(const Clock& now) const;
  std::uint64_t missed(std::uint64_t wall_s) const;  // whole periods between `last` and then
  static void fields(auto& t, auto& f) {
    f(t.every_s, t.offset_s, t.last);
    f.demand(t.offset_s < t.every_s);
  }
};

class State;
// Whether the leader should append this Tick.
bool wants_tick(const State& state, const Tick& tick);

}  // namespace sd::cluster
