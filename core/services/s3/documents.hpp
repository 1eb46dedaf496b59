// What clients send in bodies of XML, and the small rules about names and tags.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/services/http/date.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

inline constexpr std::size_t max_key = 1024, max_deletes = 1000, max_parts = 10000;
inline constexpr std::uint64_t max_part = 5ull << 30, least_part = 5u << 20;
inline constexpr std::int64_t ms_per_day = 86'400'000;
inline constexpr http::Moment year_10000 = 253'402'300'800'000;  // dates have four digits for the year

// 3 to 63 lowercase letters, digits, dots and hyphens, no address.
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html
bool is_bucket_name(std::string_view name);

// x-amz-copy-source: "/BUCKET/KEY?versionId=VERSION".
struct CopySource {
  std::string bucket, key;
  std::optional<std::string> version;
};
std::optional<CopySource> parse_copy_source(std::string_view header);

using Tags = std::vector<std::pair<std::string, std::string>>;
// At most 10, or 50 of a bucket; keys of 128 and values of 256 characters, no key twice.
std::optional<Error> check_tags(const Tags& tags, std::size_t most = 10);
std::expected<Tags, Error> parse_tagging(std::string_view xml, std::size_t most = 10);
std::string render_tagging(const Tags& tags);
// "a=b&c=d", as x-amz-tagging has it, and as it is stored.
Tags tags_of_text(std::string_view text);
std::string to_text(const Tags& tags);

// What a deletion demands of the object; nothing is demanded of what is not set.
struct DeleteConditions {
  std::optional<std::string> etag;
  std::optional<http::Moment> modified;
  std::optional<std::uint64_t> size;
};
struct DeleteList {
  struct Entry {
    std::string key{}, version{};  // empty: the newest
    DeleteConditions conditions{};
  };
  std::vector<Entry> entries;
  bool quiet = false;
};
std::expected<DeleteList, Error> parse_delete(std::string_view xml);

struct PartClaim {
  std::uint32_t number = 0;
  std::string etag;                                            // without quotes
  std::vector<std::pair<std::string, std::string>> checksums;  // the name of the algorithm, and base64
};
std::expected<std::vector<PartClaim>, Error> parse_complete(std::string_view xml);

// "Enabled" or "Suspended".
std::expected<bool, Error> parse_versioning(std::string_view xml);
struct BucketConfiguration {
  std::string location;  // empty: any
  Tags tags;
};
inline constexpr std::size_t max_bucket_tags = 50;
std::expected<BucketConfiguration, Error> parse_create_bucket(std::string_view xml);

struct PublicAccessBlock {
  bool block_acls = false, ignore_acls = false, block_policy = false, restrict_buckets = false;
};
std::expected<PublicAccessBlock, Error> parse_public_access_block(std::string_view xml);
std::string render(const PublicAccessBlock& block);

// "BucketOwnerEnforced", "BucketOwnerPreferred" or "ObjectWriter".
std::expected<std::string, Error> parse_ownership(std::string_view xml);
bool is_ownership(std::string_view text);

}  // namespace sd::s3
