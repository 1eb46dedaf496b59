// Shard 0's side of the workers that serve VDIs: what it has told them, and what they have told it.
#pragma once
#include "core/member/replica.hpp"
#include "core/node/io_counters.hpp"
#include "core/node/shards/router.hpp"

namespace sd {

class Workers {
 public:
  explicit Workers(Router& router);
  Workers(Workers&&) = delete;

  bool any() const { return !summaries_.empty(); }
  void tell_all(const auto& message) {
    for (ShardIndex shard = 1; shard < router_.map.count(); ++shard) router_.outbox.send(shard, message);
  }

  // Sends an update if anything has changed. `change` may be null.
  void publish(const shard_message::Lease& lease, std::shared_ptr<const shard_message::StateChange> change);
  // False once each has confirmed that it does not serve, or has lost its lease.
  bool may_serve(Time now) const;
  bool may_leave() const;  // see ShardSummary

  // A shard has passed the barriers up to this index. Returns the index that all have passed.
  std::uint64_t on_barrier(ShardIndex shard, std::uint64_t index);
  // False if that shard is busy with others.
  bool hand_over(ShardIndex shard, shard_message::HandOver&& move);

  void on_passed_request(ShardIndex from) { ++admitted_[from]; }
  // At the end of each step, directly after the orders for stores.
  void publish_rules(const Replica& replica, bool member, std::span<const member_detail::Fences::Fence> fences);

  void on_summary(ShardIndex from, ShardSummary&& summary, const cluster::State& state);
  const std::vector<ShardSummary>& summaries() const { return summaries_; }  // from shard 1 on
  const IoCounters& traffic() const { return traffic_; }

 private:
  Router& router_;
  std::vector<ShardSummary> summaries_;
  IoCounters traffic_;
  shard_message::Lease lease_;
  std::uint64_t update_ = 0;
  std::uint64_t last_serving_update_ = 0;
  Time served_until_ = 0;  // the latest of all updates
  DirectRules rules_;      // for all objects
  // By shard:
  std::vector<std::uint64_t> barriers_, admitted_;
  std::vector<DirectRules> told_;
  std::uint64_t admitted_told_ = 0;  // the sum
};

}  // namespace sd
