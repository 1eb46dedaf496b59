#include "runtime/services/objects/store_rows.hpp"

namespace sd::http::store {

namespace {

// The newest versions, without those that are deleted.
struct CurrentSource {
  Database& db;
  std::int64_t bucket;
  std::optional<catalog::Query> rows;
  std::string key;  // of the row where `rows` stands; also if it is passed over
  bool at_end = false;

  void seek(std::string_view from) {
    rows.reset();
    rows.emplace(
        db.query("SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,"
                 " expires FROM objects WHERE bucket = ? AND key >= ? ORDER BY key, version DESC",
                 bucket, from));
    at_end = !rows->next();
    if (!at_end) key = rows->text(0);
    pass_deleted();
  }
  void next() {
    next_key();
    pass_deleted();
  }
  std::optional<std::string_view> name() const { return at_end ? std::nullopt : std::optional<std::string_view>(key); }

 private:
  void next_key() {
    do at_end = !rows->next();
    while (!at_end && rows->text(0) == key);
    if (!at_end) key = rows->text(0);
  }
  void pass_deleted() {
    while (!at_end && (rows->integer(2) & flag_delete_marker) != 0) next_key();
  }
};

// All versions. A name is the key, a zero byte, and the version, the newest first, in characters that no delimiter has.
struct VersionSource {
  Database& db;
  std::int64_t bucket;
  std::optional<catalog::Query> rows;
  std::string current, last_key;
  bool at_end = false, latest = false, first = true;

  void seek(const std::string& from) {
    rows.reset();
    last_key.clear();
    first = true;
    rows.emplace(
        db.query("SELECT key, version, flags, size, modified, etag, owner, content, parts, headers, acl, tags,"
                 " expires FROM objects WHERE bucket = ? AND key >= ? ORDER BY key, version DESC",
                 bucket, std::string_view(from).substr(0, from.find('\0'))));
    do next();
    while (!at_end && current < from);
  }
  void next() {
    at_end = !rows->next();
    if (at_end) return;
    latest = std::exchange(first, false) || rows->text(0) != last_key;
    last_key = rows->text(0);
    current = version_marker(last_key, rows->integer(1));
  }
  std::optional<std::string_view> name() const {
    return at_end ? std::nullopt : std::optional<std::string_view>(current);
  }
};

}  // namespace

Listing list_objects(Database& db, std::int64_t bucket, const ListQuery& query) {
  Listing listing;
  CurrentSource source{db, bucket, {}, {}};
  listing.next = walk(
      query, source, [&] { listing.entries.push_back({{}, read_object(*source.rows)}); },
      [&](const std::string& prefix) { listing.entries.push_back({prefix, {}}); });
  return listing;
}

std::string version_marker(std::string_view key, std::optional<std::int64_t> version) {
  return upload_marker(key, version ? std::optional(~*version) : std::nullopt);  // the newest first
}

std::pair<std::string, std::optional<std::int64_t>> split_version_marker(std::string_view marker) {
  const auto zero = marker.find('\0');
  if (zero == std::string_view::npos) return {std::string(marker), std::nullopt};
  std::int64_t version = 0;
  for (const char c : marker.substr(zero + 1)) version = version << 4 | ((c - 1) & 15);
  return {std::string(marker.substr(0, zero)), ~version};
}

Listing list_versions(Database& db, std::int64_t bucket, const ListQuery& query) {
  Listing listing;
  VersionSource source{db, bucket, {}, {}, {}};
  listing.next = walk(
      query, source,
      [&] {
        listing.entries.push_back({{}, read_object(*source.rows)});
        listing.entries.back().object.latest = source.latest;
      },
      [&](const std::string& prefix) { listing.entries.push_back({prefix, {}}); });
  return listing;
}

}  // namespace sd::http::store
