// sheepsim: runs the cluster in the simulator. See docs for how to read what it prints.
#include <fmt/format.h>

#include <algorithm>

#include "apps/sim_runs/commands.hpp"
#include "apps/sim_runs/soak.hpp"
#include "arguments.hpp"
#include "batch.hpp"
#include "check_history.hpp"
#include "cluster_simulator.hpp"
#include "epochs.hpp"
#include "packets.hpp"
#include "pairs.hpp"
#include "planted_bugs.hpp"
#include "scale.hpp"
#include "search/hunt.hpp"
#include "search/measure.hpp"
#include "search/starting_corpus.hpp"
#include "seed_hashes.hpp"
#include "single_run.hpp"

namespace sd::sim::commands {

constexpr std::uint64_t seeds_for_pairs = 100'000;

runs::Run first_run(const Arguments& args) {
  const RunOptions& options = args.batch;
  Job job{args.seed ? *args.seed : runs::random_first_seed(), options};
  job.options.bug = args.bug();
  return run_of(job);
}

int search(const Arguments& args) {
  const auto start = args.blind ? std::vector<StartingRun>{} : read_starting_corpus(args.start);
  if (!start) {
    fmt::print(stderr, "{}\n", start.error());
    return 1;
  }
  SearchOptions options{
      args.seed.value_or(1), args.named_simulator, !args.blind, args.bug(), args.batch.seconds_per_seed, *start};
  if (const auto limit = runs::parse_soak_time(args.measure_time))
    return measure_search(args.planted, options, *limit, args.batch.jobs);
  options.first_seed = first_run(args).seed;
  return hunt({options, *runs::parse_soak_time(args.search_time), args.batch.jobs, args.out, args.corpus,
               args.stop_at_first, args.start_to_write});
}

int soak(const Arguments& args) {
  ClusterSimulator simulator(args.batch);
  return runs::soak(simulator, first_run(args), *runs::parse_soak_time(args.soak_time), args.out, args.stop_at_first);
}

int range_of_seeds(const Arguments& args) {
  const auto [first, last] = *args.seeds;
  const BatchOptions& options = args.batch;
  if (args.pairs) return report_pairs(first, last, options.overrides);
  if (args.determinism) return check_determinism(first, last, options);
  if (!args.hashes_to_write.empty()) return write_hashes(args.hashes_to_write, first, last, options);
  if (!args.hashes_to_compare.empty()) return compare_hashes(args.hashes_to_compare, first, last, options);
  auto recorded = RecordedSeeds::load(args.recorded_file);
  if (!recorded) return 1;
  if (!args.planted.empty()) return catch_bug(first, last, options, *find_bug(bug_name(args.bug())), *recorded) ? 0 : 1;
  if (args.bugs) return catch_bugs(first, last, options, *recorded) ? 0 : 1;
  if (!args.recorded_file.empty()) return reach_probes(first, last, options, *recorded);
  return many_seeds(first, last, options, !args.stop_at_first, args.probes);
}

int single_run(const Arguments& args) {
  BatchOptions options = args.batch;
  options.bug = args.bug();
  if (!args.decisions_to_replay.empty()) return replay_decisions(args.decisions_to_replay, options);
  ClusterSimulator simulator(options);
  const runs::Run run = first_run(args);
  if (args.determinism) return check_determinism(run.seed, run.seed, options);
  if (!args.decisions_to_write.empty()) return write_decisions(args.decisions_to_write, run.seed, options);
  if (args.keep) return runs::keep(simulator, run, args.out);
  if (args.shrink) return runs::shrink(simulator, run, args.out);
  if (!args.saved) return one_seed(run.seed, options, args.log, args.page_file);
  print_configuration(run.seed, options);
  const int code = runs::replay(simulator, *args.saved, run);
  if (!args.log && args.page_file.empty()) return code;
  // In this process, where an assertion would have prevented the comparison.
  const int again = one_seed(run.seed, options, args.log, args.page_file);
  return code != 0 ? code : again;
}

int perform(const Arguments& args) {
  if (args.epoch_costs) return measure_epochs();
  if (args.scale != 0) return measure_scale(static_cast<std::uint32_t>(std::min<std::uint64_t>(args.scale, 100)));
  if (args.packet_costs) return measure_packets();
  if (!args.history_file.empty()) return check_history(args.history_file);
  if (!args.search_time.empty() || !args.measure_time.empty()) return search(args);
  if (!args.soak_time.empty()) return soak(args);
  if (args.seeds) return range_of_seeds(args);
  if (args.pairs) return report_pairs(1, seeds_for_pairs, args.batch.overrides);
  if (args.seed || !args.decisions_to_replay.empty()) return single_run(args);
  fmt::print("{}", args.help);
  return 1;
}

}  // namespace sd::sim::commands

int main(int argc, char** argv) {
  const auto args = sd::sim::parse_arguments(argc, argv);
  return args ? sd::sim::commands::perform(*args) : args.error();
}
