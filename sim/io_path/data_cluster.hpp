// The I/O path of five nodes with their collectors, for tests that aim faults (data_background.hpp). The caller decides
// every fault. Messages, disk operations and the cluster log advance in random order, and single messages are held back
// for up to seconds. There are no leases: a node is removed only when its process has ended.
#pragma once
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "sim/io_path/data_durability.hpp"
#include "sim/io_path/data_wiring.hpp"

namespace sd::sim {

class DataCluster final : DataWiring {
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

  void append(cluster::CommandBody command) { commit(std::move(command)); }
  void submit(NodeId id, std::uint64_t ticket, IoRequest&& request);
  // Delivers one message, ends disk operations, or applies the log somewhere. False: nothing can happen without time.
  bool step();
  void pass(Time time);

  void stop(NodeId id, bool power);
  void remove(NodeId id);  // from the cluster, if it is still stopped
  void start(NodeId id);   // and lets it join; does nothing if it runs
  void set_room(NodeId id, bool room) { node(id).member->set_room(room); }
  void stall(NodeId id, Time length) { stalled_until_[id] = now_ + length; }  // messages to it

  Time now() const { return now_; }
  bool runs(NodeId id) const { return node(id).alive(); }
  bool knows_all(NodeId id) const { return runs(id) && node(id).state.applied == state_.applied; }
  const cluster::State& state() const { return state_; }  // of the whole log
  const cluster::State& state(NodeId id) const { return node(id).state; }
  std::vector<Oid> objects(NodeId id) const { return node(id).member->store().objects(); }  // it must run
  DurabilityChecker& durability() { return durability_; }
  const std::string& error() const { return error_.empty() ? durability_.violation() : error_; }

 private:
  void send(DataNode& from, NodeId to, peer::Message&& message) override;
  void on_proposal(const DataNode& from, cluster::CommandBody&& command) override;
  void on_member_reply(const DataNode& from, const peer::ObjectReply& reply) override {
    durability_.on_reply(from.id, reply);
  }
  void on_done(const IoDone& done) override { observer_.on_done(done); }
  void tell(const std::function<std::string()>& text) override { observer_.on_trace(text); }
  void note_request(const DataNode& from, NodeId to, const peer::ObjectRequest& request);
  void check_removal(const DataNode& from, const peer::ObjectRequest& request);
  void deliver(DataPacket&& packet);
  void settle(DataNode& at);
  void follow_log(DataNode& at);

  Random random_;
  Observer& observer_;
  std::map<NodeId, std::uint64_t> boots_;
  std::map<NodeId, Time> stalled_until_;
  std::deque<DataPacket> local_;                                  // from a node to itself: in order, and at once
  std::vector<std::pair<Time, cluster::CommandBody>> proposals_;  // each with the time at which it is committed
  DurabilityChecker durability_;
  std::string error_;
};

}  // namespace sd::sim
