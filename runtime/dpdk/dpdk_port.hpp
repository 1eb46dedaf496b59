// Datagrams past the kernel: DPDK's devices, polled by threads of their own. They speak as much of IPv4 as it takes:
// ARP, and UDP to nodes on the same network (there is no routing).
#pragma once
#include <cstdint>
#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "runtime/net/packet_port.hpp"

namespace sd::runtime {

struct DpdkOptions {
  Endpoint address;                    // IPv4; the kernel must not have it
  std::string eal_args;                // of DPDK's environment, such as "-l 2 -a 0000:03:00.0"
  std::vector<std::uint16_t> devices;  // by DPDK's numbers; empty: all that it has
  std::uint16_t queues = 1;            // of each device; each takes a core of its own
  std::uint16_t mtu = 1500;            // of the network
  bool spin = false;                   // poll without a pause; otherwise an idle thread sleeps some microseconds
  // ADDRESS=MAC of nodes that are not asked for by ARP; they are behind the first device
  std::vector<std::string> neighbours = {};
};

// Once in a process. The error is a sentence for the user.
std::expected<std::shared_ptr<PacketPort>, std::string> open_dpdk_port(const DpdkOptions& options);

}  // namespace sd::runtime
