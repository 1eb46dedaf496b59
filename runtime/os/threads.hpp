// Starting threads when the system may have none left, and for calls that may hang.
#pragma once
#include <pthread.h>

#include <cstring>
#include <ctime>
#include <future>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "runtime/os/watchdog.hpp"

namespace sd::runtime {

// Returns 0 or an errno value.
template <typename Body>
int try_start_thread(std::thread& thread, Body&& body) {
  try {
    thread = std::thread(std::forward<Body>(body));
    return 0;
  } catch (const std::system_error& error) {
    return error.code().value();
  }
}

// Runs a call that may never return on a thread of its own. Returns nothing, and abandons the thread, once that has
// been blocked for `timeout_s` without a break; a call that is merely long is waited for. Throws std::system_error.
template <typename Call>
auto call_unless_hung(unsigned timeout_s, Call call) -> std::optional<decltype(call())> {
  std::packaged_task<decltype(call())()> task(std::move(call));
  auto result = task.get_future();
  std::thread thread(std::move(task));
  clockid_t cpu_clock{};
  ::pthread_getcpuclockid(thread.native_handle(), &cpu_clock);
  Stillness stillness(timeout_s);
  while (result.wait_for(std::chrono::seconds(1)) != std::future_status::ready) {
    timespec used{};
    ::clock_gettime(cpu_clock, &used);
    if (!stillness.look(static_cast<std::uint64_t>(used.tv_sec * 1'000'000'000 + used.tv_nsec))) continue;
    thread.detach();
    return std::nullopt;
  }
  thread.join();
  return result.get();
}

// For the operator.
inline std::string thread_shortage(int error) {
  return std::string("cannot start a thread: ") + std::strerror(error) +
         "; raise the limit of threads (TasksMax= or LimitNPROC= in a systemd unit, the pid limit of a container), or "
         "lower --loops";
}

}  // namespace sd::runtime
