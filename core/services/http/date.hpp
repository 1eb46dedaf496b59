// Moments as HTTP, S3 and Swift write them. A moment is in milliseconds since 1970, in UTC.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace sd::http {

using Moment = std::int64_t;

// Of the years 0 to 9999.
std::string http_date(Moment moment);                        // Sun, 06 Nov 1994 08:49:37 GMT (RFC 9110)
std::string iso_date(Moment moment, bool fractions = true);  // 1994-11-06T08:49:37.000Z
std::string basic_date(Moment moment);                       // 19941106T084937Z, as signatures have it

// RFC 9110's three forms, and a numeric zone in place of GMT.
std::optional<Moment> parse_http_date(std::string_view text);
// "1994-11-06", with time and fractions or without, ending in Z, in +HH:MM or in nothing.
std::optional<Moment> parse_iso_date(std::string_view text);
std::optional<Moment> parse_basic_date(std::string_view text);

}  // namespace sd::http
