// Signs S3 requests and parses replies, without I/O.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/date.hpp"
#include "runtime/bucket/http_transport.hpp"
#include "runtime/bucket/s3_credentials.hpp"

namespace sd::backup {

// Signature version 4, over all headers. libcurl's own signer cannot presign, and in 7.88 it does not canonicalize the
// query. With `deadline`, the request is presigned, and the server refuses it after that time of its own clock; the
// deadline must be at least a second after `now`.
void sign_s3_request(HttpRequest& request, const S3Credentials& keys, const std::string& region, http::Moment now,
                     std::optional<http::Moment> deadline);

// All fields are short and printable.
struct S3ErrorDocument {
  std::string code;  // empty: the body is not an error document
  std::string message, region, endpoint;
};
S3ErrorDocument parse_s3_error(std::string_view body);

struct S3Object {
  std::string key;
  std::uint64_t size = 0;
  http::Moment modified = 0;
};
struct S3ListPage {
  std::vector<S3Object> objects;  // keys are decoded, and without the prefix
  std::string next_token;         // empty: the last page
};
// A reply to ListObjectsV2. Nothing if it is malformed, contradicts itself or does not say whether it is complete.
std::optional<S3ListPage> parse_s3_list(std::string_view body, std::string_view prefix);

}  // namespace sd::backup
