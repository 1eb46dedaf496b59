#include "core/cluster/retention.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::cluster {

namespace {

constexpr ByTier<std::uint32_t> tier_span_s{1, hour_s, day_s, week_s, 31 * day_s};

std::uint64_t tier_period(std::size_t tier, const Clock& at) {
  return tier + 1 == tier_names.size() ? month_of(at.wall_s) : Timetable{tier_span_s[tier]}.period_of(at.wall_s);
}

}  // namespace

std::uint8_t enter_tiers(ByTier<Clock>& latest, const Clock& now, std::uint32_t every_s) {
  unsigned tiers = 1;
  for (std::size_t tier = 1; tier < latest.size(); ++tier) {
    const bool overdue = now.ms_since(latest[tier]) / 1000 >= std::uint64_t{tier_span_s[tier]} + every_s;
    if (!overdue && tier_period(tier, now) == tier_period(tier, latest[tier])) continue;
    latest[tier] = now;
    tiers |= 1u << tier;
  }
  return static_cast<std::uint8_t>(tiers);
}

std::uint8_t finest_kept_tier(const Retention& keep) {
  for (std::size_t tier = 0; tier < keep.size(); ++tier)
    if (keep[tier] != 0) return static_cast<std::uint8_t>(1u << tier);
  return 0;
}

std::uint64_t shortest_keep_s(const Retention& keep, std::uint32_t every_s) {
  std::uint64_t shortest = max_duration_s;
  for (std::size_t tier = 0; tier < keep.size(); ++tier)
    if (keep[tier] != 0)
      shortest = std::min(shortest, std::uint64_t{keep[tier]} * std::max(every_s, tier_span_s[tier]));
  return shortest;
}

std::vector<bool> runs_to_keep(std::span<const TieredRun> runs, const Retention& keep, std::uint32_t every_s,
                               const Clock& now) {
  std::vector<bool> kept(runs.size());
  ByTier<std::uint32_t> newer{};
  for (std::size_t i = runs.size(); i-- > 0;) {
    const TieredRun& run = runs[i];
    const std::uint64_t age_ms =
        SD_BUG(schedule_prunes_by_wall_clock) ? (now.wall_s - run.at.wall_s) * 1000 : now.ms_since(run.at);
    kept[i] = newer[0] == 0;
    for (std::size_t tier = 0; tier < keep.size(); ++tier) {
      if ((run.tiers >> tier & 1) == 0) continue;
      const std::uint64_t span_s = std::uint64_t{keep[tier]} * std::max(every_s, tier_span_s[tier]);
      if (newer[tier] < keep[tier] || age_ms / 1000 < span_s) kept[i] = true;
      if (run.whole) ++newer[tier];
    }
  }
  return kept;
}

}  // namespace sd::cluster
