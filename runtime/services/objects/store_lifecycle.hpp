// Applies a bucket's lifecycle rules to the catalog, in batches. The rules decide: see core/services/s3/lifecycle.hpp.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "runtime/services/objects/store.hpp"

namespace sd::http::store {

// A counter that tells when to read buckets_with_lifecycle again.
std::int64_t lifecycle_changes(Database& db);
void count_lifecycle_change(Database& db);
// By bucket name, a digest that changes with the bucket's ID and rules.
std::map<std::string, std::string> buckets_with_lifecycle(Database& db);

// The next row of a scan, which visits the versions and then the uploads.
struct LifecycleCursor {
  std::string key{};
  std::int64_t number = INT64_MAX;  // a version, descending; or an upload, ascending
  bool in_uploads = false;
};

// One batch, for a bucket that has rules. Locked versions stay. Returns nothing at the end of the scan.
std::optional<LifecycleCursor> apply_lifecycle(Database& db, const Bucket& bucket, const LifecycleCursor& from,
                                               Moment now, std::int64_t day_ms, FreedList& freed);

}  // namespace sd::http::store
