// Who is at the other end of a stream, as far as a key has proved it.
//
// A key carries a role and a name. How it does so: core/access/names.hpp; what a role may do: core/access/rules.hpp.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/ids.hpp"

namespace sd::access {

enum class Role : std::uint8_t {
  unknown,  // no key has proved anything: the connection is plain
  client,   // uses the disks whose lists name it
  monitor,  // sees how the cluster is, and changes nothing
  admin,    // does what an operator does
  node,     // is one member of the cluster
  cluster,  // holds the cluster key, which all nodes and operators share
  mirror,   // is another cluster, and sends its mirrors to this one
  token,    // may fetch the key that its invitation names: core/cluster/invitations.hpp
};
inline constexpr std::size_t role_count = 8;
std::string_view to_string(Role role);

// A value that only the two ends of one channel know. What names it was said on that channel and on no other.
struct Binding {
  std::uint64_t high = 0, low = 0;
  friend bool operator==(const Binding&, const Binding&) = default;
  static void fields(auto& b, auto& f) { f(b.high, b.low); }
};

struct Principal {
  Role role = Role::unknown;
  std::string name;  // empty for the cluster key
  NodeId node = 0;   // of role `node`: the only one that it may speak as
  std::string key;   // tells keys of one name apart: the beginning of a fingerprint, or the cluster key's name
  Binding channel;
};

// As messages and the log name it: "client vm1", "the cluster key", "somebody without a key".
std::string to_string(const Principal& who);

}  // namespace sd::access
