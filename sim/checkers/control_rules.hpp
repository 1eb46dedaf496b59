// Rules of the control plane. A breach does harm only if further faults follow in a rare order, so each is checked
// where it is made. Each function returns what is wrong, or an empty string.
#pragma once
#include <map>
#include <memory>
#include <span>
#include <string>

#include "core/cluster/state.hpp"

namespace sd::sim {

class NodeMachine;

// A leader commits only up to an entry of its own term that a majority of the voters holds, and changes the voters one
// committed step at a time. `committed` is its commit index at an earlier time of the same leadership.
std::string check_leader(const NodeMachine& leader, std::uint64_t committed);

// The leader's entries after `appended` admit only processes that hold a log of their own, since a member can be
// promoted. And each has replied within a lease, or it could not keep one.
std::string check_admissions(const NodeMachine& leader, std::uint64_t appended, Time lease,
                             std::span<const std::unique_ptr<NodeMachine>> nodes);

// No shard serves once any node has applied the removal of its process.
std::string check_lease(const NodeMachine& machine, const cluster::State& newest);

// A leader proposes a removal only when the member's lease has ended. The member gets no other until it has rejoined or
// another leader is elected, whether or not the removal is committed.
class ProposedRemovals {
 public:
  void follow(const NodeMachine& leader, std::uint64_t appended);  // its entries after that index
  std::string check(const NodeMachine& machine);

 private:
  std::uint64_t term_ = 0;  // of the last leader that appended
  std::map<NodeId, Incarnation> members_;
};

// Each member can do the cluster's level, and none goes back to an earlier start. None that recovery may need is called
// drained, or is forgotten. The loss of an owner makes its pool unclean, since its writes may have reached only some
// replicas.
std::string check_members(const cluster::State& before, const cluster::State& after);

}  // namespace sd::sim
