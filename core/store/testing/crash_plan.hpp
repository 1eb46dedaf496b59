// The settings of a run of crash_run.hpp.
#pragma once
#include "core/store/testing/object_history.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd::testing::crash {

enum class Hazard : std::uint8_t {
  none,
  full,  // cold objects nearly fill an extent store, so updates may be refused
  // One write of each incarnation is lost or misdirected. The store may report damage, but never return wrong data.
  stray_writes,
};

// Half of the runs use pending updates.
inline bool prepares(std::uint64_t seed) { return seed % 4 < 2; }

inline StoreOptions options_for(std::uint64_t seed, StoreKind kind = StoreKind::file) {
  Random r(seed ^ 0xabcdef);
  StoreOptions o;
  o.journal_bytes = (16 + r.below(64)) * block;
  if (prepares(seed)) o.journal_bytes += 32 * block;  // else there is room for hardly any
  o.apply_bytes = (1 + r.below(20)) * block;
  o.max_dirty_bytes = (4 + r.below(40)) * block;
  if (prepares(seed)) o.max_dirty_bytes += 10 * block;
  o.max_batch_records = 4 + static_cast<std::uint32_t>(r.below(8));
  o.max_batches_in_flight = 1 + static_cast<std::uint32_t>(r.below(3));
  o.max_apply_ops = 1 + static_cast<std::uint32_t>(r.below(6));
  o.checkpoint_delay = milliseconds(1 + r.below(5000));
  o.max_dirty_objects = 2 + static_cast<std::uint32_t>(r.below(6));
  o.meta_cache = static_cast<std::uint32_t>(r.below(4));
  o.preallocate_journal = r.below(2) == 0;
  o.max_pending = 1 + static_cast<std::uint32_t>(r.below(6));
  o.min_placed_bytes = (1 + static_cast<std::uint32_t>(r.below(4))) * block;
  o.max_placed_bytes = (1 + r.below(20)) * block;
  if (kind == StoreKind::file) return o;
  o.journal_bytes += r.below(2) * 64 * block;  // room for whole chunks
  o.extent_bytes = min_extent_bytes + r.below(256) * block;
  o.memory_bytes = std::uint64_t{1} << (8 + r.below(16));
  if (o.memory_bytes >= 1u << 20) o.extent_bytes += 1u << 20;
  o.replay_window_bytes = (1 + r.below(32)) * block;
  return o;
}

}  // namespace sd::testing::crash
