#include "core/access/names.hpp"

#include <algorithm>
#include <array>

namespace sd::access {

namespace {

constexpr std::string_view scheme = "sheepdog:";
constexpr std::size_t max_cluster_key = 24;

bool is_letter_or_digit(char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

bool valid_cluster_key(std::string_view text) {
  return !text.empty() && text.size() <= max_cluster_key &&
         std::ranges::all_of(text, [](char c) { return is_letter_or_digit(c) || c == '-'; });
}

// Sixteen lowercase hexadecimal digits, as id_text writes them; 0: something else.
NodeId parse_node(std::string_view text) {
  if (text.size() != 16) return 0;
  NodeId id = 0;
  for (const char c : text) {
    const int digit = c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
    if (digit < 0) return 0;
    id = id << 4 | static_cast<NodeId>(digit);
  }
  return id;
}

}  // namespace

std::string_view to_string(Role role) {
  static constexpr std::array<std::string_view, role_count> names = {"unknown", "client",  "monitor", "admin",
                                                                     "node",    "cluster", "mirror",  "token"};
  return names[static_cast<std::size_t>(role)];
}

std::string to_string(const Principal& who) {
  if (who.role == Role::unknown) return "an unauthenticated client";
  if (who.role == Role::cluster) return "the cluster key";
  return std::string(to_string(who.role)) + " " + who.name;
}

bool valid_name(std::string_view name) {
  return !name.empty() && name.size() <= max_name && name.front() != '.' && name.front() != '-' &&
         std::ranges::all_of(name, [](char c) { return is_letter_or_digit(c) || c == '.' || c == '-' || c == '_'; });
}

std::optional<Role> parse_role(std::string_view text) {
  for (const Role role : {Role::client, Role::monitor, Role::admin, Role::node, Role::mirror})
    if (text == to_string(role)) return role;
  return {};
}

std::string to_string(const KeyName& name) {
  if (name.role == Role::cluster) return "cluster." + name.cluster_key;
  return std::string(to_string(name.role)) + "." + name.name + "." + name.cluster_key;
}

std::optional<KeyName> parse_key_name(std::string_view text) {
  if (text.size() > max_key_name) return {};
  const std::size_t first = text.find('.'), last = text.rfind('.');
  if (first == std::string_view::npos) return {};
  KeyName name;
  name.cluster_key = text.substr(last + 1);
  if (!valid_cluster_key(name.cluster_key)) return {};
  const std::string_view role = text.substr(0, first);
  if (first == last) {
    if (role != to_string(Role::cluster)) return {};
    name.role = Role::cluster;
    return name;
  }
  // A shared key cannot say which node it belongs to: whoever made it could make any other.
  const auto parsed = role == to_string(Role::token) ? Role::token : parse_role(role);
  if (!parsed || *parsed == Role::node) return {};
  name.role = *parsed;
  name.name = text.substr(first + 1, last - first - 1);
  if (!valid_name(name.name)) return {};
  return name;
}

std::string certificate_name(Role role, std::string_view name, NodeId node) {
  std::string uri = std::string(scheme) + std::string(to_string(role)) + "/" + std::string(name);
  if (role == Role::node) uri += "/" + id_text(node);
  return uri;
}

std::optional<Principal> parse_certificate_name(std::string_view uri) {
  if (!uri.starts_with(scheme)) return {};
  uri.remove_prefix(scheme.size());
  const std::size_t slash = uri.find('/');
  if (slash == std::string_view::npos) return {};
  const auto role = parse_role(uri.substr(0, slash));
  if (!role) return {};
  std::string_view name = uri.substr(slash + 1);
  Principal who;
  who.role = *role;
  if (*role == Role::node) {
    const std::size_t end = name.find('/');
    if (end == std::string_view::npos) return {};
    who.node = parse_node(name.substr(end + 1));
    if (who.node == 0) return {};
    name = name.substr(0, end);
  }
  if (!valid_name(name)) return {};
  who.name = name;
  return who;
}

}  // namespace sd::access
