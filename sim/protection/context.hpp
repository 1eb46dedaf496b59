// What all parts of a run with two clusters share: the plan, true time, timers, random choices and the verdict.
#pragma once
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <string>

#include "sim/protection/counts.hpp"
#include "sim/protection/plan.hpp"
#include "sim/scheduler.hpp"
#include "sim/world.hpp"

namespace sd::sim::protection {

class Context : public Scheduler {
 public:
  Context(std::uint64_t seed, const Names& words, TraceSink* trace_sink)
      : Scheduler(trace_sink), decisions(seed), plan(draw_plan(decisions, words)) {}

  std::uint64_t below(std::uint64_t bound) { return decisions.choose(Site::operate, bound); }
  bool one_in(std::uint64_t odds) { return below(odds) == 0; }
  const auto& any_of(const auto& range) {
    return *std::next(std::begin(range), static_cast<std::ptrdiff_t>(below(std::size(range))));
  }

  // At random intervals of this mean length, until the faults end.
  void during_faults(Time mean_gap, const std::function<void()>& action) {
    after(1 + below(2 * mean_gap), [this, mean_gap, action] {
      if (healed) return;
      action();
      during_faults(mean_gap, action);
    });
  }

  // Likewise. A dense run does it more often, and may also do it right after events.
  void repeat(Time mean_gap, const std::function<void()>& action) {
    during_faults(plan.dense ? mean_gap / (2 + below(3)) : mean_gap, action);
    if (plan.dense && one_in(2)) reactions_.push_back({std::uint64_t{2} << below(3), action});
  }

  // A mirror has taken a cut, changed its role or members, or begun, advanced or committed a transfer.
  void on_event() {
    for (const Reaction& reaction : reactions_) {
      if (healed || !one_in(reaction.odds)) continue;
      const Time longest = milliseconds(1) << below(8);
      after(below(longest), [this, action = reaction.action] {
        if (!healed) action();
      });
    }
  }

  void count(Count what, std::uint64_t amount = 1) { counts[static_cast<std::size_t>(what)] += amount; }

  Decisions decisions;
  const Plan plan;
  bool healed = false;
  std::vector<std::uint64_t> counts = std::vector<std::uint64_t>(std::size(count_names));

 private:
  struct Reaction {
    std::uint64_t odds = 0;
    std::function<void()> action;
  };
  std::vector<Reaction> reactions_;
};

inline std::string ms_text(Time time) { return std::to_string(time / milliseconds(1)) + " ms"; }

}  // namespace sd::sim::protection
