// Times and durations as people read them. Times are seconds since 1970, and are shown in UTC.
#pragma once
#include <cstdint>
#include <string>

namespace sd::cluster {

std::string time_text(std::uint64_t wall_s);      // 2030-01-31T12:00:00Z; "-" for 0
std::string tag_time_text(std::uint64_t wall_s);  // 20300131-120000
std::uint64_t month_of(std::uint64_t wall_s);     // counted from the year 0
std::string duration_text(std::uint64_t span_s);  // 1d2h30m; exact
std::string age_text(std::uint64_t span_s);       // 1d2h; the two largest units

}  // namespace sd::cluster
