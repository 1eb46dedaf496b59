// sheepsim: runs the cluster in the simulator. See docs for how to read what it prints.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <iostream>

#include "apps/options/command_line.hpp"
#include "apps/sim_runs/commands.hpp"
#include "apps/sim_runs/soak.hpp"
#include "apps/sim_runs/words.hpp"
#include "batch.hpp"
#include "cluster_simulator.hpp"
#include "epochs.hpp"
#include "packets.hpp"
#include "pairs.hpp"
#include "planted_bugs.hpp"
#include "scale.hpp"
#include "seed_hashes.hpp"
#include "sim/checkers/recorded_history.hpp"
#include "sim/disasters/plan.hpp"
#include "sim/protection/plan.hpp"
#include "sim/words.hpp"
#include "single_run.hpp"
#include "stopwatch.hpp"

namespace {

using namespace sd;
using namespace sd::sim;

constexpr std::uint64_t seeds_for_pairs = 100'000;

int refuse(const std::string& why) {
  fmt::print(stderr, "{}\n", why);
  return static_cast<int>(Outcome::usage);
}

// Empty if the words are good. A misspelt word must not pass for a test of what it names.
std::string check_words(const BatchOptions& options) {
  if (options.disasters) return disasters::check_words(options.overrides);
  if (options.protection) return protection::check_words(options.overrides);
  for (const std::string& word : options.overrides)
    if (!is_understood(word)) return "not understood: " + word;
  const std::string why = contradiction(options.overrides);
  return why.empty() ? "" : "contradictory words: " + why;
}

// Reads a saved run. The words of the command line change it.
std::expected<runs::SavedRun, std::string> load(const std::string& file, BatchOptions& options) {
  auto saved = runs::read_saved_run(file);
  if (!saved) return saved;
  options.disasters = saved->simulator == "disasters";
  if (!options.disasters && saved->simulator != "protection" && (options.protection || saved->simulator != "cluster"))
    return std::unexpected(
        file + " is a run of the simulator \"" + saved->simulator +
        "\"; sheepsim replays cluster (without --protection), protection and disasters, servicesim s3 and nfs");
  options.protection = saved->simulator == "protection";
  // A full configuration stays whole: later words are forced on it.
  const runs::Words& words = saved->run.words;
  const auto forced = forced_words(words);
  options.overrides = runs::merged({forced.begin(), forced.end()}, options.overrides);
  options.overrides.insert(options.overrides.begin(), words.begin(), words.end() - std::ssize(forced));
  return saved;
}

// The verdict on what real clients recorded.
int check_history(const std::string& file) {
  std::ifstream opened;
  if (file != "-") {
    opened.open(file);
    if (!opened) {
      fmt::print(stderr, "cannot read {}\n", file);
      return 1;
    }
  }
  const auto start = RealClock::now();
  RecordedHistory history;
  history.read(file == "-" ? std::cin : opened);
  if (history.malformed()) {
    fmt::print(stderr, "{}: no history: {}\n", file, *history.malformed());
    return 1;
  }
  Report report;
  if (history.violation()) {
    report.outcome = history.violation()->kind == Violation::Class::durability ? Outcome::durability : Outcome::safety;
    report.what = ": " + history.violation()->what;
  }
  fmt::print("history {}{}\n{}; checked in {:.1f} s\n", to_string(report.outcome), report.what, history.summary(),
             seconds_since(start));
  return static_cast<int>(report.outcome);
}

}  // namespace

int main(int argc, char** argv) {
  sd::options::CommandLine app(
      "Runs Sheepdog clusters in a simulated world.\n\nExit: 0 all is well, 1 usage, 2 no seed can have the words, 10 "
      "assertion, 11 safety, 12 "
      "durability, 13 liveness, 14 leak, "
      "15 nondeterminism.");
  std::uint64_t seed = 0;
  std::string range;
  std::string bug_name;
  std::string page_file;
  std::string out;
  std::string replay_file;
  std::string history_file;
  std::string decisions_to_write;
  std::string decisions_to_replay;
  std::string hashes_to_write;
  std::string hashes_to_compare;
  std::string soak_time;
  std::string recorded_file;
  BatchOptions options;
  bool pairs = false;
  bool log = false;
  bool determinism = false;
  bool bugs = false;
  bool common_bugs = false;
  bool show_probes = false;
  bool do_shrink = false;
  bool stop_at_first = false;
  bool keep = false;
  bool epochs = false;
  std::uint64_t scale = 0;
  bool packets = false;
  app.option("--seed", seed, "run one seed");
  app.option("--seeds", range, "run many: A..B");
  app.flag("--protection", options.protection, "run two clusters with a mirror, groups, schedules and the trash");
  app.flag("--disasters", options.disasters, "exceed the redundancy, and let an operator follow the advice");
  app.option("--soak", soak_time,
             "run new seeds for this long (90s, 30m, 8h) and save each failure; --seed gives the "
             "first")
      .check(runs::check_soak_time);
  app.flag("--pairs", pairs, "list the faults and features that no seed draws together; --seeds chooses the sample");
  app.option("--jobs", options.jobs, "processes for --seeds and --soak").range(1, 64);
  app.option("--timeout", options.seconds_per_seed, "except with a plain --seed: seconds of CPU time for a seed");
  app.flag("--first", stop_at_first, "with --seeds or --soak: stop at the first failure");
  app.flag("--check-determinism", determinism, "run each seed twice and compare every step");
  app.option("--write-hashes", hashes_to_write, "with --seeds: write the trace hash of each to this file");
  app.option("--compare-hashes", hashes_to_compare,
             "with --seeds: compare their traces with those that --write-hashes wrote");
  app.option("--write-decisions", decisions_to_write, "with --seed: write every random choice of the run");
  app.option("--replay-decisions", decisions_to_replay, "run by the choices that --write-decisions wrote");
  app.option("--bug", bug_name, "plant this bug; with --seeds, say how many seeds catch it");
  app.flag("--bugs", bugs, "with --seeds: try every planted bug");
  app.flag("--common", common_bugs, "has no effect: a few steered seeds catch each bug of --bugs");
  app.flag("--probes", show_probes,
           "with --seeds: also how many of them reach each rare path of the machines; fails if one is never "
           "reached that no scenario takes");
  app.option("--recorded", recorded_file,
             "with --bug, --bugs or --probes: try the seeds in this file first, and --seeds only as far as needed");
  app.flag("--shrink", do_shrink, "with --seed or --replay: make the failing run smaller and save it");
  app.flag("--keep", keep, "with --seed or --replay: save the run with its commit, outcome and trace hash");
  app.option("--out", out,
             "where --shrink and --keep write (default: OUTCOME-SEED.txt and seed-SEED.txt); with --soak a directory "
             "(default: soak-failures)");
  app.option("--replay", replay_file, "run a saved run, and say whether it is still the same");
  app.option(
      "--check-history", history_file,
      "judge what real clients recorded (sim/checkers/recorded_history.hpp has the format); - is standard input");
  app.option("--trace", page_file, "with --seed: write the run as a web page");
  app.flag("--epoch-costs", epochs, "measure what a change of the cluster costs a node, at 10, 50 and 200 members");
  app.option("--scale-costs", scale,
             "measure what events cost with up to 1, 10 or 100 times the nodes, VDIs, snapshots and objects");
  app.flag("--packet-costs", packets, "measure how many packets the machine of the data plane handles");
  app.flag("--log", log, "with --seed: print every event");
  app.option(
      "overrides", options.overrides,
      "key=value: nodes, gateways, copies, zones, vdis, guests, ops, depth, regions, chaos_ms, gap_ms, length_ms, "
      "final_power, check_every, data_strips, disks, loops, shards, disk_loss, cache_file, baselines, snapshots, "
      "datagrams, "
      "extents, upgrade, upgrade_from, pools; faults=a,b or none; FAULT=1 or 0; mix=a,b. With --protection: faults, "
      "chaos_ms, and SWITCH=1 or 0. With --disasters: SWITCH=1 or 0");
  if (const auto code = app.parse(argc, argv, 1)) return *code;
  std::optional<runs::SavedRun> saved;
  if (app.given("--replay")) {
    auto loaded = load(replay_file, options);
    if (!loaded) return refuse(loaded.error());
    saved = std::move(*loaded);
    if (!app.given("--soak")) seed = saved->run.seed;
    if (bug_name.empty()) bug_name = saved->run.bug;
  }
  if (options.disasters &&
      (options.protection || pairs || show_probes || !decisions_to_write.empty() || !decisions_to_replay.empty()))
    return refuse("--disasters takes no decision files, --pairs, --probes or --protection");
  if (options.protection && (pairs || !decisions_to_write.empty() || !decisions_to_replay.empty()))
    return refuse("--protection takes no decision files or --pairs");
  if ((keep || do_shrink) && (app.given("--seeds") || app.given("--soak")))
    return refuse("--keep and --shrink take one run: give --seed or --replay");
  const bool searches = bugs || !bug_name.empty() || (show_probes && !options.protection);
  if (!recorded_file.empty() && !(searches && app.given("--seeds"))) {
    fmt::print(stderr, "--recorded needs --seeds, and --bug, --bugs, or --probes without --protection\n");
    return 1;
  }
  if (epochs) return measure_epochs();
  if (scale != 0) return measure_scale(static_cast<std::uint32_t>(std::min<std::uint64_t>(scale, 100)));
  if (packets) return measure_packets();
  if (!history_file.empty()) return check_history(history_file);
  if (const std::string why = check_words(options); !why.empty()) return refuse(saved ? replay_file + ": " + why : why);
  const SimBugInfo* bug = nullptr;
  if (!bug_name.empty()) {
    bug = find_bug(bug_name);
    if (!bug) {
      fmt::print(stderr, "no such bug: {}; there are:\n", bug_name);
      for (const SimBugInfo& known : sim_bugs) fmt::print(stderr, "  {:<24} {}\n", known.name, known.what);
      return 1;
    }
  }
  if ((bug || bugs) && !plant(SimBug::count)) {
    fmt::print(stderr, "this build has no planted bugs; configure with SD_SIM_BUGS=ON\n");
    return 1;
  }
  ClusterSimulator simulator(options);
  runs::Run run{seed, options.overrides, bug_name};
  if (app.given("--soak")) {
    if (app.given("--seeds")) {
      fmt::print(stderr, "--soak chooses its own seeds; --seed gives the first\n");
      return 1;
    }
    if (!app.given("--seed")) run.seed = runs::random_first_seed();
    return runs::soak(simulator, run, *runs::parse_soak_time(soak_time), out, stop_at_first);
  }
  if (pairs && !app.given("--seeds")) return report_pairs(1, seeds_for_pairs, options.overrides);
  if (app.given("--seeds")) {
    const std::size_t dots = range.find("..");
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    try {
      first = std::stoull(range.substr(0, dots));
      last = dots == std::string::npos ? first : std::stoull(range.substr(dots + 2));
    } catch (const std::exception&) {
      fmt::print(stderr, "--seeds wants A..B\n");
      return 1;
    }
    if (last < first) {
      fmt::print(stderr, "--seeds wants A..B, and {} is before {}\n", last, first);
      return 1;
    }
    if (show_probes && !plant(SimBug::count)) {
      fmt::print(stderr, "this build has no probes; configure with SD_SIM_BUGS=ON\n");
      return 1;
    }
    if (pairs) return report_pairs(first, last, options.overrides);
    if (determinism) return check_determinism(first, last, options);
    if (!hashes_to_write.empty()) return write_hashes(hashes_to_write, first, last, options);
    if (!hashes_to_compare.empty()) return compare_hashes(hashes_to_compare, first, last, options);
    auto recorded = RecordedSeeds::load(recorded_file);
    if (!recorded) return 1;
    if (bug) return catch_bug(first, last, options, *bug, *recorded) ? 0 : 1;
    if (bugs) return catch_bugs(first, last, options, *recorded) ? 0 : 1;
    if (!recorded_file.empty()) return reach_probes(first, last, options, *recorded);
    return many_seeds(first, last, options, !stop_at_first, show_probes);
  }
  if (bug) options.bug = bug->id;
  if (!decisions_to_replay.empty()) return replay_decisions(decisions_to_replay, options);
  if (!app.given("--seed") && replay_file.empty()) {
    fmt::print("{}", app.help());
    return 1;
  }
  if (determinism) return check_determinism(seed, seed, options);
  if (!decisions_to_write.empty()) return write_decisions(decisions_to_write, seed, options);
  if (keep) return runs::keep(simulator, run, out);
  if (do_shrink) return runs::shrink(simulator, run, out);
  if (saved) {
    print_configuration(seed, options);
    const int code = runs::replay(simulator, *saved, run);
    if (!log && page_file.empty()) return code;
    // In this process, where an assertion would have prevented the comparison.
    const int again = one_seed(seed, options, log, page_file);
    return code != 0 ? code : again;
  }
  return one_seed(seed, options, log, page_file);
}
