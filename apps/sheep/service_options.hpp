// The options of the services that a node offers to clients: NBD, the S3 gateway, NFS and metrics.
#pragma once
#include <sys/types.h>

#include <cstdint>
#include <expected>
#include <string>

#include "apps/options/command_line.hpp"

namespace sd::daemon {

// An empty `*_bind` stands for the node's --bind-addr.
struct ServiceOptions {
  bool nbd = false, nfs = false;
  std::string nbd_bind, http_bind, nfs_bind, metrics_bind = "127.0.0.1";
  std::uint16_t nbd_port = 10809, nfs_port = 2049, nfs_mount_port = 2050;
  std::uint16_t http_port = 0, metrics_port = 0;  // 0: off
  std::string nbd_tls, nbd_socket, nbd_socket_mode, nbd_socket_group;
  std::string vhost_socket_dir, vhost_socket_group;
  std::uint32_t nbd_timeout_s = 0, vhost_timeout_s = 0;
  std::string http_domain, http_log, http_tls, http_certificate, http_key;
  bool http_anonymous = false;
  std::uint32_t http_lifecycle_day_s = 86400;
  std::string remote_keys = "/etc/sheepdog/remote";
};

// Where the node itself listens.
struct NodePorts {
  std::string bind;
  std::uint16_t port = 0;
  bool has_peers = true;  // they connect to port + 1
};

void define(options::CommandLine& app, ServiceOptions& services);
// Throws options::Misuse for options that do not go together, and for two listeners on one address and port.
void check(const options::CommandLine& app, const ServiceOptions& services, const NodePorts& node);

// The permission bits of the NBD socket. Only for options that were parsed without an error.
mode_t nbd_socket_mode(const ServiceOptions& services);
// The group `name`, given by name or number, if this process may hand a file to it. The error is a message for the
// user.
std::expected<gid_t, std::string> socket_group(const char* option, const std::string& name);

}  // namespace sd::daemon
