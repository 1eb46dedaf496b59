// Batches of messages from one thread to one other, without a lock.
#pragma once
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <vector>

namespace sd::runtime {

// Vectors are swapped in and out, so in steady state nothing is allocated. (Boost.Lockfree's queues copy what they
// carry.) A system call is made only for a receiver that sleeps.
template <typename T>
class Mailbox {
 public:
  Mailbox() = default;
  ~Mailbox() { ::close(event_); }
  Mailbox(const Mailbox&) = delete;
  Mailbox& operator=(const Mailbox&) = delete;

  // --- The sender's

  // Takes all of `batch`. False: it is full and has taken nothing; try again soon.
  bool send(std::vector<T>& batch) {
    if (batch.empty()) return true;
    const std::size_t at = sent_.load();
    if (at - taken_.load() == batches_.size()) return false;
    batches_[at % batches_.size()].swap(batch);
    sent_.store(at + 1);
    if (asleep_.exchange(false)) wake();
    return true;
  }
  void wake() { ::eventfd_write(event_, 1); }

  // --- The receiver's

  // Replaces `batch` by the oldest one. False: there is none, and `batch` is empty.
  bool take(std::vector<T>& batch) {
    batch.clear();
    const std::size_t at = taken_.load();
    if (at == sent_.load()) return false;
    batches_[at % batches_.size()].swap(batch);
    taken_.store(at + 1);
    return true;
  }
  // True: nothing is here, and wait_fd() becomes readable when something comes.
  bool may_sleep() {
    asleep_.store(true);
    return taken_.load() == sent_.load();
  }
  void stay_awake() { asleep_.store(false); }
  int wait_fd() const { return event_; }  // negative: the process is out of descriptors
  void on_readable() {
    eventfd_t count = 0;
    ::eventfd_read(event_, &count);
  }

 private:
  const int event_ = ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  std::array<std::vector<T>, 32> batches_;
  std::atomic<std::size_t> sent_{0}, taken_{0};
  std::atomic<bool> asleep_{false};
};

}  // namespace sd::runtime
