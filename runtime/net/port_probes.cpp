#include "runtime/net/port_probes.hpp"

#include "runtime/net/address.hpp"

namespace sd::runtime {

void PortProbes::start(const Endpoint& port) {
  sockaddr_storage address{};
  const socklen_t size = to_socket_address(port, address);
  auto& slot = sockets_.at(started_++ % sockets_.size());
  slot.emplace(io_).async_connect({&address, size, IPPROTO_TCP}, [&slot](const boost::system::error_code& error) {
    if (error != boost::asio::error::operation_aborted) slot.reset();
  });
}

}  // namespace sd::runtime
