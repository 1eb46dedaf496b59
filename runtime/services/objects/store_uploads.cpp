#include "runtime/services/objects/store_rows.hpp"

#include <algorithm>

namespace sd::http::store {

namespace {

Upload read_upload(const catalog::Query& row) {
  Upload u;
  u.id = row.integer(0);
  u.key = row.text(1);
  u.owner = row.text(2);
  u.initiator = row.text(3);
  u.started = row.integer(4);
  u.headers = headers_of_text(row.text(5));
  u.acl = s3::acl_of_text(row.text(6));
  u.tags = row.text(7);
  return u;
}

}  // namespace

std::int64_t start_upload(Database& db, const Bucket& bucket, const Upload& u) {
  const std::int64_t id = add_content(db, {});
  db.run("INSERT INTO uploads VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", id, bucket.id, u.key, u.owner, u.initiator,
         u.started, to_text(u.headers), s3::to_text(u.acl), u.tags);
  return id;
}

std::optional<Upload> find_upload(Database& db, std::int64_t bucket, std::string_view key, std::int64_t id) {
  auto row = db.query(
      "SELECT id, key, owner, initiator, started, headers, acl, tags FROM uploads"
      " WHERE id = ? AND bucket = ? AND key = ?",
      id, bucket, key);
  return row.next() ? std::optional(read_upload(row)) : std::nullopt;
}

std::vector<Part> parts_of(Database& db, std::int64_t content, std::uint32_t after, std::size_t most) {
  std::vector<Part> parts;
  for (auto row = db.query("SELECT number, size, etag, checksum, modified, content FROM parts"
                           " WHERE upload = ? AND number > ? ORDER BY number LIMIT ?",
                           content, after, most);
       row.next();)
    parts.push_back({static_cast<std::uint32_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1)),
                     std::string(row.text(2)), std::string(row.text(3)), row.integer(4), row.integer(5)});
  return parts;
}

static void remove_part(Database& db, std::int64_t upload, std::uint32_t number, FreedList& freed) {
  std::int64_t content = 0;
  {
    auto row = db.query("SELECT content FROM parts WHERE upload = ? AND number = ?", upload, number);
    if (!row.next()) return;
    content = row.integer(0);
  }
  db.run("DELETE FROM parts WHERE upload = ? AND number = ?", upload, number);
  release_content(db, content, freed);
}

std::uint64_t upload_bytes(Database& db, std::int64_t bucket) {
  auto row = db.query(
      "SELECT sum(parts.size) FROM uploads CROSS JOIN parts WHERE uploads.bucket = ? AND parts.upload = uploads.id",
      bucket);
  return row.next() ? static_cast<std::uint64_t>(row.integer(0)) : 0;
}

std::optional<Error> put_part(Database& db, const Bucket& bucket, std::int64_t upload, Part part, const Body& body,
                              FreedList& freed) {
  {
    auto row = db.query("SELECT 1 FROM uploads WHERE id = ?", upload);
    if (!row.next()) return Error{"NoSuchUpload", {}};
  }
  remove_part(db, upload, part.number, freed);
  part.content = add_content(db, body);
  db.run("INSERT INTO parts VALUES (?, ?, ?, ?, ?, ?, ?)", upload, part.number, part.content, part.size, part.etag,
         part.checksum, part.modified);
  if (!exceeds_quota(db, bucket)) return std::nullopt;
  db.give_up(Status::invalid);
  return Error{"QuotaExceeded", {}};
}

Result<Object> complete_upload(Database& db, const Bucket& bucket, const Upload& upload,
                               const std::vector<std::uint32_t>& numbers, Object object,
                               const WriteConditions& conditions, Moment now, FreedList& freed) {
  object.content = upload.id;
  object.parts = static_cast<std::uint32_t>(numbers.size());
  db.run("DELETE FROM uploads WHERE id = ?", upload.id);  // first, or the quota would count the parts twice
  auto stored = put_object(db, bucket, std::move(object), nullptr, conditions, now, freed);
  if (!stored) {
    db.give_up(Status::invalid);
    return stored;
  }
  // The upload's own use of its content ends: the object has it now.
  release_content(db, upload.id, freed);
  for (const Part& part : parts_of(db, upload.id))
    if (!std::ranges::binary_search(numbers, part.number)) remove_part(db, upload.id, part.number, freed);
  return stored;
}

void abort_upload(Database& db, std::int64_t upload, FreedList& freed) {
  if (db.run("DELETE FROM uploads WHERE id = ?", upload) > 0) release_content(db, upload, freed);
}

// Uploads stand in the order of their keys, those of one key in that of their beginning. A name is the key, a zero
// byte, and the number in characters that no delimiter has.
std::string upload_marker(std::string_view key, std::optional<std::int64_t> id) {
  std::string name(key);
  name += '\0';
  if (!id) return name + '\x7f';  // behind all of this key
  for (int shift = 60; shift >= 0; shift -= 4) name += static_cast<char>(1 + (*id >> shift & 15));
  return name;
}

namespace {

struct UploadSource {
  Database& db;
  std::int64_t bucket;
  std::optional<catalog::Query> rows;
  Upload upload;
  std::string current;
  bool at_end = false;

  void seek(const std::string& from) {
    rows.reset();
    rows.emplace(
        db.query("SELECT id, key, owner, initiator, started, headers, acl, tags FROM uploads"
                 " WHERE bucket = ? AND key >= ? ORDER BY key, id",
                 bucket, std::string_view(from).substr(0, from.find('\0'))));
    do next();
    while (!at_end && current < from);
  }
  void next() {
    at_end = !rows->next();
    if (at_end) return;
    upload = read_upload(*rows);
    current = upload_marker(upload.key, upload.id);
  }
  std::optional<std::string_view> name() const {
    return at_end ? std::nullopt : std::optional<std::string_view>(current);
  }
};

}  // namespace

UploadListing list_uploads(Database& db, std::int64_t bucket, const ListQuery& query) {
  UploadListing listing;
  UploadSource source{db, bucket, {}, {}, {}};
  listing.next = walk(
      query, source, [&] { listing.entries.push_back({{}, source.upload}); },
      [&](const std::string& prefix) { listing.entries.push_back({prefix, {}}); });
  return listing;
}

}  // namespace sd::http::store
