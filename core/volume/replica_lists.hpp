// Which objects of a VDI need recovery, found by comparing the versions that the nodes list (core/peer/listing.hpp).
//
// An object needs none if peering would find the same version on every replica that it asks, and would wait for no
// other. Peering it anyway would record the decision whenever a replica is down, and that replica would then be behind
// on every object. What makes the record unnecessary is in core/replication/superseded.hpp.
//
// The lists are fetched one range of objects at a time. They are valid for one generation: an object changes only after
// this owner has peered it.
#pragma once
#include <map>
#include <vector>

#include "core/peer/listing.hpp"
#include "core/replication/context.hpp"
#include "core/replication/coverage.hpp"

namespace sd::volume_detail {

class ReplicaLists {
 public:
  enum class Finding : std::uint8_t {
    equal,      // nothing is to be done
    differs,    // it needs peering
    outranked,  // likewise, and a node that peering does not ask may have a newer version
  };

  // With `only_pending`, nodes may leave out other objects, so only `next` and `may_be_pending` have a meaning.
  ReplicaLists(replication::Context& context, ObjectRange range, bool only_pending = false)
      : context_(context), range_(range), only_pending_(only_pending) {}
  ~ReplicaLists() { context_.ops.erase(op_); }
  ReplicaLists(const ReplicaLists&) = delete;
  ReplicaLists& operator=(const ReplicaLists&) = delete;

  // True if the lists for this object are here. Otherwise they are being fetched.
  bool cover(Oid oid);
  std::uint64_t op() const { return op_; }
  void ask();  // again, the nodes that have not replied
  void on_reply(NodeId from, const peer::ObjectReply& reply);

  // The rest needs cover() of its object to be true.

  // Whether an object that nobody lists is known to hold no acknowledged write. If not, only the index can tell which
  // objects exist.
  bool exhaustive() const { return exhaustive_[patience_over()]; }
  // The first object from this one on that some node lists, or else the end of the range.
  Oid next(Oid oid) const;
  Finding compare(Oid oid);
  peer::Spare spare(Oid oid);  // going by the copies that have the newest version
  bool may_be_pending(Oid oid) const;
  // The nodes that may have a version of the object from before this log index.
  ActingSet holders(Oid oid, std::uint64_t before) const;
  // No acting replica lists a copy or data strip of it that has any blocks.
  bool is_empty(Oid oid);

 private:
  struct Copy : peer::Listed {
    NodeId node = 0;
  };
  // What is the same for all objects that the rings of the history place alike.
  struct Replicas {
    ActingSet acting, asked;
    bool sufficient = false;  // peering can decide if all of `asked` have one version
  };

  bool patience_over() const { return context_.gives_up_unflushed(); }
  void on_range_complete();
  const Replicas& replicas_of(Oid oid);

  replication::Context& context_;
  const ObjectRange range_;  // has all objects that are asked about
  const bool only_pending_;
  std::uint64_t op_ = 0;  // 0: no request is in flight
  Oid begin_, end_;
  std::vector<Copy> copies_;  // ordered by object once all nodes have replied
  replication::Replied blind_through_;
  bool exhaustive_[2] = {};                 // before and after absence_patience
  std::vector<Ring> rings_;                 // of the history, without repetitions
  std::map<ActingSet, Replicas> replicas_;  // by kind of object and its places on `rings_`; for this range
};

}  // namespace sd::volume_detail
