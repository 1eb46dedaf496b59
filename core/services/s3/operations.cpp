#include "core/services/s3/operations.hpp"

#include <algorithm>

#include "core/services/s3/checksum.hpp"
#include "core/services/s3/xml.hpp"

namespace sd::s3 {

namespace {

namespace route_table {

using enum Target;
using enum Operation;

constexpr std::size_t small = 64u << 10, acl = 256u << 10, rules = 512u << 10, large = max_xml;

constexpr std::string_view list_parameters =
    "list-type prefix delimiter encoding-type max-keys marker continuation-token start-after fetch-owner "
    "allow-unordered";
constexpr std::string_view read_parameters = "versionId partNumber response-*";
constexpr std::string_view copy_headers =
    "copy-source copy-source-if-match copy-source-if-none-match copy-source-if-modified-since "
    "copy-source-if-unmodified-since source-expected-bucket-owner";
constexpr std::string_view part_copy_headers =
    "copy-source copy-source-if-match copy-source-if-none-match copy-source-if-modified-since "
    "copy-source-if-unmodified-since source-expected-bucket-owner copy-source-range";

constexpr Route get(std::string_view name, std::string_view action, std::string_view if_unset,
                    Operation operation = get_setting) {
  return {bucket, "GET", name, operation, {}, {}, 0, action, if_unset};
}
constexpr Route put(std::string_view name, std::string_view action, std::string_view headers = {}) {
  return {bucket, "PUT", name, put_setting, {}, headers, small, action};
}
constexpr Route erase(std::string_view name, std::string_view action) {
  return {bucket, "DELETE", name, delete_setting, {}, {}, 0, action};
}

constexpr Route rows[] = {
    {service, "GET", "", list_buckets, "max-buckets continuation-token prefix bucket-region"},
    {service, "POST", "", other_service, "*", "*", small},

    {bucket, "PUT", "", create_bucket, "", "object-ownership bucket-object-lock-enabled bucket-namespace=global",
     small},
    {bucket, "DELETE", "", delete_bucket},
    {bucket, "HEAD", "", head_bucket, "read-stats"},
    {bucket, "GET", "", list_objects, list_parameters},
    {bucket, "POST", "", post_form, "", "", streamed_body},
    {bucket, "GET", "versions", list_versions, "prefix delimiter encoding-type max-keys key-marker version-id-marker"},
    {bucket, "GET", "uploads", list_uploads, "prefix delimiter encoding-type max-uploads key-marker upload-id-marker"},
    {bucket, "POST", "delete", delete_objects, "", "", large},
    {bucket, "GET", "acl", get_bucket_acl},
    {bucket, "PUT", "acl", put_bucket_acl, "", "", acl},
    {bucket, "GET", "versioning", get_versioning},
    {bucket, "PUT", "versioning", put_versioning, "", "", small},
    {bucket, "GET", "policyStatus", get_policy_status},
    {bucket, "GET", "location", get_location},
    {bucket, "GET", "requestPayment", get_request_payment},

    get("cors", "s3:GetBucketCORS", "NoSuchCORSConfiguration"),
    put("cors", "s3:PutBucketCORS"),
    erase("cors", "s3:PutBucketCORS"),
    get("tagging", "s3:GetBucketTagging", "NoSuchTagSet"),
    put("tagging", "s3:PutBucketTagging"),
    erase("tagging", "s3:PutBucketTagging"),
    get("policy", "s3:GetBucketPolicy", "NoSuchBucketPolicy"),
    put("policy", "s3:PutBucketPolicy", "confirm-remove-self-bucket-access"),
    erase("policy", "s3:DeleteBucketPolicy"),
    get("publicAccessBlock", "s3:GetBucketPublicAccessBlock", "NoSuchPublicAccessBlockConfiguration"),
    put("publicAccessBlock", "s3:PutBucketPublicAccessBlock"),
    erase("publicAccessBlock", "s3:PutBucketPublicAccessBlock"),
    get("ownershipControls", "s3:GetBucketOwnershipControls", "OwnershipControlsNotFoundError"),
    put("ownershipControls", "s3:PutBucketOwnershipControls"),
    erase("ownershipControls", "s3:PutBucketOwnershipControls"),
    get("lifecycle", "s3:GetLifecycleConfiguration", "NoSuchLifecycleConfiguration"),
    {bucket, "PUT", "lifecycle", put_setting, "", "transition-default-minimum-object-size", rules,
     "s3:PutLifecycleConfiguration"},
    erase("lifecycle", "s3:PutLifecycleConfiguration"),
    get("object-lock", "s3:GetBucketObjectLockConfiguration", "ObjectLockConfigurationNotFoundError"),
    put("object-lock", "s3:PutBucketObjectLockConfiguration", "bucket-object-lock-token"),

    // Features that cannot be turned on. Clients may still ask whether they are on, or turn them off.
    get("website", "s3:GetBucketWebsite", "NoSuchWebsiteConfiguration"),
    erase("website", "s3:DeleteBucketWebsite"),
    get("encryption", "s3:GetEncryptionConfiguration", "ServerSideEncryptionConfigurationNotFoundError"),
    erase("encryption", "s3:PutEncryptionConfiguration"),
    get("replication", "s3:GetReplicationConfiguration", "ReplicationConfigurationNotFoundError"),
    erase("replication", "s3:PutReplicationConfiguration"),
    get("logging", "s3:GetBucketLogging", "BucketLoggingStatus", get_empty_setting),
    get("notification", "s3:GetBucketNotification", "NotificationConfiguration", get_empty_setting),
    get("accelerate", "s3:GetAccelerateConfiguration", "AccelerateConfiguration", get_empty_setting),

    {object, "GET", "", get_object, read_parameters},
    {object, "HEAD", "", get_object, read_parameters},
    {object, "PUT", "", put_object, "", "", streamed_body},
    {object, "PUT", "", copy_object, "", copy_headers},
    {object, "DELETE", "", delete_object, "versionId", "if-match-last-modified-time if-match-size"},
    {object, "GET", "attributes", get_attributes, "versionId", "object-attributes max-parts part-number-marker"},
    {object, "GET", "acl", get_object_acl, "versionId"},
    {object, "PUT", "acl", put_object_acl, "versionId", "", acl},
    {object, "GET", "tagging", get_tagging, "versionId"},
    {object, "PUT", "tagging", put_tagging, "versionId", "", small},
    {object, "DELETE", "tagging", put_tagging, "versionId"},
    {object, "GET", "retention", get_lock, "versionId", "", 0, "s3:GetObjectRetention"},
    {object, "PUT", "retention", put_lock, "versionId", "", small, "s3:PutObjectRetention"},
    {object, "GET", "legal-hold", get_lock, "versionId", "", 0, "s3:GetObjectLegalHold"},
    {object, "PUT", "legal-hold", put_lock, "versionId", "", small, "s3:PutObjectLegalHold"},
    {object, "GET", "torrent", get_torrent},
    {object, "POST", "uploads", start_upload},
    {object, "PUT", "uploadId", put_part, "partNumber", "", streamed_body},
    {object, "PUT", "uploadId", copy_part, "partNumber", part_copy_headers},
    {object, "GET", "uploadId", list_parts, "max-parts part-number-marker encoding-type"},
    {object, "POST", "uploadId", complete_upload, "", "mp-object-size", large},
    {object, "DELETE", "uploadId", abort_upload},
};

// For every operation: signatures, and what SDKs add for logs ("x-id"). Parameters "x-amz-*" are checked as headers.
constexpr std::string_view common_parameters =
    "x-* X-Amz-* AWSAccessKeyId Signature Expires content-type content-md5 Content-Type Content-MD5";

constexpr std::string_view common_headers =
    // Signature and framing.
    "date content-sha256 decoded-content-length trailer expected-bucket-owner "
    // Checksums.
    "checksum-crc32 checksum-crc32c checksum-crc64nvme checksum-sha1 checksum-sha256 checksum-algorithm checksum-type "
    "checksum-mode sdk-* "
    // Attributes of a new object. Clients repeat them on other requests, where S3 ignores them too.
    "meta-* acl grant-read grant-write grant-read-acp grant-write-acp grant-full-control tagging storage-class "
    "website-redirect-location metadata-directive tagging-directive "
    "object-lock-mode object-lock-retain-until-date object-lock-legal-hold bypass-governance-retention "
    // Attributes that s3cmd copies from a reply into its next request.
    "tagging-count mp-parts-count "
    // Without effect on a server that has no billing, sessions or archives.
    "request-payer security-token user-agent api-version te cf-id optional-object-attributes";

constexpr std::string_view form_fields =
    "algorithm credential date signature security-token meta-* storage-class website-redirect-location checksum-crc32 "
    "checksum-crc32c checksum-crc64nvme checksum-sha1 checksum-sha256 checksum-algorithm object-lock-mode "
    "object-lock-retain-until-date object-lock-legal-hold";

// These belong to the signature of a presigned URL, and are no headers.
constexpr std::string_view signature_parameters =
    "algorithm credential date expires signedheaders signature content-sha256";

}  // namespace route_table

constexpr std::string_view amz_prefix = "x-amz-";

bool list_allows(std::string_view list, std::string_view name, std::string_view value = {}) {
  while (!list.empty()) {
    const std::string_view entry = list.substr(0, list.find(' '));
    list.remove_prefix(std::min(entry.size() + 1, list.size()));
    if (entry.ends_with('*') ? name.starts_with(entry.substr(0, entry.size() - 1)) : entry == name) return true;
    if (entry.starts_with(name) && entry.substr(name.size()).starts_with('=') &&
        http::equal_ignoring_case(entry.substr(name.size() + 1), value))
      return true;
  }
  return false;
}

Error not_implemented(std::string_view kind, std::string_view name) {
  return {"NotImplemented",
          "The " + std::string(kind) + " '" + http::percent_encode(name) + "' is not supported for this request"};
}

bool is_subresource(std::string_view name) {
  return !name.empty() &&
         std::ranges::find(route_table::rows, name, &Route::subresource) != std::end(route_table::rows);
}

std::optional<Error> check_parameters(const Route& route, const http::Query& query) {
  const bool reads = route.method == "GET" || route.method == "HEAD";
  for (const auto& [name, value] : query.parts) {
    if ((!name.empty() && name == route.subresource) || list_allows(route.parameters, name) ||
        list_allows(route_table::common_parameters, name))
      continue;
    if (reads && !is_subresource(name) && (!value.empty() || http::parse_number(name))) continue;
    return not_implemented("query parameter", name);
  }
  return std::nullopt;
}

std::optional<Error> check_amz_names(const http::Headers& headers, std::string_view own, std::string_view common) {
  for (const auto& [name, value] : headers) {
    if (!name.starts_with(amz_prefix)) continue;
    const std::string_view rest = std::string_view(name).substr(amz_prefix.size());
    if (!list_allows(own, rest, value) && !list_allows(common, rest, value)) return not_implemented("header", name);
    if (rest.ends_with("checksum-algorithm") && !rest.starts_with("meta-") && !algorithm_of_name(value))
      return not_implemented("checksum", value);
    if (rest == "trailer" && !algorithm_of_header(http::to_lower(value))) return not_implemented("trailer", value);
  }
  return std::nullopt;
}

}  // namespace

std::expected<const Route*, Error> find_route(Target target, std::string_view method, const http::Query& query,
                                              const http::Headers& headers) {
  const auto named = std::ranges::find_if(query.parts, [](const auto& part) { return is_subresource(part.first); });
  const std::string_view subresource = named == query.parts.end() ? std::string_view() : named->first;
  const bool copies = target == Target::object && method == "PUT" && headers.has("x-amz-copy-source");
  const auto* route = std::ranges::find_if(route_table::rows, [&](const Route& row) {
    return row.target == target && row.method == method && row.subresource == subresource &&
           row.headers.starts_with("copy-source") == copies;
  });
  if (route == std::end(route_table::rows)) {
    if (auto error = check_parameters({target, method, {}, {}}, query)) return std::unexpected(*error);
    return failure("MethodNotAllowed");
  }
  if (auto error = check_parameters(*route, query)) return std::unexpected(*error);
  if (auto error = check_amz_names(headers, route->headers, route_table::common_headers))
    return std::unexpected(*error);
  // RFC 9110, 14.5: a partial PUT must not be taken for the whole object.
  if (method == "PUT" && headers.has("content-range"))
    return std::unexpected(not_implemented("header", "content-range"));
  return route;
}

std::optional<Error> check_form_fields(const http::Headers& fields) {
  return check_amz_names(fields, route_table::form_fields, {});
}

std::optional<Error> add_query_headers(const http::Query& query, http::Headers& headers) {
  for (const auto& [parameter, value] : query.parts) {
    const std::string name = http::to_lower(parameter);
    if (!name.starts_with(amz_prefix) || headers.has(name) ||
        list_allows(route_table::signature_parameters, name.substr(amz_prefix.size())))
      continue;
    // The JavaScript SDK presigns uploads with the checksum of an empty body, since it has not seen the real one.
    if (name == "x-amz-checksum-crc32" && value == "AAAAAA==") continue;
    if (!http::is_header_name(name) || !http::is_header_value(value))
      return Error{"InvalidArgument", "An x-amz- query parameter contains characters that are not allowed in a header"};
    headers.add(name, value);
  }
  return std::nullopt;
}

}  // namespace sd::s3
