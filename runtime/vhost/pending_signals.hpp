// The eventfds to signal at the end of the turn, each once.
//
// A write to a full eventfd blocks, and O_NONBLOCK is shared with the process that passed it. So the kernel signals
// them instead, as completions of Linux AIO requests. That never blocks, and takes one system call for all of them.
#pragma once
#include <linux/aio_abi.h>

#include <optional>
#include <span>
#include <vector>

namespace sd::runtime {

class PendingSignals {
 public:
  PendingSignals() = default;
  PendingSignals(const PendingSignals&) = delete;
  PendingSignals& operator=(const PendingSignals&) = delete;
  ~PendingSignals();

  void add(int fd);
  void send_to(int fd);  // now, if it is pending
  void send();

 private:
  void send(std::span<const int> fds);

  std::vector<int> fds_;
  std::optional<aio_context_t> context_;  // made at first use; 0: the system has no AIO
  long unreaped_ = 0;
};

}  // namespace sd::runtime
