#include "core/base/calendar.hpp"

#include <chrono>

namespace sd {

CalendarTime calendar_time(std::int64_t since_1970_ms) {
  const std::chrono::sys_time<std::chrono::milliseconds> moment{std::chrono::milliseconds(since_1970_ms)};
  const auto midnight = std::chrono::floor<std::chrono::days>(moment);
  const std::chrono::year_month_day date(midnight);
  const std::chrono::hh_mm_ss time(moment - midnight);
  return {int{date.year()},       unsigned{date.month()}, unsigned{date.day()},     time.hours().count(),
          time.minutes().count(), time.seconds().count(), time.subseconds().count()};
}

std::int64_t days_since_1970(const CalendarTime& time) {
  const std::chrono::sys_days first = std::chrono::year(static_cast<int>(time.year)) / static_cast<int>(time.month) / 1;
  return first.time_since_epoch().count() + time.day - 1;
}

}  // namespace sd
