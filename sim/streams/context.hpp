// What all parts of a run share: the plan, the clock, the source of choices, the trace and the verdict.
#pragma once
#include "core/base/random.hpp"
#include "sim/branching.hpp"
#include "sim/streams/run.hpp"

namespace sd::sim::streams {

struct Context {
  std::uint32_t below(std::uint64_t bound) { return static_cast<std::uint32_t>(random.below(bound)); }
  bool one_in(std::uint64_t bound) { return below(bound) == 0; }
  // False once the run has failed. `state` is anything that shows where the run is.
  bool step(std::uint64_t state) {
    if (const auto seed = Branching::on_step()) random = Random(*seed);
    hash.fold(state);
    hash.end_step({.at = now, .input = "step"});
    return report.outcome == Outcome::ok;
  }
  void trace(const char* what, std::uint64_t number) const {
    if (sink) sink->line(now, "peer", what + (" " + std::to_string(number)));
  }
  void expect(bool holds, std::string_view otherwise, Outcome outcome = Outcome::safety) {
    if (holds || report.outcome != Outcome::ok) return;
    report.outcome = outcome;
    report.what = otherwise;
  }

  const Plan plan;
  Random random;
  TraceSink* sink = nullptr;
  Time now = seconds(1);
  TraceHash hash{};
  Report report{};
};

void run_nbd(Context& context);
void run_vhost(Context& context);
void run_datagrams(Context& context);

}  // namespace sd::sim::streams
