// What Server and DirectReplica have in common: how reads and writes are checked, given to a store, and answered.
#pragma once
#include <map>

#include "core/cluster/placement.hpp"
#include "core/peer/message.hpp"
#include "core/store/store.hpp"

namespace sd::member_detail {

using Request = peer::ObjectRequest;
using Reply = peer::ObjectReply;

inline bool changes(const Request& request) {
  return request.op == Request::Op::write || request.op == Request::Op::zero;
}

// An owner numbers the writes of its generation one by one. Any other version would make what honest owners write later
// look like something that is there already.
inline bool is_numbered_by_owner(const Request& request) {
  return request.version.log_index() == request.generation &&
         request.version.sequence == request.previous.sequence + 1 && request.previous < request.version;
}

// The call for a write or zero, which gives up its payload.
StoreCall store_call_for(std::uint64_t ticket, Request& change);
// Whether this node's copy should bypass the page cache.
bool is_written_uncached(const StoreCall& call, NodeId self, NodeId owner, const cluster::State& state,
                         const cluster::Placement& placement);

// What every reply says.
Reply plain_reply(const cluster::State& state, const Request& request, Status status);
void describe_copy(const ObjectInfo& info, Reply& reply);

// The lowest generation that may still write each object, where that is not the log's. Rounds are rare, so only objects
// that were queried twice in a generation are here.
class Fences {
 public:
  using Fence = std::pair<Oid, std::uint64_t>;
  static constexpr std::size_t max_fences = 65536;  // obsolete ones are dropped beyond this

  void add(const cluster::State& state, Fence fence);
  bool refuses(const Request& change) const;
  bool refuses(Oid oid, std::uint64_t generation) const;  // as in Version
  std::size_t size() const { return lowest_.size(); }

 private:
  std::map<Oid, std::uint64_t> lowest_;
};

}  // namespace sd::member_detail
