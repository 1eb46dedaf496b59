#include "core/volume/layer.hpp"

#include <bit>

#include "core/base/codec.hpp"
#include "core/base/runs.hpp"

namespace sd {

Blocks blocks_of_zeros(std::uint32_t offset, const Slice& data) {
  using limits::block_size;
  Blocks zeros;
  for (std::size_t at = (block_size - offset % block_size) % block_size; at + block_size <= data.size();
       at += block_size)
    if (is_zero(data.bytes().subspan(at, block_size))) zeros.set((offset + at) / block_size);
  return zeros;
}

Blocks blocks_zeroed_by(std::uint32_t offset, const Slice& data) {
  using limits::block_size;
  Blocks zeros;
  for (std::size_t at = 0, length = 0; at < data.size(); at += length) {
    length = std::min(block_size - (offset + at) % block_size, data.size() - at);
    if (is_zero(data.bytes().subspan(at, length))) zeros.set((offset + at) / block_size);
  }
  return zeros;
}

Blocks blocks_of(Pieces pieces) {
  if (pieces == ~Pieces{0}) return ~Blocks{};
  Blocks blocks;
  for (; pieces != 0; pieces &= pieces - 1) {
    const std::uint32_t first = static_cast<std::uint32_t>(std::countr_zero(pieces)) * blocks_per_piece;
    blocks |= blocks_between(first, first + blocks_per_piece);
  }
  return blocks;
}

Pieces pieces_of(const Blocks& blocks) {
  Pieces pieces = 0;
  for (Pieces piece = 1; piece != 0 && blocks.any(); piece <<= 1)
    if ((blocks & blocks_of(piece)).any()) pieces |= piece;
  return pieces;
}

Payload Layer::encode(BufferPool& pool) const {
  std::string bytes;
  Writer writer(bytes);
  writer.u8(own ? 1 : 0);
  writer.u32(present);
  writer.u32(next);
  const Blocks word(UINT64_MAX);
  for (std::size_t at = 0; at < held.size(); at += 64) writer.u64(own ? (held >> at & word).to_ullong() : 0);
  return {pool.copy_of(bytes)};
}

std::vector<Layer> Layer::decode(const Payload& payload) {
  std::string bytes;
  for (const Slice& slice : payload) bytes.append(slice.text());
  Reader reader(bytes);
  std::vector<Layer> layers(bytes.size() / encoded_size);
  for (Layer& layer : layers) {
    layer.own = reader.u8() != 0;
    layer.present = reader.u32();
    layer.next = reader.u32();
    for (std::size_t at = 0; at < layer.held.size(); at += 64)
      if (const std::uint64_t word = reader.u64(); word != 0) layer.held |= Blocks(word) << at;
  }
  return layers;
}

}  // namespace sd
