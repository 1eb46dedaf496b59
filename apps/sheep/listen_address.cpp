#include "apps/sheep/listen_address.hpp"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "runtime/net/address.hpp"

namespace sd::daemon {

std::expected<Endpoint, std::string> listen_address(const std::string& host, std::uint16_t port) {
  auto address = runtime::parse_address(host, port);
  if (address) address->port = port;
  return address;
}

bool covers(const Endpoint& listener, const Endpoint& address) {
  if (runtime::is_unspecified(listener)) return !listener.is_v4() || address.is_v4();
  return listener.address == address.address;
}

bool conflict(const Endpoint& a, const Endpoint& b) { return a.port == b.port && (covers(a, b) || covers(b, a)); }

std::optional<Endpoint> relay_address(const Endpoint& service, const Endpoint& bound, const Endpoint& advertised) {
  // A wildcard cannot be bound beside the service's own socket, so the node address stands in for it.
  const Endpoint relay{runtime::is_unspecified(bound) ? advertised.address : bound.address, service.port};
  if (service.address == bound.address || covers(service, relay)) return std::nullopt;
  return relay;
}

std::expected<void, std::string> check_bindable(Endpoint address) {
  address.port = 0;
  sockaddr_storage raw{};
  const socklen_t size = runtime::to_socket_address(address, raw);
  const int fd = ::socket(raw.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return std::unexpected(std::strerror(errno));
  const int error = ::bind(fd, reinterpret_cast<const sockaddr*>(&raw), size) == 0 ? 0 : errno;
  ::close(fd);
  if (error != 0) return std::unexpected(std::strerror(error));
  return {};
}

}  // namespace sd::daemon
