#include "single_run.hpp"

#include <fmt/format.h>

#include <fstream>
#include <iterator>

#include "apps/sim_runs/commands.hpp"
#include "cluster_simulator.hpp"
#include "core/peer/message_log.hpp"
#include "stopwatch.hpp"
#include "trace_page.hpp"

namespace sd::sim {

namespace {

class TextLog final : public TraceSink {
 public:
  void line(Time at, std::string_view lane, std::string_view text) override {
    fmt::print("{:>14.6f} ms {:<8} {}\n", static_cast<double>(at) / 1e6, lane, text);
    std::fflush(stdout);
  }
  static void include_messages() {
#ifdef SD_SIM_BUGS
    peer::message_log = [](NodeId from, NodeId to, const std::string& text) {
      fmt::print("{:>17} {:<8} {}->{} {}\n", "", "message", from, to, text);
    };
#endif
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
  return info_of(options.simulator).describe(seed, options.overrides);
}

bool write_text(const std::string& file, const std::string& text) {
  std::ofstream out(file);
  if (out << text << std::flush) return true;
  fmt::print(stderr, "cannot write {}\n", file);
  return false;
}

}  // namespace

void print_configuration(std::uint64_t seed, const BatchOptions& options) {
  if (const std::string text = configuration(seed, options); !text.empty()) fmt::print("{}\n", text);
}

int one_seed(std::uint64_t seed, const BatchOptions& options, bool log, const std::string& page_file) {
  if (options.bug != SimBug::count) plant(options.bug);
  print_configuration(seed, options);
  TextLog text;
  if (log) TextLog::include_messages();
  TracePage page;
  Both sink(log ? &text : nullptr, page_file.empty() ? nullptr : &page);
  const auto start = RealClock::now();
  const Report report = run_here(seed, options, log || !page_file.empty() ? &sink : nullptr);
  const double real = seconds_since(start);
  runs::Result result = result_of(seed, report);
  if (!result.figures.empty())
    result.figures += fmt::format("; {:.0f} steps/s, {:.0f} times real time", static_cast<double>(report.steps) / real,
                                  static_cast<double>(report.simulated) / 1e9 / real);
  runs::print_result(result);
  if (result.skipped()) return result.exit_code;
  BatchSummary summary(options);
  summary.add(report);
  summary.print(options.overrides);
  if (page_file.empty()) return result.exit_code;
  const std::string title = "seed " + std::to_string(seed) + " " + configuration(seed, options);
  return write_text(page_file, page.html(title, report)) ? result.exit_code : 1;
}

int write_decisions(const std::string& file, std::uint64_t seed, const BatchOptions& options) {
  if (options.bug != SimBug::count) plant(options.bug);
  Decisions decisions(seed);
  decisions.record();
  const Report report = run_decisions(decisions, options.overrides);
  runs::print_result(result_of(seed, report));
  return write_text(file, decisions.text()) ? static_cast<int>(report.outcome) : 1;
}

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
  runs::print_result(result_of(decisions->seed(), report));
  if (!decisions->diverged()) return static_cast<int>(report.outcome);
  fmt::print("the log does not fit this program or these overrides from {}\n", decisions->divergence());
  return static_cast<int>(Outcome::nondeterminism);
}

}  // namespace sd::sim
