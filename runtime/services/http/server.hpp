// HTTP/1.1 on a loop of its own: connections, their requests one after the other, each served in a fiber. A request
// that another node has to serve is passed on as it is, connection and all (core/services/http/relay.hpp). The first byte
// of a connection says whether it has TLS.
#pragma once
#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "core/base/ids.hpp"
#include "runtime/secure/keys.hpp"
#include "runtime/services/http/exchange.hpp"

namespace boost::asio {
class io_context;
}

namespace sd::http {

// Whoever serves the requests.
class Application {
 public:
  virtual ~Application() = default;

  struct Place {
    bool here = false;
    std::string holder;  // not here: the address of the node that serves, if one is known
    std::string secret;  // proves to that node that a node speaks, and whom it speaks for
  };
  virtual Place place() = 0;
  virtual void look_again() = 0;  // the holder does not answer
  // Called before each request that place() has put here; may wait. False: ask place() again.
  virtual bool confirm_here(Exchange& /*exchange*/) { return true; }

  // Who is let in. Asked for each request, and each second for the connections that there are.
  struct Door {
    std::shared_ptr<const secure::Keys> certificate{};  // shown to clients (Keys::load_open); null: they get no TLS
    std::shared_ptr<const secure::Keys> keys{};         // of the cluster, for nodes and `dog`; null: there are none
    bool plain_clients = true, plain_nodes = true;      // they need no TLS
  };
  virtual Door door() { return {}; }
  virtual void on_refused(const std::string& /*peer*/, std::string_view /*why*/) {}

  // Answers the request. What it throws ends the connection.
  virtual void handle(Exchange& exchange) = 0;
};

struct ServerLimits {
  std::size_t connections = 1000;  // one more takes the place of one that has no request under way, or is closed
  std::size_t head = 64u << 10;    // bytes of a request's line and headers
  std::uint32_t greeting_s = 10;   // for the handshake and the head of the first request
  std::uint32_t idle_s = 75;       // a connection on which nothing moves for so long is closed
  std::uint32_t takeover_s = 15;   // how long a request waits for somebody to serve it
};

class Server {
 public:
  // Listens at once and serves as soon as `io`, which one thread runs, does. Both must outlive it.
  static std::expected<std::unique_ptr<Server>, std::string> listen(boost::asio::io_context& io, const Endpoint& at,
                                                                    Application& application, ServerLimits limits = {});
  ~Server();  // closes every connection

  // Listens on a second address, where only connections that begin with a RelayLine are served. Call it at most once,
  // before `io` runs.
  std::expected<void, std::string> listen_for_relays(const Endpoint& at);

 private:
  struct Impl;
  explicit Server(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace sd::http
