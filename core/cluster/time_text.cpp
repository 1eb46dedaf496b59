#include "core/cluster/time_text.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include "core/base/calendar.hpp"
#include "core/cluster/clock.hpp"

namespace sd::cluster {

namespace {

struct TimeUnit {
  std::uint32_t span_s;
  std::string_view letter, abbreviation, word, adverb;
};
constexpr std::array<TimeUnit, 5> time_units{{{week_s, "w", "wk", "week", "weekly"},
                                              {day_s, "d", "day", "day", "daily"},
                                              {hour_s, "h", "hr", "hour", "hourly"},
                                              {60, "m", "min", "minute", "minutely"},
                                              {1, "s", "sec", "second", "secondly"}}};

std::uint32_t unit_span_s(std::string_view name) {
  const std::string_view singular = name.ends_with('s') ? name.substr(0, name.size() - 1) : name;
  for (const TimeUnit& unit : time_units)
    if (name == unit.letter || singular == unit.abbreviation || singular == unit.word) return unit.span_s;
  return 0;
}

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
    if (unit.span_s == week_s || span_s < unit.span_s) continue;
    text.append(std::to_string(span_s / unit.span_s)).append(unit.letter);
    span_s %= unit.span_s;
  }
  return text.empty() ? "0s" : text;
}

std::string age_text(std::uint64_t span_s) {
  if (span_s >= day_s) return duration_text(span_s - span_s % hour_s);
  return duration_text(span_s >= hour_s ? span_s - span_s % 60 : span_s);
}

std::expected<std::uint32_t, std::string> parse_duration(std::string_view text) {
  if (text == "0") return 0;
  for (const TimeUnit& unit : time_units)
    if (text == unit.adverb) return unit.span_s;
  const auto take = [&](std::string_view characters) {
    const std::string_view run = text.substr(0, text.find_first_not_of(characters));
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(' ', run.size())));
    return run;
  };
  std::uint64_t total = 0;
  take(" ");
  do {
    const std::string_view digits = take("0123456789");
    const std::uint64_t unit = unit_span_s(take("abcdefghijklmnopqrstuvwxyz"));
    if (digits.empty() || unit == 0)
      return std::unexpected("a duration is whole numbers with the units s, m, h, d or w, such as 7d or 1h30m");
    std::uint32_t count = UINT32_MAX;  // unchanged if the number does not fit
    std::from_chars(digits.data(), digits.data() + digits.size(), count);
    total += count * unit;
    if (total > max_duration_s) return std::unexpected("a duration is at most " + duration_text(max_duration_s));
  } while (!text.empty());
  return static_cast<std::uint32_t>(total);
}

}  // namespace sd::cluster
