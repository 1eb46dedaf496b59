// Gets an entry's losses into the cluster log (core/cluster/loss_record.hpp) before its objects are marked.
//
// One NoteLoss is in flight at a time, with all that was asked for meanwhile. It is not retried by itself: callers
// that still wait ask again when they are woken.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "core/base/time.hpp"
#include "core/cluster/state.hpp"

namespace sd::replication {

class LossRecorder {
 public:
  LossRecorder(const cluster::State& state, Vid vid) : state_(state), vid_(vid) {}

  [[nodiscard]] const cluster::LossRecord* record() const { return cluster::loss_of(state_, vid_); }

  // True if the record covers the ranges, and was noted after log index `after`. No audit that began before that index
  // can shrink it then. Otherwise the object is among the next take_woken().
  bool is_recorded(Oid waiter, const cluster::LossRanges& ranges, std::uint64_t after, bool is_news);
  // A read of these objects has failed. Nobody waits for the record.
  void suspect(std::uint32_t first, std::uint32_t last);

  // Call both after each input, the first one first.
  std::set<Oid> take_woken(Time now);
  std::optional<cluster::NoteLoss> take_proposal(Time now);
  [[nodiscard]] bool idle() const { return waiters_.empty() && wanted_.ranges.empty(); }

 private:
  const cluster::State& state_;
  Vid vid_;
  cluster::NoteLoss wanted_;
  std::set<Oid> waiters_;
  std::uint64_t sent_at_ = 0;  // log index
  Time retry_at_ = 0;          // 0: nothing is in flight
};

}  // namespace sd::replication
