// Which pages of other origins may use a bucket from a browser.
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/ManageCorsUsing.html
#pragma once
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/headers.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

struct CorsRule {
  std::string id;
  std::vector<std::string> origins, methods, headers, exposed;
  std::optional<std::uint64_t> max_age;  // seconds
};

std::expected<std::vector<CorsRule>, Error> parse_cors(std::string_view xml);
std::string render_cors(const std::vector<CorsRule>& rules);

// The headers that allow a page of `origin` to make a request, or a preflight to announce it; nothing if no rule does.
// `headers`: those that a preflight asks for, separated by commas.
std::optional<http::Headers> allow_origin(const std::vector<CorsRule>& rules, std::string_view origin,
                                          std::string_view method, std::string_view headers);

}  // namespace sd::s3
