#include "core/cluster/time_text.hpp"

#include <algorithm>
#include <array>

#include "core/base/calendar.hpp"
#include "core/cluster/clock.hpp"

namespace sd::cluster {

namespace {

struct TimeUnit {
  std::uint32_t span_s;
  std::string_view letter;
};
constexpr std::array<TimeUnit, 4> time_units{{{day_s, "d"}, {hour_s, "h"}, {60, "m"}, {1, "s"}}};

CalendarTime date_of(std::uint64_t wall_s) {
  return calendar_time(static_cast<std::int64_t>(std::min(wall_s, max_wall_s)) * 1000);
}

std::string two_digits(std::int64_t number) { return std::to_string(100 + number).substr(1); }

}  // namespace

std::string time_text(std::uint64_t wall_s) {
  if (wall_s == 0) return "-";
  const CalendarTime date = date_of(wall_s);
  return std::to_string(date.year) + "-" + two_digits(date.month) + "-" + two_digits(date.day) + "T" +
         two_digits(date.hour) + ":" + two_digits(date.minute) + ":" + two_digits(date.second) + "Z";
}

std::string tag_time_text(std::uint64_t wall_s) {
  std::string text = time_text(wall_s);
  std::erase_if(text, [](char c) { return c == '-' || c == ':' || c == 'Z'; });
  std::ranges::replace(text, 'T', '-');
  return text;
}

std::uint64_t month_of(std::uint64_t wall_s) {
  const CalendarTime date = date_of(wall_s);
  return static_cast<std::uint64_t>(date.year * 12 + date.month - 1);
}

std::string duration_text(std::uint64_t span_s) {
  std::string text;
  for (const TimeUnit& unit : time_units) {
    if (span_s < unit.span_s) continue;
    text.append(std::to_string(span_s / unit.span_s)).append(unit.letter);
    span_s %= unit.span_s;
  }
  return text.empty() ? "0s" : text;
}

std::string age_text(std::uint64_t span_s) {
  if (span_s >= day_s) return duration_text(span_s - span_s % hour_s);
  return duration_text(span_s >= hour_s ? span_s - span_s % 60 : span_s);
}

}  // namespace sd::cluster
