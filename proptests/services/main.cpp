// servicesim: runs the S3 gateway or the NFS service on simulated nodes. See docs/design/simulation.md.
#include <fmt/ranges.h>
#include <malloc.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <ranges>

#include "apps/options/command_line.hpp"
#include "apps/sheepsim/recorded_seeds.hpp"
#include "apps/sim_runs/commands.hpp"
#include "apps/sim_runs/soak.hpp"
#include "apps/sim_runs/words.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_bug_list.hpp"
#include "proptests/services/batch.hpp"
#include "proptests/services/run.hpp"
#include "proptests/services/service_simulator.hpp"

namespace sd::servicesim {
namespace {

constexpr std::uint64_t large_run = 500;           // seeds; so many must reach every goal
constexpr std::uint64_t most_steered_seeds = 300;  // the bound of the search after a stale seed

struct ServiceBug {
  SimBug bug;
  runs::Words words;        // they steer its runs; none: a few plain seeds catch it
  std::string_view only{};  // the service that has it; empty: both
};
const ServiceBug service_bugs[] = {
    {SimBug::stale_holder_replies, {"faults=stall,ended_locks", "nodes=3"}},
    {SimBug::holder_skips_lease_wait, {"faults=stall,ended_locks", "nodes=3"}},
    {SimBug::extent_reused_under_reader, {}},
    {SimBug::row_commits_before_data, {"faults=power_cut"}},
    {SimBug::pool_service_skips_charge, {}},
    {SimBug::service_runs_old_requests, {}},
    {SimBug::body_freed_after_unknown_commit, {"faults=lost_attachment,ended_locks"}, "s3"},
    {SimBug::stale_access_key, {"faults=failing_calls", "nodes=3"}, "s3"},
    {SimBug::extent_reused_before_trim_is_durable, {"faults=power_cut"}, "nfs"},
    {SimBug::nfs_verifier_kept, {"faults=crash"}, "nfs"},
    {SimBug::restore_keeps_ids, {"faults=save"}, "nfs"},
};

// False in a build without planted bugs.
bool plant([[maybe_unused]] SimBug bug) {
#ifdef SD_SIM_BUGS
  planted_bug = bug;
  return true;
#else
  return false;
#endif
}

// "A..B" or "N".
bool parse_seeds(std::string_view text, Batch& batch) {
  const auto parse = [](std::string_view digits, std::uint64_t& seed) {
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), seed);
    return error == std::errc() && end == digits.end() && seed <= INT64_MAX;
  };
  const std::size_t dots = text.find("..");
  return parse(text.substr(0, dots), batch.first) && parse(text.substr(dots == text.npos ? 0 : dots + 2), batch.last) &&
         batch.first <= batch.last;
}

bool run_seeds(const Subject& subject, const Batch& batch, bool print_counts) {
  const auto start = std::chrono::steady_clock::now();
  const BatchResult result = run_batch(subject, batch);
  const std::uint64_t count = batch.last - batch.first + 1;
  bool passed = result.failed.empty();
  for (const auto& [goal, times] : result.reached) {
    if (print_counts) fmt::print("{:>9} {}\n", times, goal);
    if (times > 0 || count < large_run) continue;
    fmt::print("never reached: {}\n", goal);
    passed = false;
  }
  ServiceSimulator simulator(subject, batch.jobs);
  simulator.count(batch, result);
  if (simulator.summarize(to_words(batch.settings)) != 0) passed = false;
  fmt::print("{} seeds in {:.1f} s, trace hash {:016x}\n", count,
             std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count(), result.hash);
  if (!result.failed.empty())
    fmt::print("{} failures of {}: {}\nreplay: servicesim {} --seed {} --trace {}\n", result.failed.size(),
               subject.name, fmt::join(std::views::keys(result.failed), " "), subject.name,
               result.failed.begin()->first, fmt::join(to_words(batch.settings), " "));
  return passed;
}

// A bug is caught by a seed that fails with it and passes without it.
std::optional<std::uint64_t> catching_seed(const Subject& subject, Batch batch, SimBug bug) {
  batch.until_failure = true;
  while (batch.first <= batch.last) {
    plant(bug);
    const BatchResult result = run_batch(subject, batch);
    plant(SimBug::count);
    if (result.failed.empty()) break;
    const std::uint64_t seed = result.failed.begin()->first;
    if (run_batch(subject, {.first = seed, .last = seed, .settings = batch.settings}).failed.empty()) return seed;
    batch.first = seed + 1;
  }
  return std::nullopt;
}

// Words on the command line replace the steering words, and lift the bound.
bool catches(const Subject& subject, Batch batch, const ServiceBug& planted, sim::RecordedSeeds& recorded) {
  const SimBug bug = planted.bug;
  if (to_words(batch.settings) == to_words({})) {
    batch.settings = parse_settings(planted.words).value();
    batch.last = std::min(batch.last, batch.first + most_steered_seeds - 1);
  }
  auto seed = recorded.find(bug_name(bug));
  if (seed) seed = catching_seed(subject, {.first = *seed, .last = *seed, .settings = batch.settings}, bug);
  if (!seed) seed = catching_seed(subject, batch, bug);
  if (seed) recorded.on_found(bug_name(bug), *seed);
  const std::string result = seed ? fmt::format("caught by seed {}", *seed)
                                  : fmt::format("NOT CAUGHT by seeds {}..{}", batch.first, batch.last);
  fmt::print("{}: {}, with {}\n", bug_name(bug), result, fmt::join(to_words(batch.settings), " "));
  return seed.has_value();
}

bool run_bugs(const Subject& subject, const Batch& batch, std::string_view chosen, sim::RecordedSeeds& recorded) {
  unsigned planted = 0, caught = 0;
  for (const ServiceBug& each : service_bugs) {
    if (chosen.empty() ? !each.only.empty() && each.only != subject.name : chosen != bug_name(each.bug)) continue;
    ++planted;
    if (catches(subject, batch, each, recorded)) ++caught;
  }
  fmt::print("{} of {} planted bugs caught\n", caught, planted);
  return caught == planted;
}

int misuse(std::string_view text) {
  fmt::print(stderr, "servicesim: {}\n", text);
  return options::exit_usage;
}

int run_program(int argc, char** argv) {
  std::string service, seeds = "1..1000", bug, recorded_file, replay_file, soak_time, out;
  bool trace = false, bugs = false, counts = false, keep = false, shrink = false;
  runs::Words words;
  Batch batch;
  std::vector<std::string> bug_names;
  for (const ServiceBug& one : service_bugs) bug_names.emplace_back(bug_name(one.bug));
  options::CommandLine line("Runs the S3 gateway or the NFS service on simulated nodes with faults.", "servicesim");
  line.option("service", service, "The service to run").required().one_of({"s3", "nfs"});
  line.option("--seeds,--seed", seeds, "A range A..B, or one seed").show_default();
  line.option("--jobs", batch.jobs, "Number of processes").range(1, 256);
  line.flag("--trace", trace, "Print the requests, I/O and faults of one seed");
  line.flag("--counts", counts, "Print how often each fault and operation was reached");
  line.flag("--check-determinism", batch.twice, "Run each seed twice and compare the traces");
  line.flag("--bugs", bugs, "Plant each bug in turn; a seed must catch it");
  line.option("--bug", bug, "Plant this bug").one_of(bug_names);
  line.option("--recorded", recorded_file, "With --bugs: try the seeds in this file first");
  line.flag("--keep", keep, "Save the run of --seed or --replay with its commit, outcome and trace hash");
  line.flag("--shrink", shrink, "Make the failing run of --seed or --replay smaller, and save it");
  line.option("--replay", replay_file, "Run a saved run, and say whether it is still the same");
  line.option("--soak", soak_time, "Run new seeds for this long (90s, 30m, 8h), and save each failure")
      .check(runs::check_soak_time);
  line.option("--out", out, "The file for --keep and --shrink, or the directory for --soak");
  line.option("words", words, "nodes=N, bursts=N, faults=a,b or none");
  if (const auto code = line.parse(argc, argv)) return *code;
  std::optional<runs::SavedRun> saved;
  if (line.given("--replay")) {
    auto loaded = runs::read_saved_run(replay_file);
    if (!loaded) return misuse(loaded.error());
    saved = std::move(*loaded);
    if (saved->simulator != service)
      return misuse(fmt::format("{} is a run of the simulator \"{}\", not {}", replay_file, saved->simulator, service));
    if (line.given("--seeds") || bugs || batch.twice)
      return misuse("--replay excludes --seeds, --bugs and --check-determinism");
    seeds = std::to_string(saved->run.seed);
    words = runs::merged(saved->run.words, words);
    if (bug.empty()) bug = saved->run.bug;
    if (!bug.empty() && std::ranges::count(bug_names, bug) == 0) return misuse(replay_file + ": no such bug: " + bug);
  }
  const auto settings = parse_settings(words);
  if (!settings) return misuse(settings.error());
  batch.settings = *settings;
  if (!parse_seeds(seeds, batch)) return misuse("--seeds must be a number or a rising range, such as 1..1000");
  if (trace && (batch.first != batch.last || bugs || batch.twice))
    return misuse("--trace needs --seed N, and excludes --bugs and --check-determinism");
  const bool soaks = line.given("--soak");
  if ((keep || shrink) && (batch.first != batch.last || soaks))
    return misuse("--keep and --shrink take one run: give --seed or --replay");
  if (soaks && line.given("--seeds") && batch.first != batch.last)
    return misuse("--soak chooses its own seeds; --seed gives the first");
  if ((keep || shrink || soaks) && (trace || bugs || batch.twice))
    return misuse("--keep, --shrink and --soak exclude --trace, --bugs and --check-determinism");
  if ((bugs || !bug.empty()) && !plant(SimBug::count))
    return misuse("this build has no planted bugs; use the sim preset");

  const Subject subject = service == "s3" ? s3_subject() : nfs_subject();
  auto recorded = sim::RecordedSeeds::load(recorded_file);
  if (!recorded) return options::exit_usage;
  if (bugs) return run_bugs(subject, batch, bug, *recorded) ? 0 : 1;
  if (!bug.empty()) plant(std::ranges::find(sim_bugs, bug, &SimBugInfo::name)->id);
  ServiceSimulator simulator(subject, batch.jobs);
  const runs::Run run{soaks && !line.given("--seeds") ? runs::random_first_seed() : batch.first, words, bug};
  if (soaks) return runs::soak(simulator, run, *runs::parse_soak_time(soak_time), out, false);
  if (keep) return runs::keep(simulator, run, out);
  if (shrink) return runs::shrink(simulator, run, out);
  if (saved)
    if (const int code = runs::replay(simulator, *saved, run); !trace) return code;
  if (!trace) return run_seeds(subject, batch, counts) ? 0 : 1;
  fmt::print("seed {} passed, trace hash {:016x}\n", batch.first,
             run_seed(subject, batch.first, batch.settings, true).hash);
  return 0;
}

}  // namespace
}  // namespace sd::servicesim

int main(int argc, char** argv) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // child processes share it, and may abort
  // Keeping freed memory saves the next seed its page faults.
  ::mallopt(M_MMAP_THRESHOLD, 32 << 20);
  ::mallopt(M_TRIM_THRESHOLD, 512 << 20);
  return sd::servicesim::run_program(argc, argv);
}
