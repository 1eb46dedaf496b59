// Reports an endless loop in a process with one thread, such as a simulator's.
#pragma once
#include <chrono>
#include <cstdint>

namespace sd::runtime {

// While it exists, the process aborts if `steps` stays the same for between one and two times `limit` of CPU time.
class StallWatchdog {
 public:
  StallWatchdog(const volatile std::uint64_t& steps, std::chrono::milliseconds limit);
  ~StallWatchdog();
  StallWatchdog(const StallWatchdog&) = delete;
  StallWatchdog& operator=(const StallWatchdog&) = delete;
};

}  // namespace sd::runtime
