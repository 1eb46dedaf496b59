// A thread that drives one StoreLoop and the files of its disks. All calls are for the node's own thread.
#pragma once
#include <map>
#include <mutex>
#include <thread>

#include "core/drives/store_loop.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/node/disk_driver.hpp"
#include "runtime/os/mailbox.hpp"

namespace sd::runtime {

class StoreThread {
 public:
  struct Disk {
    std::shared_ptr<DataDirectory> directory;  // stays locked while anything is under way there
    std::unique_ptr<DiskDriver> driver;
  };
  struct Health {
    Time oldest = 0;  // as Node::set_disk_delay wants it
    Latencies syncs;
  };

  // The pool must outlive it. `number` is for the thread's name.
  StoreThread(unsigned number, BufferPool& pool);
  ~StoreThread();  // waits for what is under way at its disks

  // Before the order that opens its store.
  void give(std::uint8_t number, Disk disk);
  Mailbox<LoopOrder>& orders() { return orders_; }
  Mailbox<LoopReport>& reports() { return reports_; }
  // Of each disk; say it once a second. While the thread stands still in a system call, none of its disks answers.
  std::map<std::uint8_t, Health> look();

 private:
  void run();
  bool step();
  void obey(Time now, LoopOrder&& order);
  void answer_look();
  void sleep();

  Mailbox<LoopOrder> orders_;
  Mailbox<LoopReport> reports_;
  std::atomic<bool> end_{false};
  std::atomic<unsigned> unanswered_looks_{0};

  std::mutex mutex_;  // of these two; no request takes it
  std::map<std::uint8_t, Disk> given_;
  std::map<std::uint8_t, Health> health_;

  // The thread's own.
  struct Own;
  std::unique_ptr<Own> own_;
  std::thread thread_;
};

}  // namespace sd::runtime
