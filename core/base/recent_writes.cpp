#include "core/base/recent_writes.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd {

bool OriginQueue::add(const Origin& origin) {
  if (origin.number <= highest_) {
    if (std::ranges::find(*this, origin) != end()) return false;
    highest_ = 0;
    for (const Origin& each : *this) highest_ = std::max(highest_, each.number);
  }
  highest_ = std::max(highest_, origin.number);
  append() = origin;
  return true;
}

Origin OriginQueue::pop_front() {
  SD_ASSERT(!empty(), "only what is there is dropped");
  return origins_[dropped_++];
}

Origin& OriginQueue::emplace_back() {
  highest_ = UINT64_MAX;
  return append();
}

// A full vector loses what was dropped, and then has room for a quarter more.
Origin& OriginQueue::append() {
  if (origins_.size() == origins_.capacity()) {
    origins_.erase(origins_.begin(), begin());
    dropped_ = 0;
    origins_.reserve(origins_.size() + origins_.size() / 4 + 4);
  }
  return origins_.emplace_back();
}

void RecentWrites::remember(const Origin& origin, std::size_t most) {
  if (origin.gateway == 0 || !last.add(origin)) return;
  while (last.size() > std::max<std::size_t>(most, 1)) {
    const Origin oldest = last.pop_front();
    if (!SD_BUG(forget_silently)) forget(forgotten, oldest);
  }
}

void forget(std::vector<Origin>& forgotten, const Origin& origin) {
  const auto at = std::ranges::find(forgotten, origin.gateway, &Origin::gateway);
  if (at != forgotten.end())
    at->number = std::max(at->number, origin.number);
  else if (may_be_forgotten(forgotten, origin))
    return;
  else if (forgotten.size() < max_forgotten)
    forgotten.push_back(origin);
  else
    forgotten.assign(1, Origin{});
}

bool may_be_forgotten(const std::vector<Origin>& forgotten, const Origin& origin) {
  return origin.gateway != 0 && std::ranges::any_of(forgotten, [&](const Origin& o) {
           return o.gateway == 0 || (o.gateway == origin.gateway && origin.number <= o.number);
         });
}

}  // namespace sd
