// Finds the node on this machine from its configuration file, for programs that were given no address.
#pragma once
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace sd::node_client {

struct LocalNode {
  // Addresses of this one node, to be tried in order. A wildcard bind address becomes loopback.
  std::vector<std::string> hosts{"127.0.0.1"}, nbd_hosts{"127.0.0.1"};
  std::uint16_t port = 7000, nbd_port = 10809;
  std::string cluster_key = {}, nbd_socket = {};  // paths; empty: none
  std::vector<std::string> seeds = {};            // as HOST:PORT
  // For error messages: where the address came from, and which files were skipped or not chosen.
  std::string origin;
};

std::string host_port_text(const std::string& host, std::uint16_t port);

// PREFIX/etc/sheepdog for a program in PREFIX/bin, then /etc/sheepdog. They need not exist.
std::vector<std::filesystem::path> system_config_directories();

// Reads sheep.conf and the sheep-NAME.conf of sheep@NAME instances in the first directory that has any, and chooses:
//   1. sheep.conf, if it sets an address or port and does not contradict `port`;
//   2. the only instance on `port`, or on 7000 without one;
//   3. without `port` and without a sheep.conf, the only instance;
//   4. 127.0.0.1.
// The result is one node, never a list to fail over along: instances may belong to different clusters.
LocalNode find_local_node(std::optional<std::uint16_t> port);

}  // namespace sd::node_client
