// The thread of a shard other than 0, with its own io_uring, sockets and drives. Only shard 0's thread calls it.
#pragma once
#include <map>
#include <mutex>
#include <thread>

#include "runtime/node/loop.hpp"
#include "runtime/node/node_drives.hpp"
#include "runtime/node/shard_driver.hpp"

namespace sd::runtime {

class WorkerThread {
 public:
  // The pool and the inboxes must outlive it. Throws std::system_error if its threads cannot be started.
  WorkerThread(const LoopOptions& options, ShardIndex index, BufferPool& pool, ShardInboxes& inboxes, const Log& log,
               std::optional<NodeDrives::Access> cache);
  ~WorkerThread();

  // Before the message that opens the drive's store.
  void give(std::uint8_t number, NodeDrives::Access drive);
  void use_keys(std::shared_ptr<const secure::Keys> keys);
  // Of each drive, as of the previous call; call it once a second.
  std::map<std::uint8_t, ShardDisks::Health> look();
  void begin_stop();
  // Ends the thread. Returns false if a drive hangs: see close_drives.
  bool stop();

 private:
  class Own;  // all that only the thread uses
  void post(std::move_only_function<void()> work);

  std::mutex mutex_;  // of the next two, and of the end of `own_`; no request takes it
  std::map<std::uint8_t, NodeDrives::Access> given_;
  std::map<std::uint8_t, ShardDisks::Health> health_;
  bool closed_all_ = true;  // read after the thread has ended
  std::unique_ptr<Own> own_;
  std::thread thread_;
};

}  // namespace sd::runtime
