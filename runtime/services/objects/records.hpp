// What the catalog of the object store holds, as values.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/service_names.hpp"
#include "core/services/http/date.hpp"
#include "core/services/http/headers.hpp"
#include "core/services/s3/acl.hpp"
#include "core/services/s3/lifecycle.hpp"
#include "core/services/s3/object_lock.hpp"
#include "core/services/s3/policy.hpp"

namespace sd::http {

// "ACCOUNT:NAME" shares an account with others, and owns what is in it only if `owner`; every other id is an account of
// its own.
struct User {
  std::string id, name, email;
  std::string account;  // whom buckets belong to
  bool owner = true;
  std::uint64_t max_buckets = 1000, max_bytes = 0;  // 0: no bound
};
// Owns the buckets that unsigned requests create under --http-anonymous. No user ID can contain a slash.
inline constexpr std::string_view anonymous_account = "/anonymous";

struct Key {
  std::string access, secret;
};

enum class Versioning : std::uint8_t { off, on, suspended };

struct Bucket {
  std::int64_t id = 0;  // unique within its catalog
  services::CatalogId catalog = services::first_catalog;
  std::string name, owner;  // an account
  Moment created = 0;
  Versioning versioning = Versioning::off;
  std::uint64_t objects = 0, bytes = 0;          // all versions; as of when it was looked up
  std::uint64_t max_objects = 0, max_bytes = 0;  // 0: no bound
  s3::Acl acl;
  Headers headers;                                 // Swift's metadata of the container
  std::map<std::string, std::string> settings;     // "policy", "cors" and so on: what a client sent
  std::shared_ptr<const s3::Policy> policy;        // the setting "policy", see parse_settings
  std::shared_ptr<const s3::Lifecycle> lifecycle;  // likewise "lifecycle"
  std::optional<s3::LockConfiguration> lock;       // likewise "object-lock"
  std::optional<std::uint64_t> account_space;      // the part of the owner's quota that this catalog may use
  const std::string* setting(const std::string& which) const {
    const auto at = settings.find(which);
    return at == settings.end() ? nullptr : &at->second;
  }
  // Names the data VDI; empty for the default one.
  std::string disk() const { return setting("disk") ? *setting("disk") : std::string(); }
};

void parse_settings(Bucket& bucket);

// Bytes on a data disk, from the beginning of a slot on.
struct Piece {
  std::uint64_t slot = 0, size = 0;
  std::string checksums{};  // a CRC-32C for each checksum_block; none before format level 4
};
inline constexpr std::size_t checksum_block = 256u << 10;
// The body of an object or of a part: small ones in the catalog, others in pieces.
struct Body {
  std::string text;
  std::vector<Piece> pieces;
  std::vector<struct PartBody> parts;  // of the copy of a multipart object
  std::uint64_t size = 0;
};

struct Object {
  std::string key;
  std::int64_t version = 0;   // the newest has the highest
  bool null_version = false;  // stored while the bucket had no versioning
  bool delete_marker = false;
  bool latest = false;
  std::uint64_t size = 0;
  Moment modified = 0;
  std::string etag;          // without quotes
  std::string owner;         // an account
  std::int64_t content = 0;  // names its body
  std::uint32_t parts = 0;   // of a multipart object
  Headers headers;           // as they are sent with it: content-type, x-amz-meta-* and so on
  s3::Acl acl;
  std::string tags;     // as s3::to_text has them
  Moment expires = 0;   // 0: never
  s3::ObjectLock lock;  // not sent to other catalogs

  std::string version_text() const;
  std::uint64_t stored_size() const;  // differs from `size` for a static manifest
};
std::string version_text(std::int64_t version);
// "null" is a version that no number names: -1.
std::optional<std::int64_t> parse_version(std::string_view text);
inline constexpr std::int64_t null_version = -1;

// Headers of the manifest object. The static one's body is the manifest, of the size that the last one says; its
// Object::size is that of all it stands for.
inline constexpr std::string_view static_mark = "x-static-large-object", dynamic_mark = "x-object-manifest",
                                  static_etag = "x-sheep-slo-etag", manifest_size = "x-sheep-slo-size";

inline bool is_static_manifest(const Object& object) { return object.headers.has(static_mark); }

struct StoredPiece {
  Piece piece;
  std::int64_t content = 0;
  std::uint64_t content_size = 0;
  std::string md5{};  // of the whole content, if the piece has no checksums
};
struct RemoteBody {
  services::CatalogId catalog = 0;
  Object object;
};

// A stretch of an object's body: `text`, or from `at` on in `stored` or `remote`.
struct Extent {
  std::uint64_t size = 0, at = 0;
  std::string text{};
  std::shared_ptr<const StoredPiece> stored{};
  std::shared_ptr<const RemoteBody> remote{};
};

struct Part {
  std::uint32_t number = 0;
  std::uint64_t size = 0;
  std::string etag{}, checksum{};
  Moment modified = 0;
  std::int64_t content = 0;
};

struct PartBody {
  Part part;
  Body body;
};

struct Upload {
  std::int64_t id = 0;
  std::string key, owner, initiator;
  Moment started = 0;
  Headers headers;
  s3::Acl acl;
  std::string tags;
};

}  // namespace sd::http
