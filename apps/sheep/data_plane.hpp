// The options of the data plane: how this node and others tell each other about objects, if not over TCP.
#pragma once
#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "apps/options/command_line.hpp"
#include "runtime/node/loop.hpp"

namespace sd::daemon {

struct DataPlane {
  std::string carrier = "tcp";
  std::uint16_t port = 0;  // 0: two above the client port
  bool dpdk = false;
  std::string dpdk_address, eal_args, poll_idle = "sleep";
  std::uint16_t dpdk_port = 7100, dpdk_queues = 1, dpdk_mtu = 1500;
  std::vector<std::uint16_t> dpdk_devices;
  std::vector<std::string> dpdk_neighbours;
};

void define(options::CommandLine& app, DataPlane& plane);
// Throws a options::Misuse about options that do not go together.
void check(const options::CommandLine& app, const DataPlane& plane);
// Opens the port, if there is to be one; `only_check`: opens nothing. The error is a sentence for the user.
std::expected<void, std::string> add_data_plane(const DataPlane& plane, bool only_check, runtime::LoopOptions& options);

}  // namespace sd::daemon
