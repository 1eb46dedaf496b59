#include "core/recovery/coordinator.hpp"

#include <algorithm>

namespace sd::recovery {

namespace {

constexpr Time mark_again_after = seconds(1);

void add_range(std::map<Position, Position>& ranges, ObjectRange range) {
  auto at = ranges.upper_bound(range.begin);
  if (at != ranges.begin() && std::prev(at)->second >= range.begin) --at;
  for (; at != ranges.end() && at->first <= range.end; at = ranges.erase(at)) range.include({at->first, at->second});
  ranges[range.begin] = range.end;
}

}  // namespace

// False while there is nothing to do.
bool Coordinator::follow_log() {
  const bool works = state_.level >= ranges_level && !state_.recovery_off && placement_.is_current(state_);
  std::erase_if(pools_, [&](const auto& each) {
    return !works || !state_.clean.contains(each.first) ||
           each.second.period != cluster::current_period(state_, each.first);
  });
  return works;
}

void Coordinator::tick(Time now, Effects& out) {
  if (!follow_log()) return;
  for (const auto& [id, ranges] : state_.clean) {
    Pool& pool = pools_.try_emplace(id, now, *this, id).first->second;
    advance(now, pool, out);
    propose(now, id, pool, out);
  }
}

void Coordinator::on_digest(Time now, NodeId from, const peer::DigestReply& reply, Effects& out) {
  const auto at = follow_log() ? pools_.find(reply.pool) : pools_.end();
  if (at == pools_.end()) return;
  at->second.survey.on_reply(now, from, reply, found_);
  advance(now, at->second, out);
}

void Coordinator::on_scan(Time now, NodeId from, const peer::ScanReply& reply, Effects& out) {
  if (!follow_log()) return;
  for (auto& [id, pool] : pools_) {
    pool.scans.on_reply(now, from, reply, found_.clean);
    if (reply.ended) advance(now, pool, out);
  }
}

void Coordinator::advance(Time now, Pool& pool, Effects& out) {
  pool.survey.advance(now, found_, out);
  for (const Part& part : found_.differing) pool.scans.add(part);
  pool.scans.advance(now, found_.clean, out);
  for (const ObjectRange range : found_.clean) {
    if (range.empty()) continue;
    add_range(pool.clean, range);
    pool.has_news = true;
  }
  found_ = {};
}

void Coordinator::propose(Time now, cluster::PoolId id, Pool& pool, Effects& out) {
  if (!std::exchange(pool.has_news, false) && now < pool.marked_at + mark_again_after) return;
  pool.marked_at = now;
  cluster::MarkRangesClean mark{state_.epoch(), id, {}};
  const std::size_t before = pool.clean.size();
  auto at = pool.clean.lower_bound(pool.next_mark);
  while (at != pool.clean.end() && mark.ranges.size() < mark.max_ranges) {
    const ObjectRange range{at->first, at->second};
    const bool logged = cluster::is_clean(state_, id, range);
    if (!logged) mark.ranges.push_back(range);
    at = logged ? pool.clean.erase(at) : std::next(at);
  }
  pool.next_mark = at == pool.clean.end() ? 0 : at->first;
  pool.has_news = pool.next_mark != 0 && pool.clean.size() < before;
  if (!mark.ranges.empty()) out.marks.push_back(std::move(mark));
}

// Pools recover side by side, so the slowest tells the time.
Coordinator::Progress Coordinator::progress(Time now) const {
  Progress progress{.left = Time{0}};
  for (const auto& [id, pool] : pools_) {
    const auto [done, left] = pool.scans.work();
    progress.done += done;
    progress.all += done + left;
    if (!pool.survey.done() || (done == 0 && left > 0)) progress.left.reset();
    if (progress.left && done > 0) progress.left = std::max(*progress.left, (now - pool.began) / done * left);
  }
  if (progress.done == progress.all) progress.left.reset();
  return progress;
}

}  // namespace sd::recovery
