// The objects of one disk at its owner: the numbering of each object's writes, the order of its operations, and which
// members hold what. It decides when an operation begins; reads.hpp and writes.hpp carry it to its end.
//
// - Members take the writes of an object in the order of their versions only. A write is acknowledged when all acting
//   members hold it.
// - A read comes from one member and waits behind overlapping writes under way, so nothing is shown that could still
//   vanish.
// - Each change of the owner or of the members begins a new generation. The first time an object is touched after a
//   change of its own members, they are asked (peering.hpp); until it is ready its operations wait.
//
// States of an object: unpeered -> peering -> ready, and back to unpeered with such a change or a member's error.
//
// Invariants (check_state):
// - ready: every acting member holds `version` minus what is in `writes`, a run of consecutive versions that ends in
//   `version`.
// - a write is in `writes` from its sending until every acting member has acknowledged it.
// - what waits, and what is sent, is an operation of this object.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string_view>

#include "core/replication/idle_objects.hpp"
#include "core/replication/reads.hpp"

namespace sd::replication {

class ObjectLog final : private Queues {
 public:
  // `first_round`: see last_round.
  explicit ObjectLog(Context& context, std::uint32_t first_round = 0)
      : context_(context), forgotten_round_(first_round), round_after_dropped_(first_round + 1) {}

  Object* find(Oid oid) override;
  // Makes one that is unpeered, if there is none. It stays until trim() or the next generation.
  Object& get(Oid oid);
  // If there are too many objects, moves idle ones to IdleObjects, from where find() and get() bring them back.
  // Call it only between inputs, because input handlers hold references to objects.
  void trim(const std::function<bool(Oid)>& is_needed);
  // An object whose entry was set just now: it never was, so nobody has to be asked for it.
  void begin(Oid oid);
  // What is known of an object that is to be removed at its members, and may begin anew. False: something is under way.
  bool forget(Oid oid);
  // Likewise, of an object that the index has named: it may have versions although nothing is known of it any more.
  bool forget_named(Oid oid);
  // As forget(), right after on_generation(): its operations end with not_found, and no peering changes its copies.
  void abandon(Oid oid);
  // The round in which an object begins that is not known here.
  std::uint32_t first_round() const { return forgotten_round_; }
  // Another ObjectLog of this generation has to begin in this round.
  std::uint32_t last_round() const;
  // True if every object could be forgotten.
  bool rests() const;
  // True if peering has found that the object cannot be recovered now. It is then not tried again until it is touched.
  bool give_up_on(Oid oid);
  // An operation of kind read, write, zero, recall or verify; it is finished through the context's owner.
  // A verification, of an erasure-coded object that is ready, says what it has found in op.misfits; unavailable: too
  // few strips can be read; any other error: not compared, or not put right.
  void enqueue(Object& object, std::uint64_t id);
  // Answers to operations of an object. The operation waits for an answer of `from`.
  void on_reply(std::uint64_t id, Op& op, NodeId from, peer::ObjectReply&& reply);
  // A member says that its copy is not whole any more, or never was.
  void on_lost_copy(Oid oid);
  // A member says that a pending write or a misplaced copy of the object takes space that it needs.
  void on_in_the_way(Object& object);
  // Makes the object redundant in this generation, if it is not and nothing stands against it.
  void touch(Object& object);
  void demote(Object& object) override;
  // A new generation has begun. Idle objects stay ready if their replicas have not changed since log index
  // `unchanged_since`; with 0 none does.
  void on_generation(std::uint64_t unchanged_since = 0);
  // The node was not the owner for a while, or no member: what it did before counts as an earlier owner's.
  void on_break() { earlier_ = {}; }
  // The node may serve again, or the floor on redundancy has changed.
  void on_serving();
  // LossRecorder has woken the object.
  void on_recorded(Oid oid);
  // Sends again what has not been answered, and begins what had to wait.
  void tick();
  void repeat_receipts(Object& object);
  void clear();
  Reads& reads() { return reads_; }
  Writes& writes() { return writes_; }
  const Settling& settling() const { return writes_.settling(); }
  // When an attempt at peering that could not go on wants another tick().
  Time take_next_retry() { return std::exchange(next_retry_, never); }
  // A peering may be postponed, so ticks are needed although no operation is in flight.
  bool awaits_retry() const { return awaits_retry_; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  using Reply = peer::ObjectReply;

  std::unique_ptr<Object> take_idle(Oid oid);
  void begin_no_earlier_than(std::uint32_t round);
  bool has_its_replicas(const Object& object) const;
  void pump(Object& object) override;
  void pump_ready(Object& object);
  void pump_reads(Object& object);
  bool overlaps_write(const Object& object, const Op& op) const;
  bool is_exact(const Op& op) const;  // it needs no EarlierWrites
  bool needs_dropped_records(const Object& object, const Op& op) const;
  bool answered_without_members(Object& object, std::uint64_t id, const Op& op);
  bool conflicts(Object& object, Op& op);
  void peer(Object& object);
  void peer_again(Object& object);
  void act(Object& object, Peering::Next next);
  void end_peering(Object& object);
  void postpone(Object& object);
  void fail_waiting(Object& object, Status status);
  void ready(Object& object);
  void retry_shortfall();

  Context& context_;
  std::map<Oid, std::unique_ptr<Object>> objects_;
  IdleObjects idle_{context_.limits.objects, context_.limits.objects};  // none of `objects_`; by default up to 4 TB
  Oid trimmed_to_;                                                      // the last one that trim() looked at
  // The newest round of an object that was forgotten in this generation: members refuse writes of earlier rounds, so
  // one that is met again begins there.
  std::uint32_t forgotten_round_ = 0;
  // Above the rounds of objects that trim() or an earlier ObjectLog of this generation has dropped.
  std::uint32_t round_after_dropped_ = 0;
  bool idle_may_be_older_ = false;  // than this generation
  Time next_retry_ = never;
  bool awaits_retry_ = false;
  EarlierWrites earlier_;
  Writes writes_{context_, *this};
  Reads reads_{context_, *this, writes_};
};

}  // namespace sd::replication
