// HTTP/1.1 on a connection of a Listener: its requests, one after the other.
#pragma once
#include "runtime/services/http/exchange.hpp"
#include "runtime/services/relay/listener.hpp"

namespace sd::http {

// Whoever serves the requests.
class Application {
 public:
  virtual ~Application() = default;

  virtual services::TlsPolicy tls_policy() { return {}; }
  virtual void on_refused(const std::string& /*peer*/, std::string_view /*why*/) {}
  virtual bool holds(std::string_view /*secret*/) { return false; }  // as Host::holds
  virtual bool allows_anonymous() { return false; }                  // see Request::anonymous
  virtual services::Relay* relay() { return nullptr; }               // needed for Exchange::forward
  virtual std::size_t max_head() { return 64u << 10; }               // bytes of a request's line and headers

  // Answers the request. What it throws ends the connection.
  virtual void handle(Exchange& exchange) = 0;
};

// Returns when the connection has ended.
void serve_connection(Application& application, services::Connection& connection, const services::Yield& yield);

// For a Listener that serves only this application, which must outlive the loop's run.
services::ListenerOptions listener_options(Application& application);

}  // namespace sd::http
