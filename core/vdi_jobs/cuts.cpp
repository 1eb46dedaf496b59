#include "core/vdi_jobs/cuts.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/replication/context.hpp"

namespace sd {

namespace {
constexpr Time repeat_cut_after = seconds(1);
}  // namespace

Cuts::Next Cuts::advance(Time now, Vid snapshot, bool changing) {
  Cut& cut = cuts_[snapshot];
  Next next;
  if (cut.stage == Stage::draining && !changing) {
    cut.stage = Stage::flushing;
    cut.flushing_since = now;
    next.released = true;
  }
  if (cut.stage == Stage::flushing && !cut.under_way && now >= cut.next) {
    cut.under_way = true;
    next.flush = true;
    next.seal = next.overdue = cut.overdue;
  }
  if (cut.stage == Stage::sealing && now >= cut.next) {
    cut.next = now + repeat_cut_after;
    next.released = next.released || !cut.told;
    cut.told = true;
    next.seal = true;
  }
  return next;
}

bool Cuts::on_flushed(Time now, Vid snapshot, bool ok) {
  const auto at = cuts_.find(snapshot);
  if (at == cuts_.end()) return false;
  Cut& cut = at->second;
  cut.under_way = false;
  if (ok) {
    cut.stage = Stage::sealing;
    return false;
  }
  cut.next = now + repeat_cut_after;
  return now - cut.flushing_since >= replication::absence_patience && !std::exchange(cut.overdue, true);
}

bool Cuts::holds(Vid snapshot, IoRequest::Kind kind) const {
  const auto at = cuts_.find(snapshot);
  const Stage stage = at == cuts_.end() ? Stage::draining : at->second.stage;
  if (SD_BUG(cut_early)) return false;
  switch (kind) {
    case IoRequest::Kind::write:
    case IoRequest::Kind::zero: return stage == Stage::draining;
    case IoRequest::Kind::flush: return stage != Stage::sealing;
    default: return false;
  }
}

void Cuts::keep(const std::function<bool(Vid)>& wanted) {
  std::erase_if(cuts_, [&](const auto& entry) { return !wanted(entry.first); });
}

Time Cuts::next_deadline() const {
  Time next = never;
  for (const auto& [vid, cut] : cuts_)
    if (cut.stage != Stage::draining && !cut.under_way) next = std::min(next, cut.next);
  return next;
}

}  // namespace sd
