#include "core/replication/baseline.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/replication/member_set.hpp"

namespace sd::replication {

Baseline::Page& Baseline::page_of(std::uint32_t index) {
  if (pages_.size() >= max_pages) {
    *this = {};
    overflowed_ = true;
  }
  return pages_[index / page_objects];
}

void Baseline::on_change(std::uint32_t index) {
  page_of(index).changed.set(index % page_objects);
  ++changes_;
}

void Baseline::on_sweep_begun() {
  overflowed_ = false;
  changes_before_sweep_ = changes_;
}

// An object that the index no longer names stays changed, because no sweep visits it.
bool Baseline::has_changes() const {
  return overflowed_ || (!pages_.empty() && (changes_ != changes_swept_ || SD_BUG(sweep_for_dropped_object)));
}

void Baseline::on_seen_to(std::uint32_t index) {
  Page& page = page_of(index);
  page.changed.reset(index % page_objects);
  page.seen_to.set(index % page_objects);
}

void Baseline::on_sweep_ended(std::optional<Ring> ring) {
  if (std::exchange(overflowed_, false)) ring.reset();
  ring_ = std::move(ring);
  changes_swept_ = changes_before_sweep_;
  std::erase_if(pages_, [&](const auto& each) { return !ring_ || each.second.changed.none(); });
  for (auto& [number, page] : pages_) page.seen_to.reset();
}

bool Baseline::is_whole(Oid oid, std::size_t copies, const ActingSet& members) const {
  if (!ring_) return false;
  const auto at = pages_.find(oid.index() / page_objects);
  const std::size_t bit = oid.index() % page_objects;
  if (at != pages_.end() && (at->second.changed[bit] || at->second.seen_to[bit]) && !SD_BUG(sweep_skips_changed))
    return false;
  const ActingSet then = ring_->locate(oid, copies);
  return std::ranges::all_of(members, [&](NodeId member) { return member_set::contains(then, member); });
}

}  // namespace sd::replication
