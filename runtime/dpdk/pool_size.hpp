// How many packet buffers a DPDK port needs so that no queue can starve.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace sd::runtime::dpdk {

inline constexpr std::uint16_t burst = 32;                       // packets that a polling thread takes at once
inline constexpr std::uint16_t descriptors = 1024;               // requested for each receive and each transmit queue
inline constexpr unsigned ring_size = 4096;                      // of each of the two rings to and from the node's loop
inline constexpr unsigned pool_cache = 256;                      // of each thread; DPDK lets it grow to 1.5 times this
inline constexpr unsigned receive_batch = 256, send_batch = 64;  // held by the node's loop

// A card keeps a buffer in every receive descriptor, and frees a sent one only when it needs the descriptor again.
// `descriptors_per_queue` is the sum of both kinds over all devices.
constexpr std::size_t pool_size(std::size_t queues, std::size_t descriptors_per_queue) {
  constexpr std::size_t minimum = 16383;  // leaves room for virtual devices that buffer packets of their own
  const std::size_t caches = (queues + 1) * (pool_cache * 3 / 2);
  return std::max(minimum,
                  queues * (descriptors_per_queue + burst) + caches + 2 * ring_size + receive_batch + send_batch);
}

// The argument of DPDK's -m for a pool of buffers of `room` bytes. Without huge pages no buffer crosses a page unless
// it must, so each is rounded up to whole pages.
constexpr std::size_t memory_mb(std::size_t packets, std::size_t room) {
  constexpr std::size_t page = 4096, buffer_header = 256, other_mb = 64;
  const std::size_t each = (room + buffer_header + page - 1) / page * page;
  return std::max<std::size_t>(256, (packets * each >> 20) + other_mb);
}

}  // namespace sd::runtime::dpdk
