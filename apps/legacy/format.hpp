// Read-only access to the data directories of release 1739b1e, for `dog upgrade migrate`. Start at cluster.hpp.
//
// The formats in this folder are frozen. It therefore has its own constants and types, and takes only the CRC and the
// integer reader from core/.
#pragma once
#include <compare>
#include <cstdint>
#include <stdexcept>
#include <string>

namespace sd::legacy {

inline constexpr std::uint32_t block_bytes = 4096;  // the unit of checksums and allocation
inline constexpr std::uint32_t object_blocks = 1024;
inline constexpr std::uint32_t chunk_blocks = 16;  // the unit of recovery
inline constexpr std::uint64_t object_bytes = std::uint64_t{object_blocks} * block_bytes;
inline constexpr std::uint32_t max_nodes = 1024;

using NodeId = std::uint64_t;
using ObjectId = std::uint64_t;

constexpr ObjectId data_object(std::uint32_t vid, std::uint64_t number) { return std::uint64_t{vid} << 32 | number; }
// An index object has four bytes for each data object; they are not zero if the data object exists.
constexpr ObjectId index_object(std::uint32_t vid, std::uint64_t number) {
  return std::uint64_t{1} << 60 | data_object(vid, number);
}

// Orders the writes to one object. Zero: never written.
struct Version {
  std::uint64_t generation = 0, sequence = 0;
  // The position of the Raft log at the time of the write.
  std::uint64_t log_index() const { return generation >> 16; }
  friend auto operator<=>(const Version&, const Version&) = default;
};

// The directories cannot be used. The text is for the operator.
struct Error : std::runtime_error {
  enum class Kind : std::uint8_t { refused, in_use, system };
  Error(Kind why, const std::string& text) : std::runtime_error(text), kind(why) {}
  Kind kind;
};

}  // namespace sd::legacy
