#include "runtime/services/nfs/server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio.hpp>
#include <boost/asio/spawn.hpp>
#include <boost/context/pooled_fixedsize_stack.hpp>
#include <list>
#include <thread>

#include "core/base/out_queue.hpp"
#include "core/services/nfs/record.hpp"
#include "core/services/nfs/rpc.hpp"
#include "runtime/net/address.hpp"
#include "runtime/services/catalog/seat.hpp"
#include "runtime/services/nfs/rpcbind.hpp"
#include "runtime/services/nfs/service.hpp"

namespace sd::nfs {

namespace {

using asio::ip::tcp;

// A call of this program names the client for whom another node speaks. It has no reply.
constexpr std::uint32_t relay_program = 0x20736400;
constexpr std::size_t max_connections = 1024, max_calls = 64;         // of all; under way on one connection
constexpr std::size_t max_output = 16u << 20, max_held = 256u << 20;  // bytes: replies of one; calls of all
constexpr std::chrono::milliseconds role_interval{50}, refresh_interval{1000};
constexpr auto role_patience = std::chrono::seconds(30);  // a client waits so long for somebody to hold the catalog
constexpr std::size_t max_secret = 256;
constexpr std::size_t stack_size = 64u << 10;

struct Connection {
  Connection(tcp::socket s, BufferPool& pool, const Endpoint& from, bool only_relays)
      : socket(std::move(s)),
        client(from),
        awaits_relay_record(only_relays),
        output(pool),
        gate(socket.get_executor()) {}
  void close() {
    boost::system::error_code ignored;
    socket.close(ignored);
    gate.cancel();
  }
  // What a fiber waits on until something has changed here.
  void wait(asio::yield_context yield) {
    boost::system::error_code ignored;
    gate.expires_after(std::chrono::seconds(1));
    gate.async_wait(yield[ignored]);
  }

  tcp::socket socket;
  Endpoint client;
  bool awaits_relay_record;  // no other call is served before it
  OutQueue output;
  bool writing = false;
  std::size_t calls = 0;
  asio::steady_timer gate;
};
using ConnectionPtr = std::shared_ptr<Connection>;

// Only nodes of the cluster know the holder's secret.
std::string relay_record(const Endpoint& client, const std::string& secret) {
  std::string record;
  XdrWriter out(record);
  for (const std::uint32_t word : {0u, 0u, 2u, relay_program, 1u, 1u, 0u, 0u, 0u, 0u}) out.u32(word);
  out.bytes(std::as_bytes(std::span(client.address)));
  out.opaque(secret);
  std::string framed;
  XdrWriter(framed).u32(last_fragment | static_cast<std::uint32_t>(record.size()));
  return framed + record;
}

}  // namespace

struct Server::Impl {
  explicit Impl(ServerOptions o) : options(std::move(o)) {}

  void fiber(runtime::FiberBody f) {
    asio::spawn(io, std::allocator_arg, stacks, std::move(f), [](std::exception_ptr error) {
      if (error) std::rethrow_exception(error);
    });
  }
  std::expected<void, std::string> listen(const Endpoint& endpoint);
  void accept(tcp::acceptor& acceptor, asio::yield_context yield);
  void welcome(tcp::socket socket, bool only_relays, asio::yield_context yield);
  void serve(const ConnectionPtr& connection, asio::yield_context yield);
  bool take(const ConnectionPtr& connection, const Slice& record);
  void answer(const ConnectionPtr& connection, const Call& call, const Slice& record, asio::yield_context yield);
  void send(const ConnectionPtr& connection, const Reply& reply);
  void flush(const ConnectionPtr& connection);
  void relay(tcp::socket& client, const Endpoint& from, const catalog::Seat::Role& role, asio::yield_context yield);
  void copy_both_ways(tcp::socket& client, tcp::socket& server, asio::yield_context yield);
  void keep_role(asio::yield_context yield);
  void announce() const;

  ServerOptions options;
  BufferPool pool{64u << 20};  // outlives the loop, whose handlers hold slices
  boost::context::pooled_fixedsize_stack stacks{stack_size};
  asio::io_context io{1};
  std::vector<tcp::acceptor> acceptors;
  std::unique_ptr<catalog::Seat> seat;
  std::unique_ptr<Service> service;  // while this node holds the catalog
  bool serving = false;              // ... and knows the file systems
  std::vector<std::weak_ptr<Connection>> served;
  struct Relay {
    tcp::socket& upstream;
    std::string secret;  // of the holder that it leads to
  };
  std::list<Relay> relays;
  std::size_t connections = 0, calls = 0, held = 0;
  std::thread thread;
};

std::expected<void, std::string> Server::Impl::listen(const Endpoint& endpoint) {
  sockaddr_storage address{};
  const socklen_t size = runtime::to_socket_address(endpoint, address);
  tcp::endpoint at;
  at.resize(size);
  std::memcpy(at.data(), &address, size);
  tcp::acceptor acceptor(io);
  boost::system::error_code error;
  acceptor.open(at.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && !endpoint.is_v4()) acceptor.set_option(asio::ip::v6_only(false), error);
  if (!error) acceptor.bind(at, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (error)
    return std::unexpected(fmt::format("cannot listen for NFS on {}: {}", to_string(endpoint), error.message()));
  acceptors.push_back(std::move(acceptor));
  return {};
}

void Server::Impl::accept(tcp::acceptor& acceptor, asio::yield_context yield) {
  const bool only_relays = options.relay && &acceptor == &acceptors.back();
  for (;;) {
    boost::system::error_code error;
    tcp::socket socket = acceptor.async_accept(yield[error]);
    if (error == asio::error::operation_aborted) return;
    if (error || connections >= max_connections) {  // or no more files may be open
      socket.close(error);
      asio::steady_timer pause(io, std::chrono::milliseconds(50));
      pause.async_wait(yield[error]);
      continue;
    }
    fiber([this, only_relays, socket = std::move(socket)](asio::yield_context own) mutable {
      ++connections;
      welcome(std::move(socket), only_relays, own);
      --connections;
    });
  }
}

// Serves the client, or passes it on, as soon as somebody holds the catalog.
void Server::Impl::welcome(tcp::socket socket, bool only_relays, asio::yield_context yield) {
  boost::system::error_code error;
  const tcp::endpoint remote = socket.remote_endpoint(error);
  const auto from = error ? std::nullopt : runtime::from_socket_address(*remote.data());
  if (!from) return;
  socket.set_option(tcp::no_delay(true), error);
  socket.non_blocking(true, error);
  asio::steady_timer pause(io);
  for (const auto end = std::chrono::steady_clock::now() + role_patience; std::chrono::steady_clock::now() < end;) {
    if (serving) return serve(std::make_shared<Connection>(std::move(socket), pool, *from, only_relays), yield);
    const auto role = seat->role();
    if (!role.holder.empty() && role.holder != to_string(options.address)) {
      if (only_relays) return;  // the client reconnects, and its node finds the new holder
      relay(socket, *from, role, yield);
      if (!socket.is_open()) return;
      seat->look_again();  // it does not answer
    }
    pause.expires_after(role_interval);
    pause.async_wait(yield[error]);
  }
}

// --- Passing on

// Returns with the socket closed at the end of the connection; open, if the holder could not be reached.
void Server::Impl::relay(tcp::socket& client, const Endpoint& from, const catalog::Seat::Role& role,
                         asio::yield_context yield) {
  const auto address = runtime::parse_address(role.holder, std::nullopt);
  if (!address) return;
  sockaddr_storage raw{};
  tcp::endpoint to;
  to.resize(runtime::to_socket_address(*address, raw));
  std::memcpy(to.data(), &raw, to.size());
  tcp::socket server(io);
  boost::system::error_code error;
  const auto listed = relays.insert(relays.end(), {server, role.secret});
  server.async_connect(to, yield[error]);
  if (!error) asio::async_write(server, asio::buffer(relay_record(from, role.secret)), yield[error]);
  if (!error) copy_both_ways(client, server, yield);
  relays.erase(listed);
}

void Server::Impl::copy_both_ways(tcp::socket& client, tcp::socket& server, asio::yield_context yield) {
  boost::system::error_code error;
  server.set_option(tcp::no_delay(true), error);
  const auto pass = [](tcp::socket& source, tcp::socket& sink, asio::yield_context own) {
    std::vector<char> buffer(256u << 10);
    boost::system::error_code end;
    while (!end) {
      const std::size_t n = source.async_read_some(asio::buffer(buffer), own[end]);
      if (!end) asio::async_write(sink, asio::buffer(buffer, n), own[end]);
    }
    boost::system::error_code ignored;  // the other direction ends too
    source.close(ignored);
    sink.close(ignored);
  };
  bool back = true;
  asio::steady_timer ended(io, asio::steady_timer::time_point::max());
  fiber([&](asio::yield_context own) {
    pass(server, client, own);
    back = false;
    ended.cancel();
  });
  pass(client, server, yield);
  while (back) ended.async_wait(yield[error]);
}

// --- Serving

void Server::Impl::serve(const ConnectionPtr& connection, asio::yield_context yield) {
  std::erase_if(served, [](const auto& other) { return other.expired(); });
  served.push_back(connection);
  RecordReader reader(pool, max_record);
  std::vector<Slice> records;
  boost::system::error_code error;
  while (connection->socket.is_open()) {
    connection->socket.async_wait(tcp::socket::wait_read, yield[error]);
    const auto buffer = reader.receive_buffer();
    if (error || buffer.empty()) break;
    const std::size_t n = connection->socket.read_some(asio::buffer(buffer.data(), buffer.size()), error);
    if (error == asio::error::would_block) continue;
    if (error || !reader.on_received(n, records)) break;
    for (const Slice& record : records) {
      while (connection->socket.is_open() &&
             (connection->calls >= max_calls || connection->output.size() > max_output ||
              (held > max_held && connection->calls > 0)))
        connection->wait(yield);
      if (!connection->socket.is_open() || !take(connection, record)) {
        connection->close();
        break;
      }
    }
    records.clear();
  }
  connection->close();
}

// False: it is no call, and the stream is of no use.
bool Server::Impl::take(const ConnectionPtr& connection, const Slice& record) {
  ParsedCall parsed = parse_call(record.bytes());
  const auto reply = [&](std::string head) {
    send(connection, {std::move(head), {}});
    return true;
  };
  if (!parsed.call) return !parsed.rejection.empty() && reply(std::move(parsed.rejection));
  Call& call = *parsed.call;
  if (call.program == relay_program) {
    XdrReader in(record.bytes().subspan(call.arguments_at));
    const auto address = in.fixed(16);
    const auto secret = in.text(max_secret);
    if (in.failed() || secret.empty() || secret != seat->role().secret) return false;
    std::ranges::copy(address, std::as_writable_bytes(std::span(connection->client.address)).begin());
    connection->awaits_relay_record = false;
    return true;
  }
  if (connection->awaits_relay_record) return false;
  const bool known = call.program == nfs_program || call.program == mount_program;
  if (known && call.version != version_3) return reply(wrong_version(call.xid, version_3, version_3));
  if (!known || call.procedure == 0) {
    std::string head;
    put_reply(head, call.xid, known ? Accepted::success : Accepted::no_program);
    return reply(std::move(head));
  }
  ++connection->calls;
  ++calls;
  held += record.size();
  fiber([this, connection, call = std::move(call), record](asio::yield_context yield) {
    answer(connection, call, record, yield);
    held -= record.size();
    --calls;
    --connection->calls;
    connection->gate.cancel();
  });
  return true;
}

void Server::Impl::answer(const ConnectionPtr& connection, const Call& call, const Slice& record,
                          asio::yield_context yield) {
  const auto reply = serving ? service->answer(call, record, connection->client, yield) : std::nullopt;
  if (reply && connection->socket.is_open())
    send(connection, *reply);
  else
    connection->close();  // the client asks again, wherever that is
}

void Server::Impl::send(const ConnectionPtr& connection, const Reply& reply) {
  const std::size_t rest = padding(reply.data.size());
  std::string head;
  XdrWriter(head).u32(last_fragment | static_cast<std::uint32_t>(reply.head.size() + reply.data.size() + rest));
  connection->output.append_copy(head);
  connection->output.append_copy(reply.head);
  if (!reply.data.empty()) connection->output.append(reply.data);
  if (rest > 0) connection->output.append_copy(std::string_view("\0\0\0", rest));
  flush(connection);
}

void Server::Impl::flush(const ConnectionPtr& connection) {
  while (!connection->writing && !connection->output.empty()) {
    std::vector<asio::const_buffer> segments;
    connection->output.peek(64, [&](std::span<const std::byte> s) { segments.emplace_back(s.data(), s.size()); });
    boost::system::error_code error;
    const std::size_t n = connection->socket.write_some(segments, error);
    if (error == asio::error::would_block) {
      connection->writing = true;
      connection->socket.async_wait(tcp::socket::wait_write,
                                    [this, connection](const boost::system::error_code& ended) {
                                      connection->writing = false;
                                      if (!ended) flush(connection);
                                      connection->gate.cancel();
                                    });
      return;
    }
    if (error) return connection->close();
    connection->output.consume(n);
  }
}

// --- Who holds the catalog

void Server::Impl::keep_role(asio::yield_context yield) {
  asio::steady_timer pause(io);
  auto next_refresh = std::chrono::steady_clock::now();
  for (;;) {
    boost::system::error_code ignored;
    pause.expires_after(role_interval);
    pause.async_wait(yield[ignored]);
    const auto role = seat->role();
    // A former holder that hangs or has lost power closes nothing by itself.
    for (Relay& one : relays)
      if (!role.secret.empty() && one.secret != role.secret) one.upstream.close(ignored);
    if (service && (service->lost() || !role.catalog)) {
      serving = false;
      options.log("NFS: this node no longer serves the file systems");
      for (const auto& connection : std::exchange(served, {}))
        if (const auto open = connection.lock()) open->close();
      while (calls > 0) {
        pause.expires_after(role_interval);
        pause.async_wait(yield[ignored]);
      }
      service.reset();
    }
    if (role.catalog && !role.catalog->lost() && !service) {
      std::vector<runtime::Gateway> gateways;
      for (const std::string& text : options.gateways)
        if (const auto gateway = runtime::parse_gateway(text)) gateways.push_back(*gateway);
      service =
          std::make_unique<Service>(io, pool, role.catalog, ServiceOptions{gateways, options.client, options.log});
      next_refresh = {};
    }
    if (service && std::chrono::steady_clock::now() >= next_refresh) {
      const bool known = service->refresh(yield);
      if (known && !serving) options.log("NFS: this node serves the file systems");
      serving = serving || known;
      next_refresh = std::chrono::steady_clock::now() + refresh_interval;
    }
  }
}

void Server::Impl::announce() const {
  const auto registered = register_with_rpcbind(options.listen, options.mount);
  const std::string advice =
      fmt::format("Clients must mount with port={},mountport={}", options.listen.port, options.mount.port);
  if (!registered)
    options.warn(fmt::format("NFS: cannot register with rpcbind: {}. {}", registered.error(), advice));
  else if (*registered == Registration::no_rpcbind)
    options.log("NFS: rpcbind is not running. " + advice);
  else
    options.log("NFS: registered with rpcbind");
}

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Server::~Server() {
  impl_->io.stop();
  if (impl_->thread.joinable()) impl_->thread.join();
  impl_->service.reset();
  impl_->seat.reset();
}

std::expected<std::unique_ptr<Server>, std::string> Server::start(ServerOptions options) {
  auto server = std::unique_ptr<Server>(new Server(std::make_unique<Impl>(std::move(options))));
  Impl& impl = *server->impl_;
  if (auto ok = impl.listen(impl.options.listen); !ok) return std::unexpected(std::move(ok.error()));
  if (impl.options.mount.port != 0 && impl.options.mount != impl.options.listen)
    if (auto ok = impl.listen(impl.options.mount); !ok) return std::unexpected(std::move(ok.error()));
  if (impl.options.relay)  // last: see accept
    if (auto ok = impl.listen(*impl.options.relay); !ok) return std::unexpected(std::move(ok.error()));
  impl.seat = std::make_unique<catalog::Seat>(catalog::SeatOptions{.disk = std::string(catalog_disk),
                                                                   .disks = {},
                                                                   .gateways = impl.options.gateways,
                                                                   .client = impl.options.client,
                                                                   .address = to_string(impl.options.address),
                                                                   .schema = DatabaseStore::make_schema,
                                                                   .log = impl.options.log,
                                                                   .catalog = {}});
  for (tcp::acceptor& acceptor : impl.acceptors)
    impl.fiber([&impl, &acceptor](asio::yield_context yield) { impl.accept(acceptor, yield); });
  impl.fiber([&impl](asio::yield_context yield) { impl.keep_role(yield); });
  impl.thread = std::thread([&impl] {
    impl.announce();
    impl.io.run();
    unregister_from_rpcbind(impl.options.listen, impl.options.mount);
  });
  return server;
}

}  // namespace sd::nfs
