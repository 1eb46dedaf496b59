// What must hold of a node after every step: the invariants of each of its machines, of the state and of the change
// since the step before. Each machine's own file says which they are (core/raft/raft_invariants.hpp, ...).
//
// Usage: one object beside each Node, from its construction to its end; `check` after each call that reaches a
// machine. A broken invariant stops the process with a message that names it.
#pragma once
#include <functional>
#include <memory>

#include "core/node/node.hpp"
#include "core/peer/outbox.hpp"

namespace sd {

namespace raft {
class Raft;
}

class Worker;

class NodeInvariants {
 public:
  NodeInvariants();
  ~NodeInvariants();
  NodeInvariants(NodeInvariants&&) noexcept;
  NodeInvariants& operator=(NodeInvariants&&) noexcept;
  void check(const Node& node);
  void check(const Worker& worker);  // one of its other shards
  // For the durability checker: the stores that run in the node's own loop, and RaftLog::durable of its log.
  static void each_store(const Node& node, const std::function<void(std::uint8_t disk, const Store&)>& visit);
  static std::uint64_t durable_ticket(const Node& node);
  static const raft::Raft* log_of(const Node& node);  // null until it is loaded
  static bool has_stored_log(const Node& node);       // according to its identity
  static bool serves(const Shard& shard, Vid vid);    // see Gateway::serves
  static peer::SentMessages sent(const Node& node);
  static std::size_t volumes(const Node& node);

 private:
  void check(std::uint8_t disk, const Store& store);

  struct Past;
  std::unique_ptr<Past> past_;
};

}  // namespace sd
