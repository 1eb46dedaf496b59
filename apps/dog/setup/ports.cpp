#include "apps/dog/setup/ports.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <vector>

#include "apps/dog/commands.hpp"
#include "runtime/node/file_cache.hpp"

namespace sd::dog {

namespace port_checks {

constexpr int timeout_ms = 4000;  // enough for two retransmissions of a SYN

std::array<Endpoint, 2> ports_of(const Endpoint& client) {
  return {client, {client.address, static_cast<std::uint16_t>(client.port + 1)}};
}

// Opens the socket, and calls bind or connect on it. The error is in errno.
bool open_socket(runtime::OpenFile& socket, int type, const Endpoint& endpoint,
                 int (*call)(int, const sockaddr*, socklen_t)) {
  sockaddr_storage address{};
  const socklen_t size = runtime::to_socket_address(endpoint, address);
  const int yes = 1;
  socket.fd = ::socket(address.ss_family, type | SOCK_CLOEXEC, 0);
  return socket.fd >= 0 && ::setsockopt(socket.fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
         call(socket.fd, reinterpret_cast<sockaddr*>(&address), size) == 0;
}

}  // namespace port_checks

std::optional<Endpoint> own_address_towards(const Endpoint& other) {
  runtime::OpenFile socket;
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  if (!port_checks::open_socket(socket, SOCK_DGRAM, other, ::connect) || ::getsockname(socket.fd, address, &size) != 0)
    return std::nullopt;
  return runtime::from_socket_address(*address);
}

void expect_node_ports_open(const Endpoint& node) {
  for (const Endpoint& port : port_checks::ports_of(node))
    if (!runtime::accepts_connections(port, port_checks::timeout_ms))
      throw CommandError(
          exit_code::failed,
          fmt::format(
              "cannot connect to {}; if that node runs, open that port in the firewall. If it has just failed, try "
              "again when `dog node list` shows it as down. Nothing was changed",
              to_string(port)));
}

void expect_own_ports_open(const Endpoint& own, const std::function<void()>& ask_to_connect) {
  using namespace port_checks;
  const auto ports = ports_of(own);
  std::array<runtime::OpenFile, 2> listeners;
  for (std::size_t i = 0; i < ports.size(); ++i)
    if (!open_socket(listeners[i], SOCK_STREAM, ports[i], ::bind) || ::listen(listeners[i].fd, 1) != 0)
      throw CommandError(exit_code::failed, fmt::format("cannot listen on {}: {}; nothing was changed",
                                                        to_string(ports[i]), std::strerror(errno)));
  if (!ask_to_connect) return;
  ask_to_connect();
  std::vector<std::string> closed;
  for (std::size_t i = 0; i < ports.size(); ++i) {
    pollfd listener{listeners[i].fd, POLLIN, 0};
    if (::poll(&listener, 1, closed.empty() ? timeout_ms : 0) != 1) closed.push_back(to_string(ports[i]));
  }
  if (!closed.empty())
    throw CommandError(exit_code::failed,
                       fmt::format("the cluster cannot connect to this machine at {}; open {} in the firewall, and "
                                   "check --bind-addr and the setting 'advertise'. Nothing was changed",
                                   fmt::join(closed, " and "), closed.size() > 1 ? "these ports" : "that port"));
}

}  // namespace sd::dog
