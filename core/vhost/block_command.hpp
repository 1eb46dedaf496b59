// Decodes and validates virtio-blk requests.
#pragma once
#include <string>

#include "core/vhost/virtqueue.hpp"

namespace sd::vhost {

// A VDI as its guest sees it.
struct Disk {
  std::uint64_t size = 0;
  std::uint64_t identity = 0;  // not 0; changes when the VDI is replaced or rolled back
  bool read_only = false;
  std::uint16_t queues = max_queues;
  std::string serial = {};
};

struct BlockCommand {
  enum class Kind : std::uint8_t { get_id, flush, read, write, zero, unmap };
  Kind kind = Kind::get_id;
  std::uint64_t offset = 0, length = 0;  // bytes, inside the disk

  bool changes_data() const { return kind >= Kind::write; }
};

// Whether the chain has room for a header and a status. If not, it cannot even be rejected.
inline bool is_block_request(const Chain& chain) {
  return chain.readable.size >= sizeof(BlockHeader) && chain.writable.size >= sizeof(BlockStatus);
}

// The error is the status with which to complete the request.
std::expected<BlockCommand, BlockStatus> decode_command(const Chain& chain, const Disk& disk);

}  // namespace sd::vhost
