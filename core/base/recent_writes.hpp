// Whose writes to an object were the last: so that a new owner answers a write that is asked for again, instead of
// carrying it out a second time over what others wrote in between.
//
// Part of the object's metadata (core/store/object_meta.hpp): a copy tells whose writes its data contain, after a crash
// too. It is bounded. What falls out of it is not forgotten silently: for each gateway the highest number that fell out
// is kept, and any write of that gateway up to there counts as "may have been carried out".
//
// Promise: a write that was remembered is in `last` or covered by `forgotten`.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <vector>

#include "core/base/ids.hpp"

namespace sd {

inline constexpr std::size_t max_recent = 128;  // as many as an owner has under way on one object
inline constexpr std::size_t max_forgotten = 48;

// Origins, oldest first. Every write to an object passes through its queue, which is seldom in the processor's cache.
// So adding a higher number than any before, and dropping the oldest, touch only the ends.
class OriginQueue {
 public:
  using value_type = Origin;
  OriginQueue() = default;
  OriginQueue(std::initializer_list<Origin> origins) : origins_(origins) {}

  auto begin() const { return origins_.begin() + static_cast<std::ptrdiff_t>(dropped()); }
  auto end() const { return origins_.end(); }
  std::size_t size() const { return origins_.size() - dropped(); }
  bool empty() const { return size() == 0; }
  friend bool operator==(const OriginQueue& a, const OriginQueue& b) { return std::ranges::equal(a, b); }

  // False if it is there already.
  bool add(const Origin& origin);
  Origin pop_front();
  Origin& emplace_back();  // for decoders

 private:
  std::size_t dropped() const { return std::min(dropped_, origins_.size()); }  // also after a move
  Origin& append();

  std::vector<Origin> origins_;
  std::size_t dropped_ = 0;             // at the front of origins_
  std::uint64_t highest_ = UINT64_MAX;  // no number in the queue is higher
};

struct RecentWrites {
  OriginQueue last;  // at most max_recent
  // for each gateway the highest number that `last` once held, at most max_forgotten; {0, 0}: any number of any
  std::vector<Origin> forgotten;

  // This write was carried out. Does nothing if it is known already, or nobody's. `most`: how many stay in `last`.
  void remember(const Origin& origin, std::size_t most);
  friend bool operator==(const RecentWrites&, const RecentWrites&) = default;
};

// Afterwards `forgotten` says that this write, and any of that gateway before it, may have been carried out.
void forget(std::vector<Origin>& forgotten, const Origin& origin);
// Whether it is among them.
bool may_be_forgotten(const std::vector<Origin>& forgotten, const Origin& origin);

}  // namespace sd
