#include "job.hpp"

#include <algorithm>
#include <sstream>

namespace sd::sim {

namespace job_lines {

struct Writer {
  std::ostringstream out;

  void operator()(const auto&... values) { (put(values), ...); }
  void put(const Branch& branch) { (*this)(branch.step, branch.seed); }
  template <typename T>
  void put(const std::vector<T>& values) {
    put(values.size());
    for (const T& value : values) put(value);
  }
  template <typename T>
  void put(const T& value) {
    if constexpr (std::is_enum_v<T>)
      put(static_cast<std::uint64_t>(value));
    else
      out << value << ' ';
  }
};

struct Reader {
  std::istringstream in;

  void operator()(auto&... values) { (get(values), ...); }
  std::uint64_t number() {
    std::uint64_t value = 0;
    in >> value;
    return value;
  }
  void get(Branch& branch) { (*this)(branch.step, branch.seed); }
  template <typename T>
  void get(std::vector<T>& values) {
    values.resize(number());
    for (T& value : values) get(value);
  }
  template <typename T>
  void get(T& value) {
    if constexpr (std::is_enum_v<T>)
      value = static_cast<T>(number());
    else
      in >> value;
  }
};

void job_fields(auto& job, auto& f) {
  auto& options = job.options;
  f(job.seed, options.simulator, options.overrides, options.branches, options.bug, options.seconds_per_seed);
  if (job.branch) f(job.branch->at.point, job.branch->at.count, job.branch->seed);
}

void report_fields(auto& r, auto& f) {
  f(r.outcome, r.hash, r.steps, r.simulated, r.operations, r.errors, r.checked_sectors, r.faults, r.restarts,
    r.inconclusive, r.probes, r.struck, r.upgraded, r.level_raised, r.counts);
  for (auto& count : r.excuses) f(count);
}

}  // namespace job_lines

Report run_here(std::uint64_t seed, const RunOptions& options, TraceSink* sink, bool remember_hashes,
                Branching::Trigger trigger) {
  const SimulatorInfo& simulator = info_of(options.simulator);
  if (std::string why = simulator.switches ? simulator.check_words(options.overrides) : ""; !why.empty()) {
    Report refusal;
    refusal.outcome = Outcome::usage;
    refusal.what = std::move(why);
    return refusal;
  }
  const Branching branching(options.branches, std::move(trigger));
  return simulator.run(seed, options.overrides, sink, remember_hashes);
}

const SimBugInfo* find_bug(std::string_view name) {
  const auto found = std::ranges::find(sim_bugs, name, &SimBugInfo::name);
  return found == std::end(sim_bugs) ? nullptr : found;
}

bool plant([[maybe_unused]] SimBug bug) {
#ifdef SD_SIM_BUGS
  planted_bug = bug;
  return true;
#else
  return false;
#endif
}

std::string to_line(const Job& job) {
  job_lines::Writer writer;
  writer(job.branch.has_value());
  job_lines::job_fields(job, writer);
  return writer.out.str();
}

Job job_in(const std::string& line) {
  job_lines::Reader reader{std::istringstream(line)};
  Job job;
  if (reader.number() != 0) job.branch.emplace();
  job_lines::job_fields(job, reader);
  return job;
}

std::string to_line(const Report& report) {
  job_lines::Writer writer;
  job_lines::report_fields(report, writer);
  std::string line = writer.out.str() + report.what;
  std::ranges::replace(line, '\n', ' ');
  return line;
}

Report report_in(const std::string& line) {
  job_lines::Reader reader{std::istringstream(line)};
  Report report;
  job_lines::report_fields(report, reader);
  reader.in.get();
  std::getline(reader.in, report.what);
  return report;
}

}  // namespace sd::sim
