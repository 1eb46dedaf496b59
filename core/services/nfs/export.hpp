// Who may use a file system, and as whom.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/ids.hpp"
#include "core/services/nfs/rpc.hpp"

namespace sd::nfs {

// Addresses that begin with the same bits.
struct Network {
  std::array<std::uint8_t, 16> address{};  // as in Endpoint
  std::uint32_t bits = 0;
  bool contains(const Endpoint& client) const;
  friend bool operator==(const Network&, const Network&) = default;
};
// "10.0.0.0/8", "10.1.2.3", "fd00::/8".
std::optional<Network> parse_network(std::string_view text);
std::string to_string(const Network& network);

struct Export {
  std::uint32_t filesystem = 0;
  std::string name{};      // clients mount /NAME
  std::uint64_t root = 0;  // inode of its root directory
  bool read_only = false;
  bool squash_root = true;         // root there is nobody here
  std::vector<Network> clients{};  // none: all

  bool open_to(const Endpoint& client) const;
  Caller squashed(Caller caller) const;
};

}  // namespace sd::nfs
