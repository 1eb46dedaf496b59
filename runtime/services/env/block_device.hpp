// What a catalog lives on: a disk of the cluster, or memory in tests. Calls wait until they are done.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>

#include "core/base/status.hpp"

namespace sd::catalog {

inline constexpr std::uint32_t block_size = 4096;

// Offsets and lengths are multiples of block_size. What was written and not yet flushed may be lost by a loss of power,
// sector by sector, in any order.
class BlockDevice {
 public:
  struct Piece {
    std::uint64_t offset = 0;
    std::span<const std::byte> bytes;
  };

  virtual ~BlockDevice() = default;
  virtual std::uint64_t size() const = 0;
  virtual Status read(std::uint64_t offset, std::span<std::byte> to) = 0;
  // The pieces do not overlap; they may be written at the same time.
  virtual Status write(std::span<const Piece> pieces) = 0;
  virtual Status flush() = 0;
  // These pieces are durable afterwards. What was written before need not be.
  virtual Status write_durably(std::span<const Piece> pieces) {
    const Status status = write(pieces);
    return status == Status::ok ? flush() : status;
  }
  // The range reads as zeros afterwards.
  virtual Status trim(std::uint64_t offset, std::uint64_t length) = 0;
  // Ok if nobody else had taken the device when this call began.
  virtual Status check_attached() { return Status::ok; }
};

}  // namespace sd::catalog
