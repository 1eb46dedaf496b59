#include "runtime/backup/interruption.hpp"

#include <unistd.h>

#include <string_view>

#include <atomic>
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

constexpr std::array signals = {SIGINT, SIGTERM, SIGHUP};
std::atomic<int> came = 0;  // a signal handler reaches nothing else

void note(int signal) {
  came = signal;
  constexpr std::string_view text = "\nInterrupted; cleaning up. Interrupt again to exit immediately.\n";
  if (::isatty(STDERR_FILENO) == 1) [[maybe_unused]]
    const ssize_t n = ::write(STDERR_FILENO, text.data(), text.size());
}

}  // namespace

Interruptible::Interruptible() {
  struct sigaction action{};
  action.sa_handler = note;
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  for (std::size_t i = 0; i < signals.size(); ++i) {
    ::sigaction(signals[i], nullptr, &before_[i]);
    if (before_[i].sa_handler != SIG_IGN) ::sigaction(signals[i], &action, nullptr);  // nohup wants it ignored
  }
}

Interruptible::~Interruptible() {
  for (std::size_t i = 0; i < signals.size(); ++i) ::sigaction(signals[i], &before_[i], nullptr);
  came = 0;
}

void stop_if_interrupted() {
  if (came != 0) throw CommandError(128 + came, "interrupted");
}

}  // namespace sd::backup
