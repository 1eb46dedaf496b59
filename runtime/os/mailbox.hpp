// Batches of messages from one thread to one other, without a lock.
#pragma once
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <vector>

namespace sd::runtime {

// Wakes the thread that reads some mailboxes. A system call is made only if it sleeps.
class Doorbell {
 public:
  Doorbell() = default;
  ~Doorbell() { ::close(event_); }
  Doorbell(const Doorbell&) = delete;
  Doorbell& operator=(const Doorbell&) = delete;

  // For a sender, after each batch.
  void ring() {
    if (asleep_.load() && asleep_.exchange(false)) ::eventfd_write(event_, 1);
  }
  // The receiver says this before its last look at the mailboxes. It then waits for a read of `fd`.
  void set_asleep(bool asleep) { asleep_.store(asleep); }
  int fd() const { return event_; }  // negative: the process is out of descriptors

 private:
  const int event_ = ::eventfd(0, EFD_CLOEXEC);
  std::atomic<bool> asleep_{false};
};

// Vectors are swapped in and out, so in steady state nothing is allocated. (Boost.Lockfree's queues copy what they
// carry.)
template <typename T>
class Mailbox {
 public:
  // --- The sender's

  // Takes all of `batch`. False: it is full and has taken nothing; try again soon.
  bool send(std::vector<T>& batch) {
    if (batch.empty()) return true;
    const std::size_t at = sent_.load();
    if (at - taken_.load() == batches_.size()) return false;
    batches_[at % batches_.size()].swap(batch);
    sent_.store(at + 1);
    return true;
  }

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
  bool empty() const { return taken_.load() == sent_.load(); }

 private:
  std::array<std::vector<T>, 32> batches_;
  alignas(64) std::atomic<std::size_t> sent_{0};
  alignas(64) std::atomic<std::size_t> taken_{0};
};

}  // namespace sd::runtime
