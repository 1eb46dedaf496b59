// Which runs of a schedule to keep.
//
// Every run belongs to the tier `last`, and the first one of each hour, day, week and month to that tier too. A tier
// that keeps N lets a run go when it has N newer ones *and* N of its periods have passed in uptime. A wall clock that
// jumps can add runs to a tier, but cannot age them.
#pragma once
#include <array>
#include <span>
#include <string_view>
#include <vector>

#include "core/cluster/clock.hpp"

namespace sd::cluster {

inline constexpr std::array<std::string_view, 5> tier_names{"last", "hourly", "daily", "weekly", "monthly"};
inline constexpr std::size_t max_kept_runs = 1000;  // in all tiers of a schedule

template <typename T>
using ByTier = std::array<T, tier_names.size()>;
using Retention = ByTier<std::uint32_t>;

struct TieredRun {
  Clock at;
  std::uint8_t tiers = 0;  // a bit for each
  bool whole = true;       // only such a run can replace an older one
};

// The tiers of a run at `now`. Updates `latest`, the time of the last run of each tier.
std::uint8_t enter_tiers(ByTier<Clock>& latest, const Clock& now, std::uint32_t every_s);
// The bit of the tier with the shortest period that keeps any runs.
std::uint8_t finest_kept_tier(const Retention& keep);
// How long the shortest tier keeps a run.
std::uint64_t shortest_keep_s(const Retention& keep, std::uint32_t every_s);
// For each run, oldest first. The newest whole run is always kept.
std::vector<bool> runs_to_keep(std::span<const TieredRun> runs, const Retention& keep, std::uint32_t every_s,
                               const Clock& now);

}  // namespace sd::cluster
