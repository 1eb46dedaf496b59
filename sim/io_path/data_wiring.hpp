// The I/O path of a few nodes, wired as Node does it, and a cluster log without Raft. A driver derives from DataWiring
// and decides the order of events and the faults: at random (data_plane.hpp) or aimed (data_cluster.hpp).
#pragma once
#include "core/background/collector.hpp"
#include "core/gateway/gateway.hpp"
#include "core/recovery/coordinator.hpp"
#include "sim/io_path/data_member.hpp"

namespace sd::sim {

struct DataNode {
  NodeId id = 0;
  std::uint64_t starts = 0;
  Incarnation incarnation = 0;
  bool stores = true;
  bool serving = false;
  std::uint64_t clean = 0;  // log index as of which its VDIs were redundant
  cluster::State state;
  cluster::Placement placement;
  std::unique_ptr<BlockCache> cache;  // optional
  std::unique_ptr<StoredMember> member;
  std::unique_ptr<Gateway> gateway;                    // null: the process has ended
  std::unique_ptr<Collector> collector;                // optional
  std::unique_ptr<recovery::Coordinator> coordinator;  // while it is the one that adopts
  GatewayEffects fx;
  recovery::Effects recovery_fx;
  Collector::Requests collecting;

  bool alive() const { return gateway != nullptr; }
  bool busy() const { return alive() && member->busy(); }
  bool in_cluster() const { return state.is_up(id, incarnation); }
};

struct DataPacket {
  NodeId from = 0, to = 0;
  peer::Message message;
  Time not_before = 0;
};

std::string describe(const Version& version);
std::string describe(const DataPacket& packet);

class DataWiring {
 protected:
  explicit DataWiring(BufferPool& pool) : pool_(pool) {}
  ~DataWiring() = default;

  virtual void send(DataNode& from, NodeId to, peer::Message&& message) = 0;  // also to the node itself
  virtual void on_member_reply(const DataNode&, const peer::ObjectReply&) {}  // before it is sent
  virtual void on_done(const IoDone& done) = 0;
  virtual void on_proposal(const DataNode& from, cluster::CommandBody&& command) = 0;
  virtual void tell(const std::function<std::string()>& text) = 0;  // a line of the trace
  // Passes the node's effects to the functions above. True if there was a request, a member's reply or a completion.
  bool take_effects(DataNode& at);
  void dispatch(DataPacket&& packet);  // its receiver must be alive
  // True if the node has run recovery, with these arguments of Gateway::recover.
  bool tick(DataNode& at, std::size_t budget, bool adopt);

  DataNode& add_node(std::uint64_t seed, const StoredMember::Options& options);  // numbered from 1; not started
  DataNode& node(NodeId id) const { return *nodes_[id - 1]; }
  std::vector<DataNode*> nodes_where(const auto& wanted) const {
    std::vector<DataNode*> found;
    for (const auto& one : nodes_)
      if (std::invoke(wanted, *one)) found.push_back(one.get());
    return found;
  }
  void start_process(DataNode& at, std::uint64_t drawn, const replication::Limits& limits = {});
  void stop_process(DataNode& at, bool power);  // drops the packets to it

  void commit(cluster::CommandBody&& command);
  // Applies the log to the node's state up to this entry, as far as there is one. False: nothing was new.
  bool apply_log(DataNode& at, std::uint64_t index);
  cluster::Join join_of(const DataNode& at) const;
  bool may_mark_clean() const;  // below ranges_level

  BufferPool& pool_;
  Time now_ = seconds(1);
  std::vector<cluster::Command> log_;  // the first has index 1
  cluster::State state_;               // of all of it
  std::vector<std::unique_ptr<DataNode>> nodes_;
  std::vector<DataPacket> packets_;
  std::string last_notice_;
  recovery::Limits recovery_limits_;
  std::uint64_t coordinators_ = 0;
};

}  // namespace sd::sim
