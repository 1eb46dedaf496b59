// Constants and layouts of QEMU's vhost-user protocol, and of virtio 1.2 (split virtqueues, block device).
#pragma once
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>

namespace sd::vhost {

static_assert(std::endian::native == std::endian::little, "virtio is little-endian, and vhost-user uses host order");

inline constexpr std::uint32_t max_queues = 256;       // messages have 8 bits for a queue's index
inline constexpr std::uint32_t max_queue_size = 1024;  // QEMU's limit; also bounds a descriptor chain
inline constexpr std::size_t max_regions = 256;        // of guest memory
inline constexpr std::size_t max_files = 8;            // passed with one message
inline constexpr std::size_t max_payload = 512;        // of a message
inline constexpr std::uint64_t log_page = 4096;        // one bit of the dirty log

template <typename T>
std::span<const std::byte> bytes_of(const T& value) {
  return std::as_bytes(std::span(&value, 1));
}

// --- vhost-user

enum class Message : std::uint32_t {  // NOLINT(performance-enum-size): its size on the wire
  get_features = 1,
  set_features = 2,
  set_owner = 3,
  reset_owner = 4,
  set_mem_table = 5,
  set_log_base = 6,
  set_log_fd = 7,
  set_vring_num = 8,
  set_vring_addr = 9,
  set_vring_base = 10,
  get_vring_base = 11,
  set_vring_kick = 12,
  set_vring_call = 13,
  set_vring_err = 14,
  get_protocol_features = 15,
  set_protocol_features = 16,
  get_queue_num = 17,
  set_vring_enable = 18,
  set_backend_req_fd = 21,
  get_config = 24,
  set_config = 25,
  get_inflight_fd = 31,
  set_inflight_fd = 32,
  get_max_mem_slots = 36,
  add_mem_reg = 37,
  rem_mem_reg = 38,
};
inline constexpr std::uint32_t backend_config_change = 2;  // on the back end's own channel

struct Header {
  static constexpr std::uint32_t version = 1, version_mask = 3, reply = 4, need_reply = 8;
  std::uint32_t request = 0, flags = version, size = 0;
};
struct VringState {
  std::uint32_t index = 0, value = 0;
};
struct VringAddress {
  static constexpr std::uint32_t log_used = 1;
  std::uint32_t index = 0, flags = 0;
  std::uint64_t descriptors = 0, used = 0, available = 0;  // in the front end's address space
  std::uint64_t used_in_guest = 0;
};
inline constexpr std::uint64_t vring_index_mask = 0xff, vring_no_file = 0x100;
struct Region {
  std::uint64_t guest_address = 0, size = 0, user_address = 0, offset = 0;
};
struct SingleRegion {
  std::uint64_t count = 0;  // padding, except in a table
  Region region;
};
struct FileRange {
  std::uint64_t size = 0, offset = 0;
};
struct InflightArea {
  FileRange range;
  std::uint16_t queues = 0, queue_size = 0;
  std::uint32_t padding = 0;
};
struct ConfigRange {
  std::uint32_t offset = 0, size = 0, flags = 0;
};

namespace protocol_feature {
inline constexpr std::uint64_t multiqueue = 1u << 0, log_shmfd = 1u << 1, reply_ack = 1u << 3, backend_req = 1u << 5,
                               config = 1u << 9, inflight_shmfd = 1u << 12, mem_slots = 1u << 15;
inline constexpr std::uint64_t all =
    multiqueue | log_shmfd | reply_ack | backend_req | config | inflight_shmfd | mem_slots;
}  // namespace protocol_feature

// --- virtio

namespace feature {
inline constexpr std::uint64_t seg_max = 1u << 2, read_only = 1u << 5, block_size = 1u << 6, flush = 1u << 9,
                               topology = 1u << 10, multiqueue = 1u << 12, discard = 1u << 13, write_zeroes = 1u << 14,
                               log_all = 1u << 26, indirect = 1u << 28, event_index = 1u << 29, protocol = 1u << 30,
                               version_1 = 1ull << 32;
inline constexpr std::uint64_t all = seg_max | read_only | block_size | flush | topology | multiqueue | discard |
                                     write_zeroes | log_all | indirect | event_index | protocol | version_1;
inline constexpr std::uint64_t unsupported = 3ull << 33;  // an IOMMU, and packed rings
}  // namespace feature

struct Descriptor {
  static constexpr std::uint16_t has_next = 1, writable = 2, indirect = 4;
  std::uint64_t address = 0;
  std::uint32_t length = 0;
  std::uint16_t flags = 0, next = 0;
};
struct UsedElement {
  std::uint32_t head = 0, length = 0;
};
// Offsets in the available and the used ring. The event index follows the entries.
inline constexpr std::size_t ring_flags = 0, ring_index = 2, ring_entries = 4;
inline constexpr std::uint16_t ring_no_notify = 1;
inline constexpr std::uint16_t ring_unflushed = 0x8000;  // not in the specification: see Virtqueue::mark_unflushed

// Whether an index that moved from `before` to `after` has passed the other side's event index.
constexpr bool passes_event(std::uint16_t event, std::uint16_t before, std::uint16_t after) {
  return static_cast<std::uint16_t>(event - before) < static_cast<std::uint16_t>(after - before);
}

struct BlockHeader {
  static constexpr std::uint32_t read = 0, write = 1, flush = 4, get_id = 8, discard = 11, write_zeroes = 13;
  std::uint32_t type = 0, priority = 0;
  std::uint64_t sector = 0;
};
struct ZeroRange {
  static constexpr std::uint32_t unmap = 1;
  std::uint64_t sector = 0;
  std::uint32_t sectors = 0, flags = 0;
};
enum class BlockStatus : std::uint8_t { ok, io_error, unsupported };
inline constexpr std::size_t serial_bytes = 20;
inline constexpr std::uint32_t max_zero_sectors = 1u << 21;  // 1 GB

// The device's configuration space, with the values that this device reports.
struct BlockConfig {
  std::uint64_t sectors = 0;
  std::uint32_t size_max = 0;
  std::uint32_t seg_max = 126;  // with header and status, a request fits QEMU's default queue
  std::uint32_t geometry = 0, block_size = 512;
  std::uint8_t physical_block_exp = 3, alignment_offset = 0;
  std::uint16_t min_io_blocks = 8;
  std::uint32_t optimal_io_blocks = 0;
  std::uint8_t writeback = 1, unused = 0;
  std::uint16_t queues = 1;
  std::uint32_t discard_sectors = max_zero_sectors, discard_ranges = 1, discard_alignment = 8;
  std::uint32_t zeroes_sectors = max_zero_sectors, zeroes_ranges = 1;
  std::uint8_t zeroes_may_unmap = 1;
  std::array<std::uint8_t, 199> rest{};
};
static_assert(sizeof(BlockConfig) == 256 && offsetof(BlockConfig, zeroes_may_unmap) == 56);

}  // namespace sd::vhost
