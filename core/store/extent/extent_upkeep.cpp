#include "core/store/extent/extent_upkeep.hpp"

namespace sd::store_detail {

namespace {
constexpr std::size_t upkeep_lookups = 4096, upkeep_loads = 16;  // of one batch
constexpr std::size_t compactions_per_checkpoint = 512;
constexpr std::size_t lookups_per_checkpoint = 8192;  // for those; the next search continues where this one ends
constexpr Time upkeep_pause = milliseconds(1);
}  // namespace

void ExtentUpkeep::start_audit() {
  area_.root.audit = auditing_ = true;
  area_.ledger.begin_audit();
  last_.reset();
  resume_at_ = context_.now + upkeep_pause;
}

void ExtentUpkeep::start_compaction() {
  to_compact_ = metadata_.crowded() ? compactions_per_checkpoint : 0;
  to_look_at_ = std::min(lookups_per_checkpoint, 2 * cache_.entries().size());
  resume_at_ = context_.now + upkeep_pause;
}

bool ExtentUpkeep::is_worth_compacting(const Entry& entry) const {
  return to_compact_ > 0 && metadata_.crowded() && entry.stored &&
         entry.stored->deltas.size() >= metadata_.mean_delta_bytes();
}

void ExtentUpkeep::visit(Object& o) {
  if (o.extents.base_lost) {  // its blocks must stay until it is recovered or removed, which starts another audit
    auditing_ = false;
    return area_.ledger.abort_audit();
  }
  if (auditing_) {
    for (const extent::Range range : o.extents.map.all()) area_.ledger.claim(range);
    if (o.entry->stored)
      for (const extent::Range range : o.entry->stored->base_ranges()) area_.ledger.claim(range);
  }
  if (!budget_.can_spare(0) || changes_.dirty_objects() >= context_.options.max_dirty_objects / 2) to_compact_ = 0;
  if (!is_worth_compacting(*o.entry) || !o.exists || std::exchange(o.extents.wants_base, true)) return;
  --to_compact_;
  changes_.mark_dirty(o);
}

void ExtentUpkeep::on_loaded(Object& o) {
  if (std::erase(loading_, o.id) == 0) return;
  visit(o);
  resume_at_ = context_.now + upkeep_pause;
}

bool ExtentUpkeep::tick() {
  if (context_.now < next_deadline()) return false;
  resume_at_ = context_.now + upkeep_pause;
  const auto& entries = cache_.entries();
  for (std::size_t lookups = 0, loads = 0;; ++lookups) {
    if (to_look_at_ == 0) to_compact_ = 0;
    if (lookups == upkeep_lookups || loads == upkeep_loads || (!auditing_ && to_compact_ == 0)) return false;
    const auto next = last_ ? entries.upper_bound(*last_) : entries.begin();
    if (next == entries.end()) break;
    last_ = next->first;
    to_look_at_ -= std::min<std::size_t>(to_look_at_, 1);
    if (!auditing_ && !is_worth_compacting(next->second)) continue;
    ++loads;
    Object& o = cache_.activate(*last_, *cache_.find(*last_));
    if (o.loaded)
      visit(o);
    else
      loading_.push_back(o.id);
    cache_.settle(o);
  }
  if (!loading_.empty()) return false;
  last_.reset();
  if (entries.empty()) to_compact_ = 0;
  if (!std::exchange(auditing_, false)) return false;
  area_.ledger.end_audit();
  area_.root.audit = false;
  return true;
}

}  // namespace sd::store_detail
