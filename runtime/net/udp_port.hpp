// Datagrams through the kernel. Packets to one node leave many at a time, and arrive so, where the system can do that
// (UDP_SEGMENT, UDP_GRO).
#pragma once
#include <expected>
#include <memory>

#include "runtime/net/packet_port.hpp"

namespace sd::runtime {

// The error is a sentence for the user.
std::expected<std::shared_ptr<PacketPort>, std::string> open_udp_port(const Endpoint& at);

}  // namespace sd::runtime
