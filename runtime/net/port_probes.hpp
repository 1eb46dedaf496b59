// Connections that show a joining machine that this node reaches it: see client::ConnectBack.
#pragma once

#include <array>
#include <boost/asio.hpp>
#include <optional>

#include "core/base/ids.hpp"

namespace sd::runtime {

class PortProbes {
 public:
  explicit PortProbes(boost::asio::io_context& io) : io_(io) {}

  // Starts to connect, and closes the connection when it is open. A probe in flight may be displaced by later ones.
  void start(const Endpoint& port);

 private:
  boost::asio::io_context& io_;
  std::array<std::optional<boost::asio::generic::stream_protocol::socket>, 128> sockets_;
  std::size_t started_ = 0;
};

}  // namespace sd::runtime
