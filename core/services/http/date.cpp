#include "core/services/http/date.hpp"

#include <algorithm>
#include <array>
#include <cstdio>

#include "core/base/calendar.hpp"
#include "core/services/http/text.hpp"

namespace sd::http {

namespace {

constexpr std::array<std::string_view, 12> months = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
constexpr std::array<std::string_view, 7> weekdays = {"Thu", "Fri", "Sat", "Sun",
                                                      "Mon", "Tue", "Wed"};  // 0: 1970-01-01

template <typename... Arguments>
std::string print(const char* format, Arguments... arguments) {
  std::array<char, 64> buffer;
  const int size = std::snprintf(buffer.data(), buffer.size(), format, arguments...);
  return {buffer.data(), static_cast<std::size_t>(std::clamp(size, 0, 63))};
}

// Takes numbers and marks off the front of a text; once something is missing, it has failed for good.
struct Scanner {
  std::string_view text;
  bool failed = false;

  std::int64_t number(std::size_t least, std::size_t most) {
    std::size_t n = 0;
    std::int64_t value = 0;
    while (n < most && n < text.size() && text[n] >= '0' && text[n] <= '9') value = value * 10 + (text[n++] - '0');
    failed |= n < least;
    text.remove_prefix(n);
    return value;
  }
  bool skip(std::string_view mark) {
    if (!text.starts_with(mark)) return false;
    text.remove_prefix(mark.size());
    return true;
  }
  void expect(std::string_view mark) { failed |= !skip(mark); }
  void spaces() {
    while (skip(" ")) {
    }
  }
  std::int64_t month() {
    const auto at = std::ranges::find(months, text.substr(0, 3));
    failed |= at == months.end();
    text.remove_prefix(std::min<std::size_t>(3, text.size()));
    return at - months.begin() + 1;
  }
  void time(CalendarTime& c) {
    c.hour = number(1, 2);
    expect(":");
    c.minute = number(2, 2);
    expect(":");
    c.second = number(2, 2);
  }
  // "+0100" or "+01:00", in milliseconds.
  std::int64_t zone() {
    const bool west = text.starts_with('-');
    if (!skip("+") && !skip("-")) return 0;
    const std::int64_t hours = number(2, 2);
    skip(":");
    return (west ? -1 : 1) * (hours * 60 + number(2, 2)) * 60'000;
  }
  // Nothing unless the whole text was read, and is a date.
  std::optional<Moment> finish(const CalendarTime& c, std::int64_t zone_ms) const {
    if (failed || !text.empty() || c.month < 1 || c.month > 12 || c.day < 1 || c.day > 31 || c.hour > 24 ||
        c.minute > 59 || c.second > 60 || c.year > 9999)
      return std::nullopt;
    return ((days_since_1970(c) * 24 + c.hour) * 60 + c.minute) * 60'000 + c.second * 1000 + c.millisecond - zone_ms;
  }
};

}  // namespace

std::string http_date(Moment moment) {
  const CalendarTime c = calendar_time(moment);
  const std::int64_t day = ((days_since_1970(c) % 7) + 7) % 7;
  return print("%s, %02d %s %04d %02d:%02d:%02d GMT", weekdays[static_cast<std::size_t>(day)].data(),
               static_cast<int>(c.day), months[static_cast<std::size_t>(c.month - 1)].data(), static_cast<int>(c.year),
               static_cast<int>(c.hour), static_cast<int>(c.minute), static_cast<int>(c.second));
}

std::string iso_date(Moment moment, bool fractions) {
  const CalendarTime c = calendar_time(moment);
  const std::string seconds =
      print("%04d-%02d-%02dT%02d:%02d:%02d", static_cast<int>(c.year), static_cast<int>(c.month),
            static_cast<int>(c.day), static_cast<int>(c.hour), static_cast<int>(c.minute), static_cast<int>(c.second));
  return fractions ? seconds + print(".%03dZ", static_cast<int>(c.millisecond)) : seconds + "Z";
}

std::string basic_date(Moment moment) {
  std::string text = iso_date(moment, false);
  std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
  return text;
}

std::optional<Moment> parse_http_date(std::string_view text) {
  Scanner in{trim(text)};
  CalendarTime c;
  if (const auto comma = in.text.find(','); comma != std::string_view::npos) {
    in.text.remove_prefix(comma + 1);
    in.spaces();
    c.day = in.number(1, 2);
    if (!in.skip("-")) in.expect(" ");
    c.month = in.month();
    if (!in.skip("-")) in.expect(" ");
    const std::size_t before = in.text.size();
    c.year = in.number(2, 4);
    if (before - in.text.size() == 2) c.year += c.year < 70 ? 2000 : 1900;
    in.expect(" ");
    in.time(c);
  } else {  // asctime: Sun Nov  6 08:49:37 1994
    in.text.remove_prefix(std::min<std::size_t>(4, in.text.size()));
    c.month = in.month();
    in.spaces();
    c.day = in.number(1, 2);
    in.expect(" ");
    in.time(c);
    in.expect(" ");
    c.year = in.number(4, 4);
  }
  in.spaces();
  return in.finish(c, in.skip("GMT") || in.skip("UTC") || in.skip("Z") ? 0 : in.zone());
}

std::optional<Moment> parse_iso_date(std::string_view text) {
  Scanner in{trim(text)};
  CalendarTime c;
  c.year = in.number(4, 4);
  in.expect("-");
  c.month = in.number(2, 2);
  in.expect("-");
  c.day = in.number(2, 2);
  std::int64_t zone = 0;
  if (in.skip("T") || in.skip(" ")) {
    in.time(c);
    if (in.skip(".")) {
      const std::size_t before = in.text.size();
      std::int64_t fraction = in.number(1, 9);
      for (std::size_t digits = before - in.text.size(); digits != 3; digits < 3 ? ++digits : --digits)
        fraction = digits < 3 ? fraction * 10 : fraction / 10;
      c.millisecond = fraction;
    }
    if (!in.skip("Z")) zone = in.zone();
  }
  return in.finish(c, zone);
}

std::optional<Moment> parse_basic_date(std::string_view text) {
  Scanner in{text};
  CalendarTime c;
  c.year = in.number(4, 4);
  c.month = in.number(2, 2);
  c.day = in.number(2, 2);
  in.expect("T");
  c.hour = in.number(2, 2);
  c.minute = in.number(2, 2);
  c.second = in.number(2, 2);
  in.expect("Z");
  return in.finish(c, 0);
}

}  // namespace sd::http
