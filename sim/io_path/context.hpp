// What all parts of a run share: the plan, the clock, the one source of choices, the trace and the verdict.
#pragma once
#include <functional>
#include <map>
#include <optional>

#include "sim/checkers/device_model.hpp"
#include "sim/io_path/plan.hpp"
#include "sim/world.hpp"

namespace sd::sim::io_path {

// Counts events by kind, so that choices can prefer the rare ones.
class Rarity {
 public:
  std::uint64_t count(const std::string& kind) { return ++counts_[kind]; }  // with this one
  void fade() {
    for (auto& [kind, seen] : counts_) seen /= 2;
  }

 private:
  std::map<std::string, std::uint64_t> counts_;
};

struct Context {
  Context(std::uint64_t seed, const Words& words, TraceSink* to)
      : random(seed), plan(draw_plan(random, words)), sink(to) {}

  std::uint32_t below(std::uint64_t bound) { return static_cast<std::uint32_t>(random.below(bound)); }
  bool one_in(std::uint64_t bound) { return below(bound) == 0; }
  auto& pick(auto& from) { return from[below(std::size(from))]; }
  // Short times are as likely as long ones.
  Time some_time(Time at_most) {
    const Time bound = at_most >> below(6);
    return random.below(bound + 1);
  }
  void after(Time delay, std::function<void()> action) { timers.emplace(now + delay, std::move(action)); }

  // `text` is called only if the run is traced, so it must not draw.
  void trace(std::string_view lane, const auto& text) const {
    if (sink) sink->line(now, lane, text());
  }
  // The first failure counts. An empty text is none.
  void fail(std::string_view what, Violation::Class kind = Violation::Class::safety) {
    if (violation || what.empty()) return;
    violation = Violation{kind, std::string(what)};
    trace("failure", [&] { return what; });
  }

  Random random;
  const Plan plan;
  TraceSink* sink;
  BufferPool pool;
  Time now = seconds(1);
  std::uint64_t input = 0;         // counts steps and ticks, so that checkers can tell what an input has caused
  Time timeouts_from = never;      // a fault has then lasted almost as long as a volume waits
  bool index_was_garbled = false;  // since the cluster was last at rest: see lies.hpp
  bool copies_may_differ = false;  // from the falsified write on
  bool calm = true;                // no new fault begins
  std::multimap<Time, std::function<void()>> timers;
  TraceHash hash;
  Report report;  // its counts
  std::optional<Violation> violation;
};

}  // namespace sd::sim::io_path
