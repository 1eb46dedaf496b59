// A member's side of replication: answers owners about the objects it holds, and copies from another member what it
// lacks.
//
// Promises:
// - A request of a superseded generation is refused, one of a generation this node has not heard of yet waits for the
//   cluster log. Answering a generation therefore fences every lower one, without any state of its own: the number
//   comes from the replicated cluster state.
// - Writes of an object take effect in the owner's order only (the store checks each against the version before it), so
//   what a member holds is always a prefix of the owner's history.
// - A pull leaves the object either as it was, marked incomplete, or equal to its source at the named version, but for
//   blocks which are damaged at the source and at every other member that was named, and here: those are known to be
//   lost, and reads of them say so.
// - A damaged block is replaced only by bytes that match its checksum, whoever has them (search.hpp).
// - An object older than its VDI's creation is the leftover of a deleted VDI: it is removed when met and never shown.
//
// The replica itself lets requests in, and hands each answer to the job that it belongs to: a request that is served
// (server.hpp), a pull (pull.hpp), a repair (repair.hpp) or an exclusion (exclusion.hpp).
#pragma once
#include <string_view>
#include <utility>
#include <vector>

#include "core/member/context.hpp"
#include "core/member/copying.hpp"
#include "core/member/digests.hpp"
#include "core/member/direct_replica.hpp"
#include "core/member/server.hpp"
#include "core/member/surplus.hpp"

namespace sd {

class Replica {
 public:
  Replica(NodeId self, BufferPool& pool, Disks& store, const cluster::State& state,
          const cluster::Placement& placement);

  // `member`: this node is up in the cluster state, in this incarnation.
  void on_request(Time now, NodeId from, peer::ObjectRequest&& request, bool member, ReplicaEffects& out);
  void on_reply(Time now, NodeId from, peer::ObjectReply&& reply, ReplicaEffects& out);
  void on_digest_request(Time now, NodeId from, peer::DigestRequest&& request, bool member, ReplicaEffects& out);
  // The store's answers are in out.store.done; call after everything that drove the store.
  void on_store(Time now, ReplicaEffects& out);
  // What other shards may serve without this replica: fills in all but `admitted` and `fences`.
  void describe_rules(bool member, DirectRules& rules) const;
  void on_direct_report(Time now, const DirectReport& report, ReplicaEffects& out);
  // Something that was asked of that disk is under way, and may store an object yet.
  bool works_on(Vid vid) const;
  // Begins to move the next object that is on the wrong disk of this member, unless one is on its way, and reports
  // misplaced copies if their space is needed. Call it every 100 ms.
  void rebalance(Time now, ReplicaEffects& out);
  // The cluster state moved on.
  void on_state(Time now, bool member, ReplicaEffects& out);
  void tick(Time now, ReplicaEffects& out);
  Time next_deadline() const;
  void set_full(bool full) { context_.full = full; }
  void set_reserve_low(bool low) { reserve_low_ = low; }  // less than half of it is left
  void set_nearly_full(bool nearly_full) { context_.nearly_full = nearly_full; }
  // Pulls leave so many bytes free.
  void keep_free(std::uint64_t bytes) { context_.reserve.keep_free(bytes); }
  const member_detail::Reserve& reserve() const { return context_.reserve; }
  // True, at most once a second: objects are missing here for lack of space, so the clean epoch has to end.
  bool wants_new_epoch(Time now);
  std::size_t under_way() const { return context_.jobs.size(); }
  std::size_t pulling() const { return context_.copying.size(); }
  const ReplicaStats& stats() const { return context_.stats; }
  // Objects with blocks that no member had, as they were last read from end to end.
  // Whether an exclusion has failed for lack of space since the last call.
  bool take_refused_marker() { return std::exchange(refused_marker_, false); }
  std::size_t unreadable() const { return context_.unreadable.size(); }
  const Throttle& throttle() const { return context_.throttle; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  using Request = peer::ObjectRequest;
  using Reply = peer::ObjectReply;
  using Copying = member_detail::Copying;

  // Requests of generations that this node has not heard of, or for an object that is being moved. Their senders repeat
  // what is dropped.
  struct Parked {
    std::vector<std::pair<NodeId, Request>> requests;
    std::size_t bytes = 0;
  };

  void enter(Time now, ReplicaEffects& out);
  void admit(NodeId from, Request&& request, bool member);
  void admit_parked();
  void forget_losses();
  bool uses(Oid oid) const;
  void move_next();
  void on_moving(std::uint64_t id, StoreDone&& done);
  void park(NodeId from, Request&& request, std::uint64_t current);
  bool is_fenced(NodeId from, const Request& request);
  void answer_space(NodeId from, const Request& request);
  void start_copying(NodeId from, Request&& request);
  bool joins_other(NodeId from, const Request& request);
  void settle();
  void on_store_done(StoreDone&& done);
  Copying* copying(std::uint64_t id);
  const Copying* copying(std::uint64_t id) const;
  void update_reserve(const Copying& ended, Status status);
  // Carries out what a pull or repair has come to.
  void act(std::uint64_t id, Copying::Next next);
  void go_on_as_repair(std::uint64_t id);

  member_detail::Context context_;
  member_detail::Server server_;
  member_detail::Digests digests_{context_, server_};
  Parked parked_;
  member_detail::SurplusScan surplus_;
  Time next_epoch_request_ = 0;
  bool member_ = false;  // as it was said last
  bool reserve_low_ = false;
  bool refused_marker_ = false;
  std::uint64_t moved_objects_ = 0;
  bool moved_ = false;  // an object has just moved or caught up, and requests may wait for it
  Time next_tick_ = 0;
  std::vector<StoreDone> batch_;
};

}  // namespace sd
