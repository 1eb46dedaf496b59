// The I/O path of one node, wired as Node does it. The machines leave their effects here for the Cluster.
#pragma once
#include "core/background/collector.hpp"
#include "core/background/purge.hpp"
#include "core/gateway/gateway.hpp"
#include "core/recovery/coordinator.hpp"
#include "sim/io_path/member.hpp"
#include "sim/io_path/network.hpp"

namespace sd::sim::io_path {

// Of all nodes of a run.
struct HostOptions {
  explicit HostOptions(Context& context);
  StoredMember::Options member;
  replication::Limits limits;
  recovery::Limits recovery;
  std::size_t budget = 0;  // of background jobs
};

struct Host {
  Host(Context& run, NodeId number, const HostOptions& all);

  void start();
  void stop(bool power);
  void receive(NodeId from, peer::Message&& message);
  void tick(bool leads);
  void refresh_serving();
  // For checkers: what the gateway would say about one of its changes. No flags if the process has ended.
  peer::ReceiptFlags receipt_for(Oid oid, std::uint64_t number) const;

  bool alive() const { return gateway != nullptr; }
  bool stores() const { return id <= context.plan.members; }
  bool is_cut() const { return context.now < cut_until; }
  bool in_cluster() const { return state.is_up(id, incarnation); }
  std::string holder() const { return "manager~" + name(); }  // with Plan::holders
  std::string name() const { return "node" + std::to_string(id); }

  Context& context;
  const NodeId id;
  const HostOptions& options;
  std::uint64_t boots = 0;
  Incarnation incarnation = 0;
  bool leased = false, serving = false;
  Time served_until = 0, cut_until = 0, lags_until = 0, drives_stall_until = 0;
  std::uint64_t recovered = 0;      // log index as of which its VDIs were redundant; below ranges_level
  std::uint64_t drive_lost_at = 0;  // log index of a loss that has yet to begin an epoch
  cluster::State state;
  cluster::Placement placement;
  StoredMember member;
  std::unique_ptr<BlockCache> cache;
  std::unique_ptr<Gateway> gateway;  // null: the process has ended
  std::unique_ptr<Collector> collector;
  std::unique_ptr<recovery::Coordinator> coordinator;  // while it leads
  Purge purge;
  GatewayEffects fx;
  recovery::Effects recovery_fx;
  Collector::Requests chores;

 private:
  void do_chores();
  void recover(bool leads);
  std::uint64_t coordinators_ = 0;
};

}  // namespace sd::sim::io_path
