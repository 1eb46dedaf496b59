// A virtio-blk device: starts and stops its queues, and decides which of them may submit requests.
//
// A kicked queue is polled, with kicks turned off, until `sleep`. Under load a guest therefore submits requests without
// leaving the VM. Replayed requests of all queues start before any new one.
#pragma once
#include <bitset>
#include <map>

#include "core/vhost/requests.hpp"

namespace sd::vhost {

inline constexpr std::string_view unshared_memory_advice =
    "the guest's memory does not seem to be shared; use -object memory-backend-memfd,share=on, or in libvirt "
    "<memoryBacking> with <source type='memfd'/> and <access mode='shared'/>";

class Device {
 public:
  Device(Disk disk, Link& link, Backend& backend, BufferPool& pool)
      : disk_(std::move(disk)), backend_(backend), requests_(disk_, policy_, memory_, link, backend, pool) {}
  Device(const Device&) = delete;
  Device& operator=(const Device&) = delete;

  // --- For the front

  // No request starts before the first call with `true`.
  void set_running(bool running) { running_ = running; }
  void set_resting(bool resting) { resting_ = resting; }  // no request starts unless the queues are stopping
  bool stopping() const { return stopping_; }
  void reject_requests() { revoked_ = policy_.reject = true; }  // permanently
  void set_size(std::uint64_t bytes) { disk_.size = bytes; }
  void set_memory_limit(std::uint64_t bytes) { policy_.memory = bytes; }
  void set_request_limit(std::uint64_t requests) { policy_.requests = requests; }

  void on_kick(std::uint32_t index);
  void on_done(std::uint32_t id, Status status, const Payload& data);
  void retry();  // the writes that wait for free space
  // Call it once a second. True if a request has taken too long: all in flight have failed then, and their results
  // must not reach `on_done`.
  bool time_out(std::uint64_t seconds);
  bool has_work() const;
  void poll();
  // Turns kicks on again. False: there is work, so keep polling.
  bool sleep();
  bool idle() const { return requests_.in_flight() == 0; }
  void check_invariants() const { requests_.check_invariants(); }

  // --- For the session

  const Disk& disk() const { return disk_; }
  GuestMemory& memory() { return memory_; }
  Queue* queue(std::uint32_t index);  // null: out of range
  bool started() const;
  void set_features(std::uint64_t features);
  Result<> set_inflight(Inflight inflight);
  // Holds new requests back until it returns true. Then none is in flight or waits for its replay, so that queues may
  // stop and memory may be unmapped. `to_stop`: the requests that are in the queues now run first. After a migration
  // the source's memory would keep them, and QEMU starts its queues again at each reconnect.
  bool drain(bool to_stop);
  // Call these after a change to a queue's configuration, or to the memory. `may_return`: removed memory.
  void update(Queue& queue, bool may_return = false);
  void update_all(bool may_return = false);
  void stop(Queue& queue);

 private:
  bool may_take(const Queue& queue) const;
  bool owes_request(const Queue& queue) const;
  void begin_polling(Queue& queue);
  void fail(Queue& queue, std::string_view why);
  void unblock();

  Disk disk_;
  Backend& backend_;
  GuestMemory memory_;
  std::optional<Inflight> inflight_;
  std::map<std::uint32_t, Queue> queues_;
  std::vector<Queue*> polled_;
  std::bitset<max_queues> replaying_;  // also queues that have not started yet
  Requests::Policy policy_;
  Requests requests_;
  std::uint64_t features_ = 0;
  bool running_ = false, draining_ = false, stopping_ = false, resting_ = false, revoked_ = false;
};

}  // namespace sd::vhost
