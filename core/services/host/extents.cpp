#include "core/services/host/extents.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::services {

Extents::Extents(Run all, std::uint64_t mark, std::span<const Run> used) : limit_(all.end()), mark_(all.first) {
  const auto skip_to = [&](std::uint64_t slot) {
    if (slot = std::min(slot, limit_); slot > mark_) retire({mark_, slot - mark_});
    mark_ = std::max(mark_, slot);
  };
  for (const Run& run : used) {
    skip_to(run.first);
    mark_ = std::clamp(run.end(), mark_, limit_);
  }
  skip_to(mark);
}

void Extents::add(Runs& runs, Run run) {
  if (run.count == 0) return;
  auto at = runs.lower_bound(run.first);
  if (at != runs.begin() && std::prev(at)->first + std::prev(at)->second >= run.first) --at;
  for (; at != runs.end() && at->first <= run.end(); at = runs.erase(at)) {
    const std::uint64_t first = std::min(run.first, at->first);
    run = {first, std::max(run.end(), at->first + at->second) - first};
  }
  runs.emplace_hint(at, run.first, run.count);
}

Run Extents::cut(Runs& runs, Runs::iterator at, std::uint64_t most) {
  const Run run{at->first, std::min(at->second, most)};
  if (run.count < at->second) runs.emplace(run.end(), at->second - run.count);
  runs.erase(at);
  return run;
}

std::optional<Run> Extents::take(std::uint64_t count) {
  const bool fits_above = count <= limit_ - mark_;
  std::size_t tries = fits_above ? 64 : free_.size();  // unused slots cost nothing, so a long search does not pay
  for (auto at = free_.begin(); at != free_.end() && tries > 0; ++at, --tries)
    if (at->second >= count) return cut(free_, at, count);
  if (!fits_above) return std::nullopt;
  mark_ += count;
  return Run{mark_ - count, count};
}

void Extents::unpin(Owner owner) {
  const auto at = pins_.find(owner);
  SD_ASSERT(at != pins_.end(), "the owner is pinned");
  if (--at->second.readers > 0) return;
  for (const Run& run : at->second.retired) add(retired_, run);
  pins_.erase(at);
}

void Extents::retire(Run run, std::optional<Owner> owner) {
  pending_ += run.count;
  if (const auto at = owner ? pins_.find(*owner) : pins_.end();
      at != pins_.end() && !SD_BUG(extent_reused_under_reader))
    at->second.retired.push_back(run);
  else
    add(retired_, run);
}

std::optional<Run> Extents::next_trim(std::uint64_t most) {
  if (retired_.empty()) return std::nullopt;
  const auto at = retired_.lower_bound(trim_cursor_);
  const Run run = cut(retired_, at == retired_.end() ? retired_.begin() : at, most);
  trim_cursor_ = run.end();
  return run;
}

void Extents::on_trimmed(Run run, bool durable) {
  add(durable ? free_ : retired_, run);
  if (durable) pending_ -= run.count;
}

}  // namespace sd::services
