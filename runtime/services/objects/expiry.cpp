#include "runtime/services/objects/expiry.hpp"

#include <algorithm>

#include "runtime/services/objects/object_store.hpp"

namespace sd::http {

namespace {
constexpr std::size_t expired_at_once = 1000, lifecycle_batches_per_step = 16;
constexpr std::int64_t scans_per_day = 4, first_scan_delay_ms = 2000, scan_retry_ms = 60'000;
}  // namespace

void Expiry::step(Fiber& fiber) {
  store::FreedList freed;
  const std::int64_t changes = store_.run(fiber, [&, now = store_.now()](catalog::Database& db) {
    for (const auto& [id, object] : store::expired_objects(db, now, expired_at_once)) {
      Bucket bucket;
      bucket.id = id;
      const auto newest = store::find_object(db, id, object.key);
      const bool was_current = newest && newest->version == object.version;
      if (!store::delete_object(db, bucket, object.key, object.version, {}, {}, now, freed)) continue;
      // An older version must not take its place.
      if (const auto older = store::find_object(db, id, object.key); was_current && older && !older->delete_marker)
        store::add_delete_marker(db, id, *older, object.owner, now);
    }
    return store::lifecycle_changes(db);
  });
  store_.free(freed);
  if (loaded_changes_ != changes) load_scans(fiber);
  loaded_changes_ = changes;
  for (std::size_t i = 0; i < lifecycle_batches_per_step; ++i) {
    const auto next = std::ranges::min_element(scans_, {}, [](const auto& entry) { return entry.second.due; });
    if (next == scans_.end() || next->second.due > store_.now()) return;
    if (!advance(fiber, next->first, next->second)) scans_.erase(next);
  }
}

void Expiry::load_scans(Fiber& fiber) {
  for (const auto& [name, rules_digest] : store_.run(fiber, store::buckets_with_lifecycle))
    if (Scan& scan = scans_[name]; scan.rules_digest != rules_digest)
      scan = {rules_digest, store_.now() + first_scan_delay_ms};
}

bool Expiry::advance(Fiber& fiber, const std::string& name, Scan& scan) {
  const Moment now = store_.now();
  const std::int64_t period = options_.day_ms / scans_per_day;
  scan.due = now + std::min(period, scan_retry_ms);  // if this batch fails, the other buckets go first
  const auto bucket = store_.own_bucket(fiber, name);
  if (!bucket || !bucket->lifecycle) return false;
  if (!scan.cursor) scan.started = now;
  store::FreedList freed;
  scan.cursor = store_.run(fiber, [&](catalog::Database& db) {
    return store::apply_lifecycle(db, *bucket, scan.cursor.value_or(store::LifecycleCursor()), now, options_.day_ms,
                                  freed);
  });
  store_.free(freed);
  scan.due = scan.cursor ? now : (scan.started / period + 1) * period;
  return true;
}

}  // namespace sd::http
