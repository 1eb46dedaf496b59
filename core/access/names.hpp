// How keys carry a role and a name. Both ways are read from strangers' bytes, before anything is proved.
//
// - A shared key is named when a connection begins: "cluster.1-9f3b21c4" is a cluster key, "client.vm1.1-9f3b21c4" a
//   key made from it for a client called vm1.
// - A certificate has one URI among its alternative names: "sheepdog:admin/alice", and for a node its id too:
//   "sheepdog:node/rack1/0123456789abcdef".
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "core/access/principal.hpp"

namespace sd::access {

inline constexpr std::size_t max_name = 64;
inline constexpr std::size_t max_key_name = 128;
inline constexpr std::string_view name_rule = "a name has 1 to 64 letters, digits, dots, dashes and underscores";

// Letters, digits, '.', '-' and '_': a name stands in files, URIs and logs as it is.
bool valid_name(std::string_view name);
// Of a role that keys are made for: "client", "monitor", "admin", "node" or "mirror".
std::optional<Role> parse_role(std::string_view text);

struct KeyName {
  Role role = Role::unknown;  // cluster, or what the key was made for
  std::string name;           // empty for a cluster key
  std::string cluster_key;    // which one it is, or was made from
  friend bool operator==(const KeyName&, const KeyName&) = default;
};
std::string to_string(const KeyName& name);
std::optional<KeyName> parse_key_name(std::string_view text);

std::string certificate_name(Role role, std::string_view name, NodeId node);
// Role, name and node. Nothing if the URI is not one of ours.
std::optional<Principal> parse_certificate_name(std::string_view uri);

}  // namespace sd::access
