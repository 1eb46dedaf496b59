// sheepsim: runs the cluster in the simulator. See docs for how to read what it prints.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <iterator>
#include <map>
#include <set>
#include <sstream>

#include "apps/options/command_line.hpp"
#include "child.hpp"
#include "core/base/sim_probe.hpp"
#include "count_table.hpp"
#include "epochs.hpp"
#include "packets.hpp"
#include "pairs.hpp"
#include "planted_bugs.hpp"
#include "scale.hpp"
#include "seed_hashes.hpp"
#include "shrink.hpp"
#include "sim/checkers/recorded_history.hpp"
#include "sim/protection/run.hpp"
#include "sim/words.hpp"
#include "soak.hpp"
#include "stopwatch.hpp"
#include "trace_page.hpp"

namespace {

using namespace sd;
using namespace sd::sim;

constexpr std::size_t most_printed = 20;  // failures of one class
constexpr std::uint64_t seeds_for_pairs = 100'000;

class TextLog final : public TraceSink {
 public:
  void line(Time at, std::string_view lane, std::string_view text) override {
    fmt::print("{:>14.6f} ms {:<8} {}\n", static_cast<double>(at) / 1e6, lane, text);
    std::fflush(stdout);
  }
};

class Both final : public TraceSink {
 public:
  Both(TraceSink* first, TraceSink* second) : first_(first), second_(second) {}
  void line(Time at, std::string_view lane, std::string_view text) override {
    if (first_) first_->line(at, lane, text);
    if (second_) second_->line(at, lane, text);
  }
  void message(MachineId from, MachineId to, Time sent, Time arrived, std::size_t bytes) override {
    if (second_) second_->message(from, to, sent, arrived, bytes);
  }

 private:
  TraceSink* first_;
  TraceSink* second_;
};

std::string configuration(std::uint64_t seed, const BatchOptions& options) {
  return options.protection ? protection::plan_text(seed) : to_text(config_of(seed, options.overrides));
}

// Whether it means something to a cluster of some size. A misspelt word must not pass for a test of what it names.
bool understood(const std::string& word) {
  Config small, large;
  large.nodes = 30;
  large.gateways = 29;
  return apply_override(large, word) || apply_override(small, word);
}

void print_report(std::uint64_t seed, const Report& r, double real) {
  fmt::print("seed {}: {}{}{}\n", seed, to_string(r.outcome), r.what.empty() ? "" : ": ", r.what);
  fmt::print(
      "trace hash {:016x}, {} steps, {:.1f} s simulated, {} operations ({} errors), {} sectors checked, {} faults, {} "
      "restarts",
      r.hash, r.steps, static_cast<double>(r.simulated) / 1e9, r.operations, r.errors, r.checked_sectors, r.faults,
      r.restarts);
  if (r.inconclusive > 0) fmt::print(", {} sectors undecided", r.inconclusive);
  if (real > 0)
    fmt::print("; {:.0f} steps/s, {:.0f} times real time", static_cast<double>(r.steps) / real,
               static_cast<double>(r.simulated) / 1e9 / real);
  fmt::print("\n");
}

const SimBugInfo* find_bug(const std::string& name) {
  for (const SimBugInfo& bug : sim_bugs)
    if (bug.name == name) return &bug;
  return nullptr;
}

int one_seed(std::uint64_t seed, const BatchOptions& options, bool log, const std::string& page_file) {
  if (options.bug != SimBug::count) plant(options.bug);
  fmt::print("{}\n", configuration(seed, options));
  TextLog text;
  TracePage page;
  Both sink(log ? &text : nullptr, page_file.empty() ? nullptr : &page);
  const auto start = RealClock::now();
  const Report report = run_here(seed, options, log || !page_file.empty() ? &sink : nullptr);
  print_report(seed, report, seconds_since(start));
  if (!page_file.empty())
    std::ofstream(page_file) << page.html("seed " + std::to_string(seed) + " " + configuration(seed, options), report);
  return static_cast<int>(report.outcome);
}

// How often the seeds reach rare paths. A path that none of them takes must be one that a scenario does.
class ProbeTable {
 public:
  void add(const SeedResult& result) {
    for (std::size_t i = 0; i < std::size(probes); ++i) {
      if (!result.report.probes[i]) continue;
      if (seeds_[i]++ == 0 || result.seed < first_[i]) first_[i] = result.seed;
    }
  }
  bool complete() const {
    for (std::size_t i = 0; i < std::size(probes); ++i)
      if (seeds_[i] == 0 && !is_of_scenario(i)) return false;
    return true;
  }
  void record(RecordedSeeds& recorded) const {
    for (std::size_t i = 0; i < std::size(probes); ++i)
      if (seeds_[i] != 0 && !is_of_scenario(i)) recorded.on_found(probes[i].name, first_[i]);
  }
  // False if one is missing.
  bool print() const {
    std::size_t never = 0;
    std::size_t missing = 0;
    for (std::size_t i = 0; i < std::size(probes); ++i) {
      const bool of_scenario = is_of_scenario(i);
      never += seeds_[i] == 0;
      missing += seeds_[i] == 0 && !of_scenario;
      fmt::print("{:<26} {:<19} {}\n", probes[i].name,
                 seeds_[i] != 0 ? fmt::format("{:>6}, first {:>5}", seeds_[i], first_[i])
                 : of_scenario  ? "a scenario only"
                                : "NEVER",
                 probes[i].what);
    }
    fmt::print("{} of {} probes reached, {} only by scenarios, {} never\n", std::size(probes) - never,
               std::size(probes), never - missing, missing);
    return missing == 0;
  }

 private:
  static bool is_of_scenario(std::size_t i) {
    return std::ranges::count(probes_of_scenarios, static_cast<Probe>(i)) > 0;
  }

  std::array<std::uint64_t, std::size(probes)> seeds_{};
  std::array<std::uint64_t, std::size(probes)> first_{};
};

int many_seeds(std::uint64_t first, std::uint64_t last, const BatchOptions& options, bool keep_going,
               bool show_probes) {
  const auto start = RealClock::now();
  std::uint64_t runs = 0;
  std::uint64_t steps = 0;
  std::uint64_t simulated = 0;
  std::uint64_t operations = 0;
  std::uint64_t faults = 0;
  std::map<Outcome, std::vector<std::uint64_t>> failures;
  ProbeTable probe_table;
  CountTable count_table;
  ExcuseCounts excused{}, excused_seeds{};
  run_seeds(first, last, options, [&](const SeedResult& result) {
    probe_table.add(result);
    count_table.add(result.report);
    for (std::size_t i = 0; i < excused.size(); ++i) {
      excused[i] += result.report.excuses[i];
      excused_seeds[i] += result.report.excuses[i] > 0;
    }
    ++runs;
    steps += result.report.steps;
    simulated += result.report.simulated;
    operations += result.report.operations;
    faults += result.report.faults;
    if (result.report.outcome == Outcome::ok) return true;
    failures[result.report.outcome].push_back(result.seed);
    if (failures[result.report.outcome].size() <= most_printed)
      fmt::print("seed {}: {}: {}\n", result.seed, to_string(result.report.outcome), result.report.what);
    std::fflush(stdout);
    return keep_going;
  });
  const double real = seconds_since(start);
  for (std::size_t i = 0; i < excused.size(); ++i)
    if (excused[i] > 0)
      fmt::print("excused: {}: {} errors, seeds: {}\n", excuse_names[i], excused[i], excused_seeds[i]);
  fmt::print(
      "{} seeds in {:.1f} s: {:.0f} seeds/min, {:.0f} steps/s, {:.0f} times real time, {} operations, {} faults\n",
      runs, real, 60.0 * static_cast<double>(runs) / real, static_cast<double>(steps) / real,
      static_cast<double>(simulated) / 1e9 / real, operations, faults);
  for (const auto& [outcome, seeds] : failures) {
    fmt::print("{} failures of {}:", seeds.size(), to_string(outcome));
    for (std::size_t i = 0; i < seeds.size() && i < 20; ++i) fmt::print(" {}", seeds[i]);
    fmt::print("\n");
  }
  const bool all_reached = !show_probes || (options.protection ? count_table.print() : probe_table.print());
  if (!failures.empty()) return static_cast<int>(failures.begin()->first);
  return all_reached ? 0 : static_cast<int>(Outcome::liveness);
}

// Runs the recorded seeds, and then those of the range until every probe is reached.
int reach_probes(std::uint64_t first, std::uint64_t last, const BatchOptions& options, RecordedSeeds& recorded) {
  ProbeTable table;
  Outcome outcome = Outcome::ok;
  const auto add = [&](const SeedResult& result) {
    table.add(result);
    if (result.report.outcome != Outcome::ok) {
      outcome = result.report.outcome;
      print_report(result.seed, result.report, 0);
    }
    return !table.complete();
  };
  std::set<std::uint64_t> known;
  for (const ProbeInfo& probe : probes)
    if (const auto seed = recorded.find(probe.name)) known.insert(*seed);
  for (const std::uint64_t seed : known) run_seeds(seed, seed, options, add);
  if (!table.complete()) run_seeds(first, last, options, add);
  table.record(recorded);
  return static_cast<int>(table.print() || outcome != Outcome::ok ? outcome : Outcome::liveness);
}

int check_determinism(std::uint64_t first, std::uint64_t last, const BatchOptions& options) {
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    const Report a = run_here(seed, options, nullptr, true);
    const Report b = run_here(seed, options, nullptr, true);
    const auto step = TraceHash::first_difference(a.hashes, b.hashes);
    if (step >= 0 || a.hash != b.hash) {
      fmt::print("seed {}: the two runs differ first at {}\n", seed, TraceHash::difference(a.hashes, b.hashes));
      return static_cast<int>(Outcome::nondeterminism);
    }
    fmt::print("seed {}: {:016x} twice, {} steps\n", seed, a.hash, a.steps);
  }
  return 0;
}

// Runs a seed and writes every choice that it made.
int write_decisions(const std::string& file, std::uint64_t seed, const BatchOptions& options) {
  if (options.bug != SimBug::count) plant(options.bug);
  Decisions decisions(seed);
  decisions.record();
  const Report report = run_decisions(decisions, options.overrides);
  print_report(seed, report, 0);
  std::ofstream out(file);
  out << decisions.text();
  if (!out.flush()) {
    fmt::print(stderr, "cannot write {}\n", file);
    return 1;
  }
  return static_cast<int>(report.outcome);
}

// Runs by the choices of such a file, with the same overrides and planted bug; says so if this program would choose
// otherwise.
int replay_decisions(const std::string& file, const BatchOptions& options) {
  std::ifstream in(file);
  const std::string text{std::istreambuf_iterator<char>(in), {}};
  auto decisions = Decisions::parse(text);
  if (!decisions) {
    fmt::print(stderr, "{} is no log of decisions; --write-decisions writes one\n", file);
    return 1;
  }
  if (options.bug != SimBug::count) plant(options.bug);
  const Report report = run_decisions(*decisions, options.overrides);
  print_report(decisions->seed(), report, 0);
  if (!decisions->diverged()) return static_cast<int>(report.outcome);
  fmt::print("the log does not fit this program or these overrides from {}\n", decisions->divergence());
  return static_cast<int>(Outcome::nondeterminism);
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
      "Runs Sheepdog clusters in a simulated world.\n\nExit: 0 all is well, 1 usage, 10 assertion, 11 safety, 12 "
      "durability, 13 liveness, 14 leak, "
      "15 nondeterminism.");
  std::uint64_t seed = 0;
  std::string range;
  std::string bug_name;
  std::string page_file;
  std::string regression_file;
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
  app.option("--soak", soak_time,
             "run new seeds for this long (90s, 30m, 8h) and keep each failure as a regression file; --seed gives the "
             "first")
      .check([](const std::string& text) {
        return parse_soak_time(text) ? "" : "expected a time such as 90s, 30m or 8h";
      });
  app.flag("--pairs", pairs, "list the faults and features that no seed draws together; --seeds chooses the sample");
  app.option("--jobs", options.jobs, "processes for --seeds and --soak").range(1, 64);
  app.option("--timeout", options.seconds_per_seed, "with --seeds or --soak: seconds of CPU time for a seed");
  app.flag("--first", stop_at_first, "with --seeds or --soak: stop at the first failure");
  app.flag("--check-determinism", determinism, "run each seed twice and compare every step");
  app.option("--write-hashes", hashes_to_write, "with --seeds: write the trace hash of each to this file");
  app.option("--compare-hashes", hashes_to_compare,
             "with --seeds: compare their traces with those that --write-hashes wrote");
  app.option("--write-decisions", decisions_to_write, "with --seed: write every random choice of the run");
  app.option("--replay-decisions", decisions_to_replay, "run by the choices that --write-decisions wrote");
  app.option("--bug", bug_name, "plant this bug; with --seeds, say how many seeds catch it");
  app.flag("--bugs", bugs, "with --seeds: try every planted bug");
  app.flag("--common", common_bugs, "with --bugs: leave out those that take hundreds of seeds");
  app.flag("--probes", show_probes,
           "with --seeds: also how many of them reach each rare path of the machines; fails if one is never "
           "reached that no scenario takes");
  app.option("--recorded", recorded_file,
             "with --bug, --bugs or --probes: try the seeds in this file first, and --seeds only as far as needed");
  app.flag("--shrink", do_shrink, "with --seed: make the failing run smaller and write a regression file");
  app.flag("--keep", keep, "with --seed: write its configuration, every field, as a regression file");
  app.option("--out", regression_file,
             "where --shrink and --keep write (default: sim/regressions/OUTCOME-SEED.txt); with --soak a directory "
             "(default: soak-failures)");
  app.option("--replay", replay_file, "run a regression file");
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
      "extents, upgrade, upgrade_from, pools; faults=a,b or none; mix=a,b");
  if (const auto code = app.parse(argc, argv, 1)) return *code;
  if (options.protection && (!options.overrides.empty() || pairs || do_shrink || keep || !soak_time.empty() ||
                             !replay_file.empty() || !decisions_to_write.empty() || !decisions_to_replay.empty())) {
    fmt::print(stderr, "--protection takes no overrides, regression or decision files, --soak or --pairs\n");
    return 1;
  }
  const bool searches = bugs || !bug_name.empty() || (show_probes && !options.protection);
  if (!recorded_file.empty() && !(searches && app.given("--seeds"))) {
    fmt::print(stderr, "--recorded needs --seeds, and --bug, --bugs, or --probes without --protection\n");
    return 1;
  }
  if (epochs) return measure_epochs();
  if (scale != 0) return measure_scale(static_cast<std::uint32_t>(std::min<std::uint64_t>(scale, 100)));
  if (packets) return measure_packets();
  if (!history_file.empty()) return check_history(history_file);
  if (!replay_file.empty()) {
    std::ifstream in(replay_file);
    if (!in) {
      fmt::print(stderr, "cannot read {}\n", replay_file);
      return 1;
    }
    for (std::string line; std::getline(in, line);) {
      if (line.starts_with("seed "))
        seed = std::stoull(line.substr(5));
      else if (!line.empty() && line[0] != '#')
        options.overrides.push_back(line);
    }
  }
  for (const std::string& word : options.overrides)
    if (!understood(word)) {
      fmt::print(stderr, "not understood: {}\n", word);
      return 1;
    }
  // A regression file records a run as it was, whatever the table of features says now.
  if (const std::string why = replay_file.empty() ? contradiction(options.overrides) : ""; !why.empty()) {
    fmt::print(stderr, "contradictory words: {}\n", why);
    return 1;
  }
  const SimBugInfo* bug = nullptr;
  if (!bug_name.empty()) {
    bug = find_bug(bug_name);
    if (!bug) {
      fmt::print(stderr, "no such bug; there are:\n");
      for (const SimBugInfo& known : sim_bugs) fmt::print(stderr, "  {:<24} {}\n", known.name, known.what);
      return 1;
    }
  }
  if ((bug || bugs) && !plant(SimBug::count)) {
    fmt::print(stderr, "this build has no planted bugs; configure with SD_SIM_BUGS=ON\n");
    return 1;
  }
  if (app.given("--soak")) {
    if (app.given("--seeds")) {
      fmt::print(stderr, "--soak chooses its own seeds; --seed gives the first\n");
      return 1;
    }
    if (bug) options.bug = bug->id;
    return soak(*parse_soak_time(soak_time), app.given("--seed") ? std::optional(seed) : std::nullopt,
                regression_file.empty() ? "soak-failures" : regression_file, options, stop_at_first);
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
    if (bugs) return catch_bugs(first, last, options, common_bugs, *recorded) ? 0 : 1;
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
  if (keep) {
    if (regression_file.empty()) regression_file = fmt::format("sim/regressions/seed-{}.txt", seed);
    std::ofstream(regression_file) << regression_text(seed, config_of(seed, options.overrides));
    fmt::print("written to {}\n", regression_file);
    return 0;
  }
  if (do_shrink) {
    const Report report = run_one(seed, options);
    print_report(seed, report, 0);
    if (report.outcome == Outcome::ok) return 0;
    const Shrunk shrunk = shrink(seed, options, report, [](const std::string& text) {
      fmt::print("  {}\n", text);
      std::fflush(stdout);
    });
    if (regression_file.empty())
      regression_file = fmt::format("sim/regressions/{}-{}.txt", to_string(shrunk.report.outcome), shrunk.seed);
    std::ofstream(regression_file) << regression_text(shrunk);
    print_report(shrunk.seed, shrunk.report, 0);
    fmt::print("{} runs; written to {}\n", shrunk.tries, regression_file);
    return static_cast<int>(shrunk.report.outcome);
  }
  return one_seed(seed, options, log, page_file);
}
