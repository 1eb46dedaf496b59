// The requests that one device has in flight: moves their data between guest memory and the cluster.
//
// - A write is copied once, before anything checksums it, because the guest can change its buffer at any time.
// - A large request runs piece by piece, so it holds at most one piece of memory.
// - Changes to the same sectors run one after the other. A replayed write therefore cannot undo a completed one.
// - A change that finds the cluster full is retried. QEMU cannot pause a vhost-user guest on ENOSPC, and an I/O error
//   would abort the guest's file system.
#pragma once
#include <memory>
#include <vector>

#include "core/vhost/block_command.hpp"
#include "core/vhost/queue.hpp"
#include "core/vhost/unflushed.hpp"
#include "core/volume/io.hpp"

namespace sd::vhost {

// What a device needs from its front. No call calls back into the device.
class Backend {
 public:
  // The front names the VDI and the lock. It passes the result to Device::on_done.
  virtual void submit(std::uint32_t id, IoRequest&& io) = 0;
  virtual void report(std::string problem) = 0;               // for the operator
  virtual std::uint64_t write_position() const { return 0; }  // see cluster::write_position

 protected:
  ~Backend() = default;
};

class Requests {
 public:
  static constexpr std::size_t max_in_flight = 1024;
  static constexpr std::uint64_t piece_bytes = limits::object_size;

  struct Policy {
    std::uint64_t memory = 32u << 20;        // for data in flight; a single request may always run
    std::uint64_t requests = max_in_flight;  // in flight
    bool write_through = true;               // the guest does not flush
    bool reject = false;                     // every request fails
  };

  Requests(const Disk& disk, const Policy& policy, GuestMemory& memory, Link& link, Backend& backend, BufferPool& pool)
      : disk_(disk), policy_(policy), memory_(memory), link_(link), backend_(backend), pool_(pool) {}

  // Starts the queue's next request. False: it must wait for one in flight. The error says what the guest did wrong.
  std::expected<bool, std::string_view> start(Queue& queue);
  void on_done(std::uint32_t id, Status status, const Payload& data);

  // Both act on the requests that wait for free space.
  void retry();
  bool fail_waiting();  // false if there are none

  // Call it once a second. True if a request has been in flight for more than `limit` of these calls.
  bool age(std::uint64_t limit);
  // The caller must not pass on the results of the requests that it has been given.
  void fail_all();
  // The guest may go on at another node, which cannot tell if writes are lost that this one has acknowledged. False if
  // there are none; otherwise a flush is in flight.
  bool flush_before_stop();

  Unflushed& unflushed() { return unflushed_; }
  std::size_t in_flight() const { return slots_.size() - free_.size() + (own_flush_ ? 1 : 0); }
  void check_invariants() const;

 private:
  struct Request {
    Queue* queue = nullptr;  // null: the slot is free
    Chain chain;
    BlockCommand command;
    std::uint64_t done = 0;  // bytes
    std::uint64_t age = 0;
    Unflushed::Mark mark;  // of a flush

    std::uint64_t piece() const;
    std::uint64_t memory() const;
  };
  struct Change {
    std::uint64_t begin = 0, end = 0;
    std::uint32_t id = 0;
  };

  static constexpr std::uint32_t own_flush_id = max_in_flight;

  bool may_start(const Request& request) const;
  void submit(std::uint32_t id);
  void send_serial(std::uint32_t id);
  void finish(std::uint32_t id, BlockStatus status, std::uint64_t written = 0);

  const Disk& disk_;
  const Policy& policy_;
  GuestMemory& memory_;
  Link& link_;
  Backend& backend_;
  BufferPool& pool_;
  std::vector<Request> slots_;  // free ones keep the memory of their chains
  std::vector<std::uint32_t> free_, waiting_;
  std::vector<Change> changes_;
  std::uint64_t held_ = 0;
  Unflushed unflushed_;
  std::optional<Unflushed::Mark> own_flush_;
  bool own_flush_failed_ = false;
};

}  // namespace sd::vhost
