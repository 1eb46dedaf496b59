// The device's side of a started split virtqueue. Each value from the guest is read once and then checked.
#pragma once
#include <bitset>
#include <string_view>

#include "core/vhost/guest_memory.hpp"
#include "core/vhost/inflight.hpp"

namespace sd::vhost {

// The buffers of one request.
struct Chain {
  std::uint16_t head = 0;
  Buffer readable, writable;
};

// Where the rings are mapped.
struct Rings {
  static Result<Rings> locate(const GuestMemory& memory, const VringAddress& address, std::uint16_t size);

  std::uint16_t size = 0;
  std::byte *descriptors = nullptr, *available = nullptr, *used = nullptr;
  std::uint64_t used_in_guest = 0;
  bool log_used = false;
};

class Virtqueue {
 public:
  // Continues after the completed and the recorded requests. The position that QEMU names can be stale after a crash.
  Virtqueue(GuestMemory& memory, const Rings& rings, InflightQueue inflight, bool event_index);
  void move_to(const Rings& rings);  // of the same size

  bool replays() const { return !replay_.empty(); }
  bool has_request() const { return replays() || available_index() != next_available_; }
  std::uint16_t base() const { return next_available_; }
  std::uint16_t backlog() const { return static_cast<std::uint16_t>(available_index() - next_available_); }

  // Reads the next request, which must exist, and leaves it in the queue. The error says what the guest did wrong.
  std::expected<void, std::string_view> peek(Chain& chain) const;
  void take(const Chain& chain);
  // `written`: bytes of the writable buffer. True: the guest wants an interrupt.
  bool complete(const Chain& chain, std::uint32_t written);

  // After enabling kicks, check `has_request` again.
  void want_kicks(bool on);
  // A queue stops although the guest's writes could not be flushed. Only guest memory reaches the target of a
  // migration, so their position is left in bits of the used ring's flags that drivers ignore, and in its event index.
  // That may suppress a kick, so a queue is polled when it starts.
  void mark_unflushed(std::uint64_t position);
  std::uint64_t take_unflushed_mark();  // 0: there is none

 private:
  std::uint16_t available_index() const;
  std::size_t slot(std::uint16_t index) const { return index & (rings_.size - 1u); }
  std::size_t kick_event_at() const { return ring_entries + sizeof(UsedElement) * rings_.size; }
  std::expected<void, std::string_view> walk(Chain& chain) const;
  template <typename T>
  void set_used(std::size_t offset, T value);

  GuestMemory& memory_;
  Rings rings_;
  InflightQueue inflight_;
  const bool event_index_;
  std::uint16_t next_used_;
  std::vector<std::uint16_t> replay_;  // oldest last
  std::uint16_t next_available_;
  std::bitset<max_queue_size> taken_;  // heads in flight
};

}  // namespace sd::vhost
