#include "runtime/client/client_connection.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <bit>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <span>
#include <utility>

#include "core/api/envelope.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/compat/frames.hpp"
#include "runtime/net/address.hpp"
#include "runtime/secure/channel.hpp"

namespace sd::runtime {

namespace {

// 0, or the errno of the failure.
int connect_within(int fd, const sockaddr* address, socklen_t size, int timeout_ms) {
  if (::connect(fd, address, size) == 0) return 0;
  if (errno != EINPROGRESS && errno != EINTR) return errno;
  pollfd p{fd, POLLOUT, 0};
  int ready;
  do ready = ::poll(&p, 1, timeout_ms);
  while (ready < 0 && errno == EINTR);
  if (ready == 0) return ETIMEDOUT;
  if (ready < 0) return errno;
  int error = 0;
  socklen_t length = sizeof error;
  ::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length);
  return error;
}

// What client programs go by that are not told otherwise. Null: nothing is named.
std::expected<std::shared_ptr<const secure::Keys>, std::string> keys_of_environment() {
  const auto value = [](const char* name) {
    const char* text = std::getenv(name);
    return std::string(text ? text : "");
  };
  const secure::KeyPaths paths{value("SHEEPDOG_CLUSTER_KEY"), value("SHEEPDOG_TLS_CERTIFICATES")};
  if (paths.empty()) return nullptr;
  return secure::Keys::load(paths);
}

// By the first four bytes that it says.
std::string_view service_of(std::string_view greeting) {
  if (greeting == "NBDM") return "an NBD port";
  if (greeting == "HTTP") return "an HTTP port";
  return "not a sheep port";
}

}  // namespace

bool accepts_connections(const Endpoint& endpoint, int timeout_ms) {
  sockaddr_storage address{};
  const socklen_t size = to_socket_address(endpoint, address);
  const int fd = ::socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return false;
  const int error = connect_within(fd, reinterpret_cast<const sockaddr*>(&address), size, timeout_ms);
  ::close(fd);
  return error == 0;
}

struct ClientConnection::Secured {
  explicit Secured(std::shared_ptr<const secure::Keys> keys)
      : channel(std::move(keys), secure::Channel::Side::client, pool), queue(pool) {}
  BufferPool pool;
  secure::Channel channel;
  OutQueue queue;
};

std::expected<ClientConnection, std::string> ClientConnection::open(const std::string& host, std::uint16_t port,
                                                                    int timeout_ms,
                                                                    std::shared_ptr<const secure::Keys> keys,
                                                                    std::string_view greeting) {
  const std::string peer = fmt::format("{}:{}", host, port);
  if (!keys) {
    auto named = keys_of_environment();
    if (!named) return std::unexpected(std::move(named.error()));
    keys = std::move(*named);
  }
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found); error != 0)
    return std::unexpected(fmt::format("cannot resolve the address {}: {}", host, ::gai_strerror(error)));
  int last_error = ECONNREFUSED;
  for (const addrinfo* a = found; a; a = a->ai_next) {
    const int fd = ::socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
      last_error = errno;
      continue;
    }
    last_error = connect_within(fd, a->ai_addr, a->ai_addrlen, timeout_ms);
    if (last_error == 0) {
      const int on = 1;
      ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      ::freeaddrinfo(found);
      ClientConnection connection(fd, peer, timeout_ms);
      if (!keys) return connection;
      auto proved = connection.send_plainly(greeting, true);
      if (proved) proved = connection.secure_with(std::move(keys));
      if (!proved) return std::unexpected(std::move(proved.error()));
      return connection;
    }
    ::close(fd);
  }
  ::freeaddrinfo(found);
  return std::unexpected(fmt::format("cannot connect to {}: {}{}", peer, std::strerror(last_error),
                                     last_error == ECONNREFUSED ? " (is sheep running there?)" : ""));
}

std::expected<ClientConnection, std::string> ClientConnection::open(const Endpoint& node, int timeout_ms) {
  const auto at = split_address(to_string(node), std::nullopt);
  if (!at) return std::unexpected(at.error());
  return open(at->host, at->port, timeout_ms);
}

ClientConnection::ClientConnection(int fd, std::string peer, int timeout_ms)
    : fd_(fd), peer_(std::move(peer)), timeout_ms_(timeout_ms) {}

ClientConnection::ClientConnection(ClientConnection&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)),
      peer_(std::move(other.peer_)),
      secured_(std::move(other.secured_)),
      timeout_ms_(other.timeout_ms_),
      last_id_(other.last_id_),
      tagged_(other.tagged_) {}

ClientConnection& ClientConnection::operator=(ClientConnection&& other) noexcept {
  std::swap(fd_, other.fd_);
  std::swap(peer_, other.peer_);
  std::swap(secured_, other.secured_);
  std::swap(timeout_ms_, other.timeout_ms_);
  std::swap(last_id_, other.last_id_);
  std::swap(tagged_, other.tagged_);
  return *this;
}

ClientConnection::~ClientConnection() {
  if (fd_ >= 0) ::close(fd_);
}

std::expected<void, std::string> ClientConnection::wait_for(short events) {
  pollfd p{fd_, events, 0};
  for (;;) {
    const int ready = ::poll(&p, 1, timeout_ms_);
    if (ready > 0) return {};
    if (ready == 0) return std::unexpected(fmt::format("no reply from {} within {} ms", peer_, timeout_ms_));
    if (errno != EINTR) return std::unexpected(fmt::format("waiting for {}: {}", peer_, std::strerror(errno)));
  }
}

std::expected<void, std::string> ClientConnection::secure_with(std::shared_ptr<const secure::Keys> keys) {
  secured_ = std::make_unique<Secured>(std::move(keys));
  secure::Channel& channel = secured_->channel;
  for (;;) {
    const auto state = channel.advance();
    if (auto sent = send_ciphertext(); !sent) return sent;
    if (state == secure::Channel::State::open) return {};
    if (state != secure::Channel::State::shaking)
      return std::unexpected(fmt::format("authentication with {} failed: {}", peer_, channel.reason()));
    const auto buffer = channel.receive_buffer();
    auto got = receive_plainly(reinterpret_cast<char*>(buffer.data()), buffer.size());
    if (!got) return std::unexpected(got.error() + "; if that node runs without keys, connect without a key too");
    channel.received(*got);
  }
}

std::expected<void, std::string> ClientConnection::send_ciphertext() {
  secure::Channel& channel = secured_->channel;
  for (auto bytes = channel.output(); !bytes.empty(); bytes = channel.output()) {
    if (auto sent = send_plainly({reinterpret_cast<const char*>(bytes.data()), bytes.size()}, false); !sent)
      return sent;
    channel.sent(bytes.size());
  }
  return {};
}

std::expected<void, std::string> ClientConnection::send_all(std::string_view bytes, bool more) {
  if (!secured_) return send_plainly(bytes, more);
  secured_->queue.append_copy(bytes);
  if (more) return {};  // one record for all of it
  while (!secured_->queue.empty() && secured_->channel.state() == secure::Channel::State::open) {
    secured_->channel.write(secured_->queue);
    if (auto sent = send_ciphertext(); !sent) return sent;
  }
  return {};
}

std::expected<void, std::string> ClientConnection::send_plainly(std::string_view bytes, bool more) {
  while (!bytes.empty()) {
    const ssize_t n = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL | (more ? MSG_MORE : 0));
    if (n >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(n));
    } else if (errno == EAGAIN) {
      if (auto ready = wait_for(POLLOUT); !ready) return ready;
    } else if (errno != EINTR) {
      return std::unexpected(fmt::format("sending to {}: {}", peer_, std::strerror(errno)));
    }
  }
  return {};
}

std::expected<void, std::string> ClientConnection::receive_all(char* to, std::size_t size) {
  while (size > 0) {
    const auto got = secured_ ? receive_secure(to, size) : receive_plainly(to, size);
    if (!got) return std::unexpected(got.error());
    to += *got;
    size -= *got;
  }
  return {};
}

// At least one byte of plaintext.
std::expected<std::size_t, std::string> ClientConnection::receive_secure(char* to, std::size_t size) {
  secure::Channel& channel = secured_->channel;
  for (;;) {
    if (const std::size_t n = channel.read(std::as_writable_bytes(std::span(to, size))); n > 0) return n;
    if (channel.state() == secure::Channel::State::failed)
      return std::unexpected(fmt::format("{} closed the connection: {}", peer_, channel.reason()));
    if (channel.state() != secure::Channel::State::open)
      return std::unexpected(fmt::format("{} closed the connection without a reply", peer_));
    const auto buffer = channel.receive_buffer();
    const auto got = receive_plainly(reinterpret_cast<char*>(buffer.data()), buffer.size());
    if (!got) return got;
    channel.received(*got);
  }
}

// At least one byte.
std::expected<std::size_t, std::string> ClientConnection::receive_plainly(char* to, std::size_t size) {
  for (;;) {
    const ssize_t n = ::recv(fd_, to, size, 0);
    if (n > 0) {
      return static_cast<std::size_t>(n);
    } else if (n == 0) {
      return std::unexpected(
          fmt::format("{} closed the connection without a reply (is that the client port of a sheep?)", peer_));
    } else if (errno == EAGAIN) {
      if (auto ready = wait_for(POLLIN); !ready) return std::unexpected(ready.error());
    } else if (errno != EINTR) {
      return std::unexpected(fmt::format("receiving from {}: {}", peer_, std::strerror(errno)));
    }
  }
}

std::expected<client::ResponseResult, CallFailure> ClientConnection::call(const client::SdRequest& request,
                                                                          std::string_view data) {
  const bool tagged = tagged_ && has_envelope(request);
  if (!tagged && !has_positional_form(request))
    return std::unexpected(CallFailure{peer_ + " runs a release that does not support this request; upgrade it",
                                       client::SdError::no_support});
  const auto body = exchange(client::encode_request({client::own_version, 0, ++last_id_, tagged}, request, data));
  if (!body) return std::unexpected(CallFailure{body.error(), std::nullopt});
  auto response = client::decode_response(*body);
  if (!response || response->id != last_id_)
    return std::unexpected(CallFailure{
        peer_ + " does not speak the Sheepdog protocol (is another program listening there?)", std::nullopt});
  const auto* failure = std::get_if<client::Failure>(&response->result);
  // An older node calls the envelope unsupported, or denies it to a key that is not an admin's. It has run nothing.
  if (failure && tagged && !response->tagged && (secured_ || failure->error == client::SdError::no_support)) {
    tagged_ = false;
    return call(request, data);
  }
  if (failure) return std::unexpected(CallFailure{client::printable(failure->message), failure->error});
  if (const auto* error = std::get_if<client::Error>(&response->result))
    return std::unexpected(CallFailure{std::string(to_string(error->error)), error->error});
  return std::move(response->result);
}

std::expected<std::string, std::string> ClientConnection::exchange(std::string_view body) {
  if (body.size() > limits::max_client_frame)
    return std::unexpected(fmt::format("a request of {} bytes is larger than the protocol allows ({})", body.size(),
                                       limits::max_client_frame));
  std::string head;
  BigEndianWriter(head).u32(static_cast<std::uint32_t>(body.size()));
  if (auto sent = send_all(head, !body.empty()); !sent) return std::unexpected(std::move(sent.error()));
  if (auto sent = send_all(body, false); !sent) return std::unexpected(std::move(sent.error()));

  char length_bytes[4];
  if (auto got = receive_all(length_bytes, sizeof length_bytes); !got) return std::unexpected(std::move(got.error()));
  const std::uint32_t length = BigEndianReader(std::string_view(length_bytes, sizeof length_bytes)).u32();
  if (length > limits::max_client_frame)
    return std::unexpected(fmt::format("{} is {}; use the client port, which is 7000 by default", peer_,
                                       service_of(std::string_view(length_bytes, sizeof length_bytes))));
  // Grown as the bytes arrive: a length alone reserves no memory.
  std::string answer;
  while (answer.size() < length) {
    const std::size_t before = answer.size(), step = std::min<std::size_t>(length - before, 1u << 20);
    answer.resize(before + step);
    if (auto got = receive_all(answer.data() + before, step); !got) return std::unexpected(std::move(got.error()));
  }
  return answer;
}

std::expected<std::string, std::string> ClientConnection::exchange_unframed(std::string_view bytes) {
  if (auto sent = send_all(bytes, false); !sent) return std::unexpected(std::move(sent.error()));
  std::string answer;
  char piece[4096];
  while (answer.size() + sizeof piece <= limits::max_client_frame) {
    const auto got = secured_ ? receive_secure(piece, sizeof piece) : receive_plainly(piece, sizeof piece);
    if (!got && answer.empty()) return std::unexpected(got.error());
    if (!got) break;
    answer.append(piece, *got);
  }
  return answer;
}

}  // namespace sd::runtime
