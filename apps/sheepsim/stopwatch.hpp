#pragma once
#include <chrono>

namespace sd::sim {

using RealClock = std::chrono::steady_clock;

inline double seconds_since(RealClock::time_point start) {
  return std::chrono::duration<double>(RealClock::now() - start).count();
}

}  // namespace sd::sim
