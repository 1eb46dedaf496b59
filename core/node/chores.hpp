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
  // `scrub_every`: see NodeOptions.
  Chores(const Parts& node, std::uint64_t scrub_rate, Time scrub_every)
      : node_(node),
        collector_(node.self, node.store, node.state, node.placement),
        scrub_(scrub_rate),
        scrub_every_(scrub_every) {}

  // `wall_s`: since 1970; 0 if unknown.
  void tick(Time now, std::uint64_t wall_s, bool member, bool serving);
  // To be proposed, if the scrub's position is due to be saved.
  std::optional<cluster::MarkScrub> scrub_mark(Time now, bool stopping);
  // Once for each such object that the collector meets: see cluster::NoteLostChanges.
  bool has_found_lost_changes() { return collector_.take_lost_changes(); }
  // To any of the three. A request that comes back is for the disk's owner; its answer goes to `on_compared`.
  std::optional<IoRequest> on_reply(Time now, NodeId from, peer::ObjectReply&& reply);
  // Before on_reply: the object, if the reply says that the scrub could not repair it.
  std::optional<Oid> found_unreadable(NodeId from, const peer::ObjectReply& reply) const {
    const bool lost = from == node_.self && reply.asker == peer::Asker::scrub && reply.status == Status::damaged;
    return lost ? scrub_.under_way() : std::nullopt;
  }
  void on_compared(const IoDone& done);
  Collector::Requests& requests() { return requests_; }  // for members; to be taken after each call

  // Fills in what the collector and the scrub have done.
  void describe(RecoveryStatus& status) const;
  std::string_view check_state() const { return collector_.check_state(); }

 private:
  void purge_deleted(Time now);
  void remove_spent_remains(Time now);
  std::uint32_t scrub_period_s() const;
  void scrub(Time now);
  std::optional<IoRequest> on_scrubbed(const peer::ObjectReply& reply);

  Parts node_;
  Collector collector_;
  Scrub scrub_;
  Time scrub_every_;
  std::uint64_t wall_s_ = 0;  // as of the last tick
  bool may_scrub_ = false;    // likewise
  bool has_resumed_ = false;
  Oid next_remains_ = Oid{}.remains();  // to be looked at
  Collector::Requests requests_;
  std::optional<Oid> comparing_;  // the owner checks this object for the scrub
};

}  // namespace sd
