#include "core/vhost/virtqueue.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/vhost/shared.hpp"

namespace sd::vhost {

Result<Rings> Rings::locate(const GuestMemory& memory, const VringAddress& address, std::uint16_t size) {
  const auto find = [&](std::uint64_t at, std::size_t bytes, std::size_t alignment) {
    const std::span<std::byte> rest = memory.at_user(at);
    return rest.size() >= bytes && is_aligned(rest.data(), alignment) ? rest.data() : nullptr;
  };
  constexpr std::size_t fixed = ring_entries + sizeof(std::uint16_t);
  const Rings rings{size,
                    find(address.descriptors, sizeof(Descriptor) * size, 1),
                    find(address.available, fixed + sizeof(std::uint16_t) * size, 2),
                    find(address.used, fixed + sizeof(UsedElement) * size, 4),
                    address.used_in_guest,
                    (address.flags & VringAddress::log_used) != 0};
  if (!std::has_single_bit(size)) return std::unexpected("its size is not a power of two");
  if (!rings.descriptors || !rings.available || !rings.used)
    return std::unexpected("its rings are misaligned or outside the shared memory; all guest memory needs share=on");
  return rings;
}

Virtqueue::Virtqueue(GuestMemory& memory, const Rings& rings, InflightQueue inflight, bool event_index)
    : memory_(memory),
      inflight_(inflight),
      event_index_(event_index),
      next_used_(load<std::uint16_t>(rings.used + ring_index)),
      replay_(inflight_.recover(next_used_)),
      next_available_(static_cast<std::uint16_t>(next_used_ + replay_.size())) {
  SD_SOMETIMES(replays(), vhost_replay);
  if (SD_BUG(vhost_skip_replay)) replay_.clear();
  move_to(rings);
}

void Virtqueue::move_to(const Rings& rings) {
  rings_ = rings;
  // An earlier process may have died between a change of the ring and its log entry.
  if (rings_.log_used) memory_.mark_dirty(rings_.used_in_guest, kick_event_at() + sizeof(std::uint16_t));
}

std::uint16_t Virtqueue::available_index() const { return load<std::uint16_t>(rings_.available + ring_index); }

template <typename T>
void Virtqueue::set_used(std::size_t offset, T value) {
  store(rings_.used + offset, value);
  if (rings_.log_used) memory_.mark_dirty(rings_.used_in_guest + offset, sizeof value);
}

std::expected<void, std::string_view> Virtqueue::peek(Chain& chain) const {
  if (static_cast<std::uint16_t>(available_index() - next_available_) > rings_.size)
    return std::unexpected("the available index moved by more than the size of the queue");
  chain.head =
      replays() ? replay_.back() : load<std::uint16_t>(rings_.available + ring_entries + 2 * slot(next_available_));
  if (chain.head < rings_.size && taken_[chain.head]) return std::unexpected("a request in flight was submitted again");
  return walk(chain);
}

std::expected<void, std::string_view> Virtqueue::walk(Chain& chain) const {
  chain.readable.clear();
  chain.writable.clear();
  const std::byte* table = rings_.descriptors;
  std::size_t entries = rings_.size, index = chain.head;
  bool indirect = false;
  for (std::uint32_t steps = 0; steps <= max_queue_size; ++steps) {
    if (index >= entries) return std::unexpected("a descriptor index is out of range");
    const auto descriptor = copy_once<Descriptor>(table + index * sizeof(Descriptor));
    const bool has_next = (descriptor.flags & Descriptor::has_next) != 0;
    if (descriptor.flags & Descriptor::indirect) {
      const std::span<std::byte> rest = memory_.at_guest(descriptor.address);
      if (indirect || has_next || descriptor.length % sizeof(Descriptor) != 0 || rest.size() < descriptor.length)
        return std::unexpected("an indirect descriptor table is invalid");
      indirect = true;
      table = rest.data();
      entries = descriptor.length / sizeof(Descriptor);
      index = 0;
      continue;
    }
    const bool writable = (descriptor.flags & Descriptor::writable) != 0;
    if (!writable && chain.writable.size > 0) return std::unexpected("a readable descriptor follows a writable one");
    if (!memory_.append(writable ? chain.writable : chain.readable, descriptor.address, descriptor.length))
      return std::unexpected("a buffer is outside the shared memory; all guest memory needs share=on");
    if (chain.readable.size + chain.writable.size > UINT32_MAX) return std::unexpected("a request exceeds 4 GB");
    if (!has_next) return {};
    index = descriptor.next;
  }
  return std::unexpected("a descriptor chain loops or is too long");
}

void Virtqueue::take(const Chain& chain) {
  taken_[chain.head] = true;
  if (replays()) return replay_.pop_back();
  inflight_.on_taken(chain.head);
  ++next_available_;
}

bool Virtqueue::complete(const Chain& chain, std::uint32_t written) {
  const std::uint16_t before = next_used_++;
  const std::size_t entry = ring_entries + sizeof(UsedElement) * slot(before);
  set_used<std::uint32_t>(entry + offsetof(UsedElement, head), chain.head);
  set_used(entry + offsetof(UsedElement, length), written);
  inflight_.on_completing(chain.head);
  set_used(ring_index, next_used_);
  inflight_.on_completed(chain.head, next_used_);
  taken_[chain.head] = false;

  // The guest enables interrupts and then reads the index; this side does the reverse.
  std::atomic_thread_fence(std::memory_order_seq_cst);
  if (!event_index_) return (load<std::uint16_t>(rings_.available + ring_flags) & ring_no_notify) == 0;
  const auto event = load<std::uint16_t>(rings_.available + ring_entries + sizeof(std::uint16_t) * rings_.size);
  return passes_event(event, before, next_used_);
}

// An event index that stays behind suppresses kicks by itself.
void Virtqueue::want_kicks(bool on) {
  if (!event_index_)
    set_used<std::uint16_t>(ring_flags, on ? 0 : ring_no_notify);
  else if (on)
    set_used(kick_event_at(), next_available_);
  if (on) std::atomic_thread_fence(std::memory_order_seq_cst);
}

// The event index holds the low 16 bits. The other 14 are in the flags, between ring_no_notify and ring_unflushed.
void Virtqueue::mark_unflushed(std::uint64_t position) {
  position = std::min<std::uint64_t>(position, (1u << 30) - 1);  // an earlier position hides no loss
  set_used(kick_event_at(), static_cast<std::uint16_t>(position));
  set_used(ring_flags, static_cast<std::uint16_t>(ring_unflushed | position >> 16 << 1));
}

std::uint64_t Virtqueue::take_unflushed_mark() {
  const std::uint64_t flags = load<std::uint16_t>(rings_.used + ring_flags);
  if ((flags & ring_unflushed) == 0) return 0;
  set_used<std::uint16_t>(ring_flags, 0);
  return (flags ^ ring_unflushed) >> 1 << 16 | load<std::uint16_t>(rings_.used + kick_event_at());
}

}  // namespace sd::vhost
