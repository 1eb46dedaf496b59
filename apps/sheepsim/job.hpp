// One run of one simulator, and its result.
#pragma once
#include <optional>

#include "core/base/sim_bug_list.hpp"
#include "coverage.hpp"
#include "sim/branching.hpp"
#include "simulators.hpp"

namespace sd::sim {

// With a seed, this determines a run.
struct RunOptions {
  SimulatorId simulator = SimulatorId::cluster;
  std::vector<std::string> overrides{};
  Branches branches{};
  SimBug bug = SimBug::count;       // count: none
  unsigned seconds_per_seed = 120;  // of CPU time; more is a failure of liveness
};

// A branch whose step is not known yet: the run takes it when it has reached the point so often.
struct BranchAtPoint {
  coverage::Hit at;
  std::uint64_t seed = 0;
};

struct Job {
  std::uint64_t seed = 0;
  RunOptions options{};
  std::optional<BranchAtPoint> branch{};
};

struct SeedResult {
  std::uint64_t seed = 0;
  RunOptions options{};      // with the branches that the run has taken
  Report report{};           // without hashes
  bool out_of_time = false;  // it was stopped; no checker has said anything
  double cpu_s = 0;
  std::vector<coverage::Hit> hits{};
  coverage::BugsMet bugs_met{};  // unless it has crashed

  bool failed() const { return report.outcome != Outcome::ok && report.outcome != Outcome::skipped; }
};

// In this process, and without planting the bug.
Report run_here(std::uint64_t seed, const RunOptions& options, TraceSink* sink = nullptr, bool remember_hashes = false,
                Branching::Trigger trigger = {});

const SimBugInfo* find_bug(std::string_view name);
// False in a build without the planted bugs.
bool plant(SimBug bug);

// For the pipes between processes: one line each, without its newline.
std::string to_line(const Job& job);
std::string to_line(const Report& report);
Job job_in(const std::string& line);
Report report_in(const std::string& line);

}  // namespace sd::sim
