// The time that drivers hand to the machines.
#pragma once
#include <time.h>

#include "core/base/time.hpp"

namespace sd::runtime {

// The clock that goes on while the machine is suspended: a lease must not seem to last because nobody counted.
inline Time steady_now() {
  timespec t;
  ::clock_gettime(CLOCK_BOOTTIME, &t);
  return seconds(static_cast<std::uint64_t>(t.tv_sec)) + static_cast<std::uint64_t>(t.tv_nsec);
}

// Since 1970. It may jump.
inline Time wall_clock_now() {
  timespec t;
  ::clock_gettime(CLOCK_REALTIME, &t);
  return seconds(static_cast<std::uint64_t>(t.tv_sec)) + static_cast<std::uint64_t>(t.tv_nsec);
}

}  // namespace sd::runtime
