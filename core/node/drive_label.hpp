// The label of a data drive. It takes one sector, so it is written whole or not at all. Little-endian: magic, version,
// the fields below, CRC-32C. Once the drive has a store, the next block has a spare copy, which counts only if the
// label is damaged.
#pragma once
#include <optional>
#include <span>

#include "core/base/ids.hpp"
#include "core/base/slice.hpp"

namespace sd {

struct DriveLabel {
  NodeId node = 0;
  std::uint64_t id = 0;
  Incarnation stamp = 0, previous = 0;  // the incarnation that uses the drive, and the one that did before
  bool used = false;                    // it may hold objects

  static std::optional<DriveLabel> decode(std::span<const std::byte> bytes);
  Slice encode(BufferPool& pool) const;  // one block
};

}  // namespace sd
