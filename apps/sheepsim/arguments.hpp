// sheepsim's command line, parsed and checked.
#pragma once
#include <expected>

#include "apps/sim_runs/saved_run.hpp"
#include "child.hpp"

namespace sd::sim {

// An empty string is an option that was not given.
struct Arguments {
  struct Range {
    std::uint64_t first = 0, last = 0;
  };

  BatchOptions batch;  // without the planted bug
  std::optional<SimulatorId> named_simulator;
  std::vector<SimBug> planted;  // more than one only with --measure
  std::optional<std::uint64_t> seed;
  std::optional<Range> seeds;
  std::optional<runs::SavedRun> saved;  // of --replay
  std::string out, help;

  // One run
  bool log = false, keep = false, shrink = false, determinism = false;
  std::string page_file, decisions_to_write, decisions_to_replay;

  // A range of seeds
  bool pairs = false, bugs = false, probes = false, stop_at_first = false;
  std::string hashes_to_write, hashes_to_compare, recorded_file;

  // New seeds for some time
  std::string soak_time, search_time, measure_time, corpus, start, start_to_write;
  bool blind = false;

  // Tools
  bool epoch_costs = false, packet_costs = false;
  std::uint64_t scale = 0;
  std::string history_file;

  SimBug bug() const { return planted.empty() ? SimBug::count : planted.front(); }
};

// The error is the exit code; the help or the complaint has been printed then.
std::expected<Arguments, int> parse_arguments(int argc, char** argv);

}  // namespace sd::sim
