#include "measure.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "apps/sheepsim/child.hpp"
#include "stored_corpus.hpp"

namespace sd::sim {

namespace measuring {

// sheepsim does not contain their code. servicesim catches them.
constexpr SimBug of_services[] = {SimBug::stale_holder_replies,
                                  SimBug::holder_skips_lease_wait,
                                  SimBug::extent_reused_under_reader,
                                  SimBug::extent_reused_before_trim_is_durable,
                                  SimBug::row_commits_before_data,
                                  SimBug::service_runs_old_requests,
                                  SimBug::body_freed_after_unknown_commit,
                                  SimBug::stale_access_key,
                                  SimBug::nfs_verifier_kept,
                                  SimBug::restore_keeps_ids,
                                  SimBug::nfs_refuses_stored_write,
                                  SimBug::pool_service_skips_charge};

std::vector<SimBug> reachable_bugs() {
  std::vector<SimBug> bugs;
  for (const SimBugInfo& bug : sim_bugs) {
    if (std::ranges::count(of_services, bug.id) == 0)
      bugs.push_back(bug.id);
    else
      fmt::print("{:<36} left out: S3 and NFS do not run on simulated nodes\n", bug.name);
  }
  return bugs;
}

// Each process works on one bug at a time. A run that never meets its bug is the same for every other bug that it does
// not meet. So it runs once, and its CPU time is charged to each search that wants it.
class Measure {
 public:
  Measure(std::vector<SimBug> bugs, const SearchOptions& options, double limit_s)
      : bugs_(std::move(bugs)), options_(options), limit_s_(limit_s) {
    for (const StartingRun& run : options.start) start_.insert(key_of(run.job));
  }

  std::optional<Job> next(unsigned process) {
    while (attempts_.contains(process) || begun_ < bugs_.size()) {
      if (!attempts_.contains(process)) {
        options_.bug = bugs_[begun_++];
        attempts_.emplace(process, Attempt{options_.bug, Search(options_)});
      }
      Attempt& attempt = attempts_.at(process);
      attempt.task = attempt.search.next();
      Job job = attempt.task.job;
      attempt.key = key_of(job);
      attempt.is_shared = (job.options.branches.empty() && !job.branch) || start_.contains(attempt.key);
      if (const auto known = unchanged_.find(attempt.key);
          known != unchanged_.end() && !known->second.bugs_met.contains(attempt.bug)) {
        on_result(process, known->second);
        continue;
      }
      const auto left_s = static_cast<unsigned>(std::ceil(limit_s_ - attempt.search.cpu_s()));
      job.options.seconds_per_seed = std::min(job.options.seconds_per_seed, left_s);
      return job;
    }
    return std::nullopt;
  }

  void on_result(unsigned process, const SeedResult& result) {
    Attempt& attempt = attempts_.at(process);
    attempt.search.on_result(attempt.task, result);
    if (!result.failed()) remember(attempt, result);
    const std::string_view name = bug_name(attempt.bug);
    const double cpu_s = attempt.search.cpu_s();
    if (cpu_s >= limit_s_) {
      fmt::print("{:<36} NOT CAUGHT: {} of {} runs reached it, and it changed at least {}\n", name, attempt.reached,
                 attempt.runs, attempt.changed);
    } else if (result.failed() && !result.out_of_time && passes_without_bug(result)) {
      times_s_.push_back(cpu_s);
      fmt::print("{:<36} {:5.1f} s, {}, {}: {:.100}\n", name, cpu_s, name_of({result.seed, result.options}),
                 to_string(result.report.outcome), result.report.what.substr(0, result.report.what.find('\n')));
    } else {
      return;
    }
    std::fflush(stdout);
    attempts_.erase(process);
  }

  // The median counts the bugs that were not caught.
  int summarize() {
    std::ranges::sort(times_s_);
    const std::size_t middle = bugs_.size() / 2;
    fmt::print("{} of {} planted bugs ({} %) caught within {} CPU s each; the median is {}\n", times_s_.size(),
               bugs_.size(), 100 * times_s_.size() / bugs_.size(), limit_s_,
               middle < times_s_.size() ? fmt::format("{:.1f} s", times_s_[middle]) : "above that");
    return static_cast<int>(without_bug_);
  }

 private:
  struct Attempt {
    SimBug bug;
    Search search;
    Search::Task task{};
    std::string key{};       // of that task
    bool is_shared = false;  // every search makes this run
    std::uint64_t runs = 0, reached = 0, changed = 0;
  };

  static std::string key_of(Job job) {
    job.options.bug = SimBug::count;
    job.options.seconds_per_seed = 0;
    return to_line(job);
  }

  // Once a search has met its bug, no other search draws the same variants.
  void remember(Attempt& attempt, const SeedResult& passed) {
    ++attempt.runs;
    if (!passed.bugs_met.contains(attempt.bug)) {
      if (attempt.is_shared || attempt.reached == 0) unchanged_.try_emplace(attempt.key, passed);
      return;
    }
    ++attempt.reached;
    const auto known = unchanged_.find(attempt.key);
    const auto hash = known != unchanged_.end() ? known->second.report.hash : attempt.task.earlier_hash;
    if (hash && hash != passed.report.hash) ++attempt.changed;
  }

  bool passes_without_bug(const SeedResult& result) {
    RunOptions options = result.options;
    options.bug = SimBug::count;
    options.seconds_per_seed = options_.seconds_per_seed;
    const SeedResult plain = run_one(result.seed, options);
    if (!plain.failed()) return true;
    without_bug_ = plain.report.outcome;
    fmt::print("{} fails without a planted bug: {:.200}\n  its branches: {}; its words: {}\n",
               name_of({result.seed, options}), plain.report.what, to_text(options.branches),
               fmt::join(options.overrides, " "));
    return false;
  }

  const std::vector<SimBug> bugs_;
  SearchOptions options_;
  const double limit_s_;
  std::size_t begun_ = 0;
  std::set<std::string> start_;                  // keys
  std::map<unsigned, Attempt> attempts_;         // by process
  std::map<std::string, SeedResult> unchanged_;  // runs that passed without meeting their bug
  std::vector<double> times_s_;                  // of the bugs that were caught
  Outcome without_bug_ = Outcome::ok;
};

}  // namespace measuring

int measure_search(std::vector<SimBug> bugs, const SearchOptions& options, std::chrono::seconds limit,
                   unsigned processes) {
  measuring::Measure measure(bugs.empty() ? measuring::reachable_bugs() : std::move(bugs), options,
                             static_cast<double>(limit.count()));
  run_jobs(
      processes, [&](unsigned process) { return measure.next(process); },
      [&](unsigned process, const SeedResult& result) {
        measure.on_result(process, result);
        return true;
      });
  return measure.summarize();
}

}  // namespace sd::sim
