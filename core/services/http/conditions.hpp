// Which part of a body is asked for, and whether it is wanted at all (RFC 9110, 13 and 14).
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "core/services/http/date.hpp"
#include "core/services/http/headers.hpp"

namespace sd::http {

struct ByteRange {
  std::uint64_t begin = 0, end = 0;  // without `end`
  std::uint64_t size() const { return end - begin; }
  friend bool operator==(const ByteRange&, const ByteRange&) = default;
};

inline constexpr std::size_t max_ranges = 64;

// Of a Range header: the ranges that overlap a body of `size` bytes, in their order. None: it cannot be satisfied.
// Nothing: there is no such header, or it makes no sense, and counts as absent.
std::optional<std::vector<ByteRange>> parse_ranges(std::string_view header, std::uint64_t size);

struct Validators {
  std::string_view etag;  // without quotes
  Moment modified = 0;
};
enum class Verdict : std::uint8_t { go_on, not_modified, failed };
// If-Match, If-Unmodified-Since, If-None-Match, If-Modified-Since, in the order of RFC 9110, 13.2.2. `prefix` stands
// before their names: those of a copy's source have one.
Verdict check_conditions(const Headers& headers, const Validators& current, std::string_view prefix = {});
// Whether a list such as `"a", W/"b"`, or `*`, names this tag. Quotes may be missing.
bool names_etag(std::string_view list, std::string_view etag);

}  // namespace sd::http
