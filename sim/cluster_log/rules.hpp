// What each command must leave true. Each function returns what is wrong, or an empty string.
#pragma once
#include <map>
#include <set>

#include "sim/cluster_log/step.hpp"

namespace sd::sim::cluster_log {

// Past epochs never change. Names, classes and sidelining leave each object the replicas that it needs, and what the
// state says about redundancy agrees with the ring.
std::string check_nodes(const Step& step);
// The history after a forced recovery allows for what the lost nodes may have written.
std::string check_founding(const cluster::State& before, const cluster::State& after,
                           const cluster::Founding& founding);
// The bytes that count against the quota of a pool.
std::uint64_t provisioned_in(const cluster::State& state, cluster::PoolId pool);
// Owners, keepers, quotas, protection from deletion, and the loss record.
std::string check_vdis(const Step& step);
// Schedules and the trash keep things for their time in uptime. A mirror hands over only an intact copy, and
// removes no VDI that its peer never had.
std::string check_protection(const Step& step);

// Only one holder has a lock, one that has lost it stays out, and each change fences the writes in flight.
class LockRules {
 public:
  std::string check(const Step& step);

 private:
  using Holder = std::pair<std::uint64_t, std::string>;  // with the VDI's identity
  std::string check_commands(const Step& step);

  std::set<Holder> fenced_;
  std::map<Holder, std::uint64_t> unregistered_at_;
};

}  // namespace sd::sim::cluster_log
