// Listening Unix sockets.
#pragma once
#include <sys/types.h>

#include <expected>
#include <optional>
#include <string>

namespace sd::runtime {

// Returns a non-blocking socket, which has its mode and group before anyone can connect. Replaces a socket on which
// nobody listens. The error is a message for the user.
std::expected<int, std::string> listen_on_path(const std::string& path, mode_t mode, std::optional<gid_t> group);

}  // namespace sd::runtime
