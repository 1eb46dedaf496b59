#include "runtime/map/tls_relay.hpp"

#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <array>

#include "core/base/codec.hpp"
#include "core/nbd/protocol.hpp"
#include "runtime/map/host_process.hpp"
#include "runtime/secure/channel.hpp"

namespace sd::map {

namespace {

using TlsState = secure::Channel::State;

bool send_whole(int fd, const auto& bytes) {
  return ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes);
}
bool receive_whole(int fd, std::span<std::byte> to) {
  return ::recv(fd, to.data(), to.size(), MSG_WAITALL) == std::ssize(to);
}

bool request_tls(int node) {
  std::string request;
  BigEndianWriter out(request);
  out.u32(nbd::handshake_flag::fixed_newstyle);
  out.u64(nbd::option_magic);
  out.u32(std::to_underlying(nbd::Option::starttls));
  out.u32(0);
  std::array<std::byte, 20> reply{};
  if (!send_whole(node, request) || !receive_whole(node, reply)) return false;
  BigEndianReader in(reply);
  return in.u64() == nbd::option_reply_magic && in.u32() == std::to_underlying(nbd::Option::starttls) &&
         in.u32() == std::to_underlying(nbd::OptionReply::ack) && in.u32() == 0;
}

bool complete_handshake(int node, secure::Channel& channel) {
  for (;;) {
    const TlsState state = channel.advance();
    for (auto bytes = channel.output(); !bytes.empty(); bytes = channel.output()) {
      if (!send_whole(node, bytes)) return false;
      channel.sent(bytes.size());
    }
    if (state != TlsState::shaking) return state == TlsState::open;
    const auto buffer = channel.receive_buffer();
    const ssize_t received = ::recv(node, buffer.data(), buffer.size(), 0);
    if (received <= 0) return false;
    channel.received(static_cast<std::size_t>(received));
  }
}

class Relay {
 public:
  Relay(int local, int node, secure::Channel& channel) : local_(local), node_(node), channel_(channel) {}

  void run() {
    for (bool hung_up = false; !ended_;) {
      progressed_ = false;
      pass_requests();
      pass_replies();
      if (progressed_ || ended_) continue;
      if (hung_up) return;
      const auto events = [](bool in, bool out) { return static_cast<short>((in ? POLLIN : 0) | (out ? POLLOUT : 0)); };
      std::array watched{pollfd{local_, events(requests_.empty(), !replies_.empty()), 0},
                         pollfd{node_, events(replies_.empty(), !channel_.output().empty()), 0}};
      ::poll(watched.data(), watched.size(), -1);
      hung_up = ((watched[0].revents | watched[1].revents) & (POLLHUP | POLLERR)) != 0;
    }
  }

 private:
  std::size_t count(ssize_t result) {
    progressed_ = progressed_ || result > 0;
    ended_ = ended_ || result == 0 || (result < 0 && errno != EAGAIN && errno != EINTR);
    return result > 0 ? static_cast<std::size_t>(result) : 0;
  }
  std::size_t receive(int fd, std::span<std::byte> to) { return count(::recv(fd, to.data(), to.size(), MSG_DONTWAIT)); }
  std::size_t send(int fd, std::span<const std::byte> bytes) {
    return count(::send(fd, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL));
  }

  void pass_requests() {
    if (requests_.empty()) requests_ = std::span(request_buffer_).first(receive(local_, request_buffer_));
    for (std::size_t taken = 1; taken > 0 && !requests_.empty();) {
      taken = channel_.write(requests_);
      requests_ = requests_.subspan(taken);
    }
    if (!channel_.output().empty()) channel_.sent(send(node_, channel_.output()));
  }

  void pass_replies() {
    if (replies_.empty()) replies_ = std::span(reply_buffer_).first(channel_.read(reply_buffer_));
    if (!replies_.empty())
      replies_ = replies_.subspan(send(local_, replies_));
    else if (channel_.state() == TlsState::open)
      channel_.received(receive(node_, channel_.receive_buffer()));
    else
      ended_ = true;
  }

  const int local_, node_;
  secure::Channel& channel_;
  std::array<std::byte, 64 << 10> request_buffer_{}, reply_buffer_{};
  std::span<const std::byte> requests_, replies_;  // the parts of those that are not passed on yet
  bool progressed_ = false, ended_ = false;
};

}  // namespace

std::expected<UniqueFd, std::string> start_tls_relay(UniqueFd node, std::shared_ptr<const secure::Keys> keys,
                                                     const Mapping& mapping) {
  std::array<std::byte, nbd::greeting_size> greeting{};
  if (!receive_whole(node.get(), greeting) || !request_tls(node.get())) return std::unexpected("it did not start TLS");
  BufferPool pool;
  secure::Channel channel(std::move(keys), secure::Channel::Side::client, pool);
  if (!complete_handshake(node.get(), channel))
    return std::unexpected("the TLS handshake failed: " + (channel.reason().empty() ? "no reply" : channel.reason()));

  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) throw_errno("cannot create a socket");
  UniqueFd outer(ends[0]), inner(ends[1]);
  const pid_t child = ::fork();
  if (child < 0) throw_errno("cannot start the TLS relay");
  if (child > 0) {
    ::waitpid(child, nullptr, 0);
    return outer;
  }
  if (::fork() != 0) ::_exit(0);  // so that nobody has to wait for it
  std::array kept{inner.get(), node.get()};
  become_host_process("sheepdog-tls", mapping, kept);
  ::mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT);
  std::array<std::byte, 4> client_flags{};  // the node has them already
  if (send_whole(kept[0], greeting) && receive_whole(kept[0], client_flags)) Relay(kept[0], kept[1], channel).run();
  ::_exit(0);
}

}  // namespace sd::map
