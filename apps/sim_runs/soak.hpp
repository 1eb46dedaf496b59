// Runs new seeds for a given time and saves each failure.
#pragma once
#include <chrono>

#include "apps/sim_runs/simulator.hpp"

namespace sd::runs {

// A positive whole number of seconds, or one with the unit s, m, h or d.
std::optional<std::chrono::seconds> parse_soak_time(std::string_view text);
// What is wrong with such a time; empty if nothing.
std::string check_soak_time(const std::string& text);

// Far above the seeds that tests and people choose.
std::uint64_t random_first_seed();

// The failures of a soak or a search, each of which is printed and saved.
class Failures {
 public:
  // Creates the directory, which defaults to soak-failures. Prints why if it cannot.
  static std::optional<Failures> open(std::string directory, bool stop_at_first);

  // The file is named OUTCOME-NAME.txt.
  void keep(const Simulator& simulator, Run run, const Result& result, const std::string& name);
  bool are_enough() const { return count_ >= most_; }
  std::uint64_t count() const { return count_; }
  int exit_code() const { return exit_code_; }  // of the first one
  const std::string& directory() const { return directory_; }

 private:
  std::string directory_;
  std::uint64_t count_ = 0, most_ = 0;
  int exit_code_ = 0;
};

// Returns the exit code of the first failure, or that of the summary.
int soak(Simulator& simulator, const Run& first, std::chrono::seconds length, std::string directory,
         bool stop_at_failure);

}  // namespace sd::runs
