#include "runtime/services/nfs/server.hpp"

#include "runtime/services/nfs/session.hpp"
#include "runtime/services/relay/stream.hpp"

namespace sd::nfs {

struct Server::Impl {
  Impl(const ServerOptions& options, const runtime::Log& log, const runtime::Inspector& node)
      : thread(service_kind(options.listen.port), {options.address, options.client, options.gateways}, log, node),
        router(thread.host(), [this] { return !thread.tls_policy().plain_nodes; }),
        discovery(thread, options.listen, options.mount),
        meter(options.meter) {}

  void serve(services::Connection& connection, const services::Yield& yield) {
    constexpr std::string_view admin_method = "POST";  // as a record mark, it would announce over 1 GB
    while (connection.buffered().size() < admin_method.size())
      if (!connection.receive(yield)) return;
    if (connection.buffered().starts_with(admin_method)) return http::serve_connection(thread, connection, yield);
    // A mount may be idle for long. Keepalive probes find dead clients.
    connection.idle_timeout = std::chrono::days(365);
    if (const auto peer = parse_network(connection.origin.peer))
      Session(shared, connection, {peer->address, 0}).run(yield);
  }

  services::ServiceThread thread;
  Router router;
  Discovery discovery;
  std::shared_ptr<runtime::RequestMeter> meter;
  Session::Shared shared{thread, router, discovery, *meter};
};

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Server::~Server() { impl_->thread.stop(); }

std::expected<std::unique_ptr<Server>, std::string> Server::start(const ServerOptions& options, const runtime::Log& log,
                                                                  const runtime::Inspector& node) {
  auto impl = std::make_unique<Impl>(options, log, node);
  services::Listener& listener = impl->thread.make_listener({.protocol = "NFS",
                                                             .max_connections = 2048,
                                                             .greeting_timeout = std::chrono::minutes(5),
                                                             .serve = std::bind_front(&Impl::serve, impl.get())});
  auto listens = listener.listen(options.listen);
  if (listens && options.mount != options.listen) listens = listener.listen(options.mount);
  if (listens && options.relay) listens = listener.listen(*options.relay, services::Listener::Port::for_relays);
  if (!listens) return std::unexpected(std::move(listens.error()));
  impl->thread.start();
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

}  // namespace sd::nfs
