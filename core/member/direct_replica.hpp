// The part of a node's replica that runs beside a drive's store, in a shard other than 0 (docs/design/shards.md).
//
// Each request of an owner for an object goes to the shard of that object's drive. Plain reads and writes of a stored
// copy are served here. All else is *passed* to the Replica in shard 0, and so are later requests for that object until
// the Replica has admitted it. That keeps their order.
//
// Each call that the Replica makes arrives together with the state and the rules under which it was made. So a write
// that is served here either precedes that call in the store, or would also have been admitted after it.
#pragma once
#include <boost/container/flat_map.hpp>
#include <deque>

#include "core/drives/drive_map.hpp"
#include "core/drives/store_loop.hpp"
#include "core/member/plain_io.hpp"

namespace sd {

struct DirectRules {
  bool open = false;                       // false: every request is passed
  bool full = false, nearly_full = false;  // see ObjectReply
  std::vector<Oid> held;                   // in order: the Replica works on these
  std::shared_ptr<const disks::DriveMap> drives;
  std::uint64_t admitted = 0;                        // of the passed requests, since the start
  std::vector<member_detail::Fences::Fence> fences;  // new ones

  friend bool operator==(const DirectRules&, const DirectRules&) = default;
};

// What the Replica would have noticed if it had served the requests.
struct DirectReport {
  std::uint64_t requests = 0;
  Time time = 0;  // that they took together
  std::vector<Oid> incomplete;
  std::vector<std::pair<Oid, Version>> in_the_way;  // see StoreDone
};

class DirectReplica {
 public:
  DirectReplica(NodeId self, ShardIndex shard, const cluster::State& state, const cluster::Placement& placement,
                StoreLoop& stores)
      : self_(self), shard_(shard), state_(state), placement_(placement), stores_(stores) {}

  void on_rules(DirectRules&& rules);
  // False: the request is unchanged, and the caller must pass it.
  bool serve(Time now, NodeId from, peer::ObjectRequest& request, StoreLoop::Effects& out);
  // For each of StoreLoop::Effects::direct.
  void on_done(Time now, StoreDone& done, std::vector<std::pair<NodeId, peer::ObjectReply>>& replies);
  DirectReport take_report() { return std::exchange(report_, {}); }

 private:
  // A request, as far as its reply depends on it.
  struct Call {
    NodeId from = 0;
    std::uint64_t id = 0, generation = 0;
    Vid vid = 0;
    std::uint32_t offset = 0;
    ObjectKey key;
    peer::ObjectRequest::Op op{};
    ShardIndex shard = 0;
    Time began = 0;
  };

  bool may_serve(const peer::ObjectRequest& request) const;
  bool start(Time now, NodeId from, peer::ObjectRequest& request, StoreLoop::Effects& out);

  NodeId self_;
  ShardIndex shard_;
  const cluster::State& state_;
  const cluster::Placement& placement_;
  StoreLoop& stores_;
  DirectRules rules_;
  member_detail::Fences fences_;
  std::deque<Oid> passed_;                                  // and not admitted yet, oldest first
  boost::container::flat_map<Oid, std::size_t> by_object_;  // how many of those
  SlotTable<Call> calls_;
  DirectReport report_;
};

}  // namespace sd
