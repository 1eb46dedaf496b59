// The catalog of the object store: what each change does to the tables. Every function is a piece of work, or part of
// one, for Catalog::submit; it runs on the catalog's thread.
//
// Bodies are contents: a row that says how many objects share it, with the bytes of small ones, and rows for the pieces
// of large ones. A multipart object's content has parts, each of which has a content of its own; it is the upload that
// it was. So copying shares, completing an upload moves nothing, and what nobody shares any more is freed.
#pragma once
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "core/services/http/conditions.hpp"
#include "core/services/http/listing.hpp"
#include "core/services/s3/documents.hpp"
#include "runtime/services/catalog/database.hpp"
#include "runtime/services/objects/records.hpp"

namespace sd::http::store {

using catalog::Database;
using s3::Error;
template <typename T>
using Result = std::expected<T, Error>;

void schema(Database& db);

// --- Users. The error is `exists` or `not_found`.
struct Credentials {
  User user;
  std::vector<Key> keys;
};
bool add_user(Database& db, const User& user, const Key& key);
bool remove_user(Database& db, const std::string& id);  // false: none such, or it has buckets
std::optional<User> find_user(Database& db, std::string_view id);
std::optional<User> find_user_by_email(Database& db, std::string_view email);
std::vector<Credentials> list_users(Database& db);
void set_limits(Database& db, const std::string& id, std::uint64_t max_buckets, std::uint64_t max_bytes);
bool add_key(Database& db, const std::string& user, const Key& key);
bool remove_key(Database& db, std::string_view access);
struct Identity {
  User user;
  std::string secret;
};
std::optional<Identity> find_key(Database& db, std::string_view access);
std::vector<std::string> secrets_of(Database& db, std::string_view user);

// --- Buckets
std::int64_t create_bucket(Database& db, const Bucket& bucket);
std::optional<Bucket> find_bucket(Database& db, std::string_view name);
// Buckets of an account by name, behind `after`, at most `most`. An empty owner means all.
std::vector<Bucket> list_buckets(Database& db, std::string_view owner, std::string_view prefix, std::string_view after,
                                 std::size_t most);
void update_bucket(Database& db, const Bucket& bucket);  // what a client may change, save settings
// For objects whose bucket's row was lost. If they have several owners, they go to an account named as the new bucket.
std::vector<Bucket> recreate_lost_buckets(Database& db, const std::string& prefix, Moment now);
// No value removes it.
void set_setting(Database& db, std::int64_t bucket, const std::string& name, const std::optional<std::string>& value);
struct AccountUsage {
  std::uint64_t buckets = 0, objects = 0, bytes = 0;
};
AccountUsage usage_of(Database& db, std::string_view owner);
std::uint64_t stored_bytes(Database& db, std::string_view owner);  // with unfinished uploads
std::uint64_t byte_limit(Database& db, std::string_view account);  // the lowest of its users; 0: none
Headers account_headers(Database& db, std::string_view account);
void set_account_headers(Database& db, std::string_view account, const Headers& headers);
// A text that is made once and then stays: secrets of the cluster's own.
std::string constant(Database& db, const std::string& name, const std::string& value);

// --- Objects. What a change frees is added to `freed`: it may be used again once the change is committed and nobody
// reads it any more.
struct Freed {
  std::int64_t content = 0;
  Piece piece;
};
using FreedList = std::vector<Freed>;

// Unfinished uploads go with it; objects keep it.
std::optional<Error> remove_bucket(Database& db, std::int64_t bucket, FreedList& freed);

// `version`: a number, null_version, or nothing for the newest, also if that is a delete marker.
std::optional<Object> find_object(Database& db, std::int64_t bucket, std::string_view key,
                                  std::optional<std::int64_t> version = {});
// Its stored body between two bytes. Missing rows fail the work as damaged.
std::vector<Extent> extents_of(Database& db, const Object& object, const ByteRange& range);
std::vector<Part> parts_of(Database& db, std::int64_t content, std::uint32_t after = 0, std::size_t most = 10000);

// What has to hold for the current object. Headers if-match and if-none-match; others do not count.
struct WriteConditions {
  std::optional<std::string> match, none_match;
};
// The error code of put_object if the content to share was deleted after its lookup. Clients retry it.
inline constexpr std::string_view source_changed = "SlowDown";
// Stores an object; `object.version` and `modified` are set here. `body` is new, or object.content is one that exists
// and is shared from now on. Without a retention of its own, it gets the bucket's default.
Result<Object> put_object(Database& db, const Bucket& bucket, Object object, const Body* body,
                          const WriteConditions& conditions, Moment now, FreedList& freed);
struct Deleted {
  bool delete_marker = false;  // one was made, or removed
  std::string version;         // of the marker, or of what was removed; empty if the bucket has no versions
  bool found = false;
};
// Fails with AccessDenied, and changes nothing, if it would remove a locked version.
Result<Deleted> delete_object(Database& db, const Bucket& bucket, std::string_view key,
                              std::optional<std::int64_t> version, const s3::DeleteConditions& conditions,
                              std::string_view owner, Moment now, FreedList& freed, s3::Bypass bypass = s3::Bypass::no);
// Hides `newest` and keeps it, also while versioning is suspended.
void add_delete_marker(Database& db, std::int64_t bucket, const Object& newest, std::string_view owner, Moment now);
// `object` must have been read in this transaction, here and in update_object. A lock cancels Object::expires.
std::optional<Error> set_lock(Database& db, std::int64_t bucket, Object object, const s3::ObjectLock& lock,
                              s3::Bypass bypass, Moment now);
// Headers, ACL, tags and the time it expires; of this version.
void update_object(Database& db, std::int64_t bucket, const Object& object);

struct Listing {
  struct Entry {
    std::string prefix;  // a rolled-up beginning, if not empty
    Object object;
  };
  std::vector<Entry> entries;
  std::optional<std::string> next;  // ListQuery::after of the next page
};
Listing list_objects(Database& db, std::int64_t bucket, const ListQuery& query);
// Every version. `after` is made by version_marker.
Listing list_versions(Database& db, std::int64_t bucket, const ListQuery& query);
std::string version_marker(std::string_view key, std::optional<std::int64_t> version);
// The two parts of such a marker.
std::pair<std::string, std::optional<std::int64_t>> split_version_marker(std::string_view marker);
// Objects whose time is over, at most `most`.
std::vector<std::pair<std::int64_t, Object>> expired_objects(Database& db, Moment now, std::size_t most);

// --- Uploads in parts
std::int64_t start_upload(Database& db, const Bucket& bucket, const Upload& upload);
std::optional<Upload> find_upload(Database& db, std::int64_t bucket, std::string_view key, std::int64_t id);
// Of the parts of a bucket's unfinished uploads. Quotas count them.
std::uint64_t upload_bytes(Database& db, std::int64_t bucket);
// Replaces a part of the same number. The error is NoSuchUpload or QuotaExceeded.
std::optional<Error> put_part(Database& db, const Bucket& bucket, std::int64_t upload, Part part, const Body& body,
                              FreedList& freed);
Result<Object> complete_upload(Database& db, const Bucket& bucket, const Upload& upload,
                               const std::vector<std::uint32_t>& numbers, Object object,
                               const WriteConditions& conditions, Moment now, FreedList& freed);
void abort_upload(Database& db, std::int64_t upload, FreedList& freed);
struct UploadListing {
  struct Entry {
    std::string prefix;
    Upload upload;
  };
  std::vector<Entry> entries;
  std::optional<std::string> next;
};
// `after` is made by upload_marker.
UploadListing list_uploads(Database& db, std::int64_t bucket, const ListQuery& query);
std::string upload_marker(std::string_view key, std::optional<std::int64_t> id);

}  // namespace sd::http::store
