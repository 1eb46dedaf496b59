// What one entry of a snapshot chain has lost of one data object: the reply to IoRequest::Kind::losses.
#pragma once

#include <vector>

#include "core/base/block_set.hpp"
#include "core/base/payload.hpp"

namespace sd {

struct ObjectLoss {
  Blocks unreadable;
  Blocks older;   // readable, but they may lack flushed writes
  Blocks shared;  // reads of these go to the ancestors, so their losses count too

  static constexpr std::size_t encoded_size = 3 * limits::blocks_per_object / 8;
  [[nodiscard]] Payload encode(BufferPool& pool) const;
  // Of consecutive objects. Bytes that are left over are ignored.
  static std::vector<ObjectLoss> decode(const Payload& payload);
};

}  // namespace sd
