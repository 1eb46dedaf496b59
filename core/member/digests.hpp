// Replies to peer::DigestRequest: one number for each range, from which the leader can tell whether all replicas agree.
//
// The replicas that peering would ask about an object stand in a circle. Each adds a hash of its version and its place,
// and subtracts a hash of its version and the next place. The terms cancel exactly if all have the same version, or
// none has the object. So nodes need not compare in pairs, and the reply does not grow with the objects.
//
// The objects come from the lister, a page at a time, and so are fenced as lists are.
#pragma once
#include <map>

#include "core/member/context.hpp"
#include "core/member/server.hpp"

namespace sd::member_detail {

// Adds what this node's copy contributes. The object's VDI exists.
void add_to_digest(const Context& context, const cluster::Vdi& vdi, const peer::Listed& copy,
                   peer::RangeDigest& digest);

class Digests {
 public:
  Digests(Context& context, const Server& server) : context_(context), server_(server) {}

  // A request replaces an earlier one for its pool. A repeated one gets the same reply.
  void on_request(NodeId from, peer::DigestRequest&& request);
  // `member`: this node is up in the cluster state, in this incarnation.
  void advance(bool member);
  void on_listed(const ListJob& list);
  void on_flushed(const DigestFlush& flush, Status status);
  Time next_deadline() const;

 private:
  enum class Stage : std::uint8_t { data, index, flush, replied };
  struct Walk {
    NodeId from = 0;
    peer::DigestRequest request;
    peer::DigestReply reply;
    std::uint64_t number = 0;  // of its calls of the store
    Stage stage = Stage::data;
    std::size_t range = 0;  // the first that is not complete in this stage
    Oid next = {};
    Time due = 0;  // never: it waits for the store, the log or nothing
  };

  static Oid bound(Stage stage, Position position) {
    return stage == Stage::data ? data_from(position) : index_from(position);
  }
  void step(Walk& walk);
  Walk* walk_of(std::uint64_t number);

  Context& context_;
  const Server& server_;
  std::map<cluster::PoolId, Walk> walks_;
  std::uint64_t last_number_ = 0;
};

}  // namespace sd::member_detail
