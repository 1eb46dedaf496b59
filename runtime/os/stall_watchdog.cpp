#include "runtime/os/stall_watchdog.hpp"

#include <sys/time.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string_view>

namespace sd::runtime {

namespace watchdog {

const volatile std::uint64_t* steps = nullptr;
volatile std::uint64_t seen = 0;

void on_timer(int /*signal*/) {
  if (*steps == seen) {
    constexpr std::string_view text = "a step does not end\n";
    [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
    std::abort();
  }
  seen = *steps;
}

void set_timer(std::chrono::microseconds period) {
  const timeval each{period.count() / 1'000'000, period.count() % 1'000'000};
  const itimerval timer{each, each};
  ::setitimer(ITIMER_VIRTUAL, &timer, nullptr);
}

}  // namespace watchdog

StallWatchdog::StallWatchdog(const volatile std::uint64_t& steps, std::chrono::milliseconds limit) {
  watchdog::steps = &steps;
  watchdog::seen = steps;
  static_cast<void>(std::signal(SIGVTALRM, watchdog::on_timer));
  watchdog::set_timer(limit);
}

StallWatchdog::~StallWatchdog() { watchdog::set_timer({}); }

}  // namespace sd::runtime
