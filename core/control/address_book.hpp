// Where other nodes are, and which incarnation of each is known: from the cluster state, from what they said
// themselves, and from the log that was there at the start.
//
// Promise: at most limits::max_members of each are kept, whoever says what.
#pragma once
#include <map>
#include <optional>
#include <string_view>

#include "core/base/ids.hpp"
#include "core/cluster/state.hpp"
#include "core/raft/raft.hpp"

namespace sd::control {

class AddressBook {
 public:
  // At a start nothing of the log counts as applied until a leader says what is committed; and there is no leader until
  // the voters find each other. So whoever the log let in has lived, and is called, committed or not: an address that
  // is wrong costs a refused connection.
  void read_log(const raft::Raft& raft);

  // A node said, or was said, to be there (client port).
  void hear(NodeId node, const Endpoint& client);
  // The peer port of a node, if it is known. For a member that is up this is the address in the cluster state, unless
  // a later incarnation has named another in its handshake: the state cannot change before the voters find each other.
  std::optional<Endpoint> address_of(const cluster::State& state, NodeId node) const;
  const std::map<NodeId, Endpoint>& heard() const { return heard_; }

  // The incarnation of a member by the newest entry that is known, committed or not; 0: none.
  Incarnation known_incarnation(const cluster::State& state, NodeId node) const;

  // The node has completed a handshake.
  void introduced(NodeId node, Incarnation incarnation, const Endpoint& client);
  // Since the previous call, a leader has had time to remove members that are gone. A member that is still up is
  // therefore alive, and a later incarnation that was known by then runs on a copy of its data directory.
  void trust_state();
  void forget_introduction(NodeId node) { introduced_.erase(node); }
  // The process of that incarnation is over: see Peers::on_ended.
  void ended(NodeId node, Incarnation incarnation);
  // The incarnation that introduced itself last, if it is over.
  std::optional<Incarnation> over(NodeId node) const;
  // Another incarnation has introduced itself last.
  bool has_restarted(NodeId node, Incarnation incarnation) const {
    const auto at = introduced_.find(node);
    return at != introduced_.end() && at->second.incarnation != incarnation;
  }

  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  std::map<NodeId, Endpoint> heard_;
  struct Introduced {
    Incarnation incarnation = 0;
    bool over = false;
    Endpoint address;     // client port
    unsigned doubts = 0;  // calls of trust_state() since the handshake, up to 2
  };
  std::map<NodeId, Introduced> introduced_;
  // Of members in entries that were there at the start and may not be committed, up to this index.
  std::map<NodeId, Incarnation> logged_;
  std::uint64_t logged_until_ = 0;
};

}  // namespace sd::control
