// Which addresses a listening socket accepts connections on, and which sockets therefore conflict.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "core/base/ids.hpp"

namespace sd::daemon {

// Resolves `host`, a name or an address. A port in `host` is replaced by `port`.
std::expected<Endpoint, std::string> listen_address(const std::string& host, std::uint16_t port);

// Whether a socket bound to `listener` accepts connections to `address`; ports are ignored. 0.0.0.0 covers every IPv4
// address, and :: every address.
bool covers(const Endpoint& listener, const Endpoint& address);

// Whether the two cannot be bound at the same time.
bool conflict(const Endpoint& a, const Endpoint& b);

// Nodes forward S3 and NFS clients to each other at their node address and the service's port, because they may have
// no route to the client network. Returns the second address that a service on `service` needs for that, if any.
// `bound` and `advertised` are the node's --bind-addr and node address.
std::optional<Endpoint> relay_address(const Endpoint& service, const Endpoint& bound, const Endpoint& advertised);

// Fails if this machine does not have the address. The error is the system's text.
std::expected<void, std::string> check_bindable(Endpoint address);

}  // namespace sd::daemon
