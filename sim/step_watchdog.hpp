// Reports an endless loop long before the time limit of the whole run: no checker can run while a step does not end.
#pragma once
#include <chrono>

namespace sd::sim {

// While it exists, the process aborts if a step takes between one and two times `limit` of CPU time.
class StepWatchdog {
 public:
  explicit StepWatchdog(std::chrono::milliseconds limit);
  ~StepWatchdog();
  StepWatchdog(const StepWatchdog&) = delete;
  StepWatchdog& operator=(const StepWatchdog&) = delete;

  static void on_step();
};

}  // namespace sd::sim
