// One cluster's log without Raft. A command enters it at once, late, or twice, and all rules are checked after each.
#pragma once
#include <deque>
#include <map>

#include "core/base/random.hpp"
#include "sim/cluster_log/contents.hpp"
#include "sim/cluster_log/plan.hpp"
#include "sim/cluster_log/rules.hpp"
#include "sim/world.hpp"

namespace sd::sim::cluster_log {

// What both clusters of a run share.
struct Context {
  Plan plan;
  Random random;
  TraceSink* sink = nullptr;
  TraceHash hash = {};
  Report report = {};

  std::uint32_t below(std::uint64_t bound) { return static_cast<std::uint32_t>(random.below(bound)); }
  bool one_in(std::uint64_t bound) { return below(bound) == 0; }
  [[nodiscard]] bool has_failed() const { return report.outcome != Outcome::ok; }
  // The first failure counts. An empty text is none.
  void fail(const std::string& what) {
    if (what.empty() || has_failed()) return;
    report.outcome = Outcome::safety;
    report.what = what;
  }
};

// Leaves the pool no room to grow.
inline cluster::SetPool exact_quota(const cluster::State& state, cluster::PoolId pool) {
  return {.name = state.pools.at(pool).name, .quota = provisioned_in(state, pool)};
}

class Log {
 public:
  Log(Context& context, std::string name) : context_(context), name_(std::move(name)) {}

  void apply_now(cluster::CommandBody body);
  // `is_slow`: it will probably be overtaken.
  void propose(cluster::CommandBody body, bool is_slow = false);
  // Applies the commands whose delay has ended.
  void step();
  void found_anew(const cluster::Founding& founding);

  [[nodiscard]] const cluster::State& state() const { return state_; }
  Contents contents;

 private:
  struct Proposal {
    cluster::Command command;
    std::uint64_t proposed_at = 0;
  };
  Proposal proposal_of(cluster::CommandBody body);
  void apply(const Proposal& proposal);
  std::string check_unchanged(const std::string& what);
  std::string check_follower(const cluster::Command& command);
  std::string restore_follower();

  Context& context_;
  const std::string name_;
  cluster::State state_, before_;
  cluster::State follower_;  // restored from snapshots, and given each command as bytes
  cluster::Placement placement_;
  LockRules locks_;
  std::multimap<std::uint64_t, Proposal> in_flight_;  // by the step at which it arrives
  std::set<std::uint64_t> applied_;                   // Command::number
  std::deque<Proposal> recent_;                       // applied for the first time, oldest first
  std::uint64_t steps_ = 0, numbers_ = 0;
};

}  // namespace sd::sim::cluster_log
