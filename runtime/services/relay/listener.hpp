// The ports of a service. Accepts connections, does the TLS handshake, reads the line with which a relayed connection
// begins, and closes connections that are idle or no longer permitted.
#pragma once
#include <boost/beast/core/flat_buffer.hpp>
#include <expected>
#include <map>

#include "core/services/http/relay.hpp"
#include "runtime/services/relay/relay.hpp"

namespace sd::services {

struct Connection {
  using Clock = std::chrono::steady_clock;
  Connection(boost::asio::ip::tcp::socket socket, BufferPool& pool) : stream(std::move(socket), pool) {}

  Stream stream;
  boost::beast::flat_buffer input;  // received and not yet consumed
  // Who the client is. If `origin.secret` is set, another node or `dog` claims this: before each request, check the
  // secret with Host::holds.
  http::RelayLine origin;
  bool keyed = false;       // a node or an admin has authenticated
  bool relay_port = false;  // it came to a port that serves only relayed connections
  bool idle = true;         // no request is in flight, so it may be closed to make room for another
  std::map<std::string, std::shared_ptr<Stream>> upstreams;  // to holders, by secret; closed with the connection
  Clock::time_point deadline{};
  Clock::duration idle_timeout{};
  Time connected_at = never;
  std::function<Tenure()> tenure = [] { return Tenure(); };

  bool is_obsolete() const { return tenure().is_obsolete(connected_at); }
  bool relayed() const { return !origin.secret.empty(); }
  // To be checked before each request.
  bool permitted_by(const TlsPolicy& policy) const {
    return keyed || (relayed() ? policy.plain_nodes : stream.channel() || policy.plain_clients);
  }
  void touch() { deadline = Clock::now() + idle_timeout; }  // on any progress
  bool receive(const Yield& yield);                         // appends to `input`; false at the end
  std::string_view buffered() const { return {static_cast<const char*>(input.data().data()), input.size()}; }
  void close();
};

struct ListenerOptions {
  std::string protocol{};  // for messages
  std::size_t max_connections = 1000;
  std::chrono::seconds greeting_timeout{10};  // until the first touch()
  std::chrono::seconds idle_timeout{75};
  std::function<TlsPolicy()> policy = [] { return TlsPolicy(); };
  std::function<Tenure()> tenure = [] { return Tenure(); };
  std::function<void(const std::string& peer, std::string_view why)> on_refused = [](const auto&, auto) {};
  // Runs in the connection's fiber, which closes it afterwards. `input` may hold the first bytes.
  std::function<void(Connection&, const Yield&)> serve{};
};

class Listener {
 public:
  Listener(boost::asio::io_context& io, ListenerOptions options);
  ~Listener();  // closes every port and connection; their fibers end later
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  enum class Port : std::uint8_t { for_all, for_relays };
  // Adds a port. The error is a sentence for the user.
  std::expected<void, std::string> listen(const Endpoint& address, Port port = Port::for_all);

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace sd::services
