// The owner of one object. It keeps to the protocol, but chooses at random: it writes without some replicas, brings
// them up to date or excludes them much later, and often stops waiting for replies. If no version is left on enough
// replicas, the object begins again.
//
// Its one rule: a request that it keeps retrying gets a reply.
#pragma once
#include "sim/replicas/cluster.hpp"

namespace sd::sim::replicas {

class Owner {
 public:
  Owner(Context& context, Cluster& cluster, Vid vid) : context_(context), cluster_(cluster), vid_(vid) {}

  // Sends the next requests, unless it waits.
  void step();
  // Sends a request that changes nothing, and ignores the reply.
  void glance();
  void tick();
  void on_reply(NodeId from, const Reply& reply);
  void on_asked(NodeId source);  // by a puller, for its changes
  [[nodiscard]] bool is_waiting() const { return !waiting_.empty(); }

  // For the end of a run.
  void peer();
  void commit();
  void inspect(NodeId node);
  [[nodiscard]] bool can_move(NodeId node) const {
    return peers_[node - 1].can_move && !cluster_.model.copy(vid_, node).lost_metadata;
  }

 private:
  struct Peer {
    bool is_current = false;  // it has `head_`, or has been sent it
    bool can_move = false;    // as the last query found it: absent, or complete with nothing pending
    bool is_complete = false;
    bool is_pulled = false;   // a pull was sent, and has not succeeded
    bool is_removed = false;  // since its last pull
    Version reported, excluded;
  };
  struct Waiting {
    NodeId to = 0;
    Request request;
    Time sent = 0;
    unsigned retries = 0;
  };

  [[nodiscard]] Request request(Op op, NodeId to) const;
  void send(NodeId to, Request request);
  void follow_generation();
  void give_up();
  [[nodiscard]] std::vector<NodeId> current() const;
  Version next_round();
  void peer_at_once();
  void decide();
  void act();
  void write();
  void write_once(Version known);  // the replicas have acknowledged that one
  void catch_up(NodeId node);
  void pull(NodeId node);
  void repair(NodeId node);
  void remove(NodeId node);

  Context& context_;
  Cluster& cluster_;
  Vid vid_;
  std::uint64_t generation_ = 0;
  Version copied_;  // the newest one of a pull or exclusion in this generation
  std::uint32_t rounds_ = 0;
  Version round_;
  enum class Phase : std::uint8_t { unpeered, peering, peered } phase_ = Phase::unpeered;
  bool has_written_ = false;           // in this round
  NodeId pulled_ = 0, inspected_ = 0;  // by the last requests
  bool has_seen_damage_ = false;
  Version head_, committed_;
  std::array<Peer, max_nodes> peers_;
  std::uint64_t requests_ = 0;
  std::map<std::uint64_t, Waiting> waiting_;
};

}  // namespace sd::sim::replicas
