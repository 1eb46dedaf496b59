#include "core/replication/unflushed.hpp"

#include <algorithm>
#include <functional>

namespace sd::replication {

void Unflushed::add(Oid oid) {
  const Write write{oid, mark_};
  if (overflow_ == mark_ || (!writes_.empty() && writes_.back() == write)) return;
  writes_.push_back(write);
  if (writes_.size() < 2 * most_objects) return;
  std::ranges::sort(writes_, std::ranges::greater());  // keeps each object's last mark
  writes_.erase(std::ranges::unique(writes_, {}, &Write::oid).begin(), writes_.end());
  if (writes_.size() <= most_objects) return;
  writes_.clear();
  overflow_ = mark_;
}

bool Unflushed::add_entry(std::uint32_t index) {
  return entries_.insert_or_assign(index, mark_).second && entries_.size() % most_objects == 0;
}

bool Unflushed::has_entry(std::uint64_t first, std::uint64_t last) const {
  const auto at = entries_.lower_bound(first);
  return at != entries_.end() && at->first <= last;
}

void Unflushed::on_synced(std::uint64_t mark) {
  std::erase_if(entries_, [&](const auto& entry) { return entry.second < mark; });
  std::erase_if(writes_, [&](const Write& write) { return write.mark < mark; });
  if (overflow_ < mark) overflow_ = 0;
}

void Unflushed::end_generation(std::uint64_t generation) {
  if (!carries_any()) since_ = through_ = generation;
  if (!writes_.empty() || overflow_ != 0) through_ = std::max(through_, generation);
  for (const Write& write : writes_) carried_.insert(write.oid);
  carries_all_ = carries_all_ || overflow_ != 0 || carried_.size() > most_objects;
  if (carries_all_) carried_.clear();
  writes_.clear();
  overflow_ = 0;
}

std::optional<Oid> Unflushed::next_carried(Oid from) const {
  if (carries_all_) return from;
  const auto at = carried_.lower_bound(from);
  return at == carried_.end() ? std::nullopt : std::optional(*at);
}

void Unflushed::clear_carried() {
  carried_.clear();
  carries_all_ = false;
}

}  // namespace sd::replication
