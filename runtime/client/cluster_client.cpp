#include "runtime/client/cluster_client.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstring>
#include <thread>

namespace sd::runtime {

std::string ClusterClient::where() const {
  return fmt::format("{}:{}", options_.nodes[current_].host, options_.nodes[current_].port);
}

ClusterError ClusterClient::invalid_reply() const {
  return {ClusterError::Kind::invalid_reply,
          "invalid reply from " + where() + "; check that it runs a compatible release"};
}

void ClusterClient::fail_over() {
  connection_.reset();
  current_ = (current_ + 1) % options_.nodes.size();
}

ClusterResult<ClientConnection> ClusterClient::connect_to(const HostPort& node) const {
  using Kind = ClusterError::Kind;
  const auto open = [&]() -> ClusterResult<ClientConnection> {
    auto opened = ClientConnection::open(node.host, node.port, options_.connect_timeout_ms, options_.keys);
    if (!opened) {
      const bool refused = opened.error().contains(std::strerror(ECONNREFUSED));
      return std::unexpected(ClusterError{refused ? Kind::connection_refused : Kind::unreachable, opened.error()});
    }
    opened->set_timeout(options_.reply_timeout_ms);
    return std::move(*opened);
  };

  auto connection = open();
  // 1739b1e has no TLS, and is the only release that does not know UpgradeStatus.
  if (!connection || options_.keys || !options_.check_release) return connection;
  connection->set_tagged(false);
  const auto reply = connection->call(client::UpgradeStatus{});
  connection->set_tagged(true);
  if (reply) return connection;
  const CallFailure& failure = reply.error();
  if (!failure.error) return std::unexpected(ClusterError{Kind::unreachable, failure.message});
  if (failure.error == client::SdError::no_support)
    return std::unexpected(ClusterError{
        Kind::incompatible,
        fmt::format("node {}:{} runs an incompatible release (0.1.0 at commit 1739b1e); nothing was changed. Manage it "
                    "with the dog of that release, or move its VDIs to a current cluster: dog upgrade migrate --help",
                    node.host, node.port)});
  // A current node has denied the request and may have closed the connection. The caller's request gets its own reply.
  return open();
}

ClusterResult<ClientConnection> ClusterClient::connect() {
  using Kind = ClusterError::Kind;
  ClusterError all;
  for (std::size_t tried = 0; tried < options_.nodes.size(); ++tried) {
    auto opened = connect_to(options_.nodes[current_]);
    // After an incompatible node, the next address would be a node of the same release, or of another cluster.
    if (opened || opened.error().kind == Kind::incompatible) return opened;
    if (opened.error().kind == Kind::connection_refused) all.kind = Kind::connection_refused;
    all.message += (all.message.empty() ? "" : "; ") + opened.error().message;
    fail_over();
  }
  return std::unexpected(std::move(all));
}

ClusterResult<client::ResponseResult> ClusterClient::attempt(const client::SdRequest& request, std::string_view data) {
  using Kind = ClusterError::Kind;
  if (!connection_) {
    auto opened = connect();
    if (!opened) return std::unexpected(std::move(opened.error()));
    connection_ = std::move(*opened);
  }
  const auto begin = std::chrono::steady_clock::now();
  auto reply = connection_->call(request, data);
  if (options_.on_attempt) options_.on_attempt(where(), std::chrono::steady_clock::now() - begin);
  if (reply) return std::move(*reply);
  const CallFailure& failure = reply.error();
  if (!failure.error) fail_over();
  return std::unexpected(ClusterError{failure.error ? Kind::rejected : Kind::no_reply, failure.message, failure.error});
}

ClusterResult<client::ResponseResult> ClusterClient::call(const client::SdRequest& request, std::string_view data,
                                                          const RetryPolicy& retry) {
  using Kind = ClusterError::Kind;
  constexpr auto retry_delay = std::chrono::milliseconds(100);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(retry.timeout_ms);
  const bool reconnects = retry.wait_for_node || connection_.has_value();
  bool reply_lost = false;
  for (int attempts = 1;; ++attempts) {
    auto reply = attempt(request, data);
    if (reply) return reply;
    ClusterError& error = reply.error();
    error.reply_lost = reply_lost = reply_lost || error.kind == Kind::no_reply;
    const bool busy = error.code == client::SdError::again;
    const bool transient = busy || (reconnects && !error.code && error.kind != Kind::incompatible);
    if (!transient || attempts >= retry.max_attempts || std::chrono::steady_clock::now() >= deadline) return reply;
    if (busy && options_.nodes.size() > 1) fail_over();
    // The first broken connection is replaced at once: it may only have been stale.
    if (attempts > 1 || error.kind != Kind::no_reply) std::this_thread::sleep_for(retry_delay);
  }
}

}  // namespace sd::runtime
