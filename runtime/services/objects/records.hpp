// What the catalog of the object store holds, as values.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/services/http/date.hpp"
#include "core/services/http/headers.hpp"
#include "core/services/s3/acl.hpp"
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
struct Key {
  std::string access, secret;
};

enum class Versioning : std::uint8_t { off, on, suspended };

struct Bucket {
  std::int64_t id = 0;
  std::string name, owner;  // an account
  Moment created = 0;
  Versioning versioning = Versioning::off;
  std::uint64_t objects = 0, bytes = 0;          // all versions; as of when it was looked up
  std::uint64_t max_objects = 0, max_bytes = 0;  // 0: no bound
  s3::Acl acl;
  Headers headers;                              // Swift's metadata of the container
  std::map<std::string, std::string> settings;  // "policy", "cors" and so on: what a client sent
  std::shared_ptr<const s3::Policy> policy;     // the setting "policy", parsed by ObjectStore::bucket
  const std::string* setting(const std::string& which) const {
    const auto at = settings.find(which);
    return at == settings.end() ? nullptr : &at->second;
  }
};

// Bytes on a data disk, from the beginning of a slot on.
struct Piece {
  std::uint64_t slot = 0, size = 0;
};
// The body of an object or of a part: small ones in the catalog, others in pieces.
struct Body {
  std::string text;
  std::vector<Piece> pieces;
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
  std::string tags;    // as s3::to_text has them
  Moment expires = 0;  // 0: never

  std::string version_text() const;
};
std::string version_text(std::int64_t version);
// "null" is a version that no number names: -1.
std::optional<std::int64_t> parse_version(std::string_view text);
inline constexpr std::int64_t null_version = -1;

// A stretch of an object's body, and where it is.
struct Extent {
  std::uint64_t size = 0;
  std::uint64_t at = 0;  // on the data disk, if `text` is empty
  std::string text;
};

struct Part {
  std::uint32_t number = 0;
  std::uint64_t size = 0;
  std::string etag{}, checksum{};
  Moment modified = 0;
  std::int64_t content = 0;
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
