#include "apps/ecstrip/drive_strips.hpp"

namespace sd::ecstrip {

std::optional<std::vector<std::byte>> read_strip(runtime::StoreReader& store, ObjectKey key) {
  std::vector<std::byte> strip;
  for (std::uint32_t chunk = 0; chunk < limits::chunks_per_object; ++chunk) {
    const StoreDone read = store.read_chunk(key, chunk);
    if (read.status != Status::ok || read.info.incomplete) return std::nullopt;
    std::vector<std::byte> packed;
    for (const Slice& slice : read.data) packed.insert(packed.end(), slice.bytes().begin(), slice.bytes().end());
    auto next = packed.begin();
    for (std::size_t block = 0; read.chunks >> block != 0; ++block) {
      if ((read.chunks >> block & 1) == 0) continue;
      strip.resize(std::size_t{chunk} * limits::chunk_size + block * limits::block_size);
      strip.insert(strip.end(), next, next + limits::block_size);
      next += limits::block_size;
    }
  }
  return strip;
}

}  // namespace sd::ecstrip
