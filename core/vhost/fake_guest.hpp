// QEMU and a guest's virtio-blk driver, for tests, the fuzzer and the simulator. It sends QEMU's messages in QEMU's
// order, kicks only when the device asks for it, and looks at a used ring only after an interrupt.
#pragma once
#include <cstring>

#include "core/vhost/fake_system.hpp"
#include "core/vhost/inflight.hpp"
#include "core/vhost/shared.hpp"

namespace sd::vhost {

class FakeGuest {
 public:
  struct Options {
    std::uint16_t queues = 1;
    std::uint32_t slots = 8;  // requests in flight
    std::uint32_t slot_bytes = 8192;
    std::uint64_t features = feature::flush | feature::event_index | feature::indirect;
    std::uint16_t first_index = 65530;  // so that the indexes wrap
    std::uint16_t announced = 8;        // the ring size for the in-flight record; as in QEMU 10.0, rings may be larger
  };
  struct Completion {
    std::uint32_t slot = 0;
    BlockStatus status = BlockStatus::ok;
  };
  struct Ring {
    std::size_t descriptors = 0, available = 0, used = 0;  // guest addresses
    std::uint16_t next_available = 0, next_used = 0, base = 0;
    bool kicked = false;
    FakeObjectPtr call = fake_object();
  };
  static constexpr std::uint32_t descriptors_per_slot = 4;
  static constexpr std::uint64_t user_base = 1ull << 40;

  explicit FakeGuest(const Options& options)
      : rings(options.queues),
        options_(options),
        size_(static_cast<std::uint16_t>(std::bit_ceil(options.slots * descriptors_per_slot))),
        busy_(options.slots) {
    headers_ = std::size_t{32} * size_ * options.queues;
    data_ = headers_ + header_bytes * options.slots;
    memory = fake_object(data_ + std::size_t{options.slots} * options.slot_bytes);
    inflight = fake_object(*Inflight::bytes_for({{}, options.queues, options.announced}));
    for (std::size_t at = 0; Ring & ring : rings) {
      ring.descriptors = std::exchange(at, at + std::size_t{32} * size_);
      ring.available = ring.descriptors + sizeof(Descriptor) * size_;
      ring.used = ring.available + std::size_t{4} * size_;
      ring.next_available = ring.next_used = ring.base = options.first_index;
      for (const std::size_t index : {ring.available + ring_index, ring.used + ring_index, used_event(ring)})
        put(index, options.first_index);
    }
  }

  // --- QEMU

  void start(FakeLink& link) {
    link.send(Message::set_protocol_features, bytes_of(protocol_feature::all));
    link.send(Message::set_backend_req_fd, {}, {channel});
    send_features(link);
    link.send(Message::set_inflight_fd,
              bytes_of(InflightArea{{inflight->memory.size(), 0}, options_.queues, options_.announced}), {inflight});
    // The second region begins inside the first slot's data.
    const std::uint64_t cut = data_ + 100, rest = memory->memory.size() - cut;
    link.send(Message::set_mem_table, bytes_of(SingleRegion{1, {0, cut, user_base, 0}}), {memory});
    link.send(Message::add_mem_reg, bytes_of(SingleRegion{0, {cut, rest, 2 * user_base, cut}}), {memory});
    for (std::uint32_t q = 0; q < rings.size(); ++q) {
      link.send(Message::set_vring_call, bytes_of(std::uint64_t{q}), {rings[q].call});
      link.send(Message::set_vring_num, bytes_of(VringState{q, size_}));
      link.send(Message::set_vring_base, bytes_of(VringState{q, rings[q].base}));
      send_address(link, q);
      link.send(Message::set_vring_kick, bytes_of(std::uint64_t{q}), {fake_object()});
    }
    if (log_) link.send(Message::set_log_base, bytes_of(FileRange{log_->memory.size(), 0}), {log_});
    for (std::uint32_t q = 0; q < rings.size(); ++q) link.send(Message::set_vring_enable, bytes_of(VringState{q, 1}));
  }

  void stop(FakeLink& link) {
    for (std::uint32_t q = 0; q < rings.size(); ++q) link.send(Message::set_vring_enable, bytes_of(VringState{q, 0}));
    for (std::uint32_t q = 0; q < rings.size(); ++q) link.send(Message::get_vring_base, bytes_of(VringState{q, 0}));
  }

  // Whether the last reply to `stop` has arrived.
  bool stopped(FakeLink& link) {
    bool all = false;
    for (const auto& reply : std::exchange(link.replies->sent, {})) {
      if (copy_once<Message>(reply.data()) != Message::get_vring_base) continue;
      const auto state = copy_once<VringState>(reply.data() + sizeof(Header));
      rings[state.index].base = static_cast<std::uint16_t>(state.value);
      all = state.index + 1 == rings.size();
    }
    return all;
  }

  // The back end has died, and its last interrupts with it. `while_completing`: it had published its last completions,
  // but not yet updated the in-flight record.
  void on_disconnected(bool while_completing = false) {
    const std::size_t part_bytes = Inflight::queue_bytes(options_.announced);
    std::size_t overflow = rings.size() * part_bytes + sizeof(std::uint64_t);
    for (std::byte* part = inflight->memory.data(); Ring & ring : rings) {
      ring.base = get<std::uint16_t>(ring.used + ring_index);
      ring.call->signalled = ring.kicked = false;
      const auto head = load<std::uint16_t>(part + InflightQueue::last_head_at);
      std::byte* entry = head < options_.announced
                             ? part + InflightQueue::entry_bytes * (1u + head)
                             : &inflight->memory[overflow + InflightQueue::entry_bytes * (head - options_.announced)];
      const bool completed_last = load<std::uint64_t>(entry + InflightQueue::counter_at) != 0 && *entry == std::byte{0};
      if (while_completing && completed_last) {
        *entry = std::byte{1};
        store(part + InflightQueue::used_index_at, static_cast<std::uint16_t>(ring.base - 1));
      }
      part += part_bytes;
      overflow += InflightQueue::entry_bytes * (max_queue_size - options_.announced);
    }
  }

  // A live migration: begin_logging, copy_memory once those messages are handled, stop, switch_over, and start.
  void begin_logging(FakeLink& link) {
    log_ = fake_object(memory->memory.size() / log_page / 8 + 1);
    link.send(Message::set_log_base, bytes_of(FileRange{log_->memory.size(), 0}), {log_});
    send_features(link);
    for (std::uint32_t q = 0; q < rings.size(); ++q) send_address(link, q);
  }
  void copy_memory() { copy_ = memory->memory; }
  // The source as it stays behind, with a memory of its own. Call it before switch_over.
  FakeGuest left_behind() const {
    FakeGuest source = *this;
    source.memory = fake_object();
    source.memory->memory = memory->memory;
    source.log_.reset();
    for (Ring& ring : source.rings) ring.call = fake_object();
    return source;
  }
  // False: the destination would lack a change that the device has made.
  bool switch_over() {
    const std::vector<std::byte> copy = std::exchange(copy_, {}), log = std::exchange(log_, {})->memory;
    inflight = fake_object(inflight->memory.size());
    for (std::size_t page = 0, at = 0; at < copy.size(); ++page, at += log_page) {
      const bool dirty = (log[page / 8] >> page % 8 & std::byte{1}) != std::byte{0};
      if (!dirty && std::memcmp(&copy[at], &memory->memory[at], std::min(log_page, copy.size() - at)) != 0)
        return false;
    }
    return true;
  }

  // --- The driver

  // A slot must be free. `out` goes to the device, and `in` bytes come back.
  std::uint32_t submit(std::uint32_t queue, BlockHeader header, std::span<const std::byte> out = {},
                       std::uint32_t in = 0) {
    const auto slot = static_cast<std::uint32_t>(std::ranges::find(busy_, 0) - busy_.begin());
    busy_.at(slot) = 1;
    Ring& ring = rings[queue];
    put(header_of(slot), header);
    put(status_of(slot), std::uint8_t{0xff});
    put_bytes(data_of(slot), out);
    const std::uint32_t length = in + static_cast<std::uint32_t>(out.size()), part = length / 3;
    const auto flags = static_cast<std::uint16_t>(Descriptor::has_next | (in > 0 ? Descriptor::writable : 0));
    std::array<Descriptor, descriptors_per_slot> chain{{{header_of(slot), sizeof header, Descriptor::has_next},
                                                        {data_of(slot), part, flags},
                                                        {data_of(slot) + part, length - part, flags},
                                                        {status_of(slot), 1, Descriptor::writable}}};
    const bool indirect = (options_.features & feature::indirect) && slot % 2 == 1;
    const auto head = static_cast<std::uint16_t>(slot * descriptors_per_slot);
    for (std::uint16_t next = indirect ? 0 : head; Descriptor & each : chain) each.next = ++next;
    const std::size_t first = ring.descriptors + sizeof(Descriptor) * head, table = header_of(slot) + header_bytes / 2;
    put(indirect ? table : first, chain);
    if (indirect) put(first, Descriptor{table, sizeof chain, Descriptor::indirect});
    publish(ring, head);
    return slot;
  }

  void publish(Ring& ring, std::uint16_t head) {
    const std::uint16_t before = ring.next_available++;
    put(ring.available + ring_entries + sizeof head * (before % size_), head);
    put(ring.available + ring_index, ring.next_available);
    const auto event = get<std::uint16_t>(ring.used + ring_entries + sizeof(UsedElement) * size_);
    ring.kicked |= (options_.features & feature::event_index) ? passes_event(event, before, ring.next_available)
                                                              : get<std::uint16_t>(ring.used + ring_flags) == 0;
  }

  // Handles the interrupts. False: the device has completed a request that was not in flight.
  bool reap(std::vector<Completion>& completions) {
    for (Ring& ring : rings) {
      if (!std::exchange(ring.call->signalled, false)) continue;
      for (; ring.next_used != get<std::uint16_t>(ring.used + ring_index); ++ring.next_used) {
        const auto used = get<UsedElement>(ring.used + ring_entries + sizeof(UsedElement) * (ring.next_used % size_));
        const std::uint32_t slot = used.head / descriptors_per_slot;
        if (slot >= busy_.size() || std::exchange(busy_[slot], 0) == 0) return false;
        completions.push_back({slot, get<BlockStatus>(status_of(slot))});
      }
      put(used_event(ring), ring.next_used);
    }
    return true;
  }

  bool has_free_slot() const { return std::ranges::count(busy_, 0) > 0; }
  std::size_t data_of(std::uint32_t slot) const { return data_ + std::size_t{slot} * options_.slot_bytes; }
  std::span<std::byte> data(std::uint32_t slot, std::size_t size) {
    return std::span(memory->memory).subspan(data_of(slot), size);
  }
  template <typename T>
  void put(std::size_t address, const T& value) {
    put_bytes(address, bytes_of(value));
  }

  FakeObjectPtr memory, inflight, channel = fake_object();
  std::vector<Ring> rings;

 private:
  static constexpr std::size_t header_bytes = 128;  // a slot's header, status and indirect table

  std::size_t header_of(std::uint32_t slot) const { return headers_ + header_bytes * slot; }
  std::size_t status_of(std::uint32_t slot) const { return header_of(slot) + sizeof(BlockHeader); }
  std::size_t used_event(const Ring& ring) const {
    return ring.available + ring_entries + sizeof(std::uint16_t) * size_;
  }
  template <typename T>
  T get(std::size_t address) const {
    return copy_once<T>(&memory->memory[address]);
  }
  // The hypervisor tracks the guest's own writes.
  void put_bytes(std::size_t address, std::span<const std::byte> bytes) {
    std::copy_n(bytes.data(), bytes.size(), memory->memory.data() + address);
    if (!copy_.empty()) std::copy_n(bytes.data(), bytes.size(), copy_.data() + address);
  }
  void send_features(FakeLink& link) const {
    link.send(Message::set_features, bytes_of(options_.features | feature::protocol | (log_ ? feature::log_all : 0)));
  }
  void send_address(FakeLink& link, std::uint32_t q) const {
    const Ring& ring = rings[q];
    link.send(Message::set_vring_addr,
              bytes_of(VringAddress{q, log_ ? VringAddress::log_used : 0, user_base + ring.descriptors,
                                    user_base + ring.used, user_base + ring.available, ring.used}));
  }

  Options options_;
  std::uint16_t size_;
  std::size_t headers_ = 0, data_ = 0;
  std::vector<std::uint8_t> busy_;
  FakeObjectPtr log_;
  std::vector<std::byte> copy_;  // at the destination of a migration
};

}  // namespace sd::vhost
