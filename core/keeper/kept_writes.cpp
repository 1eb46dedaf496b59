#include "core/keeper/kept_writes.hpp"

#include <algorithm>
#include <bit>
#include <string>

#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::keeper {

namespace {
constexpr std::size_t per_entry = 128;  // the same on every platform, as the simulator needs it to be

std::string bytes_of(const Payload& payload) {
  std::string bytes;
  for (const Slice& slice : payload) bytes.append(slice.text());
  return bytes;
}
}  // namespace

// The pool hands out powers of two.
std::size_t KeptWrites::cost_of(const IoRequest& change) {
  return per_entry + (change.fua || change.kind != IoRequest::Kind::write ? 0 : std::bit_ceil(change.length));
}

void KeptWrites::add(Time now, IoRequest& change) {
  if (change.fua && (writes_.empty() || SD_BUG(replay_over_durable_write))) return;
  Write write;
  write.kind = change.fua                              ? Kind::durable
               : change.kind == IoRequest::Kind::write ? Kind::write
               : change.keep_allocated                 ? Kind::zeros
                                                       : Kind::trim;
  write.cost = static_cast<std::uint32_t>(cost_of(change));
  write.begin = change.offset;
  write.end = change.offset + change.length;
  write.at = now;
  if (write.kind == Kind::write) write.payload = std::move(change.payload);
  push(std::move(write));
}

void KeptWrites::push(Write&& write) {
  bytes_ += write.cost;
  writes_.push_back(std::move(write));
}

// Zeros can undo only data. So each range is no longer than one write, however large a trim is.
void KeptWrites::add_failed(Time now, IoRequest& change) {
  if (SD_BUG(replay_over_failed_write)) return;
  const std::uint64_t begin = change.offset, end = begin + change.length;
  if (change.kind == IoRequest::Kind::write) {
    const auto cost = static_cast<std::uint32_t>(per_entry + std::bit_ceil(change.length));
    if (std::ranges::any_of(writes_, [&](const Write& each) { return change.overlaps(each.begin, each.end); }))
      push({Kind::failed, cost, begin, end, now, std::move(change.payload)});
    return;
  }
  for (std::size_t i = 0, count = writes_.size(); i < count; ++i)
    if (const Write& each = writes_[i]; each.kind == Kind::write && change.overlaps(each.begin, each.end))
      push({Kind::failed, per_entry, std::max(begin, each.begin), std::min(end, each.end), now, {}});
}

std::vector<IoRequest> KeptWrites::to_read(std::uint64_t end) {
  applied_.clear();
  std::vector<IoRequest> reads;
  for (const Write& write : writes_) {
    if (write.kind != Kind::failed || write.begin >= end) continue;
    IoRequest& read = reads.emplace_back();
    read.kind = IoRequest::Kind::read;
    read.offset = write.begin;
    read.length = std::min(write.end, end) - write.begin;
  }
  return reads;
}

void KeptWrites::on_read(std::uint64_t offset, const Payload& contents) {
  const std::string found = bytes_of(contents);
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    const Write& write = writes_[i];
    if (write.kind != Kind::failed || write.begin != offset) continue;
    const std::size_t length = std::min<std::size_t>(found.size(), write.end - write.begin);
    const std::string wanted = write.payload.empty() ? std::string(length, '\0') : bytes_of(write.payload);
    for (std::size_t at = 0, count = 0; at < length; at += count) {
      count = std::min<std::size_t>(length - at, limits::sector_size - (offset + at) % limits::sector_size);
      if (found.compare(at, count, wanted, at, count) == 0)
        applied_.emplace(dropped_ + i, Range{offset + at, offset + at + count});
    }
  }
}

void KeptWrites::drop(std::uint64_t mark) {
  if (mark <= dropped_) return;
  const auto end = writes_.begin() + static_cast<std::ptrdiff_t>(mark - dropped_);
  for (auto at = writes_.begin(); at != end; ++at) bytes_ -= at->cost;
  writes_.erase(writes_.begin(), end);
  applied_.erase(applied_.begin(), applied_.lower_bound(mark));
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
  const auto cover = [&](const Write& write, std::uint64_t begin, std::uint64_t until) {
    auto next = newer.upper_bound(begin);
    if (next != newer.begin() && std::prev(next)->second >= begin) --next;
    std::uint64_t joined_begin = begin, at = begin;
    const auto replay_until = [&](std::uint64_t gap_end) {
      if (at < gap_end && write.kind < Kind::durable) changes.push_back(part_of(write, at, gap_end));
    };
    for (; next != newer.end() && next->first <= until; next = newer.erase(next)) {
      replay_until(next->first);
      joined_begin = std::min(joined_begin, next->first);
      at = std::max(at, next->second);
    }
    replay_until(until);
    newer.emplace(joined_begin, std::max(at, until));
  };
  for (std::size_t i = writes_.size(); i-- > 0;) {
    const Write& write = writes_[i];
    if (write.kind != Kind::failed) cover(write, write.begin, write.end);
    for (auto [part, last] = applied_.equal_range(dropped_ + i); part != last; ++part)
      cover(write, part->second.first, part->second.second);
  }
  return changes;
}

}  // namespace sd::keeper
