// Sets the machines of core/background to work on this node's replica: the purge, the collector and the scrub.
#pragma once
#include <optional>

#include "core/api/node_status.hpp"
#include "core/background/collector.hpp"
#include "core/background/purge.hpp"
#include "core/background/scrub.hpp"
#include "core/member/replica.hpp"
#include "core/volume/io.hpp"

namespace sd {

class Chores {
 public:
  // The parts of the node that are worked on. They must outlive it.
  struct Parts {
    NodeId self;
    const cluster::State& state;
    const cluster::Placement& placement;
    Disks& store;
    Replica& replica;
    ReplicaEffects& replica_fx;
    Purge& purge;
    BufferPool& pool;
  };
  Chores(const Parts& node, Scrub scrub)
      : node_(node), collector_(node.self, node.store, node.state, node.placement), scrub_(std::move(scrub)) {}

  void tick(Time now, bool member, bool serving);
  // To any of the three. A request that comes back is for the disk's owner; its answer goes to `on_compared`.
  std::optional<IoRequest> on_reply(Time now, NodeId from, peer::ObjectReply&& reply);
  void on_compared(const IoDone& done);
  Collector::Requests& requests() { return requests_; }  // for members; to be taken after each call

  // Fills in what the collector and the scrub have done.
  void describe(RecoveryStatus& status) const;
  std::string_view check_state() const { return collector_.check_state(); }

 private:
  void purge_deleted(Time now);
  void scrub(Time now);
  std::optional<IoRequest> on_scrubbed(const peer::ObjectReply& reply);

  Parts node_;
  Collector collector_;
  Scrub scrub_;
  Collector::Requests requests_;
  std::optional<Oid> comparing_;  // the owner checks this object for the scrub
};

}  // namespace sd
