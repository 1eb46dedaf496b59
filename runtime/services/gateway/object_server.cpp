#include "runtime/services/gateway/object_server.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "runtime/services/driver/service_thread.hpp"
#include "runtime/services/gateway/gateway.hpp"

namespace sd::http {

struct ObjectServer::Impl final : services::ServiceThread {
  Impl(const ObjectServerOptions& given, const runtime::Log& own_log, runtime::Inspector inspector)
      : ServiceThread(s3_kind(given.s3), {given.advertise, given.client, given.gateways}, own_log,
                      std::move(inspector)),
        options(given),
        log(own_log),
        gateway(host(), given.s3) {}

  services::TlsPolicy tls_policy() override {
    runtime::Trust trust = node().trust();
    return {options.certificate, std::move(trust.keys), options.plain_clients && !trust.secure, trust.takes_plain};
  }
  void on_refused(const std::string& peer, std::string_view why) override {
    log.warning(fmt::format("the S3 gateway refused a connection from {}: {}", peer, why));
  }
  bool allows_anonymous() override {
    if (!options.anonymous || host().level() == 0) return false;
    const bool secure = node().trust().secure, allowed = !secure && host().level() >= services::services_level;
    if (std::exchange(anonymous_allowed, allowed) && !allowed)
      log.warning(fmt::format("--http-anonymous has no effect {}",
                              secure ? "in a secure cluster" : "before `dog upgrade finalize`"));
    return allowed;
  }
  void handle(Exchange& exchange) override;
  void renew_certificate();

  ObjectServerOptions options;
  runtime::Log log;
  std::optional<runtime::Log> access_log;
  Gateway gateway;
  bool anonymous_allowed = true;  // at the last request
};

void ObjectServer::Impl::renew_certificate() {
  if (!options.certificate || !options.certificate->files_changed()) return;
  auto loaded = secure::Keys::load_open(options.certificate_file, options.key_file);
  if (!loaded)
    return log.warning(
        fmt::format("cannot load the S3 gateway's new certificate: {}; the old one stays in use", loaded.error()));
  log.info("the S3 gateway reloaded its certificate");
  options.certificate = std::move(*loaded);
  node().set_http_certificate(options.certificate);
}

void ObjectServer::Impl::handle(Exchange& exchange) {
  const Time begin = now();
  const Request& request = exchange.request;
  request.path == admin_path ? ServiceThread::handle(exchange) : gateway.handle(exchange);
  // A relayed request is counted and logged by the node that serves it.
  if (exchange.status() == 0 || request.peer == services::node_peer) return;
  const auto* method = std::find(metered_methods.begin(), metered_methods.end() - 1, request.method);
  if (request.path != admin_path)
    options.meter->add({static_cast<std::size_t>(method - metered_methods.begin()), now() - begin,
                        exchange.status() >= 500, exchange.received(), exchange.sent()});
  if (!access_log) return;
  access_log->debug(fmt::format("{} {} {}{}{} {} {} {:.1f} ms", request.peer, request.method, request.path,
                                request.query.empty() ? "" : "?", request.query, exchange.status(), exchange.sent(),
                                static_cast<double>(now() - begin) / 1e6));
}

ObjectServer::ObjectServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

ObjectServer::~ObjectServer() { impl_->stop(); }

std::expected<std::unique_ptr<ObjectServer>, std::string> ObjectServer::start(ObjectServerOptions options,
                                                                              runtime::Log log,
                                                                              runtime::Inspector node) {
  auto impl = std::make_unique<Impl>(options, log, node);
  if (!options.access_log.empty()) {
    auto opened = runtime::Log::open(runtime::Log::Level::debug, options.access_log);
    if (!opened) return std::unexpected(std::move(opened.error()));
    impl->access_log = std::move(*opened);
  }
  services::Listener& listener = impl->make_listener(listener_options(*impl));
  auto listens = listener.listen(options.listen);
  if (listens && options.relay) listens = listener.listen(*options.relay, services::Listener::Port::for_relays);
  if (!listens) return std::unexpected(std::move(listens.error()));
  node.set_http_certificate(options.certificate);
  impl->spawn([&server = *impl](Fiber& fiber) {
    while (server.sleep(fiber, seconds(5))) server.renew_certificate();
  });
  impl->start();
  return std::unique_ptr<ObjectServer>(new ObjectServer(std::move(impl)));
}

}  // namespace sd::http
