// The record of requests in flight. It lives in memory that QEMU keeps while the node restarts.
//
// Requests complete out of order, so the rings alone do not tell a new process which ones to replay. The layout is the
// one that the vhost-user specification suggests for split rings, followed by the identity of the VDI. Running guests
// carry it across upgrades, so it is a stored format.
//
// QEMU 10.0 starts rings that are larger than the size that it announces. An overflow area at the end therefore has
// each queue's remaining entries. Release 0.2.0 ignores that area, and its own records have none.
#pragma once
#include <vector>

#include "core/vhost/system.hpp"

namespace sd::vhost {

// One queue's part. A default-constructed one records nothing.
class InflightQueue {
 public:
  static constexpr std::size_t version_at = 8, size_at = 10, last_head_at = 12, used_index_at = 14;
  static constexpr std::size_t entry_bytes = 16, counter_at = 8;  // an entry begins with its flag

  InflightQueue() = default;
  // `overflow` is null, or has the entries from `announced` to max_queue_size.
  InflightQueue(std::byte* area, std::uint16_t announced, std::byte* overflow)
      : area_(area), overflow_(overflow), announced_(announced) {}

  std::size_t size() const { return overflow_ ? max_queue_size : announced_; }
  bool has_requests() const;
  // Call it first, with the used ring's index. Returns the heads to replay, oldest last.
  std::vector<std::uint16_t> recover(std::uint16_t used_index);
  void on_taken(std::uint16_t head);
  // Before and after the used index is raised. A crash between the two is repaired by `recover`.
  void on_completing(std::uint16_t head);
  void on_completed(std::uint16_t head, std::uint16_t used_index);

 private:
  std::byte* entry(std::size_t head) const {
    return head < announced_ ? area_ + entry_bytes * (1 + head) : overflow_ + entry_bytes * (head - announced_);
  }

  std::byte* area_ = nullptr;
  std::byte* overflow_ = nullptr;
  std::uint16_t announced_ = 0;
  std::uint64_t counter_ = 0;
};

class Inflight {
 public:
  static std::size_t queue_bytes(std::size_t size) { return (InflightQueue::entry_bytes * (1 + size) + 63) / 64 * 64; }
  static Result<std::size_t> bytes_for(const InflightArea& area);
  static Result<Inflight> open(const InflightArea& area, File& file);

  // Binds a new record to a VDI. False: it belongs to another one.
  bool claim(std::uint64_t identity);
  // IoRequest::writes_since of the guest while it has unflushed writes; otherwise 0. It takes the place of the first
  // queue's unused feature bits.
  std::uint64_t position() const;
  void set_position(std::uint64_t position);
  std::uint32_t queues() const { return area_.queues; }
  bool fits(std::uint32_t index, std::uint32_t size) const { return index < queues() && size <= queue(index).size(); }
  InflightQueue queue(std::uint32_t index) const;

 private:
  std::byte* part(std::size_t index) const { return mapping_->bytes().data() + index * queue_bytes(area_.queue_size); }

  InflightArea area_;
  std::unique_ptr<Mapping> mapping_;
};

}  // namespace sd::vhost
