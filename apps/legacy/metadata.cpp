#include "apps/legacy/metadata.hpp"

#include "apps/legacy/checksum.hpp"
#include "core/base/codec.hpp"

namespace sd::legacy {

std::optional<Slot> parse_slot(std::string_view bytes, ObjectId object) {
  constexpr std::uint64_t magic = 0x31544f4c534d4453;
  Reader in(bytes);
  if (bytes.size() != slot_bytes || in.u64() != magic || in.u32() != checksum(bytes.substr(12))) return {};
  const std::uint32_t flags = in.u32();
  if (flags > 7 || in.u64() != object) return {};
  Slot slot;
  slot.sequence = in.u64();
  slot.journal_id = in.u64();
  slot.last_batch = in.u64();
  Metadata& metadata = slot.metadata;
  metadata.incomplete = (flags & 1) != 0;
  metadata.lost = (flags & 2) != 0;
  metadata.version = {in.u64(), in.u64()};
  in.bytes(16);  // the version at the end of the previous generation
  for (std::uint32_t first = 0; first < object_blocks; first += 64) {
    const std::uint64_t bits = in.u64();
    for (std::uint32_t i = 0; i < 64; ++i) metadata.allocated[first + i] = (bits >> i & 1) != 0;
  }
  for (std::uint32_t& crc : metadata.crcs) crc = in.u32();
  return slot;
}

std::optional<Slot> parse_metadata_file(std::string_view file, ObjectId object) {
  if (file.size() != metadata_file_bytes) return {};
  auto even = parse_slot(file.substr(0, slot_bytes), object), odd = parse_slot(file.substr(slot_bytes), object);
  if (even && even->sequence % 2 != 0) even.reset();
  if (odd && odd->sequence % 2 != 1) odd.reset();
  if (even && odd) return even->sequence > odd->sequence ? even : odd;
  // The first slot ever written has sequence 1. Only then is the other one legitimately empty.
  auto& only = even ? even : odd;
  if (only) only->other_damaged = only->sequence != 1 || file.find_first_not_of('\0') < slot_bytes;
  return only;
}

}  // namespace sd::legacy
