#include "arguments.hpp"

#include <fmt/format.h>

#include <map>

#include "apps/options/command_line.hpp"
#include "apps/sim_runs/soak.hpp"
#include "apps/sim_runs/words.hpp"
#include "cluster_simulator.hpp"
#include "sim/words.hpp"
#include "steering.hpp"

namespace sd::sim {

namespace parsing {

using options::Misuse;

// The options that Arguments holds in another form.
struct Raw {
  std::uint64_t seed = 0;
  std::string range, bugs, replay_file;
  std::map<SimulatorId, bool> simulators;
  bool common = false;
};

void declare_runs(options::CommandLine& app, Arguments& args, Raw& raw) {
  app.option("--seed", raw.seed, "run one seed");
  app.option("--seeds", raw.range, "run many: A..B");
  for (const SimulatorInfo& simulator : simulators())
    app.flag("--" + std::string(simulator.name), raw.simulators[simulator.id], std::string(simulator.help));
  app.option("--soak", args.soak_time,
             "run new seeds for this long (90s, 30m, 8h) and save each failure; --seed gives the "
             "first")
      .check(runs::check_soak_time);
  app.flag("--pairs", args.pairs,
           "list the faults and features that no seed draws together; --seeds chooses the sample");
  app.option("--jobs", args.batch.jobs, "processes for --seeds, --soak, --search and --measure").range(1, 64);
  app.option("--timeout", args.batch.seconds_per_seed, "except with a plain --seed: seconds of CPU time for a seed");
  app.flag("--first", args.stop_at_first, "with --seeds, --soak or --search: stop at the first failure");
  app.flag("--check-determinism", args.determinism, "run each seed twice and compare every step");
  app.option("--write-hashes", args.hashes_to_write, "with --seeds: write the trace hash of each to this file");
  app.option("--compare-hashes", args.hashes_to_compare,
             "with --seeds: compare their traces with those that --write-hashes wrote");
  app.option("--write-decisions", args.decisions_to_write, "with --seed: write every random choice of the run");
  app.option("--replay-decisions", args.decisions_to_replay, "run by the choices that --write-decisions wrote");
  app.option("--bug", raw.bugs,
             "plant this bug; with --seeds, say which seed catches it; --measure takes several, with commas");
  app.flag("--bugs", args.bugs, "with --seeds: try every planted bug");
  app.flag("--common", raw.common, "has no effect: a few steered seeds catch each bug of --bugs");
  app.flag("--probes", args.probes,
           "with --seeds: also how many of them reach each rare path of the machines; fails if one is never "
           "reached that no scenario takes");
  app.option("--recorded", args.recorded_file,
             "with --bug, --bugs or --probes: try the seeds in this file first, and --seeds only as far as needed");
  app.flag("--shrink", args.shrink, "with --seed or --replay: make the failing run smaller and save it");
  app.flag("--keep", args.keep, "with --seed or --replay: save the run with its commit, outcome and trace hash");
  app.option("--out", args.out,
             "where --shrink and --keep write (default: OUTCOME-SEED.txt and seed-SEED.txt); with --soak or --search a "
             "directory "
             "(default: soak-failures)");
  app.option("--replay", raw.replay_file, "run a saved run, and say whether it is still the same");
  app.option(
      "--check-history", args.history_file,
      "judge what real clients recorded (sim/checkers/recorded_history.hpp has the format); - is standard input");
  app.option("--trace", args.page_file, "with --seed: write the run as a web page");
  app.flag("--epoch-costs", args.epoch_costs,
           "measure what a change of the cluster costs a node, at 10, 50 and 200 members");
  app.option("--scale-costs", args.scale,
             "measure what events cost with up to 1, 10 or 100 times the nodes, VDIs, snapshots and objects");
  app.flag("--packet-costs", args.packet_costs, "measure how many packets the machine of the data plane handles");
  app.flag("--log", args.log, "with --seed: print every event");
  app.option(
      "overrides", args.batch.overrides,
      "key=value: nodes, gateways, copies, zones, vdis, guests, ops, depth, regions, chaos_ms, gap_ms, length_ms, "
      "final_power, check_every, data_strips, disks, loops, shards, disk_loss, cache_file, baselines, snapshots, "
      "datagrams, "
      "extents, upgrade, upgrade_from, pools; faults=a,b or none; FAULT=1 or 0; mix=a,b; aims=a,b. With --protection: "
      "faults, "
      "chaos_ms, and SWITCH=1 or 0. With other simulators: SWITCH=1 or 0");
}

void declare_search(options::CommandLine& app, Arguments& args) {
  app.option("--search", args.search_time,
             "for this much CPU time, run new seeds and vary those that reach something rare; save each failure")
      .check(runs::check_soak_time);
  app.option("--corpus", args.corpus, "with --search: continue from the runs in this directory, and update it");
  app.option("--measure", args.measure_time,
             "print the CPU time that a search needs to catch each planted bug, up to this limit for each")
      .check(runs::check_soak_time);
  app.option(
      "--start", args.start,
      "with --search or --measure: begin with the runs in this file instead of the built-in ones; /dev/null: none");
  app.option("--write-start", args.start_to_write,
             "with --search: write the runs that reach most per CPU second to this file, for --start");
  app.flag("--blind", args.blind, "with --search or --measure: run only new seeds");
}

void choose_simulator(const Raw& raw, Arguments& args) {
  for (const auto& [id, given] : raw.simulators) {
    if (given && args.named_simulator) throw Misuse("choose one simulator");
    if (given) args.named_simulator = args.batch.simulator = id;
  }
}

// The words of the command line change the saved run. A full configuration stays whole: they are forced on it.
void load_saved_run(Raw& raw, Arguments& args) {
  const auto saved = runs::read_saved_run(raw.replay_file);
  if (!saved) throw Misuse(saved.error());
  runs::SavedRun changed = *saved;
  const auto forced = forced_words(saved->run.words);
  changed.run.words.resize(changed.run.words.size() - forced.size());
  for (const std::string& word : runs::merged({forced.begin(), forced.end()}, args.batch.overrides))
    changed.run.words.push_back(word);
  const auto job = job_of(changed);
  if (!job) throw Misuse(raw.replay_file, job.error());
  if (args.named_simulator.value_or(job->options.simulator) != job->options.simulator)
    throw Misuse(raw.replay_file + " is a run of the simulator \"" + saved->simulator + "\"");
  args.batch.simulator = job->options.simulator;
  args.batch.overrides = job->options.overrides;
  if (args.soak_time.empty()) args.seed = job->seed;
  if (args.soak_time.empty() && !args.seeds) args.batch.branches = job->options.branches;
  if (raw.bugs.empty()) raw.bugs = saved->run.bug;
  args.saved = *saved;
}

Arguments::Range range_in(const std::string& text) {
  const std::size_t dots = text.find("..");
  Arguments::Range range;
  try {
    range.first = std::stoull(text.substr(0, dots));
    range.last = dots == std::string::npos ? range.first : std::stoull(text.substr(dots + 2));
  } catch (const std::exception&) {
    throw Misuse("--seeds wants A..B");
  }
  if (range.last < range.first)
    throw Misuse(fmt::format("--seeds wants A..B, and {} is before {}", range.last, range.first));
  return range;
}

SimBug bug_named(const std::string& name) {
  if (const SimBugInfo* const bug = find_bug(name)) return bug->id;
  std::string text = "no such bug: " + name + "; there are:";
  for (const SimBugInfo& known : sim_bugs) text += fmt::format("\n  {:<24} {}", known.name, known.what);
  throw Misuse(text);
}

void check_combination(const Arguments& args) {
  const SimulatorId simulator = args.batch.simulator;
  const bool one_cluster = simulator == SimulatorId::cluster;
  const bool soaks = !args.soak_time.empty(), hunts = !args.search_time.empty(), measures = !args.measure_time.empty();
  const bool plants = args.bugs || !args.planted.empty();
  const bool has_decisions = !args.decisions_to_write.empty() || !args.decisions_to_replay.empty();
  const std::pair<bool, const char*> rules[] = {
      {!one_cluster && (args.pairs || has_decisions),
       "only the simulator of one cluster takes decision files or --pairs"},
      {args.probes && !one_cluster && simulator != SimulatorId::protection, "this simulator takes no --probes"},
      {args.bugs && steered_bugs(args.batch).empty(), "this simulator takes --bug or --measure, but not --bugs"},
      {has_decisions && !args.batch.branches.empty(), "a run with branches takes no decision files"},
      {(args.keep || args.shrink) && (args.seeds || soaks || hunts || measures),
       "--keep and --shrink take one run: give --seed or --replay"},
      {!args.recorded_file.empty() && !(args.seeds && (plants || (args.probes && one_cluster))),
       "--recorded needs --seeds, and --bug, --bugs, or --probes without --protection"},
      {soaks && args.seeds, "--soak chooses its own seeds; --seed gives the first"},
      {soaks + hunts + measures > 1, "choose one of --soak, --search and --measure"},
      {(hunts || measures) && (args.seeds || args.saved || !args.batch.overrides.empty()),
       "a search chooses its own seeds and words; --seed gives the first seed"},
      {!args.corpus.empty() && !hunts, "--corpus needs --search"},
      {args.blind && !hunts && !measures, "--blind needs --search or --measure"},
      {!args.start.empty() && ((!hunts && !measures) || args.blind),
       "--start needs --search or --measure without --blind"},
      {!args.start_to_write.empty() && (!hunts || plants), "--write-start needs --search without a planted bug"},
      {args.planted.size() > 1 && !measures, "only --measure takes several bugs"},
      {(plants || measures) && !plant(SimBug::count), "this build has no planted bugs; configure with SD_SIM_BUGS=ON"},
      {args.probes && args.seeds && !plant(SimBug::count), "this build has no probes; configure with SD_SIM_BUGS=ON"}};
  for (const auto& [broken, complaint] : rules)
    if (broken) throw Misuse(complaint);
  if (const std::string why = info_of(simulator).check_words(args.batch.overrides); !why.empty()) throw Misuse(why);
}

}  // namespace parsing

std::expected<Arguments, int> parse_arguments(int argc, char** argv) {
  constexpr int usage = static_cast<int>(Outcome::usage);
  options::CommandLine app(
      "Runs Sheepdog clusters in a simulated world.\n\nExit: 0 all is well, 1 usage, 2 no seed can have the words, 10 "
      "assertion, 11 safety, 12 durability, 13 liveness, 14 leak, 15 nondeterminism.");
  Arguments args;
  parsing::Raw raw;
  parsing::declare_runs(app, args, raw);
  parsing::declare_search(app, args);
  if (const auto code = app.parse(argc, argv, usage)) return std::unexpected(*code);
  args.help = app.help();
  try {
    parsing::choose_simulator(raw, args);
    if (app.given("--seed")) args.seed = raw.seed;
    if (app.given("--seeds")) args.seeds = parsing::range_in(raw.range);
    if (app.given("--replay")) parsing::load_saved_run(raw, args);
    for (const std::string& name : runs::split(raw.bugs, ',')) args.planted.push_back(parsing::bug_named(name));
    parsing::check_combination(args);
  } catch (const options::Misuse& misuse) {
    fmt::print(stderr, "{}\n", misuse.what());
    return std::unexpected(usage);
  }
  return args;
}

}  // namespace sd::sim
