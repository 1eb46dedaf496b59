#include "core/replication/loss_recorder.hpp"

#include <utility>

namespace sd::replication {

bool LossRecorder::is_recorded(Oid waiter, const cluster::LossRanges& ranges, std::uint64_t after, bool is_news) {
  if (const cluster::LossRecord* known = record(); known && known->noted_at > after && known->ranges.covers(ranges))
    return true;
  wanted_.ranges.add(ranges);
  wanted_.is_news = wanted_.is_news || is_news;
  waiters_.insert(waiter);
  return false;
}

void LossRecorder::suspect(std::uint32_t first, std::uint32_t last) {
  cluster::LossRanges ranges;
  ranges.suspect.add(first, last);
  if (state_.level < disasters_level || (record() && record()->ranges.covers(ranges))) return;
  wanted_.ranges.add(ranges);
  wanted_.is_news = true;
}

std::set<Oid> LossRecorder::take_woken(Time now) {
  if (retry_at_ == 0 || (now < retry_at_ && !(record() && record()->noted_at > sent_at_))) return {};
  retry_at_ = 0;
  wanted_.ranges = {.suspect = std::move(wanted_.ranges.suspect)};  // the waiters ask again for the rest
  wanted_.is_news = !wanted_.ranges.empty();
  return std::exchange(waiters_, {});
}

std::optional<cluster::NoteLoss> LossRecorder::take_proposal(Time now) {
  const cluster::Vdi* entry = state_.find(vid_);
  if (retry_at_ != 0 || wanted_.ranges.empty() || !entry) return {};
  sent_at_ = state_.applied;
  retry_at_ = now + seconds(1);
  wanted_.disk = entry->disk();
  return std::exchange(wanted_, {});
}

}  // namespace sd::replication
