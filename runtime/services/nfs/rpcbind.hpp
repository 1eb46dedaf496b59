// Registration with the local rpcbind, which tells clients the ports of NFS and MOUNT (RFC 1833, version 3).
//
// It goes through rpcbind's Unix socket, where any user may register. rpcbind keeps one entry for each program, version
// and transport, and lets root remove anybody's, so its table is read first: the entries of another NFS server are
// never replaced or removed.
#pragma once
#include <cstdint>
#include <expected>
#include <string>

#include "core/base/ids.hpp"

namespace sd::nfs {

enum class Registration : std::uint8_t { registered, no_rpcbind };

// Both endpoints must be bound by this process. The error says why nothing was registered.
std::expected<Registration, std::string> register_with_rpcbind(const Endpoint& nfs, const Endpoint& mount);

// Removes the entries that name exactly these endpoints, if rpcbind can be reached.
void unregister_from_rpcbind(const Endpoint& nfs, const Endpoint& mount);

}  // namespace sd::nfs
