#include "runtime/client/disk_client.hpp"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <atomic>
#include <boost/asio.hpp>
#include <optional>
#include <utility>
#include <variant>

#include "core/base/assert.hpp"
#include "core/base/slot_table.hpp"
#include "core/nbd/reconnecting_client.hpp"
#include "runtime/net/address.hpp"
#include "runtime/os/clock.hpp"

namespace sd::runtime {

namespace asio = boost::asio;

namespace {

using Protocol = asio::generic::stream_protocol;
constexpr int reads_at_once = 16;  // then others have their turn
constexpr std::size_t segments_at_once = 64;

// Runs a handler where it wants to run. That may be here and now.
template <typename Result>
void complete(asio::any_completion_handler<void(Result)> handler, const asio::any_io_executor& otherwise,
              Result result) {
  const auto executor = asio::get_associated_executor(handler, otherwise);
  asio::dispatch(executor, [done = std::move(handler), value = std::move(result)]() mutable {
    std::move(done)(std::move(value));
  });
}

std::string problem_of(const boost::system::error_code& error) {
  return error == asio::error::eof ? "the gateway closed the connection" : error.message();
}

}  // namespace

std::expected<Gateway, std::string> parse_gateway(std::string_view text) {
  if (text.find('/') != std::string_view::npos) return Gateway{.address = {}, .socket = std::string(text)};
  auto address = parse_address(text, default_nbd_port);
  if (!address) return std::unexpected(std::move(address.error()));
  return Gateway{.address = *address, .socket = {}};
}

std::string to_string(const Gateway& gateway) {
  return gateway.socket.empty() ? sd::to_string(gateway.address) : gateway.socket;
}

struct DiskClient::Impl : std::enable_shared_from_this<Impl> {
  using Handler = std::variant<std::monostate, asio::any_completion_handler<void(Status)>,
                               asio::any_completion_handler<void(Data)>, asio::any_completion_handler<void(Extents)>>;

  Impl(asio::any_io_executor e, BufferPool& pool, DiskClientOptions o)
      : executor(std::move(e)),
        options(std::move(o)),
        machine({.export_name = options.export_name,
                 .gateways = options.gateways.size(),
                 .reconnect = options.reconnect,
                 .max_in_flight_requests = options.max_in_flight,
                 .patience = milliseconds(static_cast<std::uint64_t>(options.patience.count())),
                 .identity = options.identity},
                pool),
        timer(executor) {}

  void open(asio::any_completion_handler<void(Opened)> done) {
    opening.swap(done);  // Boost 1.81 cannot assign them
    machine.open(steady_now(), effects);
    settle_soon();
  }
  void submit(nbd::DiskRequest request, Handler done) {
    request.tag = handlers.insert(std::move(done));
    machine.submit(steady_now(), std::move(request), effects);
    settle_soon();
  }
  void close() {
    closed = true;
    machine.close(effects);
    settle_soon();
  }

  // Handlers do not run inside the call that was given them, and what is asked for in one turn is sent together.
  void settle_soon() {
    if (settling || std::exchange(posted, true)) return;
    asio::post(executor, [self = shared_from_this()] {
      self->posted = false;
      self->settle();
    });
  }
  void settle();
  void tell_opened();
  void answer(nbd::DiskAnswer&& answer);

  void dial(std::size_t gateway);
  void forget_stream();
  void wait_read();
  void read();
  void send();
  void arm_timer();

  const asio::any_io_executor executor;
  const DiskClientOptions options;
  nbd::ReconnectingClient machine;
  nbd::ReconnectingEffects effects;
  SlotTable<Handler> handlers;
  std::vector<nbd::DiskAnswer> answers;  // being told
  asio::any_completion_handler<void(Opened)> opening;
  bool settling = false, posted = false, closed = false;

  std::optional<Protocol::socket> socket;
  std::uint64_t stream = 0;  // counts them: handlers of one that is gone do nothing
  bool waits_to_write = false;
  std::vector<asio::const_buffer> segments;
  asio::steady_timer timer;
  Time armed = never;

  std::atomic<std::uint64_t> size = 0;
  std::atomic<bool> read_only = false, ended = false;
};

void DiskClient::Impl::settle() {
  settling = true;
  for (;;) {
    if (machine.ended()) ended = true;
    if (std::exchange(effects.close, false)) forget_stream();
    if (effects.dial) dial(*std::exchange(effects.dial, std::nullopt));
    if (effects.opened || effects.not_opened) tell_opened();
    if (effects.answers.empty()) break;
    std::swap(answers, effects.answers);
    for (nbd::DiskAnswer& one : answers) answer(std::move(one));
    answers.clear();
  }
  settling = false;
  send();
  if (closed)
    timer.cancel();  // nothing else keeps the execution context busy
  else
    arm_timer();
}

void DiskClient::Impl::tell_opened() {
  const auto failed = std::exchange(effects.not_opened, std::nullopt);
  effects.opened = false;
  if (failed) {
    std::string gateways;
    for (const Gateway& gateway : options.gateways) gateways += (gateways.empty() ? "" : ", ") + to_string(gateway);
    complete<Opened>(
        std::move(opening), executor,
        std::unexpected(DiskFailure{*failed, fmt::format("cannot open VDI {} through {}: {}", options.export_name,
                                                         gateways, machine.problem())}));
    return;
  }
  complete<Opened>(std::move(opening), executor, DiskInfo{.size = size, .read_only = read_only});
}

void DiskClient::Impl::answer(nbd::DiskAnswer&& answer) {
  auto handler = handlers.take(answer.tag);
  SD_ASSERT(handler, "an answer has somebody who waits for it");
  if (auto* changed = std::get_if<1>(&*handler)) {
    complete<Status>(std::move(*changed), executor, answer.status);
  } else if (auto* data = std::get_if<2>(&*handler)) {
    complete<Data>(std::move(*data), executor,
                   answer.status == Status::ok ? Data(std::move(answer.data)) : std::unexpected(answer.status));
  } else if (auto* extents = std::get_if<3>(&*handler)) {
    complete<Extents>(
        std::move(*extents), executor,
        answer.status == Status::ok ? Extents(std::move(answer.extents)) : std::unexpected(answer.status));
  }
}

void DiskClient::Impl::dial(std::size_t gateway) {
  const Gateway& to = options.gateways[gateway];
  Protocol::endpoint endpoint;
  boost::system::error_code error;
  if (to.socket.empty()) {
    sockaddr_storage address{};
    const socklen_t length = to_socket_address(to.address, address);
    endpoint = Protocol::endpoint(&address, length);
  } else if (to.socket.size() < sizeof(sockaddr_un::sun_path)) {
    endpoint = asio::local::stream_protocol::endpoint(to.socket);
  } else {
    error = asio::error::name_too_long;
  }
  ++stream;
  waits_to_write = false;
  socket.emplace(executor);
  if (!error) socket->open(endpoint.protocol(), error);
  if (!error) socket->non_blocking(true, error);
  const auto on_connected = [self = shared_from_this(), gateway, tcp = to.socket.empty(),
                             mine = stream](const boost::system::error_code& result) {
    if (mine != self->stream) return;
    if (!result && tcp) {
      boost::system::error_code ignored;
      self->socket->set_option(asio::ip::tcp::no_delay(true), ignored);
    }
    self->machine.on_connected(steady_now(), !result,
                               fmt::format("{}: {}", to_string(self->options.gateways[gateway]), result.message()),
                               self->effects);
    if (!result) self->wait_read();
    self->settle();
  };
  if (error)
    asio::post(executor, [on_connected, error] { on_connected(error); });
  else
    socket->async_connect(endpoint, on_connected);
}

void DiskClient::Impl::forget_stream() {
  if (!socket) return;
  send();  // a goodbye, perhaps
  ++stream;
  socket.reset();
}

void DiskClient::Impl::wait_read() {
  socket->async_wait(Protocol::socket::wait_read,
                     [self = shared_from_this(), mine = stream](const boost::system::error_code&) {
                       if (mine == self->stream) self->read();
                     });
}

void DiskClient::Impl::read() {
  for (int i = 0; i < reads_at_once; ++i) {
    const auto buffer = machine.receive_buffer();
    if (buffer.empty()) break;
    boost::system::error_code error;
    const std::size_t n = socket->read_some(asio::buffer(buffer.data(), buffer.size()), error);
    if (error == asio::error::would_block) break;
    if (error) {
      machine.on_stream_end(steady_now(), problem_of(error), effects);
      break;
    }
    machine.on_received(steady_now(), n, effects);
    if (n < buffer.size()) break;
  }
  if (machine.serving()) {
    size = machine.served().size;
    read_only = options.read_only || (machine.served().flags & nbd::transmission_flag::read_only);
  }
  const std::uint64_t mine = stream;
  settle();
  if (mine == stream && socket) wait_read();
}

void DiskClient::Impl::send() {
  while (!waits_to_write && socket && machine.output() && !machine.output()->empty()) {
    segments.clear();
    machine.output()->peek(segments_at_once, [&](std::span<const std::byte> segment) {
      segments.emplace_back(segment.data(), segment.size());
    });
    boost::system::error_code error;
    const std::size_t n = socket->write_some(segments, error);
    if (error == asio::error::would_block) {
      waits_to_write = true;
      socket->async_wait(Protocol::socket::wait_write,
                         [self = shared_from_this(), mine = stream](const boost::system::error_code&) {
                           if (mine != self->stream) return;
                           self->waits_to_write = false;
                           self->settle();
                         });
    }
    if (error) return;  // an end is seen by whoever waits for input
    machine.on_sent(steady_now(), n);
  }
}

// Only a nearer deadline moves the timer: one that fires too early is harmless.
void DiskClient::Impl::arm_timer() {
  const Time next = machine.next_deadline();
  if (next >= armed) return;
  armed = next;
  const Time now = steady_now();
  timer.expires_after(std::chrono::nanoseconds(next > now ? next - now : 0));
  timer.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
    if (error) return;
    self->armed = never;
    self->machine.tick(steady_now(), self->effects);
    self->settle();
  });
}

DiskClient::DiskClient(asio::any_io_executor executor, BufferPool& pool, DiskClientOptions options)
    : impl_(std::make_shared<Impl>(std::move(executor), pool, std::move(options))) {}

DiskClient::~DiskClient() {
  asio::dispatch(impl_->executor, [impl = impl_] { impl->close(); });
}

DiskInfo DiskClient::info() const { return {.size = impl_->size, .read_only = impl_->read_only}; }

bool DiskClient::ended() const { return impl_->ended; }

void DiskClient::start_open(asio::any_completion_handler<void(Opened)> done) {
  asio::dispatch(impl_->executor,
                 [impl = impl_, handler = std::move(done)]() mutable { impl->open(std::move(handler)); });
}

void DiskClient::start_read(std::uint64_t offset, std::uint32_t length, asio::any_completion_handler<void(Data)> done) {
  asio::dispatch(impl_->executor, [impl = impl_, offset, length, handler = std::move(done)]() mutable {
    impl->submit({.command = nbd::Command::read, .offset = offset, .length = length}, std::move(handler));
  });
}

void DiskClient::start_change(nbd::Command command, std::uint64_t offset, std::uint32_t length, Slice data,
                              std::uint16_t flags, asio::any_completion_handler<void(Status)> done) {
  if (impl_->options.read_only && command != nbd::Command::flush) {
    asio::post(impl_->executor, [impl = impl_, handler = std::move(done)]() mutable {
      complete<Status>(std::move(handler), impl->executor, Status::read_only);
    });
    return;
  }
  asio::dispatch(impl_->executor, [impl = impl_, command, offset, length, flags, bytes = std::move(data),
                                   handler = std::move(done)]() mutable {
    impl->submit({.command = command, .offset = offset, .length = length, .flags = flags, .data = std::move(bytes)},
                 std::move(handler));
  });
}

void DiskClient::start_block_status(std::uint64_t offset, std::uint32_t length,
                                    asio::any_completion_handler<void(Extents)> done) {
  asio::dispatch(impl_->executor, [impl = impl_, offset, length, handler = std::move(done)]() mutable {
    impl->submit({.command = nbd::Command::block_status, .offset = offset, .length = length}, std::move(handler));
  });
}

}  // namespace sd::runtime
