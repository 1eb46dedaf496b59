#include "sim/cluster_log/run.hpp"

#include "sim/branching.hpp"
#include "sim/cluster_log/cleanup.hpp"
#include "sim/cluster_log/mirror_agent.hpp"
#include "sim/cluster_log/proposer.hpp"

namespace sd::sim::cluster_log {

struct Side {
  Side(Context& context, std::string name) : log(context, std::move(name)), proposer(context, log) {}
  Log log;
  Proposer proposer;
};

static void run_steps(Context& context) {
  constexpr std::uint64_t steps = 300;
  Side first(context, "first"), second(context, "second");
  MirrorAgent first_agent(context, first.log, second.log), second_agent(context, second.log, first.log);
  first.proposer.found(1);
  for (int i = 0; i < 3; ++i) first.proposer.create_vdi();
  if (context.plan.mirror) second.proposer.found(2);
  for (std::uint64_t step = 0; step < steps && !context.has_failed(); ++step) {
    if (const auto seed = Branching::on_step()) context.random = Random(*seed);
    first.log.step();
    first.proposer.step();
    if (context.plan.mirror) {
      if (first.log.state().mirrors.empty()) first_agent.create();
      second.log.step();
      // Its own VDIs would soon take the names that the mirror needs.
      if (!second.log.state().live_disks().empty()) second.proposer.step();
      first_agent.step();
      second_agent.step();
    }
    context.hash.end_step({.at = milliseconds(step), .input = "step"});
  }
  for (Side* side : {&first, &second}) context.fail(delete_everything(side->log));
}

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  Context context{plan_of(seed, words), Random(seed), sink};
  Report& report = context.report;
  if (remember_hashes) context.hash.remember();
  if (sink) sink->line(0, "plan", to_text(context.plan));
  run_steps(context);
  report.hash = context.hash.value();
  report.steps = context.hash.steps();
  report.hashes = context.hash.after_step();
  return report;
}

}  // namespace sd::sim::cluster_log
