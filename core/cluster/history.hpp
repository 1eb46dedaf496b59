// Which epochs still matter, for each pool and each range of its objects: docs/design/recovery.md.
//
// A *period* of a pool begins with an epoch that concerns the pool, and is named by that epoch's log index. An object's
// *history* is the period in which it was last clean, and all later ones. Below ranges_level every epoch is a period of
// every pool, and all objects become clean together.
#pragma once
#include <map>
#include <vector>

#include "core/base/object_range.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

inline constexpr std::size_t max_clean_ranges = 1u << 16;  // of one pool

// For each object of a pool, the period in which it was last clean.
struct CleanRanges {
  std::map<Position, std::uint64_t> starts;  // each lasts up to the next; the first is at 0

  std::uint64_t oldest(ObjectRange range) const;
  // Changes nothing if that would make too many ranges.
  void set(ObjectRange range, std::uint64_t period);
  friend bool operator==(const CleanRanges&, const CleanRanges&) = default;
  static void fields(auto& c, auto& f) { f.map(c.starts, max_clean_ranges); }
};

// The leader's: in this epoch, the objects of the pool in these ranges are durable and equal on all acting replicas.
struct MarkRangesClean {
  static constexpr std::size_t max_ranges = 1024;
  Epoch epoch = 0;
  PoolId pool = default_pool;
  std::vector<ObjectRange> ranges;
  static void fields(auto& c, auto& f) {
    f(c.epoch, c.pool);
    f.list(c.ranges, max_ranges);
  }
};

// Whether the entry can have objects from before this period. One that never had an owner was never written.
inline bool predates(const Vdi& vdi, std::uint64_t period) {
  return !vdi.deleting && vdi.owner != 0 && vdi.created_index < period;
}

// All of these need a state that has an epoch.

std::uint64_t current_period(const State& state, PoolId pool);
// The period in which the history of these objects begins.
std::uint64_t clean_period(const State& state, PoolId pool, ObjectRange range = ObjectRange::all());
// Their history has only the current period.
bool is_clean(const State& state, PoolId pool, ObjectRange range = ObjectRange::all());
inline bool is_clean(const State& state, const Vdi& vdi) { return is_clean(state, vdi.pool, ObjectRange::of(vdi.vid)); }
// The history of all objects of the pool, as pool_view shows each period.
std::vector<EpochRecord> history_of(const State& state, PoolId pool);
// Whether recovery may still need this member, or has yet to reach it.
bool is_in_open_history(const State& state, NodeId member);

// --- For the commands

// Appends the epoch. It concerns the pools whose nodes or owners have changed, or with `concerns_all` every pool.
void append_epoch(State& state, EpochRecord record, bool concerns_all);
// When ranges_level begins.
void split_history(State& state);
// Drops the epochs that no history needs.
void prune_history(State& state, std::uint64_t index);
bool history_is_consistent(const State& state);

}  // namespace sd::cluster
