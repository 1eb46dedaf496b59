#include "check_history.hpp"

#include <fmt/format.h>

#include <fstream>
#include <iostream>

#include "sim/checkers/recorded_history.hpp"
#include "sim/world.hpp"
#include "stopwatch.hpp"

namespace sd::sim {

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

}  // namespace sd::sim
