// What the threads of all shards do alike: they exchange messages and streams, serve sockets and guests, and wait.
#pragma once
#include <deque>

#include "core/node/shards/messages.hpp"
#include "runtime/node/shard_disks.hpp"
#include "runtime/node/stream_driver.hpp"
#include "runtime/os/mailbox.hpp"
#include "runtime/os/polling.hpp"
#include "runtime/os/watchdog.hpp"
#include "runtime/vhost/vhost_driver.hpp"

namespace sd::runtime {

struct ShardInbox {
  explicit ShardInbox(std::size_t senders) : from(senders) {}
  Doorbell bell;
  std::vector<Mailbox<ShardMessage>> from;  // by shard
};
using ShardInboxes = std::deque<ShardInbox>;
ShardInboxes make_inboxes(const NodeOptions& options);

// Ends the process if the thread that beats it is blocked for longer than the drive timeout.
std::unique_ptr<Watchdog> make_shard_watchdog(const NodeOptions& options);

class ShardDriver {
 public:
  // The rest of a turn.
  class Thread {
   public:
    // Each LoopOrder that opens or closes a store, before shard 0 sends it and before its worker gets it. The first may
    // happen more than once.
    virtual void on_store_order(const LoopOrder& order) = 0;
    virtual void perform(
        Effects& effects) = 0;  // all but the log, disk operations, and the output, end and resumption of sockets
    virtual void send_datagrams() {}

   protected:
    ~Thread() = default;
  };
  // All must outlive the driver.
  struct Parts {
    Thread& thread;
    Shard& shard;
    Effects& effects;
    Reactor& reactor;
    StreamDriver& streams;
    VhostDriver& guests;
    ShardDisks& disks;
    ShardInboxes& inboxes;
    const Log& log;
  };

  ShardDriver(const Parts& parts, ShardIndex index, Time poll);
  ~ShardDriver() { at_.reactor.end(bell_wait_); }

  // Runs some handlers, unless there is other work first.
  void wait();
  // Performs effects, hands back results, and performs what those ask for, until nothing is left that can be done
  // without waiting, or others need a turn.
  void take_turn();
  void perform();

 private:
  bool has_messages() const;
  bool receive_messages();
  void send_messages();
  void note_store_orders(const std::vector<ShardMessage>& batch);
  void watch_bell();
  void sleep();
  void flush();

  const Parts at_;
  const ShardIndex index_;
  ShardInbox& inbox_;
  ShardOutbox& outbox_;
  Polling polling_;
  Time poll_sockets_at_ = 0;
  Time deadline_ = never;
  bool work_left_ = false;
  bool unsent_ = false;  // a mailbox was full
  Effects performing_;
  std::vector<DiskDone> done_;
  std::vector<ShardMessage> batch_;
  eventfd_t rings_ = 0;
  bool watches_bell_ = false;
  Reactor::Wait bell_wait_;
  asio::posix::stream_descriptor bell_;  // without a ring
};

}  // namespace sd::runtime
