#include "runtime/services/objects/store_rows.hpp"

#include <algorithm>

namespace sd::http::store {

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
  return o;
}

std::optional<Object> find_object(Database& db, std::int64_t bucket, std::string_view key,
                                  std::optional<std::int64_t> version) {
  std::optional<Object> newest;
  for (auto row =
           db.query("SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,"
                    " expires FROM objects WHERE bucket = ? AND key = ? ORDER BY version DESC",
                    bucket, key);
       row.next();) {
    const bool first = !newest;
    if (first) newest = read_object(row);
    const bool wanted =
        !version || (*version == null_version ? (row.integer(2) & flag_null) != 0 : row.integer(1) == *version);
    if (!wanted) continue;
    Object found = first ? std::move(*newest) : read_object(row);
    found.latest = first;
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

// Removes one version, and counts it out.
void remove_version(Database& db, std::int64_t bucket, const Object& object, FreedList& freed) {
  db.run("DELETE FROM objects WHERE bucket = ? AND key = ? AND version = ?", bucket, object.key, object.version);
  if (object.delete_marker) return;
  release_content(db, object.content, freed);
  db.run("UPDATE buckets SET objects = objects - 1, bytes = bytes - ? WHERE id = ?", object.size, bucket);
}

bool insert_version(Database& db, std::int64_t bucket, const Object& o) {
  db.run("INSERT INTO objects VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", bucket, o.key, o.version,
         (o.null_version ? flag_null : 0) | (o.delete_marker ? flag_delete_marker : 0), o.size, o.modified, o.etag,
         o.owner, o.content, o.parts, to_text(o.headers), s3::to_text(o.acl), o.tags, o.expires);
  return db.run("UPDATE buckets SET objects = objects + ?, bytes = bytes + ? WHERE id = ?", o.delete_marker ? 0 : 1,
                o.size, bucket) > 0;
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
  object.null_version = bucket.versioning != Versioning::on;
  object.latest = true;
  if (body) {
    object.content = add_content(db, *body);
  } else if (db.run("UPDATE contents SET users = users + 1 WHERE id = ?", object.content) == 0) {
    db.give_up(Status::not_found);  // the source of a copy was deleted since it was looked up
    return std::unexpected(Error{"NoSuchKey", {}});
  }
  if (object.null_version && newest) {
    const auto former = newest->null_version ? newest : find_object(db, bucket.id, object.key, null_version);
    if (former) remove_version(db, bucket.id, *former, freed);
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
                              std::string_view owner, Moment now, FreedList& freed) {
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
  if (version) {
    result.version = version_text(*version);
    if (target) {
      result.delete_marker = target->delete_marker;
      remove_version(db, bucket.id, *target, freed);
    }
    return result;
  }
  if (bucket.versioning == Versioning::off) {
    if (target) remove_version(db, bucket.id, *target, freed);
    return result;
  }
  Object marker;
  marker.key = key;
  marker.version = next_version(newest, now);
  marker.modified = now;
  marker.delete_marker = true;
  marker.null_version = bucket.versioning == Versioning::suspended;
  marker.owner = owner;
  if (marker.null_version)
    if (const auto former = find_object(db, bucket.id, key, null_version))
      remove_version(db, bucket.id, *former, freed);
  if (!insert_version(db, bucket.id, marker)) {
    db.give_up(Status::not_found);
    return std::unexpected(Error{"NoSuchBucket", {}});
  }
  result.delete_marker = true;
  result.version = marker.version_text();
  return result;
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
