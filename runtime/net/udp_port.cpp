#include "runtime/net/udp_port.hpp"

#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <vector>

#include "core/datagram/packet.hpp"
#include "runtime/net/address.hpp"

#ifndef UDP_SEGMENT
#define UDP_SEGMENT 103
#endif
#ifndef UDP_GRO
#define UDP_GRO 104
#endif

namespace sd::runtime {

namespace {

constexpr std::size_t udp_batch = 256;                            // packets that wait to be sent
constexpr std::size_t heads_size = 64u << 10;                     // of their heads
constexpr std::size_t udp_segments = 60, segments_size = 60'000;  // what the kernel takes as one
constexpr std::size_t arrivals = 8, arrival_size = 64u << 10;
constexpr int udp_buffer = 8 << 20;
constexpr std::size_t headers = 48;  // IPv6 and UDP

// The largest of the interfaces that have this address (all, if it is none in particular); 1500 if none has.
std::size_t mtu_at(const Endpoint& at, int fd) {
  std::size_t mtu = 0;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return 1500;
  for (const ifaddrs* i = all; i; i = i->ifa_next) {
    const auto own = i->ifa_addr ? from_socket_address(*i->ifa_addr) : std::nullopt;
    if (!own || (is_unspecified(at) ? is_loopback(*own) : own->address != at.address)) continue;
    ifreq request{};
    std::strncpy(request.ifr_name, i->ifa_name, sizeof request.ifr_name - 1);
    if (::ioctl(fd, SIOCGIFMTU, &request) == 0) mtu = std::max(mtu, static_cast<std::size_t>(request.ifr_mtu));
  }
  ::freeifaddrs(all);
  return mtu == 0 ? 1500 : mtu;
}

class UdpPort final : public PacketPort {
 public:
  UdpPort(int fd, const Endpoint& at, std::size_t mtu)
      : fd_(fd), at_(at), mtu_(mtu), heads_(heads_size), arrived_(arrivals * arrival_size) {
    int on = 1;
    ::setsockopt(fd, IPPROTO_UDP, UDP_GRO, &on, sizeof on);
    for (const int direction : {SO_RCVBUF, SO_SNDBUF}) {
      const int forced = direction == SO_RCVBUF ? SO_RCVBUFFORCE : SO_SNDBUFFORCE;
      if (::setsockopt(fd, SOL_SOCKET, forced, &udp_buffer, sizeof udp_buffer) != 0)
        ::setsockopt(fd, SOL_SOCKET, direction, &udp_buffer, sizeof udp_buffer);
    }
  }
  ~UdpPort() override { ::close(fd_); }

  int wait_fd() const override { return fd_; }
  void receive(const Take& take) override;
  void send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) override;
  void flush() override;
  std::size_t largest() const override { return std::min(mtu_ - headers, datagram::max_size); }
  // The kernel counts a packet as up to twice its bytes, and tells twice of what it was asked for.
  std::size_t window() const override {
    int size = 0;
    socklen_t length = sizeof size;
    ::getsockopt(fd_, SOL_SOCKET, SO_RCVBUF, &size, &length);
    return static_cast<std::size_t>(size) / 4;
  }
  std::string description() const override {
    return fmt::format("UDP at {}, datagrams of up to {} bytes", to_string(at_), largest());
  }

 private:
  struct Packet {
    Endpoint to;
    std::size_t size = 0, first = 0, count = 0;  // of its parts
  };
  struct Address {
    sockaddr_storage bytes;
    socklen_t size = 0;
  };
  // How many packets from there on may leave as one message.
  std::size_t run_at(std::size_t first) const;

  const int fd_;
  const Endpoint at_;
  const std::size_t mtu_;
  bool groups_ = true;  // several packets leave as one message
  std::vector<std::byte> heads_;
  std::size_t heads_used_ = 0;
  std::vector<Slice> held_;
  std::vector<iovec> parts_;
  std::vector<Packet> packets_;
  std::vector<std::byte> arrived_;
};

union Control {
  char bytes[CMSG_SPACE(sizeof(int))];
  cmsghdr header;
};

// --- Receiving

void UdpPort::receive(const Take& take) {
  std::array<mmsghdr, arrivals> messages{};
  std::array<iovec, arrivals> parts;
  std::array<sockaddr_storage, arrivals> from;
  std::array<Control, arrivals> controls;
  for (std::size_t i = 0; i < arrivals; ++i) {
    parts[i] = {arrived_.data() + i * arrival_size, arrival_size};
    msghdr& m = messages[i].msg_hdr;
    m.msg_name = &from[i];
    m.msg_namelen = sizeof from[i];
    m.msg_iov = &parts[i];
    m.msg_iovlen = 1;
    m.msg_control = controls[i].bytes;
    m.msg_controllen = sizeof controls[i].bytes;
  }
  const int n = ::recvmmsg(fd_, messages.data(), arrivals, MSG_DONTWAIT, nullptr);
  for (int i = 0; i < n; ++i) {
    const std::size_t at = static_cast<std::size_t>(i), size = messages[at].msg_len;
    const auto sender = from_socket_address(reinterpret_cast<const sockaddr&>(from[at]));
    if (!sender) continue;
    std::size_t each = size;
    msghdr& m = messages[at].msg_hdr;
    for (cmsghdr* c = CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c)) {
      if (c->cmsg_level != IPPROTO_UDP || c->cmsg_type != UDP_GRO) continue;
      int told = 0;
      std::memcpy(&told, CMSG_DATA(c), sizeof told);
      if (told > 0) each = static_cast<std::size_t>(told);
    }
    const std::span<const std::byte> bytes(arrived_.data() + at * arrival_size, size);
    for (std::size_t begin = 0; begin < size; begin += each)
      take(*sender, bytes.subspan(begin, std::min(each, size - begin)));
  }
}

// --- Sending

void UdpPort::send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) {
  if (packets_.size() == udp_batch || heads_used_ + head.size() > heads_.size()) flush();
  std::byte* copy = heads_.data() + heads_used_;
  std::memcpy(copy, head.data(), head.size());
  heads_used_ += head.size();
  Packet packet{to, head.size(), parts_.size(), 1 + slices.size()};
  parts_.push_back({copy, head.size()});
  for (const Slice& slice : slices) {
    parts_.push_back({const_cast<std::byte*>(slice.data()), slice.size()});
    held_.push_back(slice);
    packet.size += slice.size();
  }
  packets_.push_back(packet);
}

// All are of one size, but for the last, which may be smaller.
std::size_t UdpPort::run_at(std::size_t first) const {
  if (!groups_) return 1;
  const Packet& head = packets_[first];
  std::size_t n = 1, size = head.size;
  for (; first + n < packets_.size() && n < udp_segments; ++n) {
    const Packet& next = packets_[first + n];
    if (next.to != head.to || next.size > head.size || packets_[first + n - 1].size < head.size ||
        size + next.size > segments_size)
      break;
    size += next.size;
  }
  return n;
}

void UdpPort::flush() {
  std::array<mmsghdr, 64> messages;
  std::array<Address, 64> addresses;
  std::array<Control, 64> controls;
  std::array<std::size_t, 64> begins;  // the packet that a message begins with
  for (std::size_t at = 0; at < packets_.size();) {
    std::size_t count = 0, next = at;
    for (; next < packets_.size() && count < messages.size(); ++count) {
      const std::size_t run = run_at(next);
      const Packet& head = packets_[next];
      const Packet& last = packets_[next + run - 1];
      begins[count] = next;
      addresses[count].size = to_socket_address(head.to, addresses[count].bytes);
      msghdr& m = messages[count].msg_hdr;
      m = {};
      m.msg_name = &addresses[count].bytes;
      m.msg_namelen = addresses[count].size;
      m.msg_iov = &parts_[head.first];
      m.msg_iovlen = last.first + last.count - head.first;
      if (run > 1) {
        m.msg_control = controls[count].bytes;
        m.msg_controllen = CMSG_SPACE(sizeof(std::uint16_t));
        cmsghdr* c = CMSG_FIRSTHDR(&m);
        c->cmsg_level = IPPROTO_UDP;
        c->cmsg_type = UDP_SEGMENT;
        c->cmsg_len = CMSG_LEN(sizeof(std::uint16_t));
        const auto each = static_cast<std::uint16_t>(head.size);
        std::memcpy(CMSG_DATA(c), &each, sizeof each);
      }
      next += run;
    }
    const int sent = ::sendmmsg(fd_, messages.data(), static_cast<unsigned>(count), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0) {
      at = static_cast<std::size_t>(sent) < count ? begins[static_cast<std::size_t>(sent)] : next;
    } else if (errno == EAGAIN || errno == ENOBUFS) {
      break;  // the rest is lost, as it would be further on
    } else if (errno != EINTR) {
      // A device may not take several as one. What it does not take one by one is too large for the way. Anything else
      // (no way there, a firewall) is true of this message alone.
      const std::size_t run = count > 1 ? begins[1] - at : next - at;
      if (run > 1 && (errno == EIO || errno == EINVAL || errno == EMSGSIZE))
        groups_ = false;
      else
        at += run;
    }
  }
  packets_.clear();
  parts_.clear();
  held_.clear();
  heads_used_ = 0;
}

}  // namespace

std::expected<std::shared_ptr<PacketPort>, std::string> open_udp_port(const Endpoint& at) {
  sockaddr_storage address;
  const socklen_t size = to_socket_address(at, address);
  const int fd = ::socket(address.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return std::unexpected(fmt::format("cannot create a socket: {}", std::strerror(errno)));
  // Nothing is cut into pieces on its way: a piece that is lost would cost all of them.
  const int whole = address.ss_family == AF_INET ? IP_PMTUDISC_PROBE : IPV6_PMTUDISC_PROBE;
  if (address.ss_family == AF_INET)
    ::setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &whole, sizeof whole);
  else
    ::setsockopt(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, &whole, sizeof whole);
  if (::bind(fd, reinterpret_cast<const sockaddr*>(&address), size) != 0) {
    const int error = errno;
    ::close(fd);
    return std::unexpected(fmt::format("cannot listen for UDP on {}: {}{}", to_string(at), std::strerror(error),
                                       error == EADDRINUSE
                                           ? " (another process uses the port: stop it, or choose another --data-port)"
                                       : error == EADDRNOTAVAIL ? " (this machine has no such address)"
                                                                : ""));
  }
  return std::make_shared<UdpPort>(fd, at, mtu_at(at, fd));
}

}  // namespace sd::runtime
