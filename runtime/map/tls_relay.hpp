// TLS for the kernel's NBD client, which has none: a process between a local socket and the connection to a node.
//
// Either connection ends with the other, so the kernel and the supervisor treat the local one like a plain connection.
// Kernel TLS would need no process, but it cannot update its keys before Linux 6.14, and a node does that.
#pragma once
#include <expected>
#include <memory>
#include <string>

#include "runtime/map/mapping.hpp"
#include "runtime/map/system.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::map {

// `node` is a new connection with timeouts. Upgrades it by NBD_OPT_STARTTLS, and returns a socket on which the NBD
// handshake begins again. Forks, so the caller must have one thread.
std::expected<UniqueFd, std::string> start_tls_relay(UniqueFd node, std::shared_ptr<const secure::Keys> keys,
                                                     const Mapping& mapping);

}  // namespace sd::map
