// What the commands that keep, replay, shrink and soak need of a simulator.
#pragma once
#include <functional>

#include "apps/sim_runs/saved_run.hpp"

namespace sd::runs {

struct Result {
  std::uint64_t seed = 0;
  std::string outcome = "ok";  // or "skipped", or the kind of failure
  int exit_code = 0;
  std::string what{};                   // went wrong
  std::string checker{};                // equal for two failures of the same check
  std::optional<std::uint64_t> hash{};  // of the trace; a process that was killed leaves none
  std::string figures{};                // a line for people

  bool skipped() const { return outcome == "skipped"; }
  bool failed() const { return outcome != "ok" && !skipped(); }
};

class Simulator {
 public:
  using OnResult = std::function<bool(const Result&)>;

  virtual ~Simulator() = default;

  virtual std::string name() const = 0;     // in saved runs
  virtual std::string command() const = 0;  // that starts it
  virtual int nondeterminism_code() const = 0;

  // Runs the seeds from that of `first` to `last_seed` in child processes, until `each` returns false.
  virtual void run(const Run& first, std::uint64_t last_seed, const OnResult& each) = 0;
  // Words that give the same run, and leave as little as possible to the seed.
  virtual Words full_words(const Run& run) const = 0;
  // Variants of the full words, each of which is smaller in one respect.
  virtual std::vector<Words> reductions(const Run& run) const = 0;
  // Prints in how many of the seeds so far each fault struck. Returns an exit code, which is 0 if they tested what the
  // words name.
  virtual int summarize(const Words& words) const = 0;
};

}  // namespace sd::runs
