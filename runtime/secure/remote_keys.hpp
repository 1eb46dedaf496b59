// The keys with which a node connects to another cluster.
#pragma once
#include <expected>
#include <memory>
#include <string>
#include <string_view>

#include "runtime/secure/keys.hpp"

namespace sd::secure {

// The remote of `dog mirror create --no-tls`.
inline constexpr std::string_view plain_remote = "no-tls";

// Reads DIRECTORY/REMOTE, which holds the output of `dog security issue`: a certificate, or else keys.psk. Null only
// for `plain_remote`: missing files are an error, so that a mirror never falls back to plain text.
std::expected<std::shared_ptr<const Keys>, std::string> load_remote_keys(const std::string& directory,
                                                                         const std::string& remote);

}  // namespace sd::secure
