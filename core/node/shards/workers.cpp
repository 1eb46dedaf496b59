#include "core/node/shards/workers.hpp"

#include <algorithm>
#include <numeric>

#include "core/vdi_jobs/vdi_jobs.hpp"

namespace sd {

Workers::Workers(Router& router)
    : router_(router),
      summaries_(router.map.count() - 1),
      barriers_(router.map.count()),
      admitted_(router.map.count()),
      told_(router.map.count()) {
  router.map.on_assigned = [this](shard_message::Assignment assignment) { tell_all(assignment); };
}

void Workers::publish(const shard_message::Lease& lease, std::shared_ptr<const shard_message::StateChange> change) {
  if (lease == lease_ && !change) return;
  lease_ = lease;
  tell_all(shard_message::Update{++update_, lease, std::move(change)});
  if (lease.serves_until != 0) last_serving_update_ = update_;
  served_until_ = std::max(served_until_, lease.serves_until);
}

bool Workers::may_serve(Time now) const {
  return now < served_until_ &&
         std::ranges::any_of(summaries_, [&](const ShardSummary& each) { return each.update <= last_serving_update_; });
}

bool Workers::may_leave() const { return std::ranges::all_of(summaries_, &ShardSummary::may_leave); }

std::uint64_t Workers::on_barrier(ShardIndex shard, std::uint64_t index) {
  barriers_[shard] = std::max(barriers_[shard], index);
  return std::min(index, std::ranges::min(barriers_));
}

bool Workers::hand_over(ShardIndex shard, shard_message::HandOver&& move) {
  std::size_t& handovers = summaries_[shard - 1].handovers;
  if (handovers >= VdiJobs::max_handovers) return false;
  ++handovers;
  router_.outbox.send(shard, std::move(move));
  return true;
}

void Workers::publish_rules(const Replica& replica, bool member, std::span<const member_detail::Fences::Fence> fences) {
  DirectRules all;
  replica.describe_rules(member, all);
  const std::uint64_t admitted = std::reduce(admitted_.begin(), admitted_.end());
  if (std::exchange(admitted_told_, admitted) == admitted && all == rules_ && fences.empty()) return;
  rules_ = std::move(all);
  router_.drives = rules_.drives;
  for (ShardIndex shard = 1; shard < router_.map.count(); ++shard) {
    DirectRules own = rules_;
    std::erase_if(own.held, [&](Oid oid) { return own.drives->home_of(oid).shard != shard; });
    own.admitted = admitted_[shard];
    if (own == told_[shard] && fences.empty()) continue;
    told_[shard] = own;
    own.fences.assign(fences.begin(), fences.end());  // to all, because an object may move
    router_.outbox.send(shard, std::move(own));
  }
}

void Workers::on_summary(ShardIndex from, ShardSummary&& summary, const cluster::State& state) {
  traffic_.apply(summary.traffic);
  if (!summary.traffic.empty()) traffic_.forget_deleted(state);
  summaries_[from - 1] = std::move(summary);
}

}  // namespace sd
