// The table of S3 operations, with the query parameters and x-amz- headers that each one accepts.
//
// S3 adds operations by adding a query parameter or a header to PUT, POST or DELETE. A server that ignored them would
// run an append or a rename as a plain PUT and destroy the object. So a request that matches no row is refused.
#pragma once
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string_view>

#include "core/services/http/headers.hpp"
#include "core/services/http/text.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

enum class Target : std::uint8_t { service, bucket, object };

enum class Operation : std::uint8_t {
  list_buckets,
  other_service,  // a request for IAM, STS or the like
  create_bucket,
  delete_bucket,
  head_bucket,
  list_objects,
  list_versions,
  list_uploads,
  delete_objects,
  post_form,
  get_setting,
  put_setting,
  delete_setting,
  get_empty_setting,  // of a feature that is always off
  get_bucket_acl,
  put_bucket_acl,
  get_versioning,
  put_versioning,
  get_policy_status,
  get_location,
  get_request_payment,
  get_object,
  put_object,
  copy_object,
  delete_object,
  get_attributes,
  get_object_acl,
  put_object_acl,
  get_tagging,
  put_tagging,  // or its deletion
  get_lock,     // the retention or the legal hold
  put_lock,
  get_torrent,
  start_upload,
  put_part,
  copy_part,
  list_parts,
  complete_upload,
  abort_upload,
};

inline constexpr std::size_t streamed_body = SIZE_MAX;

struct Route {
  Target target;
  std::string_view method;
  std::string_view subresource;  // the query parameter that selects this row; empty: none
  Operation operation;
  // Lists separated by spaces. Headers are named without "x-amz-"; "a-*" is a prefix, "a=b" allows one value only.
  std::string_view parameters = {}, headers = {};
  // Bytes of the XML or JSON document in the body. 0: the operation has none. streamed_body: the body is object data.
  std::size_t max_document = 0;
  // For settings: the policy action, and the error code or root element of the reply if nothing is set.
  std::string_view action = {}, if_unset = {};
};

// Fails with NotImplemented or MethodNotAllowed. GET and HEAD may carry unknown parameters that have a value: browsers
// and caches add those, and a sub-resource has none.
std::expected<const Route*, Error> find_route(Target target, std::string_view method, const http::Query& query,
                                              const http::Headers& headers);

// The same check for the x-amz- fields of a POST form.
std::optional<Error> check_form_fields(const http::Headers& fields);

// SDKs move x-amz- headers into the query of a presigned URL. This adds them to `headers` unless they are there. Fails
// with InvalidArgument if one of them cannot be a header.
std::optional<Error> add_query_headers(const http::Query& query, http::Headers& headers);

}  // namespace sd::s3
