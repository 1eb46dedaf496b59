#include "sim/step_watchdog.hpp"

#include <sys/time.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string_view>

namespace sd::sim {

namespace watchdog {

volatile std::sig_atomic_t has_stepped = 0;

void on_timer(int /*signal*/) {
  if (has_stepped == 0) {
    constexpr std::string_view text = "a step does not end\n";
    [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
    std::abort();
  }
  has_stepped = 0;
}

void set_timer(std::chrono::microseconds period) {
  const timeval each{period.count() / 1'000'000, period.count() % 1'000'000};
  const itimerval timer{each, each};
  ::setitimer(ITIMER_VIRTUAL, &timer, nullptr);
}

}  // namespace watchdog

StepWatchdog::StepWatchdog(std::chrono::milliseconds limit) {
  watchdog::has_stepped = 0;
  static_cast<void>(std::signal(SIGVTALRM, watchdog::on_timer));
  watchdog::set_timer(limit);
}

StepWatchdog::~StepWatchdog() { watchdog::set_timer({}); }

void StepWatchdog::on_step() { watchdog::has_stepped = 1; }

}  // namespace sd::sim
