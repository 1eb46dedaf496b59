#include "core/node/drive_label.hpp"

#include <cstring>
#include <string>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/control/identity.hpp"

namespace sd {

constexpr std::uint32_t drive_label_version = 1;

std::optional<DriveLabel> DriveLabel::decode(std::span<const std::byte> bytes) {
  Reader r(bytes);
  if (r.u32() != control::disk_label_magic || r.u32() != drive_label_version) return {};
  const DriveLabel label{r.u64(), r.u64(), r.u64(), r.u64(), r.boolean()};
  const std::size_t size = bytes.size() - r.remaining();
  if (r.u32() != crc32c(bytes.first(size)) || r.failed() || label.id == 0) return {};
  return label;
}

Slice DriveLabel::encode(BufferPool& pool) const {
  std::string bytes;
  Writer w(bytes);
  w.u32(control::disk_label_magic);
  w.u32(drive_label_version);
  for (const std::uint64_t field : {node, id, stamp, previous}) w.u64(field);
  w.boolean(used);
  w.u32(crc32c(bytes.data(), bytes.size()));
  Slice block = pool.zeros(limits::block_size);
  std::memcpy(block.mutable_data(), bytes.data(), bytes.size());
  return block;
}

}  // namespace sd
