// The second shard of a Host: some of its stores, and the DirectReplica beside them. What passes between the shards
// keeps its order, but takes any time.
#pragma once
#include <bitset>
#include <deque>

#include "core/member/direct_replica.hpp"
#include "core/member/replica.hpp"
#include "sim/replicas/context.hpp"

namespace sd::sim::replicas {

class Shard {
 public:
  // What one step sends to shard 0.
  struct Upward {
    std::vector<std::pair<NodeId, Request>> passed;
    std::vector<LoopReport> reports;
    DirectReport findings;
  };

  // Replies and operations of drives are added to `out`.
  Shard(Context& context, NodeId node, ReplicaEffects& out);

  // Takes what a step of shard 0 has for this one. `replica` is null while the stores open.
  void collect(Disks& disks, const Replica* replica);
  [[nodiscard]] bool has_orders() const { return !down_.empty(); }
  void follow_orders();
  [[nodiscard]] bool has_news() const { return !up_.empty(); }
  Upward take_news();

  [[nodiscard]] bool runs(std::uint8_t drive) const { return drives_[drive]; }
  void on_request(NodeId from, Request&& request);
  void on_disk(DiskDone&& done);
  void tick();

 private:
  struct Downward {
    std::optional<DirectRules> rules;
    std::vector<LoopOrder> orders;
  };

  void end_step(Upward news = {});

  Context& context_;
  ReplicaEffects& out_;
  StoreLoop stores_;
  StoreLoop::Effects effects_;
  DirectReplica direct_;
  std::bitset<8> drives_;
  DirectRules told_;
  std::uint64_t admitted_ = 0;
  std::deque<Downward> down_;
  std::deque<Upward> up_;
};

}  // namespace sd::sim::replicas
