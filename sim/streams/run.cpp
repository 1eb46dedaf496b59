#include "sim/streams/run.hpp"

#include <array>

#include "sim/streams/context.hpp"

namespace sd::sim::streams {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"datagrams", &Plan::datagrams, 12}, Row{"vhost", &Plan::vhost, 55},
                          Row{"errors", &Plan::errors, 40}, Row{"stalls", &Plan::stalls, 40},
                          Row{"little_memory", &Plan::little_memory, 50}};
constexpr Switches<Plan> switches{rows};

std::string check_words(const Words& words) { return switches.check(words); }
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return switches.values(plan); }
std::string to_text(const Plan& plan) { return "one protocol:" + switches.text(plan); }

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(~seed);
  return switches.draw([&](std::uint32_t bound) { return random.below(bound); }, words);
}

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  Context context{.plan = plan_of(seed, words), .random = Random(seed), .sink = sink};
  if (remember_hashes) context.hash.remember();
  if (sink) sink->line(0, "plan", to_text(context.plan));
  (context.plan.datagrams ? run_datagrams : context.plan.vhost ? run_vhost : run_nbd)(context);
  context.report.hash = context.hash.value();
  context.report.steps = context.hash.steps();
  context.report.hashes = context.hash.after_step();
  context.report.simulated = context.now;
  return context.report;
}

}  // namespace sd::sim::streams
