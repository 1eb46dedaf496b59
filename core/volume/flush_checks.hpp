// Decides whether a sync of the running replicas has covered the writes of earlier generations.
//
// An object is *exposed* if a replica of some epoch is away and too few others are sure to have its writes. The flush
// then peers the object, which waits or fails as it does for a read, and syncs again. While the faults are within the
// redundancy, the zones alone show that no object is exposed. See docs/design/replication.md, "Flushes".
//
// Peering takes a replica that lacks an uncommitted erasure-coded write as proof that the write was never flushed. So
// if any replica is away or has restarted, the flush also peers the objects with such writes, which commits them.
#pragma once
#include <map>

#include "core/replication/object_log.hpp"
#include "core/volume/index.hpp"
#include "core/volume/replica_lists.hpp"
#include "core/volume/requests.hpp"

namespace sd::volume_detail {

class FlushChecks {
 public:
  class Host {
   public:
    virtual void admit(std::uint64_t op) = 0;
    virtual void start_flush(std::uint64_t io) = 0;
    virtual void fail_flush(std::uint64_t io, Status status) = 0;

   protected:
    ~Host() = default;
  };

  FlushChecks(replication::Context& context, replication::ObjectLog& objects, const Index& index, Requests& requests,
              Host& host)
      : context_(context), objects_(objects), index_(index), requests_(requests), host_(host) {}

  void on_sync_reply(NodeId from, const peer::ObjectReply& reply);
  // The sync of this request has ended. True if that suffices; otherwise the host is called from `advance`.
  bool on_synced(std::uint64_t io);
  void on_peered(const replication::Op& op, Status status);
  ReplicaLists* lists_of(std::uint64_t op);  // null if that operation is not of a check
  // True if it has more to do without any reply.
  bool advance();
  bool idle() const { return checks_.empty(); }
  void clear() { checks_.clear(); }

 private:
  using Period = cluster::Placement::Period;
  struct Check {
    std::uint64_t generation = 0;
    std::uint64_t since = 0;                // the oldest generation of the writes
    bool spans = false;                     // an FUA request that began in an earlier generation: all its objects count
    std::size_t excluded = 0;               // so many replicas may have had no space for them
    bool commits = false;                   // each of its objects may have uncommitted writes
    std::unique_ptr<ReplicaLists> pending;  // otherwise the replicas list those, from `next_pending` on
    Oid next_pending;
    Oid next, data_end, index_begin, index_end;
    std::size_t peering = 0;
    Status status = Status::ok;
  };

  Check check_for(const Io& io) const;
  bool is_awaited(const Period& period, NodeId member) const;
  bool is_steady(const Period& period, NodeId member) const;
  bool has_writes(const Period& period, NodeId member) const;
  std::span<const Period> periods_since(std::uint64_t generation) const;
  bool may_expose(const Period& period, std::size_t excluded) const;
  bool exposes(const Period& period, Oid oid, const Check& check) const;
  bool must_commit(const Period& period) const;
  bool can_step(Check& check);
  void peer(std::uint64_t io, Check& check, Oid oid);
  void step(std::uint64_t io, Check& check);
  void end(std::uint64_t io, const Check& check);

  replication::Context& context_;
  replication::ObjectLog& objects_;
  const Index& index_;
  Requests& requests_;
  Host& host_;
  std::map<std::uint64_t, Check> checks_;          // by request
  std::map<NodeId, std::uint64_t> blind_through_;  // as of each node's last sync; see ObjectReply
};

}  // namespace sd::volume_detail
