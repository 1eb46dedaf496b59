// True time for runs that drive scripted worlds from outside: timers, the trace and the verdict.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "sim/world.hpp"

namespace sd::sim {

class Scheduler {
 public:
  explicit Scheduler(TraceSink* trace_sink) : sink(trace_sink) {}

  void after(Time delay, std::function<void()> action) { timers.emplace(now + delay, std::move(action)); }
  // Takes the next event of one of the worlds, or the next timer.
  void step(std::span<World* const> worlds) {
    World& next = *std::ranges::min(worlds, {}, [](const World* world) { return world->events.next_at(); });
    now = std::min(next.events.next_at(), timers.empty() ? never : timers.begin()->first);
    for (World* world : worlds) {
      world->now = now;
      world->network.set_now(now);
    }
    if (next.events.next_at() == now)
      next.step();
    else
      timers.extract(timers.begin()).mapped()();
  }

  void trace(std::string_view lane, std::string_view text) const {
    if (sink) sink->line(now, lane, text);
  }
  void fail(const std::string& what, Violation::Class kind = Violation::Class::safety) {
    if (!violation) violation = {kind, what};
  }

  TraceSink* const sink;
  Time now = 0;
  std::multimap<Time, std::function<void()>> timers;
  std::optional<Violation> violation;
};

}  // namespace sd::sim
