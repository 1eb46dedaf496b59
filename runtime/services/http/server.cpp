#include "runtime/services/http/server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio.hpp>
#include <boost/asio/spawn.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/context/fixedsize_stack.hpp>
#include <chrono>
#include <cstring>
#include <list>

#include "core/services/http/chunks.hpp"
#include "core/services/http/date.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/http/limits.hpp"
#include "core/services/http/text.hpp"
#include "runtime/net/address.hpp"
#include "runtime/os/fiber.hpp"
#include "runtime/services/relay/stream.hpp"

namespace sd::http {

namespace asio = boost::asio;
namespace beast = boost::beast;
using asio::ip::tcp;
using Clock = std::chrono::steady_clock;

namespace {

constexpr std::size_t read_size = 64u << 10;
constexpr auto dial_patience = std::chrono::seconds(2);  // a machine that is off refuses nothing
constexpr std::uint64_t drained = 1u << 20;  // of a body that nobody wanted; a longer one ends the connection

using Parser = beast::http::request_parser<beast::http::empty_body>;
using Side = secure::Channel::Side;

Moment wall_now() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

// "content-type" as people write it: "Content-Type". S3's own stay small: its clients show metadata as they come.
std::string title_case(std::string_view name) {
  std::string out(name);
  if (name.starts_with("x-amz-")) return out;
  for (std::size_t i = 0; i < out.size(); ++i)
    if ((i == 0 || out[i - 1] == '-') && out[i] >= 'a' && out[i] <= 'z') out[i] = static_cast<char>(out[i] - 'a' + 'A');
  return out;
}

void start_fiber(asio::io_context& io, runtime::FiberBody f) {
  asio::spawn(io, std::allocator_arg, boost::context::fixedsize_stack(fiber_stack_size), std::move(f),
              [](const std::exception_ptr&) {});
}

tcp::endpoint endpoint_of(const Endpoint& at) {
  sockaddr_storage raw{};
  const socklen_t size = runtime::to_socket_address(at, raw);
  tcp::endpoint endpoint;
  endpoint.resize(size);
  std::memcpy(endpoint.data(), &raw, size);
  return endpoint;
}

struct Connection {
  Connection(tcp::socket socket, BufferPool& pool) : stream(std::move(socket), pool) {}
  Stream stream;
  beast::flat_buffer input;
  Clock::time_point deadline{};
  std::string peer;
  Via via = Via::http;
  bool keyed = false;    // a node or an admin has proved to be at the other end
  bool relayed = false;  // it began with a RelayLine
  bool waiting = true;   // for the head of a request
  bool must_be_relayed = false;
  // Of a connection that was passed on, from here or to here: the holder's secret. It ends when that holder does.
  std::string holder_secret;
  std::shared_ptr<Stream> upstream;  // to the holder, while this node passes the connection on

  void close() {
    stream.close();
    if (upstream) upstream->close();
  }
  bool let_in_by(const Application::Door& door) const {
    if (keyed) return true;
    return relayed ? door.plain_nodes : stream.channel() || door.plain_clients;
  }
  // Some bytes more; false at the end.
  bool receive(const asio::yield_context& yield) {
    const auto room = input.prepare(16u << 10);
    const std::size_t n = stream.read({static_cast<std::byte*>(room.data()), room.size()}, yield);
    input.commit(n);
    return n > 0;
  }
  std::string_view buffered() const {
    const auto data = input.data();
    return {static_cast<const char*>(data.data()), data.size()};
  }
};

}  // namespace

struct Server::Impl : std::enable_shared_from_this<Impl> {
  Impl(asio::io_context& i, Application& a, const ServerLimits& l)
      : io(i), application(a), limits(l), acceptor(i), relay_acceptor(i), timer(i) {}

  std::expected<void, std::string> listen(tcp::acceptor& listener, const Endpoint& at);
  void accept(tcp::acceptor& listener);
  bool make_room();
  void close_unwanted();
  void serve(Connection& connection, const asio::yield_context& yield);
  bool shake_hands(Connection& connection, const asio::yield_context& yield);
  bool serve_one(Connection& connection, const asio::yield_context& yield);
  Request request_of(const Parser& parser, const Connection& connection);
  void refuse(Connection& connection, int status, const std::string& text, const asio::yield_context& yield);
  std::shared_ptr<Stream> dial(const std::string& holder, const asio::yield_context& yield);
  bool take_relay_mark(Connection& connection, const asio::yield_context& yield);
  Application::Place find_place(const Connection& connection, const asio::yield_context& yield);
  bool pass_on(Connection& connection, const Application::Place& place, const asio::yield_context& yield);
  void touch(Connection& connection) { connection.deadline = Clock::now() + std::chrono::seconds(limits.idle_s); }

  asio::io_context& io;
  Application& application;
  ServerLimits limits;
  tcp::acceptor acceptor, relay_acceptor;
  asio::steady_timer timer;
  BufferPool pool{2u << 20};
  std::list<Connection> connections;
  std::shared_ptr<const secure::Keys> checked_keys;  // they believe every connection that is keyed
  std::uint64_t requests = 0;
  bool stopped = false;
};

namespace {

// What a handler sees of a connection.
class FiberExchange final : public Exchange {
 public:
  FiberExchange(Request r, Connection& connection, const asio::yield_context& yield, std::function<void()> touch)
      : Exchange(std::move(r)), connection_(connection), yield_(yield), touch_(std::move(touch)) {
    left_ = request.length.value_or(0);
    ended_ = !request.chunked && left_ == 0;
    awaits_go_ahead_ = !request.http_1_0 && equal_ignoring_case(request.headers.get("expect"), "100-continue");
  }

  void await(std::move_only_function<void(Resume)> start) override {
    asio::yield_context token = yield_;
    asio::async_initiate<asio::yield_context, void()>(
        [&start, executor = yield_.get_executor()](auto handler) {
          auto shared = std::make_shared<decltype(handler)>(std::move(handler));
          start([shared, executor] { asio::post(executor, [shared] { std::move (*shared)(); }); });
        },
        token);
    touch_();
  }

  std::size_t read(std::span<std::byte> to) override {
    if (ended_ || to.empty()) return 0;
    if (std::exchange(awaits_go_ahead_, false) && connection_.buffered().empty())
      write(asio::buffer(std::string_view("HTTP/1.1 100 Continue\r\n\r\n")));
    return request.chunked ? read_chunked(to) : read_plain(to);
  }

  void begin(int status, const Headers& headers, std::optional<std::uint64_t> length, std::string_view first) override {
    status_ = status;
    const bool no_body = status == 204 || status == 304;
    std::string head = fmt::format("HTTP/1.1 {} {}\r\n", status, reason_of(status));
    for (const auto& [name, value] : headers) append_header_line(head, title_case(name), value);
    if (!headers.has("date")) head += fmt::format("Date: {}\r\n", http_date(wall_now()));
    // HTTP/1.0 has no chunks: the end of the connection ends a body of unknown length.
    const bool unframed = !length && !no_body;
    chunked_ = unframed && !request.http_1_0;
    if (chunked_)
      head += "Transfer-Encoding: chunked\r\n";
    else if (length && !no_body && !headers.has("content-length"))
      head += fmt::format("Content-Length: {}\r\n", *length);
    keeps_ = may_keep() && unframed == chunked_;
    if (!keeps_)
      head += "Connection: close\r\n";
    else if (request.http_1_0 || equal_ignoring_case(request.headers.get("connection"), "keep-alive"))
      head += "Connection: keep-alive\r\n";
    head += "\r\n";
    silent_ = no_body || request.method == "HEAD";
    if (silent_) first = {};
    sent_ += first.size();
    write(std::array<asio::const_buffer, 2>{asio::buffer(head), asio::buffer(first)});
  }

  void send(std::span<const std::byte> bytes) override {
    if (silent_ || bytes.empty()) return;
    sent_ += bytes.size();
    if (!chunked_) return write(asio::buffer(bytes.data(), bytes.size()));
    const std::string head = fmt::format("{:x}\r\n", bytes.size());
    write(std::array<asio::const_buffer, 3>{asio::buffer(head), asio::buffer(bytes.data(), bytes.size()),
                                            asio::buffer("\r\n", 2)});
  }

  // Behind the handler: whether the connection can go on.
  bool finish() {
    if (status_ == 0) return false;
    if (chunked_ && !silent_) write(asio::buffer(std::string_view("0\r\n\r\n")));
    std::array<std::byte, 4096> rest;
    for (std::uint64_t n = 0; keeps_ && !ended_ && n < drained;) n += read(rest);
    return keeps_ && ended_;
  }

 private:
  // A client that waits for a go-ahead which it never got may send its body or not.
  bool may_keep() const {
    return request.keep_alive && (ended_ || !awaits_go_ahead_) && (ended_ || request.chunked || left_ <= drained);
  }

  template <typename Buffers>
  void write(const Buffers& buffers) {
    if (!connection_.stream.write(buffers, yield_)) throw Disconnected();
    touch_();
  }

  std::size_t receive(std::span<std::byte> to) {
    const std::size_t n = connection_.stream.read(to, yield_);
    if (n == 0) throw Disconnected();
    touch_();
    return n;
  }

  std::size_t read_plain(std::span<std::byte> to) {
    to = to.first(static_cast<std::size_t>(std::min<std::uint64_t>(to.size(), left_)));
    std::size_t n = 0;
    if (const std::string_view buffered = connection_.buffered(); !buffered.empty()) {
      n = std::min(to.size(), buffered.size());
      std::memcpy(to.data(), buffered.data(), n);
      connection_.input.consume(n);
    } else {
      n = receive(to);
    }
    left_ -= n;
    ended_ = left_ == 0;
    return n;
  }

  std::size_t read_chunked(std::span<std::byte> to) {
    for (;;) {
      if (connection_.buffered().empty()) {
        const auto room = connection_.input.prepare(read_size);
        connection_.input.commit(receive({static_cast<std::byte*>(room.data()), room.size()}));
      }
      const std::string_view all = connection_.buffered().substr(0, to.size());
      std::string_view in = all;
      const auto step = chunks_.next(in);
      const std::string_view bytes = step == ChunkReader::Step::data ? chunks_.bytes() : std::string_view();
      if (!bytes.empty()) std::memcpy(to.data(), bytes.data(), bytes.size());
      connection_.input.consume(all.size() - in.size());
      if (step == ChunkReader::Step::error) throw Disconnected();
      if (step == ChunkReader::Step::done) ended_ = true;
      if (ended_ || !bytes.empty()) return bytes.size();
    }
  }

  Connection& connection_;
  const asio::yield_context& yield_;
  std::function<void()> touch_;
  std::uint64_t left_ = 0;
  ChunkReader chunks_;
  bool ended_ = false, awaits_go_ahead_ = false, chunked_ = false, silent_ = false, keeps_ = false;
};

}  // namespace

void Server::Impl::accept(tcp::acceptor& listener) {
  listener.async_accept(
      [self = shared_from_this(), &listener](const boost::system::error_code& error, tcp::socket socket) {
        if (self->stopped) return;
        if (!error && self->make_room()) {
          boost::system::error_code ignored;
          socket.set_option(tcp::no_delay(true), ignored);
          // Not Asio's text: on a listener at ::, an IPv4 client must still match the IPv4 ranges of policies.
          const tcp::endpoint remote = socket.remote_endpoint(ignored);
          std::string peer = address_text(runtime::from_socket_address(*remote.data()).value_or(Endpoint{}));
          const auto at = self->connections.emplace(self->connections.end(), std::move(socket), self->pool);
          at->peer = std::move(peer);
          at->must_be_relayed = &listener == &self->relay_acceptor;
          at->deadline = Clock::now() + std::chrono::seconds(self->limits.greeting_s);
          start_fiber(self->io, [self, at](const asio::yield_context& yield) {
            try {
              self->serve(*at, yield);
            } catch (const std::exception&) {
              // the client is gone, or was told already
            }
            self->connections.erase(at);
          });
        }
        self->accept(listener);
      });
}

// Who says nothing, or says it slowly, keeps nobody out: the one whose time would be over next goes at once.
bool Server::Impl::make_room() {
  if (connections.size() < limits.connections) return true;
  Connection* next = nullptr;
  for (Connection& each : connections)
    if (each.waiting && each.stream.is_open() && (!next || each.deadline < next->deadline)) next = &each;
  if (next) next->stream.close();
  return next != nullptr;
}

void Server::Impl::close_unwanted() {
  timer.expires_after(std::chrono::seconds(1));
  timer.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
    if (error || self->stopped) return;
    const auto now = Clock::now();
    const Application::Door door = self->application.door();
    const bool new_keys = std::exchange(self->checked_keys, door.keys) != door.keys;
    const std::string secret = self->application.place().secret;  // empty while no holder is known
    for (Connection& each : self->connections)
      if (each.deadline < now || (!secret.empty() && !each.holder_secret.empty() && each.holder_secret != secret) ||
          (!each.waiting && !each.let_in_by(door)) ||
          (new_keys && each.keyed && !each.stream.channel()->believed_by(*door.keys)))
        each.close();
    self->close_unwanted();
  });
}

void Server::Impl::serve(Connection& connection, const asio::yield_context& yield) {
  if (!shake_hands(connection, yield) || !take_relay_mark(connection, yield)) return;
  while (serve_one(connection, yield)) connection.waiting = true;
  connection.stream.end(yield);
}

// If the other side begins with TLS.
bool Server::Impl::shake_hands(Connection& connection, const asio::yield_context& yield) {
  const auto first = connection.stream.peek(yield);
  if (!first || stopped) return false;
  const bool keyed = first == keyed_greeting;
  if (!keyed && first != tls_handshake) return true;
  const auto refused = [&](std::string_view why) {
    if (!why.empty() && !stopped) application.on_refused(connection.peer, why);
    return false;
  };
  const auto keys = keyed ? application.door().keys : application.door().certificate;
  if (!keys) return refused("it requested TLS, but this node has no key or certificate for that");
  if (std::byte greeting[1]; keyed) connection.stream.read(greeting, yield);
  if (!connection.stream.secure(keys, keyed ? Side::server : Side::open_server, yield))
    return refused(connection.stream.channel()->reason());
  if (keyed && connection.stream.channel()->other_end().role < access::Role::admin)
    return refused("it authenticated as neither a node nor an admin");
  connection.keyed = keyed;
  connection.via = Via::https;
  return true;
}

bool Server::Impl::take_relay_mark(Connection& connection, const asio::yield_context& yield) {
  while (connection.buffered().size() < RelayLine::mark.size())
    if (!connection.receive(yield)) return false;
  if (!connection.buffered().starts_with(RelayLine::mark)) return true;
  std::size_t end;
  while ((end = connection.buffered().find("\r\n")) == std::string_view::npos)
    if (connection.buffered().size() > RelayLine::max_size || !connection.receive(yield)) return false;
  const auto line = RelayLine::parse(connection.buffered().substr(0, end));
  if (!line || stopped || !equal_secrets(line->secret, application.place().secret)) return false;
  connection.peer = line->peer;
  connection.via = line->via;
  connection.relayed = true;
  connection.holder_secret = line->secret;
  connection.input.consume(end + 2);
  return true;
}

// Waits while nobody is known to serve. What was passed on once is not passed on again: its client reconnects.
Application::Place Server::Impl::find_place(const Connection& connection, const asio::yield_context& yield) {
  const auto end = Clock::now() + std::chrono::seconds(limits.takeover_s);
  asio::steady_timer pause(io);
  for (;;) {
    if (stopped) throw Disconnected();
    Application::Place place = application.place();
    if (connection.relayed && (place.secret != connection.holder_secret || !place.holder.empty())) throw Disconnected();
    if (place.here || !place.holder.empty()) return place;
    if (Clock::now() > end) return {};
    pause.expires_after(std::chrono::milliseconds(20));
    boost::system::error_code ignored;
    pause.async_wait(yield[ignored]);
  }
}

// Serves the next request, or passes the connection on. True if another request may follow.
bool Server::Impl::serve_one(Connection& connection, const asio::yield_context& yield) {
  Parser parser;
  parser.header_limit(static_cast<std::uint32_t>(limits.head));
  parser.body_limit(boost::none);
  parser.eager(false);
  std::size_t parsed = 0;  // the bytes stay, since they may be passed on
  for (bool more = connection.buffered().empty(); !parser.is_header_done(); more = true) {
    if (more && !connection.receive(yield)) return false;
    boost::system::error_code error;
    parsed += parser.put(connection.input.data() + parsed, error);
    if (parsed > limits.head) error = beast::http::error::header_limit;
    if (error && error != beast::http::error::need_more) {
      refuse(connection, 400, "Malformed request: " + error.message() + "\n", yield);
      return false;
    }
  }
  if (stopped) return false;
  if (connection.must_be_relayed && !connection.relayed) {
    refuse(connection, 403, "This address serves only other nodes. Clients must use the --http-bind address.\n", yield);
    return false;
  }
  if (!connection.let_in_by(application.door())) {
    application.on_refused(connection.peer, "it did not use TLS");
    refuse(connection, 403, "This port requires TLS: use https://\n", yield);
    return false;
  }
  connection.waiting = false;
  touch(connection);
  FiberExchange exchange(request_of(parser, connection), connection, yield, [&] { touch(connection); });
  for (;;) {
    const Application::Place place = find_place(connection, yield);
    if (place.here ? application.confirm_here(exchange) : place.holder.empty()) break;
    if (!place.here && pass_on(connection, place, yield)) return false;
  }
  connection.input.consume(parsed);
  application.handle(exchange);
  return exchange.finish();
}

// The last words on a connection.
void Server::Impl::refuse(Connection& connection, int status, const std::string& text,
                          const asio::yield_context& yield) {
  FiberExchange(Request(), connection, yield, [] {}).respond(status, {{"content-type", "text/plain"}}, text);
}

Request Server::Impl::request_of(const Parser& parser, const Connection& connection) {
  Request request;
  request.id = fmt::format("{:016x}", ++requests ^ static_cast<std::uint64_t>(wall_now()) << 20);
  request.peer = connection.peer;
  request.via = connection.via;
  const auto& head = parser.get();
  request.method = std::string(head.method_string());
  const std::string target(head.target());
  const auto mark = std::min(target.find('?'), target.size());
  request.path = target.substr(0, mark);
  if (const auto host = request.path.find("://"); host != std::string::npos && !request.path.starts_with('/')) {
    const auto slash = request.path.find('/', host + 3);
    request.path = slash == std::string::npos ? "/" : request.path.substr(slash);
  }
  if (mark < target.size()) request.query = target.substr(mark + 1);
  for (const auto& field : head)
    request.headers.add(std::string_view(field.name_string().data(), field.name_string().size()),
                        std::string_view(field.value().data(), field.value().size()));
  request.http_1_0 = head.version() < 11;
  request.keep_alive = parser.keep_alive();
  request.chunked = parser.chunked();
  if (const auto length = parser.content_length(); length && !request.chunked) request.length = *length;
  return request;
}

// Null: it cannot be reached soon, or is no node.
std::shared_ptr<Stream> Server::Impl::dial(const std::string& holder, const asio::yield_context& yield) {
  const auto address = runtime::parse_address(holder, std::nullopt);
  if (!address) return nullptr;
  const Application::Door door = application.door();
  auto stream = std::make_shared<Stream>(tcp::socket(io), pool);
  asio::steady_timer patience(io, dial_patience);
  patience.async_wait([stream](const boost::system::error_code& cancelled) {
    if (!cancelled) stream->close();
  });
  if (!stream->connect(endpoint_of(*address), yield)) return nullptr;
  if (!door.plain_nodes && !(door.keys && stream->write(asio::buffer(&keyed_greeting, 1), yield) &&
                             stream->secure(door.keys, Side::client, yield)))
    return nullptr;
  return patience.cancel() > 0 ? stream : nullptr;
}

// Copies bytes both ways until one side ends. False: the holder cannot be reached, and nothing is lost.
bool Server::Impl::pass_on(Connection& connection, const Application::Place& place, const asio::yield_context& yield) {
  const auto holder = dial(place.holder, yield);
  boost::system::error_code error;
  if (!holder) {
    if (!stopped) application.look_again();
    asio::steady_timer pause(io, std::chrono::milliseconds(50));
    pause.async_wait(yield[error]);
    return !connection.stream.is_open();
  }
  connection.holder_secret = place.secret;
  connection.upstream = holder;
  const std::string line = RelayLine{place.secret, connection.peer, connection.via}.text();
  if (!holder->write(std::array<asio::const_buffer, 2>{asio::buffer(line), connection.input.data()}, yield))
    return true;
  const auto copy = [this, &connection](Stream& from, Stream& to, const asio::yield_context& own) {
    std::vector<std::byte> buffer(read_size);
    for (std::size_t n; (n = from.read(buffer, own)) > 0 && to.write(asio::buffer(buffer.data(), n), own);)
      touch(connection);
    to.end(own);
    from.close();
  };
  // Both directions end together: whoever ends first closes both sockets.
  asio::steady_timer other_done(io, Clock::time_point::max());
  bool done = false;
  start_fiber(io, [&](const asio::yield_context& own) {
    copy(*holder, connection.stream, own);
    done = true;
    other_done.cancel();
  });
  copy(connection.stream, *holder, yield);
  if (!done) other_done.async_wait(yield[error]);
  return true;
}

std::expected<void, std::string> Server::Impl::listen(tcp::acceptor& listener, const Endpoint& at) {
  const tcp::endpoint endpoint = endpoint_of(at);
  boost::system::error_code error;
  listener.open(endpoint.protocol(), error);
  if (!error) listener.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && !at.is_v4()) listener.set_option(asio::ip::v6_only(false), error);
  if (!error) listener.bind(endpoint, error);
  if (!error) listener.listen(asio::socket_base::max_listen_connections, error);
  if (error) return std::unexpected(fmt::format("cannot listen for HTTP on {}: {}", to_string(at), error.message()));
  accept(listener);
  return {};
}

std::expected<void, std::string> Server::listen_for_relays(const Endpoint& at) {
  return impl_->listen(impl_->relay_acceptor, at);
}

Server::Server(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

Server::~Server() {
  impl_->stopped = true;
  boost::system::error_code ignored;
  impl_->acceptor.close(ignored);
  impl_->relay_acceptor.close(ignored);
  impl_->timer.cancel();
  for (Connection& connection : impl_->connections) connection.close();
}

std::expected<std::unique_ptr<Server>, std::string> Server::listen(asio::io_context& io, const Endpoint& at,
                                                                   Application& application, ServerLimits limits) {
  auto impl = std::make_shared<Impl>(io, application, limits);
  if (auto ok = impl->listen(impl->acceptor, at); !ok) return std::unexpected(std::move(ok.error()));
  impl->close_unwanted();
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

}  // namespace sd::http
