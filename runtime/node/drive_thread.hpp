// The system calls for a data drive or the cache, made on a thread of their own: docs/design/io-path.md.
//
// Any call on a drive may block for ever, even the submission to an io_uring or the last close of a file. So a shard
// hands its operations to this thread, which runs a DiskDriver with its own ring, and thereby its own kernel workers.
// No member function but the destructor waits for the thread.
//
// The exception are reads and writes of a block device. They go to the shard's ring with RWF_NOWAIT, which neither
// blocks nor takes a kernel worker. Those that the kernel refuses go to the thread.
#pragma once
#include <atomic>
#include <functional>
#include <mutex>
#include <thread>
#include <variant>

#include "core/base/time.hpp"
#include "runtime/node/disk_driver.hpp"
#include "runtime/os/mailbox.hpp"

namespace sd::runtime {

class DriveThread {
 public:
  using Job = std::move_only_function<void()>;

  // `shard` rings when `pending` becomes true. It and the pool must outlive this object. `poll`: see Polling.
  DriveThread(BufferPool& pool, Log log, Doorbell& shard, Time poll);
  ~DriveThread();

  // Once, before the first operation. `options.ring` is the shard's. `lock` is held until the drive is closed.
  void open(DiskDriverOptions options, std::shared_ptr<void> lock);
  // Runs the job on the thread, and destroys it there. Its time counts as the drive's.
  void run(Job job);
  // Drops all operations. The thread waits for those in flight, runs `last`, closes the drive and ends. The caller must
  // have given up its own references to the drive.
  void close(Job last = {});
  // After `close`, repeat this until it returns true. The destructor does not wait then.
  bool try_finish();
  [[nodiscard]] bool is_unstarted() const { return !thread_.joinable() && !direct_; }

  // As DiskDriver has them.
  void start(DiskOp&& op);
  void poll(std::vector<DiskDone>& done, std::size_t budget);
  [[nodiscard]] bool pending() const;
  [[nodiscard]] bool starved() const;
  [[nodiscard]] std::chrono::nanoseconds oldest() const;
  [[nodiscard]] Latencies syncs() const;

 private:
  using Request = std::variant<DiskOp, Job>;
  class Own;  // all that only the thread uses

  void send();
  bool start_thread();

  BufferPool& pool_;
  const Log log_;
  Doorbell& shard_;
  const Time poll_;

  // --- The shard's

  std::shared_ptr<Uring> shard_ring_;
  std::unique_ptr<DiskDriver> direct_;  // on that ring
  std::vector<Request> unsent_;
  std::vector<DiskDone> taken_;
  Time retry_at_ = 0;  // not 0: the thread could not be started, or its mailbox was full
  bool closing_ = false;
  Job last_;  // until `direct_` is idle

  // --- Shared

  std::optional<Doorbell> bell_;
  Mailbox<Request> requests_;
  Mailbox<DiskDone> results_;
  std::atomic<Time> busy_since_{never};  // never: the thread sleeps
  std::atomic<bool> ended_{false};
  mutable std::mutex mutex_;  // of the next two; no system call is made under it
  Time oldest_since_ = never;
  Latencies syncs_;
  std::unique_ptr<Own> own_;
  std::thread thread_;
};

// Closes the drives, and waits for those that respond. Returns false if one hangs. That one is leaked with all that it
// refers to, so the process must exit without destroying its pools and shards.
bool close_drives(std::vector<std::unique_ptr<DriveThread>> drives);

}  // namespace sd::runtime
