#include "runtime/node/stream_driver.hpp"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>
#include <utility>

#include "core/peer/message.hpp"
#include "runtime/net/address.hpp"
#include "runtime/net/release_probe.hpp"
#include "runtime/net/unix_listener.hpp"
#include "runtime/node/file_cache.hpp"
#include "runtime/node/send_batch.hpp"
#include "runtime/node/stream_state.hpp"

namespace sd::runtime {

namespace {

constexpr std::size_t read_budget = 256u << 10;  // bytes taken from one stream before others have their turn
constexpr std::size_t sends_per_batch = 16;
constexpr auto dial_timeout = std::chrono::seconds(3);
constexpr auto close_timeout = std::chrono::seconds(1);
constexpr auto accept_pause = std::chrono::milliseconds(100);
constexpr Time seed_repeat = seconds(60);
// TCP sizes its own buffers; a Unix socket's stays small unless told, and one request of an NBD client is up to this
// large.
constexpr int unix_buffer = 2 << 20;
// What the system takes of a peer's stream beyond what is under way. All of it is ahead of the next heartbeat.
constexpr int peer_unsent = 128 << 10;

// A connection ends if nobody acknowledges, or takes, what was sent on it for so long: its machine is gone, or its
// process does nothing. Clients connect again.
constexpr int user_timeout_ms = 60'000;

Endpoint client_port_of(Endpoint peer) {
  --peer.port;
  return peer;
}

void set_option(int fd, int level, int name, int value) { ::setsockopt(fd, level, name, &value, sizeof value); }

// A predecessor that was killed gives its ports up a moment after the lock of its data directory.
bool bind_soon(int fd, const sockaddr* address, socklen_t size) {
  for (int i = 0; ::bind(fd, address, size) != 0; ++i) {
    if (errno != EADDRINUSE || i == 25) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return true;
}

access::Principal user_of(int fd) {
  ucred who{};
  socklen_t size = sizeof who;
  ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size);
  access::Principal user;
  user.role = access::Role::admin;
  user.name = fmt::format("user-{}", who.uid);
  return user;
}

void tune(int fd, int family) {
  if (family == AF_UNIX) {
    if (::setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &unix_buffer, sizeof unix_buffer) != 0)
      set_option(fd, SOL_SOCKET, SO_SNDBUF, unix_buffer);
    return;
  }
  set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 30);
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 10);
  set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, user_timeout_ms);
}

}  // namespace

struct StreamDriver::Listener {
  Listener(asio::io_context& io, int fd, Service of, int socket_family)
      : descriptor(io, fd), timer(io), service(of), family(socket_family) {}
  asio::posix::stream_descriptor descriptor;
  asio::steady_timer timer;
  Service service;
  int family;
  std::string path;     // of a Unix socket
  bool paused = false;  // nothing is accepted until the timer ends
};

StreamDriver::StreamDriver(Reactor& reactor, Shard& node, Effects& effects, BufferPool& pool, Log log)
    : reactor_(reactor), io_(reactor.io()), node_(node), effects_(effects), pool_(pool), log_(std::move(log)) {}

StreamDriver::~StreamDriver() {
  stop_accepting();
  for (auto& [id, stream] : streams_) {
    stream->gone = true;
    stream->socket.close();
  }
}

StreamDriver::StreamPtr StreamDriver::find(StreamId id) const {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : found->second;
}

// ---- listening

std::expected<void, std::string> StreamDriver::listen(const Endpoint& endpoint, Service service) {
  sockaddr_storage address;
  const socklen_t size = to_socket_address(endpoint, address);
  const int fd = ::socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return std::unexpected(fmt::format("cannot create a socket: {}", std::strerror(errno)));
  set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  if (!bind_soon(fd, reinterpret_cast<const sockaddr*>(&address), size) || ::listen(fd, 512) != 0) {
    const int error = errno;
    ::close(fd);
    return std::unexpected(
        fmt::format("cannot listen on {}: {}{}", to_string(endpoint), std::strerror(error),
                    error == EADDRINUSE      ? " (another process uses the port: stop it or choose another one)"
                    : error == EADDRNOTAVAIL ? " (this machine has no such address: choose another --bind-addr)"
                                             : ""));
  }
  listeners_.push_back(std::make_unique<Listener>(io_, fd, service, address.ss_family));
  return {};
}

std::expected<void, std::string> StreamDriver::listen_unix(const std::string& path, Service service, mode_t mode,
                                                           std::optional<gid_t> group) {
  const auto fd = listen_on_path(path, mode, group);
  if (!fd) return std::unexpected(fd.error());
  listeners_.push_back(std::make_unique<Listener>(io_, *fd, service, AF_UNIX));
  listeners_.back()->path = path;
  return {};
}

void StreamDriver::accept_all() {
  for (auto& listener : listeners_) wait_accept(*listener);
}

void StreamDriver::stop_accepting() {
  for (auto& listener : listeners_) {
    boost::system::error_code ignored;
    listener->timer.cancel();
    listener->descriptor.close(ignored);
    if (!listener->path.empty()) ::unlink(std::exchange(listener->path, {}).c_str());
  }
}

void StreamDriver::wait_accept(Listener& listener) {
  listener.descriptor.async_wait(asio::posix::stream_descriptor::wait_read,
                                 [this, &listener](boost::system::error_code error) {
                                   if (!error && listener.descriptor.is_open()) accept_some(listener);
                                 });
}

void StreamDriver::accept_some(Listener& listener) {
  for (int i = 0; i < 16; ++i) {
    sockaddr_storage address;
    socklen_t size = sizeof address;
    const int fd = ::accept4(listener.descriptor.native_handle(), reinterpret_cast<sockaddr*>(&address), &size,
                             SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
      tune(fd, listener.family);
      adopt(fd, listener, from_socket_address(reinterpret_cast<const sockaddr&>(address)).value_or(Endpoint{}));
      continue;
    }
    if (errno == EINTR || errno == ECONNABORTED) continue;
    if (errno == EAGAIN) break;
    log_.warning(fmt::format("cannot accept a connection: {}; pausing briefly{}", std::strerror(errno),
                             is_out_of_descriptors(errno) ? ". Raise the limit of open files" : ""));
    listener.paused = true;
    listener.timer.expires_after(accept_pause);
    listener.timer.async_wait([this, &listener](boost::system::error_code) {
      if (!std::exchange(listener.paused, false) || !listener.descriptor.is_open()) return;
      wait_accept(listener);
    });
    return;
  }
  wait_accept(listener);
}

void StreamDriver::adopt(int fd, const Listener& listener, const Endpoint& from) {
  const StreamId id = shard_zero().on_accept(steady_now(), listener.service, effects_, from);
  if (id == 0) {
    ::close(fd);
    return;
  }
  auto stream = std::make_shared<Stream>(reactor_, fd, id);
  stream->from = from;
  stream->undecided = keys_ && listener.service != Service::nbd;
  streams_[id] = stream;
  stream->watched = listener.service == Service::nbd;
  if (stream->watched && !hang_ups_.watch(fd, id)) return end(stream);
  // The file system has let it in: whoever may write to the socket is trusted.
  if (listener.family == AF_UNIX) node_.on_secured(steady_now(), id, user_of(fd), effects_);
  wait_read(stream);
}

// ---- dialing

void StreamDriver::watch_seeds(const std::vector<Endpoint>& seeds) {
  for (const Endpoint& seed : seeds) seeds_.push_back({{seed.address, static_cast<std::uint16_t>(seed.port + 1)}, 0});
}

bool StreamDriver::seed_report_due(const Endpoint& dialed) {
  const auto seed = std::ranges::find(seeds_, dialed, &Seed::dialed);
  const Time now = steady_now();
  if (seed == seeds_.end() || now < seed->tell_at || shard_zero().status(now).member) return false;
  seed->tell_at = now + seed_repeat;
  return true;
}

void StreamDriver::report_seed(const Endpoint& dialed, std::string_view what) {
  log_.warning(fmt::format("the seed {} (peer port {}) {}", to_string(client_port_of(dialed)), dialed.port, what));
}

void StreamDriver::complain_of_seed(const Endpoint& dialed, std::string_view what) {
  if (seed_report_due(dialed)) report_seed(dialed, what);
}

void StreamDriver::explain_closed_seed(const Endpoint& dialed) {
  if (!seed_report_due(dialed)) return;
  probe_old_release(io_, client_port_of(dialed), [this, dialed](bool old_release) {
    report_seed(dialed,
                old_release
                    ? "is incompatible: " + std::string(peer::to_string(peer::FrameError::old_release))
                    : "has closed the connection: it is starting, has stopped, or refused this node; see its log");
  });
}

void StreamDriver::dial(StreamId id, const Endpoint& to, bool secure) {
  sockaddr_storage address;
  const socklen_t size = to_socket_address(to, address);
  const int fd = ::socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) {
    log_.warning(fmt::format("cannot create a socket: {}", std::strerror(errno)));
    // The node must not hear of it inside its own call.
    reactor_.defer([this, id] { shard_zero().on_dialed(steady_now(), id, DialResult::failed, effects_); });
    return;
  }
  tune(fd, address.ss_family);
  set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, peer_unsent);
  auto stream = std::make_shared<Stream>(reactor_, fd, id);
  stream->connecting = true;
  stream->dialed = stream->from = to;
  stream->secure = secure;
  streams_[id] = stream;
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&address), size) != 0 && errno != EINPROGRESS && errno != EINTR) {
    const DialResult result = errno == ECONNREFUSED ? DialResult::refused : DialResult::failed;
    complain_of_seed(to, fmt::format("cannot be reached: {}", std::strerror(errno)));
    reactor_.defer([this, stream, result] {
      if (stream->gone) return;
      forget(stream);
      shard_zero().on_dialed(steady_now(), stream->id, result, effects_);
    });
    return;
  }
  stream->timer.expires_after(dial_timeout);
  stream->timer.async_wait([this, stream](boost::system::error_code error) {
    if (error || stream->gone || !stream->connecting) return;
    complain_of_seed(stream->dialed, "cannot be reached: no reply");
    forget(stream);
    shard_zero().on_dialed(steady_now(), stream->id, DialResult::failed, effects_);
  });
  stream->socket.wait_write([this, stream] {
    if (!stream->gone) on_connected(stream);
  });
}

void StreamDriver::on_connected(const StreamPtr& stream) {
  int error = 0;
  socklen_t size = sizeof error;
  ::getsockopt(stream->fd(), SOL_SOCKET, SO_ERROR, &error, &size);
  if (error == 0 && stream->secure) return begin_tls(stream);  // the timer goes on
  stream->timer.cancel();
  stream->connecting = false;
  if (error != 0) {
    complain_of_seed(stream->dialed, fmt::format("cannot be reached: {}", std::strerror(error)));
    forget(stream);
    shard_zero().on_dialed(steady_now(), stream->id, error == ECONNREFUSED ? DialResult::refused : DialResult::failed,
                           effects_);
    return;
  }
  shard_zero().on_dialed(steady_now(), stream->id, DialResult::connected, effects_);
  wait_read(stream);
}

// ---- reading

void StreamDriver::wait_read(StreamPtr waiting) {
  waiting->reading = true;
  StreamSocket& socket = waiting->socket;
  socket.wait_read([this, stream = std::move(waiting)] {
    if (!stream->gone) read(stream);
  });
}

void StreamDriver::wait_read_after_flush(const StreamPtr& stream) {
  stream->reading = true;
  to_wait_.push_back(stream);
}

void StreamDriver::read_soon(const StreamPtr& stream) {
  stream->reading = true;
  reactor_.defer([this, stream] {
    if (!stream->gone) read(stream);
  });
}

void StreamDriver::read(const StreamPtr& stream) {
  stream->reading = false;
  if (stream->watched && reactor_.may_have_events()) hang_ups_.poll();
  if (stream->closing || stream->hung_up || stream->gone) return;
  if (stream->undecided && !begins_with_tls(stream)) return;
  if (stream->channel) return read_secure(stream);
  std::size_t taken = 0;
  for (;;) {
    const std::span<std::byte> buffer = node_.receive_buffer(stream->id);
    if (buffer.empty()) return;  // until the node says resume
    const ssize_t n = stream->socket.receive(buffer);
    if (n > 0) {
      if (stream->dialed != Endpoint{})  // nodes answer on connections of their own
        complain_of_seed(stream->dialed, "does not speak the peer protocol: another service uses that port");
      const auto size = static_cast<std::size_t>(n);
      node_.on_received(steady_now(), stream->id, size, effects_);
      taken += size;
      if (size < buffer.size()) return wait_read_after_flush(stream);  // that was all there is, as far as one can know
      if (taken >= read_budget) return read_soon(stream);
      continue;
    }
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) return wait_read_after_flush(stream);
    if (stream->dialed != Endpoint{}) explain_closed_seed(stream->dialed);
    return end(stream, n == 0);
  }
}

// The rest of the input is in the socket's buffer, which bounds its size.
void StreamDriver::on_hang_up(StreamId id) {
  constexpr std::size_t piece = 64u << 10;
  const StreamPtr stream = find(id);
  if (!stream || stream->closing || !node_.output(id)) return;  // without output it is moving to another shard
  // Nothing was asked for yet, and reading finds the reason for a failed TLS handshake.
  if (stream->channel && !stream->proved) return;
  stream->hung_up = true;
  stream->socket.end_read_ahead();
  secure::Channel* channel = stream->channel.get();
  const auto receive = [&](std::span<std::byte> to) {
    return static_cast<std::size_t>(std::max<ssize_t>(stream->socket.receive(to), 0));
  };
  const auto decrypt = [&](std::span<std::byte> to) {
    for (;;) {
      const std::size_t plain = channel->read(to);
      if (plain > 0 || channel->state() != secure::Channel::State::open) return plain;
      const std::size_t n = receive(channel->receive_buffer());
      if (n == 0) return n;
      channel->received(n);
    }
  };
  std::vector<std::byte> rest;
  for (std::size_t n = 1; n > 0;) {
    const std::size_t before = rest.size();
    rest.resize(before + piece);
    const std::span<std::byte> to = std::span(rest).subspan(before);
    n = channel ? decrypt(to) : receive(to);
    rest.resize(before + n);
  }
  node_.on_hung_up(steady_now(), id, std::move(rest), effects_);
}

void StreamDriver::note_resume(StreamId id) {
  const StreamPtr stream = find(id);
  if (stream && !stream->reading && !stream->connecting && !stream->closing) read_soon(stream);
}

// ---- writing and closing

void StreamDriver::note_output(StreamId id) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return;
  Stream& stream = *found->second;
  if (stream.noted || stream.write_wait || stream.connecting) return;
  stream.noted = true;
  to_write_.push_back(found->second);
}

void StreamDriver::note_close(StreamId id) { to_close_.push_back(id); }

void StreamDriver::send() {
  while (!to_write_.empty()) {
    writing_.swap(to_write_);
    if (reactor_.ring() && (writing_.size() > 1 || reactor_.ring()->has_new_entries()))
      for (std::size_t at = 0; at < writing_.size(); at += sends_per_batch)
        write_together(std::span(writing_).subspan(at, std::min(sends_per_batch, writing_.size() - at)));
    for (const StreamPtr& stream : writing_) {
      stream->noted = false;
      if (!stream->gone) write(stream);
    }
    writing_.clear();
  }
}

void StreamDriver::flush() {
  send();
  for (std::size_t i = 0; i < to_close_.size(); ++i)
    if (const StreamPtr stream = find(to_close_[i])) begin_close(stream);
  to_close_.clear();
  for (StreamPtr& stream : to_wait_)
    if (!stream->gone) wait_read(std::move(stream));
  to_wait_.clear();
}

// Sends the front of each stream's output. `write` then handles the rest, and meets any error again.
void StreamDriver::write_together(std::span<const StreamPtr> streams) {
  std::array<Send, sends_per_batch> sends;
  std::array<OutQueue*, sends_per_batch> queues{};
  for (std::size_t i = 0; i < streams.size(); ++i) {
    Stream& stream = *streams[i];
    if (stream.gone || stream.write_wait) continue;
    if (stream.channel && (!stream.proved || !stream.channel->output().empty())) continue;
    queues[i] = node_.output(stream.id);
    if (!queues[i] || queues[i]->empty()) continue;
    stream.batched = true;
    sends[i].fd = stream.fd();
    if (stream.channel) {
      stream.channel->write(*queues[i]);
      sends[i](stream.channel->output());
    } else {
      queues[i]->peek(Send::max_segments, sends[i]);
    }
  }
  send_batch(*reactor_.ring(), std::span(sends).first(streams.size()));
  for (std::size_t i = 0; i < streams.size(); ++i) {
    if (sends[i].result <= 0) continue;
    const auto sent = static_cast<std::size_t>(sends[i].result);
    streams[i]->channel ? streams[i]->channel->sent(sent) : queues[i]->consume(sent);
  }
}

void StreamDriver::write(const StreamPtr& stream) {
  if (stream->channel) return write_secure(stream);
  OutQueue* queue = node_.output(stream->id);
  if (!std::exchange(stream->batched, false) && (!queue || queue->empty())) return;
  for (; queue && !queue->empty(); queue = node_.output(stream->id)) {
    Send next;
    queue->peek(Send::max_segments, next);
    const ssize_t n = ::sendmsg(stream->fd(), &next.message, Send::flags);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno != EAGAIN) {
      forget(stream);
      node_.on_closed(steady_now(), stream->id, effects_);
      return;
    }
    if (n > 0) queue->consume(static_cast<std::size_t>(n));
    if (n < 0 || static_cast<std::size_t>(n) < next.size) return wait_write(stream);
  }
  node_.on_drained(steady_now(), stream->id, effects_);
  if (stream->begins_tls) begin_tls(stream);
}

void StreamDriver::wait_write(const StreamPtr& stream) {
  if (std::exchange(stream->write_wait, true)) return;
  stream->socket.wait_write([this, stream = stream] {
    stream->write_wait = false;
    if (stream->gone) return;
    write(stream);
    if (stream->closing && !stream->gone && !stream->write_wait) begin_close(stream);
  });
}

// The node has closed it. What is queued still goes out, if the other side takes it soon.
void StreamDriver::begin_close(const StreamPtr& stream) {
  const OutQueue* queue = node_.output(stream->id);
  const bool waits = (queue && !queue->empty()) || (stream->channel && !stream->channel->output().empty());
  if (waits && !stream->connecting) {
    if (stream->closing) return;
    stream->closing = true;
    if (!stream->write_wait) wait_write(stream);
    stream->timer.expires_after(close_timeout);
    stream->timer.async_wait([this, stream](boost::system::error_code error) {
      if (error || stream->gone) return;
      forget(stream);
      node_.on_closed(steady_now(), stream->id, effects_);
    });
    return;
  }
  if (stream->proved) {
    stream->channel->say_goodbye();
    if (!send_ciphertext(stream) && stream->gone) return;
  }
  forget(stream);
  node_.on_closed(steady_now(), stream->id, effects_);
}

void StreamDriver::forget(const StreamPtr& stream) {
  stream->gone = true;
  // Other nodes take an end in order for the end of this process: see node.hpp.
  constexpr struct ::linger reset{1, 0};
  if (stream->dialed != Endpoint{}) ::setsockopt(stream->fd(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  stream->timer.cancel();
  stream->socket.close();
  if (const auto found = streams_.find(stream->id); found != streams_.end() && found->second == stream)
    streams_.erase(found);
  for (const auto& listener : listeners_)
    if (listener->paused && listener->timer.cancel() > 0) reactor_.wake();  // there is a descriptor again
}

void StreamDriver::end(const StreamPtr& stream, bool in_order) {
  const bool connecting = stream->connecting;
  forget(stream);
  if (connecting)
    shard_zero().on_dialed(steady_now(), stream->id, DialResult::failed, effects_);
  else
    node_.on_closed(steady_now(), stream->id, effects_, in_order);
}

// ---- streams under TLS

void StreamDriver::use_keys(std::shared_ptr<const secure::Keys> keys) {
  keys_ = std::move(keys);
  std::vector<StreamPtr> strangers;
  for (const auto& [id, stream] : streams_)
    if (stream->proved && !stream->channel->believed_by(*keys_)) strangers.push_back(stream);
  for (const StreamPtr& stream : strangers) {
    log_.warning(fmt::format("the connection of {} at {} was closed: its key is no longer trusted",
                             access::to_string(stream->channel->other_end()), to_string(stream->from)));
    end(stream);
  }
}

void StreamDriver::note_secure(StreamId id) {
  if (const StreamPtr stream = find(id)) stream->begins_tls = true;
}

// A TLS record begins with 22. No frame of a client or node does: theirs begin with a length below 64 MB, or with
// letters.
bool StreamDriver::begins_with_tls(const StreamPtr& stream) {
  constexpr unsigned char handshake = 22;
  unsigned char first = 0;
  const ssize_t n = ::recv(stream->fd(), &first, 1, MSG_PEEK | MSG_DONTWAIT);
  if (n < 0) {
    wait_read_after_flush(stream);
    return false;
  }
  stream->undecided = false;
  if (n == 1 && first == handshake)
    stream->channel = std::make_unique<secure::Channel>(keys_, secure::Channel::Side::server, pool_);
  return true;
}

void StreamDriver::begin_tls(const StreamPtr& stream) {
  stream->begins_tls = false;
  if (!keys_) return end(stream);
  const bool dialed = stream->connecting;
  stream->channel = std::make_unique<secure::Channel>(
      keys_, dialed ? secure::Channel::Side::client : secure::Channel::Side::server, pool_);
  if (dialed && !shake_hands(stream)) return;
  if (!stream->reading) wait_read(stream);
}

void StreamDriver::read_secure(const StreamPtr& stream) {
  secure::Channel& channel = *stream->channel;
  bool more = true;  // as far as one can know
  for (std::size_t taken = 0;;) {
    if (!stream->proved && !shake_hands(stream)) return;
    if (stream->proved && !deliver(stream)) return;
    if (!more) return wait_read_after_flush(stream);
    if (taken >= read_budget) return read_soon(stream);
    const std::span<std::byte> buffer = channel.receive_buffer();
    const ssize_t n = stream->socket.receive(buffer);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) return wait_read_after_flush(stream);
    if (n <= 0) {
      if (stream->connecting)
        log_.warning(fmt::format(
            "{} closed the connection during the TLS handshake: it has no keys, or its log gives the reason",
            to_string(stream->from)));
      return end(stream, n == 0);
    }
    channel.received(static_cast<std::size_t>(n));
    taken += static_cast<std::size_t>(n);
    more = static_cast<std::size_t>(n) == buffer.size();
  }
}

bool StreamDriver::shake_hands(const StreamPtr& stream) {
  using State = secure::Channel::State;
  const State state = stream->channel->advance();
  if (!send_ciphertext(stream) && stream->gone) return false;
  if (state == State::shaking) return true;
  if (state != State::open) {
    refuse(stream);
    return false;
  }
  stream->proved = true;
  if (on_handshake) on_handshake(stream->channel->peer_chain());
  node_.on_secured(steady_now(), stream->id, stream->channel->other_end(), effects_);
  if (stream->connecting) {
    stream->timer.cancel();
    stream->connecting = false;
    shard_zero().on_dialed(steady_now(), stream->id, DialResult::connected, effects_);
  }
  return true;
}

// What came, as far as the node takes it.
bool StreamDriver::deliver(const StreamPtr& stream) {
  using State = secure::Channel::State;
  for (;;) {
    const std::span<std::byte> buffer = node_.receive_buffer(stream->id);
    if (buffer.empty()) return false;  // until the node says resume
    const std::size_t n = stream->channel->read(buffer);
    if (n == 0) break;
    node_.on_received(steady_now(), stream->id, n, effects_);
  }
  const State state = stream->channel->state();
  if (state == State::open) return true;
  // In TLS 1.3 the side that dialled is done first, and hears only now that it is not believed.
  if (state == State::failed) {
    refuse(stream);
    return false;
  }
  end(stream);
  return false;
}

void StreamDriver::write_secure(const StreamPtr& stream) {
  bool took = std::exchange(stream->batched, false);
  if (took && !stream->channel->may_write()) return refuse(stream);
  for (;;) {
    if (!send_ciphertext(stream)) return;
    OutQueue* queue = stream->proved ? node_.output(stream->id) : nullptr;
    if (!queue || queue->empty()) break;
    stream->channel->write(*queue);
    took = true;
    if (!stream->channel->may_write()) return refuse(stream);
  }
  if (took) node_.on_drained(steady_now(), stream->id, effects_);
}

bool StreamDriver::send_ciphertext(const StreamPtr& stream) {
  if (stream->write_wait) return false;
  for (auto bytes = stream->channel->output(); !bytes.empty(); bytes = stream->channel->output()) {
    const ssize_t n = ::send(stream->fd(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) {
      wait_write(stream);
      return false;
    }
    if (n < 0) {
      end(stream);
      return false;
    }
    stream->channel->sent(static_cast<std::size_t>(n));
  }
  return true;
}

// The other side has been told why, if there was a way to. It must have the time to read that: a socket that is closed
// while bytes of the other side are unread resets the connection, and the message is lost.
void StreamDriver::refuse(const StreamPtr& stream) {
  const std::string& why = stream->channel->reason();
  if (stream->dialed != Endpoint{})
    log_.warning(fmt::format("the connection to {} ended: {}", to_string(stream->dialed), why));
  else
    log_.warning(fmt::format("refused a connection from {}: {}", to_string(stream->from), why));
  if (!send_ciphertext(stream) && stream->gone) return;
  const int fd = ::dup(stream->fd());
  end(stream);
  if (fd >= 0) linger(fd);
}

void StreamDriver::linger(int fd) {
  constexpr std::size_t most = 64;
  if (lingering_ >= most) {
    ::close(fd);
    return;
  }
  ++lingering_;
  ::shutdown(fd, SHUT_WR);
  auto timer = std::make_shared<asio::steady_timer>(io_, close_timeout);
  timer->async_wait([this, timer, fd](boost::system::error_code) {
    std::array<char, 4096> ignored;
    for (int i = 0; i < 64 && ::recv(fd, ignored.data(), ignored.size(), MSG_DONTWAIT) > 0; ++i) {
    }
    ::close(fd);
    --lingering_;
  });
}

}  // namespace sd::runtime
