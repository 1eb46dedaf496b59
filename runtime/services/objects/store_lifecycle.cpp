#include "runtime/services/objects/store_lifecycle.hpp"

#include <vector>

#include "core/services/http/digest.hpp"
#include "runtime/services/objects/store_rows.hpp"

namespace sd::http::store {

namespace {

// Rows that one transaction visits. The parts of what it removes count too.
constexpr std::size_t lifecycle_batch = 200;

std::optional<Object> version_at(Database& db, std::int64_t bucket, const LifecycleCursor& at) {
  if (auto row = db.query("SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,"
                          " expires FROM objects WHERE bucket = ? AND key = ? AND version <= ?"
                          " ORDER BY version DESC LIMIT 1",
                          bucket, at.key, at.number);
      row.next())
    return read_object(row);
  auto row = db.query(
      "SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,"
      " expires FROM objects WHERE bucket = ? AND key > ? ORDER BY key, version DESC LIMIT 1",
      bucket, at.key);
  return row.next() ? std::optional(read_object(row)) : std::nullopt;
}

// Read for each version, because clients may add or remove its neighbours between two batches.
s3::VersionFacts facts_of(Database& db, std::int64_t bucket, const Object& object) {
  s3::VersionFacts facts{object.key, object.tags, object.size, object.modified};
  for (auto row = db.query("SELECT modified FROM objects WHERE bucket = ? AND key = ? AND version > ?"
                           " ORDER BY version LIMIT ?",
                           bucket, object.key, object.version, s3::max_kept_versions + 1);
       row.next();)
    if (facts.newer++ == 0) facts.since = row.integer(0);
  facts.delete_marker = object.delete_marker;
  facts.has_older =
      object.delete_marker &&
      db.query("SELECT 1 FROM objects WHERE bucket = ? AND key = ? AND version < ?", bucket, object.key, object.version)
          .next();
  return facts;
}

LifecycleCursor expire_versions(Database& db, const Bucket& bucket, LifecycleCursor at, Moment now, std::int64_t day_ms,
                                FreedList& freed) {
  for (std::size_t rows = 0; rows < lifecycle_batch; ++rows) {
    const auto object = version_at(db, bucket.id, at);
    const auto covered = object ? bucket.lifecycle->first_covered(object->key) : std::nullopt;
    if (!object || !covered) return {.number = 0, .in_uploads = true};
    if (*covered != object->key) {
      at = {std::string(*covered)};
      continue;
    }
    at = {object->key, object->version - 1};
    const s3::VersionFacts facts = facts_of(db, bucket.id, *object);
    if (const auto expiration = bucket.lifecycle->of_version(facts, day_ms); !expiration || expiration->at > now)
      continue;
    // A current object expires as by a DELETE without a version: with versioning, it gets a delete marker.
    const auto version = facts.newer > 0 || facts.delete_marker ? std::optional(object->version) : std::nullopt;
    if (delete_object(db, bucket, object->key, version, {}, bucket.owner, now, freed)) rows += object->parts;
  }
  return at;
}

std::optional<LifecycleCursor> expire_uploads(Database& db, const Bucket& bucket, const LifecycleCursor& from,
                                              Moment now, std::int64_t day_ms, FreedList& freed) {
  std::vector<std::pair<LifecycleCursor, Moment>> uploads;
  for (auto row = db.query("SELECT key, id, started FROM uploads WHERE bucket = ? AND (key, id) >= (?, ?)"
                           " ORDER BY key, id LIMIT ?",
                           bucket.id, from.key, from.number, lifecycle_batch + 1);
       row.next();)
    uploads.emplace_back(LifecycleCursor{std::string(row.text(0)), row.integer(1), true}, row.integer(2));
  std::size_t rows = 0;
  for (const auto& [at, started] : uploads) {
    if (rows++ >= lifecycle_batch) return at;
    if (const auto expiration = bucket.lifecycle->of_upload(at.key, started, day_ms);
        !expiration || expiration->at > now)
      continue;
    rows += parts_of(db, at.number, 0, lifecycle_batch).size();
    abort_upload(db, at.number, freed);
  }
  return std::nullopt;
}

}  // namespace

std::int64_t lifecycle_changes(Database& db) {
  auto row = db.query("SELECT value FROM state WHERE name = 'lifecycle_changes'");
  return row.next() ? row.integer(0) : 0;
}

void count_lifecycle_change(Database& db) {
  db.run("INSERT OR REPLACE INTO state VALUES ('lifecycle_changes', ?)", lifecycle_changes(db) + 1);
}

std::map<std::string, std::string> buckets_with_lifecycle(Database& db) {
  std::map<std::string, std::string> buckets;
  for (auto row = db.query("SELECT buckets.name, id || value FROM settings JOIN buckets ON id = bucket"
                           " WHERE settings.name = 'lifecycle'");
       row.next();)
    buckets.emplace(row.text(0), digest(Algorithm::md5, row.text(1)));
  return buckets;
}

std::optional<LifecycleCursor> apply_lifecycle(Database& db, const Bucket& bucket, const LifecycleCursor& from,
                                               Moment now, std::int64_t day_ms, FreedList& freed) {
  if (from.in_uploads) return expire_uploads(db, bucket, from, now, day_ms, freed);
  return expire_versions(db, bucket, from, now, day_ms, freed);
}

}  // namespace sd::http::store
