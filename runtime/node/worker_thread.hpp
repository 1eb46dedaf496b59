// The thread of a shard other than 0, with its own io_uring, sockets and drives. Only shard 0's thread calls it.
#pragma once
#include <map>
#include <mutex>
#include <thread>

#include "runtime/node/data_directory.hpp"
#include "runtime/node/loop.hpp"
#include "runtime/node/shard_driver.hpp"

namespace sd::runtime {

class WorkerThread {
 public:
  struct Drive {
    DiskDriverOptions options;
    std::shared_ptr<DataDirectory> directory;  // stays locked while anything is in flight there
    bool after_error = false;                  // see DiskDriver::rescue_cached_pages
  };
  struct Health {
    Time oldest = 0;  // as Node::set_disk_delay wants it
    Latencies syncs;
  };

  // The pool and the inboxes must outlive it.
  WorkerThread(const LoopOptions& options, ShardIndex index, BufferPool& pool, ShardInboxes& inboxes, const Log& log);
  ~WorkerThread();  // waits for what is in flight at its drives

  // Before the message that leads to the drive's first operation.
  void give(std::uint8_t number, Drive drive);
  void use_keys(std::shared_ptr<const secure::Keys> keys);
  // Of each drive; call it once a second. If a thread that runs only stores is blocked, none of its drives responds.
  // A blocked thread that serves VDIs ends the process.
  std::map<std::uint8_t, Health> look();

 private:
  class Own;  // all that only the thread uses
  void post(std::move_only_function<void()> work);

  const bool serves_vdis_;
  std::atomic<unsigned> unanswered_looks_{0};
  std::mutex mutex_;  // of the next two, and of the end of `own_`; no request takes it
  std::map<std::uint8_t, Drive> given_;
  std::map<std::uint8_t, Health> health_;
  std::unique_ptr<Own> own_;
  std::thread thread_;
};

}  // namespace sd::runtime
