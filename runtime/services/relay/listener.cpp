#include "runtime/services/relay/listener.hpp"

#include <fmt/format.h>

#include <boost/asio/ip/v6_only.hpp>

#include "runtime/net/address.hpp"
#include "runtime/os/clock.hpp"

namespace sd::services {

namespace asio = boost::asio;
using asio::ip::tcp;
using http::RelayLine;

bool Connection::receive(const Yield& yield) {
  const auto space = input.prepare(16u << 10);
  const std::size_t size = stream.read({static_cast<std::byte*>(space.data()), space.size()}, yield);
  input.commit(size);
  return size > 0;
}

void Connection::close() {
  stream.close();
  for (const auto& [secret, upstream] : upstreams) upstream->close();
}

struct Listener::Impl : std::enable_shared_from_this<Impl> {
  Impl(asio::io_context& loop, ListenerOptions given) : io(loop), options(std::move(given)), timer(loop) {}

  void accept(tcp::acceptor& acceptor, Port port, const Yield& yield);
  void start(tcp::socket socket, Port port);
  bool make_room();
  bool handshake(Connection& connection, const Yield& yield) const;
  static bool read_relay_line(Connection& connection, const Yield& yield);
  void close_unwanted();

  asio::io_context& io;
  const ListenerOptions options;
  asio::steady_timer timer;
  BufferPool pool{2u << 20};
  std::list<tcp::acceptor> acceptors;
  std::list<Connection> connections;
  std::shared_ptr<const secure::Keys> checked_keys;  // they trust every keyed connection
  bool stopped = false;
};

void Listener::Impl::accept(tcp::acceptor& acceptor, Port port, const Yield& yield) {
  while (!stopped) {
    boost::system::error_code error;
    tcp::socket socket = acceptor.async_accept(yield[error]);
    if (stopped) return;
    if (!error && make_room()) start(std::move(socket), port);
    // Probably out of file descriptors.
    if (error) asio::steady_timer(io, std::chrono::milliseconds(50)).async_wait(yield[error]);
  }
}

void Listener::Impl::start(tcp::socket socket, Port port) {
  boost::system::error_code ignored;
  const tcp::endpoint remote = socket.remote_endpoint(ignored);
  const auto at = connections.emplace(connections.end(), std::move(socket), pool);
  at->stream.set_options();
  at->connected_at = runtime::steady_now() - at->stream.age();
  at->tenure = options.tenure;
  // Not Asio's text: on a listener at ::, an IPv4 client must still match the IPv4 ranges of policies.
  at->origin.peer = address_text(runtime::from_socket_address(*remote.data()).value_or(Endpoint{}));
  at->relay_port = port == Port::for_relays;
  at->idle_timeout = options.idle_timeout;
  at->deadline = Connection::Clock::now() + options.greeting_timeout;
  start_fiber(io, [self = shared_from_this(), at](const Yield& yield) {
    if (self->handshake(*at, yield) && read_relay_line(*at, yield) && !self->stopped) self->options.serve(*at, yield);
    at->close();
    self->connections.erase(at);
  });
}

// Silent or slow clients must not keep others out, so the idle connection nearest to its timeout is closed.
bool Listener::Impl::make_room() {
  if (connections.size() < options.max_connections) return true;
  Connection* next = nullptr;
  for (Connection& each : connections)
    if (each.idle && each.stream.is_open() && (!next || each.deadline < next->deadline)) next = &each;
  if (next) next->close();
  return next != nullptr;
}

// The first byte says whether the connection has TLS.
bool Listener::Impl::handshake(Connection& connection, const Yield& yield) const {
  using Side = secure::Channel::Side;
  const auto first = connection.stream.peek(yield);
  if (!first || stopped) return false;
  const bool keyed = first == http::keyed_greeting;
  if (!keyed && first != http::tls_handshake) return true;
  const auto refused = [&](std::string_view why) {
    if (!why.empty() && !stopped) options.on_refused(connection.origin.peer, why);
    return false;
  };
  const auto keys = keyed ? options.policy().keys : options.policy().certificate;
  if (!keys) return refused("it requested TLS, but this node has no key or certificate for that");
  if (std::byte greeting[1]; keyed) connection.stream.read(greeting, yield);
  if (!connection.stream.secure(keys, keyed ? Side::server : Side::open_server, yield))
    return refused(connection.stream.channel()->reason());
  if (keyed && connection.stream.channel()->other_end().role < access::Role::admin)
    return refused("it authenticated as neither a node nor an admin");
  connection.keyed = keyed;
  connection.origin.via = http::Via::https;
  return true;
}

bool Listener::Impl::read_relay_line(Connection& connection, const Yield& yield) {
  while (RelayLine::mark.starts_with(connection.buffered()))
    if (!connection.receive(yield)) return false;
  if (!connection.buffered().starts_with(RelayLine::mark)) return true;
  std::size_t end = 0;
  while ((end = connection.buffered().find("\r\n")) == std::string_view::npos)
    if (connection.buffered().size() > RelayLine::max_size || !connection.receive(yield)) return false;
  auto line = RelayLine::parse(connection.buffered().substr(0, end));
  if (!line) return false;
  connection.origin = std::move(*line);
  connection.input.consume(end + 2);
  return true;
}

void Listener::Impl::close_unwanted() {
  timer.expires_after(std::chrono::seconds(1));
  timer.async_wait([self = shared_from_this()](const boost::system::error_code&) {
    if (self->stopped) return;
    const auto now = Connection::Clock::now();
    const TlsPolicy policy = self->options.policy();
    const bool new_keys = std::exchange(self->checked_keys, policy.keys) != policy.keys;
    // Reads that waited in a socket during the removal are served first.
    const bool settled = runtime::steady_now() > self->options.tenure().removed_at + seconds(1);
    for (Connection& each : self->connections)
      if (each.deadline < now || (each.idle && each.is_obsolete() && settled) ||
          (!each.idle && !each.permitted_by(policy)) ||
          (new_keys && each.keyed && !each.stream.channel()->believed_by(*policy.keys)))
        each.close();
    self->close_unwanted();
  });
}

Listener::Listener(asio::io_context& io, ListenerOptions options)
    : impl_(std::make_shared<Impl>(io, std::move(options))) {
  impl_->close_unwanted();
}

Listener::~Listener() {
  impl_->stopped = true;
  boost::system::error_code ignored;
  for (tcp::acceptor& acceptor : impl_->acceptors) acceptor.close(ignored);
  impl_->timer.cancel();
  for (Connection& connection : impl_->connections) connection.close();
}

std::expected<void, std::string> Listener::listen(const Endpoint& address, Port port) {
  const tcp::endpoint endpoint = tcp_endpoint(address);
  tcp::acceptor& acceptor = impl_->acceptors.emplace_back(impl_->io);
  boost::system::error_code error;
  acceptor.open(endpoint.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && !address.is_v4()) acceptor.set_option(asio::ip::v6_only(false), error);
  if (!error) acceptor.bind(endpoint, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (error)
    return std::unexpected(
        fmt::format("cannot listen for {} on {}: {}", impl_->options.protocol, to_string(address), error.message()));
  start_fiber(impl_->io, [self = impl_, &acceptor, port](const Yield& yield) { self->accept(acceptor, port, yield); });
  return {};
}

}  // namespace sd::services
