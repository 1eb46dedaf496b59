#include "runtime/services/objects/store_rows.hpp"

namespace sd::http::store {

namespace {

Bucket read_bucket(const catalog::Query& row) {
  Bucket b;
  b.id = row.integer(0);
  b.name = row.text(1);
  b.owner = row.text(2);
  b.created = row.integer(3);
  b.versioning = static_cast<Versioning>(row.integer(4));
  b.objects = static_cast<std::uint64_t>(row.integer(5));
  b.bytes = static_cast<std::uint64_t>(row.integer(6));
  b.max_objects = static_cast<std::uint64_t>(row.integer(7));
  b.max_bytes = static_cast<std::uint64_t>(row.integer(8));
  b.acl = s3::acl_of_text(row.text(9));
  b.headers = headers_of_text(row.text(10));
  return b;
}

}  // namespace

std::int64_t create_bucket(Database& db, const Bucket& b) {
  db.run(
      "INSERT INTO buckets (name, owner, created, versioning, objects, bytes, max_objects, max_bytes, acl, headers)"
      " VALUES (?, ?, ?, ?, 0, 0, ?, ?, ?, ?)",
      b.name, b.owner, b.created, static_cast<int>(b.versioning), b.max_objects, b.max_bytes, s3::to_text(b.acl),
      to_text(b.headers));
  const std::int64_t id = db.last_row_id();
  for (const auto& [name, value] : b.settings) set_setting(db, id, name, value);
  return id;
}

std::optional<Bucket> find_bucket(Database& db, std::string_view name) {
  std::optional<Bucket> bucket;
  {
    auto row = db.query(
        "SELECT id, name, owner, created, versioning, objects, bytes, max_objects, max_bytes, acl, headers FROM buckets"
        " WHERE name = ?",
        name);
    if (row.next()) bucket = read_bucket(row);
  }
  if (bucket)
    for (auto row = db.query("SELECT name, value FROM settings WHERE bucket = ?", bucket->id); row.next();)
      bucket->settings.emplace(row.text(0), row.text(1));
  return bucket;
}

std::vector<Bucket> list_buckets(Database& db, std::string_view owner, std::string_view prefix, std::string_view after,
                                 std::size_t most) {
  std::vector<Bucket> list;
  auto row = owner.empty()
                 ? db.query(
                       "SELECT id, name, owner, created, versioning, objects, bytes, max_objects, max_bytes, acl,"
                       " headers FROM buckets WHERE name > ? ORDER BY name",
                       after)
                 : db.query(
                       "SELECT id, name, owner, created, versioning, objects, bytes, max_objects, max_bytes, acl,"
                       " headers FROM buckets WHERE owner = ? AND name > ? ORDER BY name",
                       owner, after);
  while (list.size() < most && row.next())
    if (row.text(1).starts_with(prefix)) list.push_back(read_bucket(row));
  for (Bucket& bucket : list)
    if (auto disk = db.query("SELECT value FROM settings WHERE bucket = ? AND name = 'disk'", bucket.id); disk.next())
      bucket.settings.emplace("disk", disk.text(0));
  return list;
}

std::optional<Error> remove_bucket(Database& db, std::int64_t bucket, FreedList& freed) {
  {
    auto row = db.query("SELECT 1 FROM objects WHERE bucket = ? LIMIT 1", bucket);
    if (row.next()) return Error{"BucketNotEmpty", {}};
  }
  std::vector<std::int64_t> uploads;
  for (auto row = db.query("SELECT id FROM uploads WHERE bucket = ?", bucket); row.next();)
    uploads.push_back(row.integer(0));
  for (const std::int64_t upload : uploads) abort_upload(db, upload, freed);
  db.run("DELETE FROM settings WHERE bucket = ?", bucket);
  if (db.run("DELETE FROM buckets WHERE id = ?", bucket) == 0) return Error{"NoSuchBucket", {}};
  return std::nullopt;
}

std::vector<Bucket> recreate_lost_buckets(Database& db, const std::string& prefix, Moment now) {
  std::vector<Bucket> lost;
  for (auto row = db.query("SELECT bucket, min(owner), max(owner), min(flags & ?) FROM objects"
                           " WHERE bucket NOT IN (SELECT id FROM buckets) GROUP BY 1",
                           flag_null);
       row.next();) {
    Bucket& bucket = lost.emplace_back();
    bucket.id = row.integer(0);
    bucket.name = prefix + std::to_string(bucket.id);
    bucket.owner = row.text(1) == row.text(2) ? std::string(row.text(1)) : bucket.name;
    bucket.versioning = row.integer(3) == 0 ? Versioning::on : Versioning::off;
  }
  for (const Bucket& b : lost) {
    db.run("INSERT INTO buckets VALUES (?, ?, ?, ?, ?, 0, 0, 0, 0, ?, '')", b.id, b.name, b.owner, now,
           static_cast<int>(b.versioning), s3::to_text(*s3::canned_acl("private", b.owner, b.owner)));
    set_setting(db, b.id, "policy", std::nullopt);  // it names the old bucket
    // Otherwise only its writer could read an object.
    if (b.owner == b.name)
      db.run("UPDATE objects SET owner = ?1, acl = (SELECT acl FROM buckets WHERE id = ?2) WHERE bucket = ?2", b.owner,
             b.id);
  }
  return lost;
}

void update_bucket(Database& db, const Bucket& b) {
  db.run("UPDATE buckets SET versioning = ?, max_objects = ?, max_bytes = ?, acl = ?, headers = ? WHERE id = ?",
         static_cast<int>(b.versioning), b.max_objects, b.max_bytes, s3::to_text(b.acl), to_text(b.headers), b.id);
}

void set_setting(Database& db, std::int64_t bucket, const std::string& name, const std::optional<std::string>& value) {
  if (value)
    db.run("INSERT OR REPLACE INTO settings VALUES (?, ?, ?)", bucket, name, *value);
  else
    db.run("DELETE FROM settings WHERE bucket = ? AND name = ?", bucket, name);
}

AccountUsage usage_of(Database& db, std::string_view owner) {
  auto row = db.query("SELECT count(*), sum(objects), sum(bytes) FROM buckets WHERE owner = ?", owner);
  AccountUsage usage;
  if (row.next())
    usage = {static_cast<std::uint64_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1)),
             static_cast<std::uint64_t>(row.integer(2))};
  return usage;
}

std::uint64_t stored_bytes(Database& db, std::string_view owner) {
  auto row = db.query(
      "SELECT sum(parts.size) FROM buckets CROSS JOIN uploads CROSS JOIN parts"
      " WHERE buckets.owner = ? AND uploads.bucket = buckets.id AND parts.upload = uploads.id",
      owner);
  return usage_of(db, owner).bytes + (row.next() ? static_cast<std::uint64_t>(row.integer(0)) : 0);
}

}  // namespace sd::http::store
