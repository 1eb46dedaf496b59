#include "core/api/mirror_wire.hpp"

#include <algorithm>

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace sd::client {

std::string pack_blocks(const Blocks& blocks) {
  std::string bytes(blocks.any() ? packed_blocks_size : 0, '\0');
  for (std::size_t i = 0; i < 8 * bytes.size(); ++i)
    if (blocks[i]) bytes[i / 8] = static_cast<char>(bytes[i / 8] | 1 << i % 8);
  return bytes;
}

Blocks unpack_blocks(std::string_view bytes) {
  Blocks blocks;
  for (std::size_t i = 0; i < 8 * std::min(bytes.size(), packed_blocks_size); ++i)
    blocks[i] = (bytes[i / 8] >> i % 8 & 1) != 0;
  return blocks;
}

std::vector<MirrorExtent> extents_of(const Blocks& blocks, std::uint64_t length) {
  std::vector<MirrorExtent> extents;
  for (std::uint32_t at = 0; at < length; at += limits::block_size) {
    if (!blocks[at / limits::block_size]) continue;
    if (extents.empty() || extents.back().offset + extents.back().length != at) extents.push_back({at});
    extents.back().length += static_cast<std::uint32_t>(std::min<std::uint64_t>(limits::block_size, length - at));
  }
  return extents;
}

MirrorPlace place_in(const cluster::MirrorManifest& manifest, std::uint64_t object) {
  MirrorPlace place{0, object};
  while (place.index >= manifest.vdis[place.vdi].objects()) place.index -= manifest.vdis[place.vdi++].objects();
  return place;
}

std::string mirror_digest(std::string_view bytes) {
  const XXH128_hash_t hash = XXH3_128bits(bytes.data(), bytes.size());
  std::string digest;
  Writer writer(digest);
  writer.u64(hash.low64);
  writer.u64(hash.high64);
  return digest;
}

std::uint64_t mirror_checksum(std::uint64_t object, std::uint8_t extents, std::string_view data) {
  return XXH3_64bits_withSeed(data.data(), data.size(), object << 8 | extents);
}

}  // namespace sd::client
