#include "core/store/census.hpp"

#include <algorithm>
#include <utility>

namespace sd::store_detail {

namespace {
// A guest's request may queue behind a whole batch, so a drive that has to seek gets small ones.
constexpr std::size_t census_fast_batch = 16, census_slow_batch = 2;
constexpr Time census_fast_limit = milliseconds(4), census_min_pause = microseconds(500);
constexpr Time census_max_pause = milliseconds(100);  // a stall of the drive is not paid for twice
constexpr std::size_t census_lookups = 4096;          // of one batch, most of which may need no read
}  // namespace

void Census::start() {
  if (!std::exchange(started_, true) && left_ > 0) due_ = context_.now;
}

void Census::tick() {
  if (context_.now < due_) return;
  due_ = never;
  batch_began_ = context_.now;
  const std::size_t batch = drive_is_fast_ ? census_fast_batch : census_slow_batch;
  for (std::size_t lookups = 0; next_ && lookups < census_lookups && loading_.size() < batch; ++lookups) {
    const auto at = cache_.entries().lower_bound(*next_);
    if (at == cache_.entries().end()) {
      next_.reset();
      break;
    }
    const ObjectKey key = at->first;
    const auto after = std::next(at);
    next_ = after == cache_.entries().end() ? std::nullopt : std::optional(after->first);
    left_ -= left_ > 1;
    if (allocation_of(at->second).known) continue;
    Object& o = cache_.activate(key, *cache_.find(key));
    if (!o.loaded) loading_.push_back(o.id);
    cache_.settle(o);
  }
  if (loading_.empty()) end_batch();
}

void Census::on_load(Object& o) {
  const auto at = std::ranges::find(loading_, o.id);
  if (at == loading_.end()) return;
  loading_.erase(at);
  cache_.forget_if_idle(o);
  if (loading_.empty()) end_batch();
}

void Census::end_batch() {
  const Time taken = context_.now - batch_began_;
  drive_is_fast_ = taken < census_fast_limit;
  if (next_)
    due_ = context_.now + std::clamp(taken, census_min_pause, census_max_pause);
  else
    left_ = 0;
}

}  // namespace sd::store_detail
