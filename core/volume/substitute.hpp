// The right contents of blocks that an entry inherits, for the case that its ancestors have lost them.
#pragma once
#include <optional>
#include <string>

#include "core/base/codec.hpp"
#include "core/volume/layer.hpp"

namespace sd {

// The payload of IoRequest::Kind::refill.
struct Substitute {
  std::uint64_t created_index = 0;  // of the entry; a later one of the same VDI may inherit other data
  std::uint32_t blocks = 0;         // a bit for each block of `piece` that is valid
  Slice piece;
  static_assert(blocks_per_piece == 32);

  static constexpr std::size_t header_size = 12;
  Payload encode(BufferPool& pool) const {
    std::string header;
    Writer writer(header);
    writer.u64(created_index);
    writer.u32(blocks);
    return {pool.copy_of(header), piece};
  }
  static std::optional<Substitute> decode(const Slice& bytes) {
    if (bytes.size() != header_size + limits::piece_size) return std::nullopt;
    Reader reader(bytes.text());
    return Substitute{reader.u64(), reader.u32(), bytes.from(header_size)};
  }
};

}  // namespace sd
