// Connects to a node's client port, and checks that the node's release can be understood.
//
// Release 1739b1e announces the same protocol version as later ones, but lays out several requests and reports
// differently, so its replies could decode to wrong values. It is recognized before any command is sent: it is the only
// release that does not know the request UpgradeStatus.
#pragma once
#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "runtime/client/client_connection.hpp"
#include "runtime/net/address.hpp"

namespace sd::node_client {

struct ConnectError {
  enum class Kind : std::uint8_t {
    refused,       // nothing listens on the port, perhaps not yet
    incompatible,  // the node runs release 1739b1e; retrying does not help
    other,
  };
  Kind kind = Kind::other;
  std::string message;  // names the node
};

// The connection waits up to `reply_timeout_ms` for each reply. `keys` is as for ClientConnection::open.
std::expected<runtime::ClientConnection, ConnectError> connect_to_node(
    const runtime::HostPort& node, int connect_timeout_ms, int reply_timeout_ms,
    const std::shared_ptr<const secure::Keys>& keys = nullptr);

}  // namespace sd::node_client
