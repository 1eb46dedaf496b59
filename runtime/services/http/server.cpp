#include "runtime/services/http/server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/spawn.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <chrono>
#include <cstring>

#include "core/services/http/chunks.hpp"
#include "core/services/http/date.hpp"
#include "core/services/http/text.hpp"
#include "runtime/services/http/upstream.hpp"

namespace sd::http {

namespace asio = boost::asio;
namespace beast = boost::beast;
using services::Connection;

namespace {

constexpr std::size_t read_size = 64u << 10;
constexpr std::uint64_t drained = 1u << 20;  // of a body that nobody wanted; a longer one ends the connection

using Parser = beast::http::request_parser<beast::http::empty_body>;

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

// What a handler sees of a connection.
class FiberExchange final : public Exchange {
 public:
  // The request's head is the first `head_size` bytes of the connection's buffer.
  FiberExchange(Request r, Connection& connection, std::size_t head_size, services::Relay* relay,
                const asio::yield_context& yield)
      : Exchange(std::move(r)), connection_(connection), head_size_(head_size), relay_(relay), yield_(yield) {
    left_ = request.length.value_or(0);
    ended_ = !request.chunked && left_ == 0;
    awaits_go_ahead_ = request.expects_continue();
  }

  void await(std::move_only_function<void(Resume)> start) override {
    services::AsioFiber(yield_).await(std::move(start));
    connection_.touch();
  }

  bool forward(const services::Holder& holder) override {
    forwarded_ = forward_request(*relay_, holder, connection_, request, head_size_, yield_);
    return forwarded_ != Forwarded::not_delivered;
  }

  bool is_abandoned() override { return connection_.stream.is_abandoned(); }

  std::size_t read(std::span<std::byte> to) override {
    connection_.input.consume(std::exchange(head_size_, 0));
    if (ended_ || to.empty()) return 0;
    if (std::exchange(awaits_go_ahead_, false) && connection_.buffered().empty())
      write(asio::buffer(std::string_view("HTTP/1.1 100 Continue\r\n\r\n")));
    const std::size_t count = request.chunked ? read_chunked(to) : read_plain(to);
    received_ += count;
    return count;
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
    if (status_ == 0) return forwarded_ == Forwarded::keep;
    connection_.input.consume(std::exchange(head_size_, 0));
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
    connection_.touch();
  }

  std::size_t receive(std::span<std::byte> to) {
    const std::size_t n = connection_.stream.read(to, yield_);
    if (n == 0) throw Disconnected();
    connection_.touch();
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
  std::size_t head_size_;
  services::Relay* relay_;
  const asio::yield_context& yield_;
  Forwarded forwarded_ = Forwarded::not_delivered;
  std::uint64_t left_ = 0;
  ChunkReader chunks_;
  bool ended_ = false, awaits_go_ahead_ = false, chunked_ = false, silent_ = false, keeps_ = false;
};

// The last words on a connection.
void refuse(Connection& connection, int status, const std::string& text, const asio::yield_context& yield) {
  FiberExchange(Request(), connection, 0, nullptr, yield).respond(status, {{"content-type", "text/plain"}}, text);
}

Request request_of(const Parser& parser, const Connection& connection) {
  static std::atomic<std::uint64_t> requests = 0;
  Request request;
  request.id = fmt::format("{:016x}", ++requests ^ static_cast<std::uint64_t>(wall_now()) << 20);
  request.peer = connection.origin.peer;
  request.via = connection.origin.via;
  request.connected_at = connection.connected_at;
  request.relay_secret = connection.origin.secret;
  request.anonymous = connection.origin.anonymous;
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

// True if another request may follow.
bool serve_one(Application& application, Connection& connection, const asio::yield_context& yield) {
  Parser parser;
  parser.header_limit(static_cast<std::uint32_t>(application.max_head()));
  parser.body_limit(boost::none);
  parser.eager(false);
  std::size_t parsed = 0;  // the bytes stay, since they may be passed on
  for (bool more = connection.buffered().empty(); !parser.is_header_done(); more = true) {
    if (more && !connection.receive(yield)) return false;
    boost::system::error_code error;
    parsed += parser.put(connection.input.data() + parsed, error);
    if (parsed > application.max_head()) error = beast::http::error::header_limit;
    if (error && error != beast::http::error::need_more) {
      refuse(connection, 400, "Malformed request: " + error.message() + "\n", yield);
      return false;
    }
  }
  const bool reads =
      parser.get().method() == beast::http::verb::get || parser.get().method() == beast::http::verb::head;
  if (!connection.stream.is_open() || (connection.is_obsolete() && !reads)) return false;
  if (connection.relay_port && !connection.relayed()) {
    refuse(connection, 403, "This address serves only other nodes. Clients must use the --http-bind address.\n", yield);
    return false;
  }
  if (connection.relayed() && !application.holds(connection.origin.secret)) {
    FiberExchange(Request(), connection, 0, nullptr, yield)
        .respond(503, {{std::string(moved_header), "true"}, {"retry-after", "1"}});
    return false;
  }
  if (!connection.permitted_by(application.tls_policy())) {
    application.on_refused(connection.origin.peer, "it did not use TLS");
    refuse(connection, 403, "This port requires TLS: use https://\n", yield);
    return false;
  }
  connection.idle = false;
  connection.touch();
  if (!connection.relayed() && connection.origin.anonymous != application.allows_anonymous()) {
    connection.origin.anonymous = !connection.origin.anonymous;
    connection.upstreams.clear();  // they began with the old origin
  }
  FiberExchange exchange(request_of(parser, connection), connection, parsed, application.relay(), yield);
  application.handle(exchange);
  return exchange.finish();
}

}  // namespace

void serve_connection(Application& application, Connection& connection, const asio::yield_context& yield) {
  try {
    while (serve_one(application, connection, yield)) connection.idle = true;
    connection.stream.end(yield);
  } catch (const std::exception&) {
    // the client is gone, or was told already
  }
}

services::ListenerOptions listener_options(Application& application) {
  return {.protocol = "HTTP", .serve = std::bind_front(serve_connection, std::ref(application))};
}

}  // namespace sd::http
