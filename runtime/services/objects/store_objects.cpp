#include "runtime/services/objects/store_rows.hpp"

#include <algorithm>

namespace sd::http::store {

namespace {

// From format level 4, the column `flags` also holds the lock: two bits each for the mode and the legal hold, and above
// them the retain-until time, which needs 48 bits.
constexpr int lock_mode_shift = 2, legal_hold_shift = 4, retain_until_shift = 12;

std::int64_t flags_of(const Object& o) {
  return (o.null_version ? flag_null : 0) | (o.delete_marker ? flag_delete_marker : 0) |
         static_cast<std::int64_t>(o.lock.retention.mode) << lock_mode_shift |
         static_cast<std::int64_t>(o.lock.hold) << legal_hold_shift | o.lock.retention.until << retain_until_shift;
}

s3::ObjectLock lock_of_flags(std::int64_t flags) {
  return {{static_cast<s3::LockMode>(flags >> lock_mode_shift & 3), flags >> retain_until_shift},
          static_cast<s3::LegalHold>(flags >> legal_hold_shift & 3)};
}

}  // namespace

Object read_object(const catalog::Query& row) {
  Object o;
  o.key = row.text(0);
  o.version = row.integer(1);
  o.null_version = (row.integer(2) & flag_null) != 0;
  o.delete_marker = (row.integer(2) & flag_delete_marker) != 0;
  o.size = static_cast<std::uint64_t>(row.integer(3));
  o.modified = row.integer(4);
  o.etag = row.text(5);
  o.owner = row.text(6);
  o.content = row.integer(7);
  o.parts = static_cast<std::uint32_t>(row.integer(8));
  o.headers = headers_of_text(row.text(9));
  o.acl = s3::acl_of_text(row.text(10));
  o.tags = row.text(11);
  o.expires = row.integer(12);
  o.lock = lock_of_flags(row.integer(2));
  return o;
}

std::optional<Object> find_object(Database& db, std::int64_t bucket, std::string_view key,
                                  std::optional<std::int64_t> version) {
  const bool numbered = version && *version != null_version;
  bool latest =
      !numbered ||
      !db.query("SELECT 1 FROM objects WHERE bucket = ? AND key = ? AND version > ?", bucket, key, *version).next();
  for (auto row =
           db.query("SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,"
                    " expires FROM objects WHERE bucket = ? AND key = ? AND version <= ? ORDER BY version DESC",
                    bucket, key, numbered ? *version : INT64_MAX);
       row.next(); latest = false) {
    if (numbered && row.integer(1) != *version) break;
    if (version == null_version && (row.integer(2) & flag_null) == 0) continue;
    Object found = read_object(row);
    found.latest = latest;
    return found;
  }
  return std::nullopt;
}

// --- Changes

namespace {

std::optional<Error> check(const WriteConditions& conditions, const std::optional<Object>& current) {
  const bool exists = current && !current->delete_marker;
  if (conditions.match && !exists) return Error{"NoSuchKey", {}};
  if (conditions.match && !names_etag(*conditions.match, current->etag)) return Error{"PreconditionFailed", {}};
  if (conditions.none_match && exists && names_etag(*conditions.none_match, current->etag))
    return Error{"PreconditionFailed", {}};
  return std::nullopt;
}

// Swift's expiry would hide a locked version, and a lock on a manifest would not protect the segments.
std::optional<Error> check_lockable(const Object& object, Moment now) {
  if (!object.lock.protects(now)) return std::nullopt;
  if (object.expires != 0) return Error{"InvalidRequest", "A locked object cannot have an expiry time"};
  if (is_static_manifest(object) || object.headers.has(dynamic_mark))
    return Error{"InvalidRequest", "A Swift large object cannot be locked"};
  return std::nullopt;
}

// Every request and background pass removes versions here, so none can get around a lock.
[[nodiscard]] std::optional<Error> remove_version(Database& db, std::int64_t bucket, const Object& object,
                                                  s3::Bypass bypass, Moment now, FreedList& freed) {
  if (auto error = s3::check_removal(object.lock, bypass, now)) return error;
  db.run("DELETE FROM objects WHERE bucket = ? AND key = ? AND version = ?", bucket, object.key, object.version);
  if (object.delete_marker) return std::nullopt;
  release_content(db, object.content, freed);
  db.run("UPDATE buckets SET objects = objects - 1, bytes = bytes - ? WHERE id = ?", object.size, bucket);
  return std::nullopt;
}

bool insert_version(Database& db, std::int64_t bucket, const Object& o) {
  db.run("INSERT INTO objects VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", bucket, o.key, o.version, flags_of(o),
         o.size, o.modified, o.etag, o.owner, o.content, o.parts, to_text(o.headers), s3::to_text(o.acl), o.tags,
         o.expires);
  return db.run("UPDATE buckets SET objects = objects + ?, bytes = bytes + ? WHERE id = ?", o.delete_marker ? 0 : 1,
                o.size, bucket) > 0;
}

// These may have changed while the request's body arrived.
struct VersionRules {
  Versioning versioning = Versioning::off;
  std::optional<s3::LockConfiguration> lock;
};
VersionRules current_rules(Database& db, const Bucket& bucket) {
  VersionRules rules;
  if (auto row = db.query("SELECT versioning FROM buckets WHERE id = ?", bucket.id); row.next())
    rules.versioning = static_cast<Versioning>(row.integer(0));
  if (rules.versioning == Versioning::off) return rules;
  if (auto row = db.query("SELECT value FROM settings WHERE bucket = ? AND name = 'object-lock'", bucket.id);
      row.next())
    rules.lock = s3::parse_lock_configuration(row.text(0)).value_or(s3::LockConfiguration());
  return rules;
}

// A version that is newer than what there is, also if the clock of a former holder was ahead of this one.
std::int64_t next_version(const std::optional<Object>& newest, Moment now) {
  return std::max<std::int64_t>(now * 1000, newest ? newest->version + 1 : 0);
}

}  // namespace

bool exceeds_quota(Database& db, const Bucket& bucket) {
  if (bucket.max_bytes > 0 || bucket.max_objects > 0) {
    auto row = db.query(
        "SELECT 1 FROM buckets WHERE id = ? AND ((max_bytes > 0 AND bytes + ? > max_bytes) OR"
        " (max_objects > 0 AND objects > max_objects))",
        bucket.id, upload_bytes(db, bucket.id));
    if (row.next()) return true;
  }
  return bucket.account_space && stored_bytes(db, bucket.owner) > *bucket.account_space;
}

Result<Object> put_object(Database& db, const Bucket& bucket, Object object, const Body* body,
                          const WriteConditions& conditions, Moment now, FreedList& freed) {
  const auto newest = find_object(db, bucket.id, object.key);
  if (auto error = check(conditions, newest)) return std::unexpected(std::move(*error));
  object.version = next_version(newest, now);
  object.modified = now;
  const VersionRules rules = current_rules(db, bucket);
  object.null_version = rules.versioning != Versioning::on;
  object.latest = true;
  if (rules.lock && !object.lock.retention) object.lock.retention = rules.lock->retention_from(now);
  if (auto error = check_lockable(object, now)) return std::unexpected(std::move(*error));
  if (body) {
    object.content = add_content(db, *body);
  } else if (db.run("UPDATE contents SET users = users + 1 WHERE id = ?", object.content) == 0) {
    db.give_up(Status::not_found);  // the source of a copy was deleted since it was looked up
    return std::unexpected(Error{source_changed, "The source object changed while it was copied; retry the request"});
  }
  if (object.null_version && newest) {
    const auto former = newest->null_version ? newest : find_object(db, bucket.id, object.key, null_version);
    if (auto error = former ? remove_version(db, bucket.id, *former, s3::Bypass::no, now, freed) : std::nullopt) {
      db.give_up(Status::invalid);
      return std::unexpected(std::move(*error));
    }
  }
  if (!insert_version(db, bucket.id, object)) {
    db.give_up(Status::not_found);
    return std::unexpected(Error{"NoSuchBucket", {}});
  }
  if (exceeds_quota(db, bucket)) {
    db.give_up(Status::invalid);
    return std::unexpected(Error{"QuotaExceeded", {}});
  }
  return object;
}

Result<Deleted> delete_object(Database& db, const Bucket& bucket, std::string_view key,
                              std::optional<std::int64_t> version, const s3::DeleteConditions& conditions,
                              std::string_view owner, Moment now, FreedList& freed, s3::Bypass bypass) {
  const auto newest = find_object(db, bucket.id, key);
  const auto target = version ? find_object(db, bucket.id, key, version) : newest;
  const bool is_object = target && !target->delete_marker;
  // What is not there meets every condition, and stays as it is.
  if (!target && (conditions.etag || conditions.modified || conditions.size)) return Deleted();
  if (target && ((conditions.etag && !names_etag(*conditions.etag, target->etag)) ||
                 (conditions.modified && *conditions.modified / 1000 != target->modified / 1000) ||
                 (conditions.size && *conditions.size != target->size)))
    return std::unexpected(Error{"PreconditionFailed", {}});
  Deleted result;
  result.found = is_object;
  const Versioning versioning = current_rules(db, bucket).versioning;
  const auto removed = version || versioning == Versioning::off ? target
                       : versioning == Versioning::suspended    ? find_object(db, bucket.id, key, null_version)
                                                                : std::nullopt;
  if (auto error = removed ? remove_version(db, bucket.id, *removed, bypass, now, freed) : std::nullopt)
    return std::unexpected(std::move(*error));
  if (version) {
    result.version = version_text(*version);
    result.delete_marker = target && target->delete_marker;
  }
  if (version || versioning == Versioning::off) return result;
  Object marker;
  marker.key = key;
  marker.version = next_version(newest, now);
  marker.modified = now;
  marker.delete_marker = true;
  marker.null_version = versioning == Versioning::suspended;
  marker.owner = owner;
  if (!insert_version(db, bucket.id, marker)) {
    db.give_up(Status::not_found);
    return std::unexpected(Error{"NoSuchBucket", {}});
  }
  result.delete_marker = true;
  result.version = marker.version_text();
  return result;
}

void add_delete_marker(Database& db, std::int64_t bucket, const Object& newest, std::string_view owner, Moment now) {
  Object marker;
  marker.key = newest.key;
  marker.version = next_version(newest, now);
  marker.modified = now;
  marker.delete_marker = true;
  marker.owner = owner;
  insert_version(db, bucket, marker);
}

std::optional<Error> set_lock(Database& db, std::int64_t bucket, Object object, const s3::ObjectLock& lock,
                              s3::Bypass bypass, Moment now) {
  if (auto error = s3::check_change(object.lock.retention, lock.retention, bypass, now)) return error;
  object.lock = lock;
  if (lock.protects(now)) object.expires = 0;
  if (auto error = check_lockable(object, now)) return error;
  db.run("UPDATE objects SET flags = ?, expires = ? WHERE bucket = ? AND key = ? AND version = ?", flags_of(object),
         object.expires, bucket, object.key, object.version);
  return std::nullopt;
}

void update_object(Database& db, std::int64_t bucket, const Object& o) {
  db.run(
      "UPDATE objects SET modified = ?, headers = ?, acl = ?, tags = ?, expires = ?"
      " WHERE bucket = ? AND key = ? AND version = ?",
      o.modified, to_text(o.headers), s3::to_text(o.acl), o.tags, o.expires, bucket, o.key, o.version);
}

std::vector<std::pair<std::int64_t, Object>> expired_objects(Database& db, Moment now, std::size_t most) {
  std::vector<std::pair<std::int64_t, Object>> list;
  for (auto row =
           db.query("SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,"
                    " expires, bucket FROM objects WHERE expires > 0 AND expires <= ? LIMIT ?",
                    now, most);
       row.next();)
    list.emplace_back(row.integer(13), read_object(row));
  return list;
}

}  // namespace sd::http::store
