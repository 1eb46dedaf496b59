#include "core/keeper/kept_writes.hpp"

#include <algorithm>
#include <bit>
#include <map>
#include <ranges>

#include "core/base/sim_bug.hpp"

namespace sd::keeper {

// The pool hands out powers of two. The constant is the same on every platform, as the simulator needs it to be.
std::size_t KeptWrites::cost_of(const IoRequest& change) {
  constexpr std::size_t per_entry = 128;
  return per_entry + (change.fua || change.kind != IoRequest::Kind::write ? 0 : std::bit_ceil(change.length));
}

void KeptWrites::add(Time now, IoRequest& change) {
  if (change.fua && (writes_.empty() || SD_BUG(replay_over_durable_write))) return;
  Write& write = writes_.emplace_back();
  write.kind = change.fua                              ? Kind::durable
               : change.kind == IoRequest::Kind::write ? Kind::write
               : change.keep_allocated                 ? Kind::zeros
                                                       : Kind::trim;
  write.cost = static_cast<std::uint32_t>(cost_of(change));
  write.begin = change.offset;
  write.end = change.offset + change.length;
  write.at = now;
  if (write.kind == Kind::write) write.payload = std::move(change.payload);
  bytes_ += write.cost;
}

void KeptWrites::drop(std::uint64_t mark) {
  if (mark <= dropped_) return;
  const auto end = writes_.begin() + static_cast<std::ptrdiff_t>(mark - dropped_);
  for (auto at = writes_.begin(); at != end; ++at) bytes_ -= at->cost;
  writes_.erase(writes_.begin(), end);
  dropped_ = mark;
}

IoRequest KeptWrites::part_of(const Write& write, std::uint64_t begin, std::uint64_t end) {
  IoRequest change;
  change.kind = write.kind == Kind::write ? IoRequest::Kind::write : IoRequest::Kind::zero;
  change.keep_allocated = write.kind == Kind::zeros;
  change.offset = begin;
  change.length = end - begin;
  change.payload = sd::part_of(write.payload, begin - write.begin, end - begin);
  return change;
}

std::vector<IoRequest> KeptWrites::to_replay(std::uint64_t end) const {
  std::vector<IoRequest> changes;
  std::map<std::uint64_t, std::uint64_t> newer{{end, UINT64_MAX}};  // disjoint ranges that do not touch: begin, end
  for (const Write& write : writes_ | std::views::reverse) {
    auto next = newer.upper_bound(write.begin);
    if (next != newer.begin() && std::prev(next)->second >= write.begin) --next;
    std::uint64_t joined_begin = write.begin, at = write.begin;
    const auto replay_until = [&](std::uint64_t until) {
      if (at < until && write.kind != Kind::durable) changes.push_back(part_of(write, at, until));
    };
    for (; next != newer.end() && next->first <= write.end; next = newer.erase(next)) {
      replay_until(next->first);
      joined_begin = std::min(joined_begin, next->first);
      at = std::max(at, next->second);
    }
    replay_until(write.end);
    newer.emplace(joined_begin, std::max(at, write.end));
  }
  return changes;
}

}  // namespace sd::keeper
