#include "apps/node_client/connect.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstring>

#include "core/client/protocol.hpp"

namespace sd::node_client {

std::expected<runtime::ClientConnection, ConnectError> connect_to_node(
    const runtime::HostPort& node, int connect_timeout_ms, int reply_timeout_ms,
    const std::shared_ptr<const secure::Keys>& keys) {
  using Kind = ConnectError::Kind;
  const auto open = [&]() -> std::expected<runtime::ClientConnection, ConnectError> {
    auto opened = runtime::ClientConnection::open(node.host, node.port, connect_timeout_ms, keys);
    if (!opened) {
      const bool refused = opened.error().contains(std::strerror(ECONNREFUSED));
      return std::unexpected(ConnectError{refused ? Kind::refused : Kind::other, opened.error()});
    }
    opened->set_timeout(reply_timeout_ms);
    return std::move(*opened);
  };

  auto connection = open();
  if (!connection || keys) return connection;  // 1739b1e has no TLS, so the handshake has ruled it out
  const auto reply = connection->call(client::UpgradeStatus{});
  if (reply) return connection;
  const auto& [message, error] = reply.error();
  if (!error) return std::unexpected(ConnectError{Kind::other, message});
  if (*error == client::SdError::no_support)
    return std::unexpected(ConnectError{
        Kind::incompatible,
        fmt::format("node {}:{} runs an incompatible release (0.1.0 at commit 1739b1e); nothing was changed. Manage it "
                    "with the dog of that release, or move its VDIs to a current cluster: dog upgrade migrate --help",
                    node.host, node.port)});
  // A current node has denied the request and may have closed the connection. The caller's request gets its own reply.
  return open();
}

}  // namespace sd::node_client
