#include "hunt.hpp"

#include <fmt/format.h>

#include <fstream>

#include "apps/sheepsim/cluster_simulator.hpp"
#include "apps/sim_runs/soak.hpp"
#include "selection.hpp"
#include "starting_corpus.hpp"
#include "stored_corpus.hpp"

namespace sd::sim {

namespace hunting {

int report_error(const std::string& error) {
  fmt::print(stderr, "{}\n", error);
  return 1;
}

void print_summary(const Search& search, std::uint64_t failures) {
  std::uint64_t all_runs = 0;
  for (const Search::Lane& lane : search.lanes()) {
    fmt::print("{:<10} {:>7} runs ({} new seeds) in {:.0f} CPU s reached {} points; {} runs are in the corpus\n",
               lane.simulator->name, lane.runs, lane.seeds, lane.cpu_s, lane.corpus.points_reached(),
               lane.corpus.runs().size());
    all_runs += lane.runs;
  }
  if (const ChangedRuns& runs = search.changed_runs(); runs.compared() > 0)
    fmt::print("{} of {} runs of the starting corpus have changed\n", runs.changed(), runs.compared());
  fmt::print("{} passed, {} failed\n", all_runs - failures, failures);
}

}  // namespace hunting

int hunt(const HuntOptions& options) {
  auto failures = runs::Failures::open(options.failures, options.stop_at_failure);
  if (!failures) return 1;
  const bool selects = !options.start_to_write.empty();
  if (selects && !std::ofstream(options.start_to_write, std::ios::app))
    return hunting::report_error("cannot write " + options.start_to_write);
  Selection selection;
  Search search(options.search);
  const auto stored = options.corpus.empty() ? StoredCorpus{} : StoredCorpus::open(options.corpus, search);
  if (!stored) return hunting::report_error(stored.error());
  fmt::print("seeds from {} and {} stored runs for {} CPU s; failures go to {}\n", options.search.first_seed,
             stored->loaded(), options.cpu_time.count(), failures->directory());
  if (!coverage::counts_code()) fmt::print("this build does not count code; the preset \"search\" does\n");
  std::vector<Search::Task> tasks(options.processes);
  const auto next = [&](unsigned process) -> std::optional<Job> {
    if (search.cpu_s() >= static_cast<double>(options.cpu_time.count())) return std::nullopt;
    tasks[process] = search.next();
    return tasks[process].job;
  };
  run_jobs(options.processes, next, [&](unsigned process, const SeedResult& result) {
    search.on_result(tasks[process], result);
    if (selects && result.report.outcome == Outcome::ok) selection.add(result);
    if (!result.failed()) return true;
    const Job job{result.seed, result.options};
    failures->keep(ClusterSimulator({result.options}), run_of(job), result_of(job.seed, result.report), name_of(job));
    return !failures->are_enough();
  });
  hunting::print_summary(search, failures->count());
  std::expected<void, std::string> saved;
  if (!options.corpus.empty()) saved = stored->save(search);
  if (saved && selects) saved = write_starting_corpus(options.start_to_write, selection.runs());
  return std::max(saved ? 0 : hunting::report_error(saved.error()), failures->exit_code());
}

}  // namespace sd::sim
