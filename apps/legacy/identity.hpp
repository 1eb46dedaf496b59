// The file `node`: two slots of one block, written in turn at each start of the node.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "apps/legacy/format.hpp"

namespace sd::legacy {

inline constexpr std::size_t identity_file_bytes = std::size_t{2} * block_bytes;

struct Identity {
  NodeId id = 0;
  // One number for each start, newest first. The upper half counts the starts.
  std::vector<std::uint64_t> incarnations;

  // False if the directory is a copy from before the node started as `incarnation`.
  bool includes(std::uint64_t incarnation) const;
};

// The newer valid slot.
std::optional<Identity> parse_identity(std::string_view file);
bool is_newer_identity(std::string_view file);  // written by release 4e04082 or later

}  // namespace sd::legacy
