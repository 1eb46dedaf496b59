// The I/O path of five nodes with their collectors, for tests that aim faults (data_background.hpp). The caller decides
// every fault. Messages, disk operations and the cluster log advance in random order, and single messages are held back
// for up to seconds. There are no leases: a node is removed only when its process has ended.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/background/collector.hpp"
#include "core/gateway/gateway.hpp"
#include "sim/io_path/data_durability.hpp"
#include "sim/io_path/data_member.hpp"

namespace sd::sim {

class DataCluster {
 public:
  static constexpr NodeId nodes = 5;  // numbered from 1
  class Observer {
   public:
    // Node `from` begins a step of background work, such as "flush successor" or "MoveOn". `to`: the member that it
    // asks, or `from`.
    virtual void on_stage(const std::string& stage, NodeId from, NodeId to) = 0;
    virtual void on_done(const IoDone& done) = 0;
    virtual void on_trace(const std::function<std::string()>& text) = 0;

   protected:
    ~Observer() = default;
  };

  // All nodes run and have joined. The cluster is not formatted.
  DataCluster(std::uint64_t seed, BufferPool& pool, Observer& observer);

  void append(cluster::CommandBody command);
  void submit(NodeId node, std::uint64_t ticket, IoRequest&& request);
  // Delivers one message, ends disk operations, or applies the log somewhere. False: nothing can happen without time.
  bool step();
  void pass(Time time);

  void stop(NodeId node, bool power);
  void remove(NodeId node);  // from the cluster, if it is still stopped
  void start(NodeId node);   // and lets it join; does nothing if it runs
  void set_room(NodeId node, bool room) { at(node).member->set_room(room); }
  void stall(NodeId node, Time length) { at(node).stalled_until = now_ + length; }  // messages to it

  Time now() const { return now_; }
  bool runs(NodeId node) const { return at(node).gateway != nullptr; }
  bool knows_all(NodeId node) const { return runs(node) && at(node).state.applied == state_.applied; }
  const cluster::State& state() const { return state_; }  // of the whole log
  const cluster::State& state(NodeId node) const { return at(node).state; }
  std::vector<Oid> objects(NodeId node) const { return at(node).member->store().objects(); }  // it must run
  DurabilityChecker& durability() { return durability_; }
  const std::string& error() const { return error_.empty() ? durability_.violation() : error_; }

 private:
  struct Node {
    NodeId id = 0;
    Incarnation incarnation = 0;
    std::uint64_t starts = 0, boots = 0;
    std::uint64_t clean = 0;  // log index as of which its VDIs were redundant
    Time stalled_until = 0;
    cluster::State state;
    cluster::Placement placement;
    std::unique_ptr<StoredMember> member;
    std::unique_ptr<Gateway> gateway;  // null: the process has ended
    std::unique_ptr<Collector> collector;
    GatewayEffects fx;
    Collector::Requests collecting;
    bool serves() const { return gateway && state.is_up(id, incarnation); }
  };
  struct Packet {
    NodeId from = 0, to = 0;
    Time not_before = 0;
    peer::Message message;
  };

  Node& at(NodeId node) { return *nodes_[node - 1]; }
  const Node& at(NodeId node) const { return *nodes_[node - 1]; }
  void send(Node& from, NodeId to, peer::Message&& message);
  void note_request(const Node& from, NodeId to, const peer::ObjectRequest& request);
  void check_removal(const Node& from, const peer::ObjectRequest& request);
  void deliver(Packet&& packet);
  void settle(Node& node);
  void take_effects(Node& node);
  void follow_log(Node& node);
  void mark_clean();

  Random random_;
  BufferPool& pool_;
  Observer& observer_;
  Time now_ = seconds(1);
  std::vector<cluster::Command> log_;  // the first has index 1
  cluster::State state_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<Packet> packets_;
  std::deque<Packet> local_;                                      // from a node to itself: in order, and at once
  std::vector<std::pair<Time, cluster::CommandBody>> proposals_;  // each with the time at which it is committed
  DurabilityChecker durability_;
  std::string error_;
};

}  // namespace sd::sim
