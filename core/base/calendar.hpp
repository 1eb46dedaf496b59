// Dates of the Gregorian calendar, for the years -32767 to 32767. Days are counted from 1970-01-01.
#pragma once
#include <cstdint>

namespace sd {

struct CalendarTime {
  std::int64_t year = 1970, month = 1, day = 1, hour = 0, minute = 0, second = 0, millisecond = 0;
};

CalendarTime calendar_time(std::int64_t since_1970_ms);  // in UTC
// The month is 1 to 12. A day beyond its end counts into the next month.
std::int64_t days_since_1970(const CalendarTime& time);

}  // namespace sd
