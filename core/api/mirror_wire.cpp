#include "core/api/mirror_wire.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace sd::client {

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

}  // namespace sd::client
