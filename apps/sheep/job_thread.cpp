#include "apps/sheep/job_thread.hpp"

#include <fmt/format.h>

#include <exception>

namespace sd::daemon {

// A lack of threads, descriptors or memory for a job must not stop the node.
void JobThread::log_exceptions(const std::function<void()>& body) const {
  try {
    body();
  } catch (const std::exception& error) {
    log_.warning(fmt::format("cannot run the thread for {}: {}; retrying", name_, error.what()));
  }
}

void JobThread::set_wanted(bool wanted) {
  if (finished_.exchange(false)) thread_.join();
  if (!wanted) thread_.request_stop();
  if (!wanted || thread_.joinable()) return;
  log_exceptions([this] {
    thread_ = std::jthread([this](const std::stop_token& stop) {
      log_exceptions([&] { job_(stop); });
      finished_ = true;
    });
  });
}

}  // namespace sd::daemon
