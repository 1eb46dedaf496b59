// Checks the order and the amount of background work. Mistakes there cost time or space, and no read shows them.
// - The first scan of a range that has lost replicas is limited to the most endangered objects, unless its history is
//   too long: then it is recovered in full.
// - The restart of a member makes recovery peer none of the objects that nobody uses meanwhile, unless
//   empty objects are being removed. Strips that an earlier generation has left pending need a peering.
// - Without faults and guests, the removal of an empty object succeeds after a few queries.
// - An owner pauses before it reads an unusable index page of a VDI again.
// - A handover releases its VDI or ends within its timeouts.
// - Below ranges_level, an unused VDI goes to the node that the ring names, unless that takes seconds.
// - Blocks of a deleted snapshot move only to its only child, and use a replica's reserve only after asking for it.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class WorkChecker final : public Observer {
 public:
  WorkChecker(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {}

  void after_tick();
  // While this is set, guests use only the first object, and the only fault is a restart.
  void expect_idle_objects(bool idle) { idle_objects_ = idle && !has_removals(); }
  // While this is set, there is no fault and no change, and all objects are empty.
  void expect_only_removals(bool only) { only_removals_ = only; }

 private:
  void on_sent(const Host& from, const Packet& packet) override;
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) override;
  void on_handover(const Host& owner) override { handovers_[owner.id] = context_.now; }
  void on_proposed(const cluster::State& state, const cluster::CommandBody& command) override;
  void on_committed(const cluster::CommandBody& command) override;
  [[nodiscard]] bool has_removals() const;
  void check_scan(const Host& leader, const peer::ScanRequest& scan);
  void check_adoption(const Host& from, const peer::GatewayRequest& request);
  void check_request(const Host& from, const Packet& packet, const peer::ObjectRequest& request);
  void fail(const std::string& what) { context_.fail(what, Violation::Class::liveness); }

  Context& context_;
  Cluster& cluster_;
  bool idle_objects_ = false;
  bool only_removals_ = false;
  std::map<Oid, std::map<NodeId, Version>> pending_;    // before the objects were to be idle: each strip's last write
  std::map<std::pair<Oid, NodeId>, unsigned> queries_;  // during those
  std::map<std::pair<std::uint64_t, Vid>, std::vector<ObjectRange>> scanned_;  // by period
  std::map<std::pair<Oid, std::uint32_t>, unsigned> page_reads_;               // since the last tick or request
  std::map<NodeId, Time> handovers_;                                           // when each node began its last one
  std::set<std::pair<NodeId, std::uint64_t>> adoptions_;                       // by sender and id
  std::set<Vid> reserves_;           // to whose owners a replica has confirmed one
  std::set<std::uint64_t> trimmed_;  // objects: a guest's trim may use the reserve too
  std::set<std::uint64_t> overdue_;  // periods with a long history: a range keeps its turn if that becomes shorter
  std::set<Vid> reported_;           // to some node, as having a lost copy
  std::map<Epoch, Time> epochs_began_;
};

}  // namespace sd::sim::io_path
