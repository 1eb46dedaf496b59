// The file meta/OBJECT: two checksummed slots, written in turn at checkpoints.
#pragma once
#include <array>
#include <bitset>
#include <cstdint>
#include <optional>
#include <string_view>

#include "apps/legacy/format.hpp"

namespace sd::legacy {

inline constexpr std::size_t slot_bytes = 8192, metadata_file_bytes = 2 * slot_bytes;

struct Metadata {
  Version version;
  bool incomplete = false;  // recovery was overwriting the object; `version` is the one it had before
  bool lost = false;        // nothing is known about the contents
  std::bitset<object_blocks> allocated;
  std::array<std::uint32_t, object_blocks> crcs{};  // of the allocated blocks
};

struct Slot {
  Metadata metadata;
  std::uint64_t sequence = 0;
  std::uint64_t journal_id = 0, last_batch = 0;  // the object's files include that journal up to this batch
  bool other_damaged = false;                    // the other slot may have been newer
};

std::optional<Slot> parse_slot(std::string_view bytes, ObjectId object);
// The newer valid slot of a file of metadata_file_bytes.
std::optional<Slot> parse_metadata_file(std::string_view file, ObjectId object);

}  // namespace sd::legacy
