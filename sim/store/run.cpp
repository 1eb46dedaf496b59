#include "sim/store/run.hpp"

#include "core/store/testing/crash_run.hpp"
#include "sim/branching.hpp"
#include "sim/store/short_life.hpp"

namespace sd::sim::store {

using Row = Switch<Plan>;
constexpr std::array rows{Row{"extents", &Plan::extents, 35}, Row{"full", &Plan::full, 40},
                          Row{"grows", &Plan::grows, 50}, Row{"stray_writes", &Plan::stray_writes, 20},
                          Row{"short_life", &Plan::short_life, 75}};
constexpr Switches<Plan> switches{rows};

std::string check_words(const Words& words) { return switches.check(words); }
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan) { return switches.values(plan); }
std::string to_text(const Plan& plan) { return "one store:" + switches.text(plan); }

Plan plan_of(std::uint64_t seed, const Words& words) {
  Random random(~seed);
  Plan plan = switches.draw([&](std::uint32_t bound) { return random.below(bound); }, words);
  plan.full = plan.full && (plan.extents || plan.short_life);
  plan.grows = plan.grows && plan.extents;
  plan.stray_writes = plan.stray_writes && !plan.full && !plan.grows && !plan.short_life;
  return plan;
}

// `run` is a CrashRun or a ShortLife, and `start` runs it.
static Report follow(auto& run, const auto& start, TraceSink* sink, bool remember_hashes) {
  Report report;
  TraceHash hash;
  if (remember_hashes) hash.remember();
  run.before_step = [&](Random& random, const testing::StoreBench& bench) {
    if (const auto branch = Branching::on_step()) random = Random(*branch);
    for (const std::uint64_t value : {bench.now, bench.ticket, std::uint64_t{bench.disk.in_flight()}}) hash.fold(value);
    hash.end_step({.at = bench.now, .input = "step"});
    report.simulated = bench.now;
    report.operations = bench.ticket;
  };
  if (sink) run.trace = [&](Time at, const std::string& text) { sink->line(at, "store", text); };
  if (const std::optional<std::string> error = start()) {
    report.outcome = error->starts_with("durability: ") ? Outcome::durability : Outcome::safety;
    report.what = report.outcome == Outcome::durability ? error->substr(error->find(' ') + 1) : *error;
  }
  report.hash = hash.value();
  report.steps = hash.steps();
  report.hashes = hash.after_step();
  report.faults = report.restarts = run.crashes;
  return report;
}

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  using namespace testing::crash;
  Report report;
  const Plan plan = plan_of(seed, words);
  if (sink) sink->line(0, "plan", to_text(plan));
  if (plan.short_life) {
    ShortLife life(plan, seed);
    return follow(life, [&] { return life.run(); }, sink, remember_hashes);
  }
  CrashRun run(seed, options_for(seed, plan.extents ? testing::StoreKind::extent : testing::StoreKind::file),
               plan.full           ? Hazard::full
               : plan.stray_writes ? Hazard::stray_writes
                                   : Hazard::none);
  run.grows = plan.grows;
  report = follow(run, [&] { return run.run(5, 500); }, sink, remember_hashes);
  report.faults += run.failed_syncs + run.stray_writes;
  return report;
}

}  // namespace sd::sim::store
