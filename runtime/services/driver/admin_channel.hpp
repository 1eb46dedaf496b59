// The admin channel on the wire: `POST /_admin` on a service's port, with a holder's secret as the bearer token. `dog`
// sends JSON. Nodes send CBOR, whose strings may hold any bytes.
#pragma once
#include <map>

#include "runtime/services/host/host.hpp"
#include "runtime/services/http/exchange.hpp"
#include "runtime/services/relay/relay.hpp"

namespace sd::services {

inline constexpr const char* node_peer = "node";  // Request::peer of a call from another node

// Replies to a request for http::admin_path.
void serve_admin(http::Exchange& exchange, Host& host, const TlsPolicy& policy);

class AdminClient {
 public:
  AdminClient(boost::asio::io_context& io, Relay& relay) : io_(io), relay_(relay) {}
  // As Environment::call.
  std::expected<Json, CallError> call(const Holder& holder, const Json& request, Time timeout, const Yield& yield);

 private:
  std::shared_ptr<Stream> connect(const Holder& holder, const Yield& yield);

  boost::asio::io_context& io_;
  Relay& relay_;
  std::multimap<std::string, std::shared_ptr<Stream>> idle_;  // by secret
};

}  // namespace sd::services
