// What a form may upload: the policy document that its maker has signed.
// https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-HTTPPOSTConstructPolicy.html
#pragma once
#include <cstdint>
#include <expected>
#include <string_view>

#include "core/services/http/date.hpp"
#include "core/services/http/headers.hpp"
#include "core/services/s3/error.hpp"

namespace sd::s3 {

struct FormLimits {
  std::uint64_t least = 0, most = 5ull << 30;  // bytes of the file
};
// `fields` with names in lowercase, and "bucket" among them. Every field has to be spoken of.
std::expected<FormLimits, Error> check_form(std::string_view policy, const http::Headers& fields, http::Moment now);

}  // namespace sd::s3
