// Tells whether a power loss may take a write for good: too few of its replicas have flushed it or kept their power.
// Only then may guests lose unflushed writes.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class Exposure final : public Observer {
 public:
  // Call it once for each power loss.
  bool may_lose_writes(NodeId member) {
    bool loses = false;
    for (auto& [key, write] : writes_) {
      if (write.unflushed.erase(member) == 0) continue;
      write.holders.erase(member);
      write.lost_somewhere = true;
      loses = loses || write.holders.size() < write.needed;
    }
    return loses;
  }
  // All replicas have lost an index entry that this owner wrote. Until it stops, it may still serve it from memory.
  bool forgets_lost_entry(NodeId owner) {
    bool forgets = false;
    for (auto& [key, write] : writes_) {
      if (write.owner != owner || key.first.is_data()) continue;
      forgets = forgets || (write.lost_somewhere && write.holders.empty());
      write.owner = 0;
    }
    return forgets;
  }
  // A replica has lost some write. Enough others have it, but too few of them are up.
  bool needs_absent_members(const cluster::State& state) const {
    const auto is_up = [&](const auto& holder) { return state.is_up(holder.first); };
    return std::ranges::any_of(writes_, [&](const auto& each) {
      const Write& write = each.second;
      return write.lost_somewhere && write.holders.size() >= write.needed &&
             std::cmp_less(std::ranges::count_if(write.holders, is_up), write.needed);
    });
  }

 private:
  struct Write {
    std::map<NodeId, std::uint64_t> holders;  // each with the last Arrival::number at its reply
    std::set<NodeId> unflushed;
    std::size_t needed = 1;
    bool lost_somewhere = false;
    NodeId owner = 0;  // 0: it has stopped since
  };

  void on_arrived(const Host& at, const Arrival& arrival) override {
    const peer::ObjectRequest& request = arrival.request;
    arrivals_ = arrival.number;
    if (!is_change(request) && request.op != ObjectOp::pull) return;
    Write& write = writes_[{request.oid, request.version}];
    write.unflushed.insert(at.id);
    write.owner = arrival.from;
    const cluster::Vdi* vdi = at.state.find(request.vid);
    if (request.strip != 0) write.needed = vdi ? vdi->redundancy(request.oid).data : peer::max_strips;
  }

  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override {
    const peer::ObjectRequest& request = arrival.request;
    if (reply.status != Status::ok) return;
    if (is_change(request) || request.op == ObjectOp::pull)
      writes_[{request.oid, request.version}].holders[at.id] = arrivals_;
    if (request.op != ObjectOp::flush) return;
    for (auto& [key, write] : writes_)
      if (write.unflushed.contains(at.id) && write.holders.contains(at.id) && write.holders[at.id] < arrival.number)
        write.unflushed.erase(at.id);
  }

  std::map<std::pair<Oid, Version>, Write> writes_;
  std::uint64_t arrivals_ = 0;
};

}  // namespace sd::sim::io_path
