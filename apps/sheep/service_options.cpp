#include "apps/sheep/service_options.hpp"

#include <fmt/format.h>
#include <grp.h>
#include <unistd.h>

#include <charconv>
#include <limits>
#include <optional>
#include <string_view>
#include <vector>

#include "apps/sheep/listen_address.hpp"
#include "runtime/net/address.hpp"

namespace sd::daemon {

namespace {

std::optional<unsigned> parse_unsigned(std::string_view text, int base, unsigned largest) {
  unsigned value = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), value, base);
  if (error != std::errc() || end != text.end() || value > largest) return std::nullopt;
  return value;
}

std::optional<mode_t> parse_mode(std::string_view text) {
  if (text.starts_with("0o")) text.remove_prefix(2);  // as TOML writes it
  return parse_unsigned(text, 8, 0777);
}

void define_bind(options::CommandLine& app, const std::string& prefix, std::string& value, const char* service) {
  app.option(prefix + "-bind", value, fmt::format("Address to listen on for {} (default: --bind-addr)", service))
      .value_name("ADDR")
      .may_be_empty(options::Empty::nowhere)
      .check([prefix](const std::string& text) {
        const auto address = runtime::split_address(text, 0);
        if (!address) return address.error();
        return address->port == 0 ? "" : fmt::format("'{}' includes a port; set the port with {}-port", text, prefix);
      });
}

void define_nbd(options::CommandLine& app, ServiceOptions& s) {
  using options::Empty;
  app.flag("--nbd", s.nbd, "Serve VDIs over NBD on a TCP port");
  define_bind(app, "--nbd", s.nbd_bind, "NBD");
  app.option("--nbd-port", s.nbd_port, "Port for NBD").show_default().range(1, 65535);
  app.option("--nbd-tls", s.nbd_tls,
             "TLS for NBD clients (default: off without keys, allow with --allow-plain, otherwise require)")
      .one_of({"require", "allow", "off"})
      .may_be_empty(Empty::nowhere);
  app.option("--nbd-timeout", s.nbd_timeout_s,
             "Fail an NBD request that cannot be served for this many seconds; 0: wait indefinitely")
      .show_default()
      .range(0, 86400)
      .unit(options::Unit::seconds);
  app.option("--nbd-socket", s.nbd_socket, "Serve NBD on this Unix socket").may_be_empty(Empty::anywhere);
  app.option("--nbd-socket-group", s.nbd_socket_group,
             "Group of the NBD socket, by name or number; the user that runs sheep must be a member")
      .value_name("GROUP");
  app.option("--nbd-socket-mode", s.nbd_socket_mode,
             "Octal mode of the NBD socket; write permission gives access to every VDI (default: 0600, or 0660 with "
             "--nbd-socket-group)")
      .check([](const std::string& mode) {
        return parse_mode(mode) ? std::string() : mode + " is not a valid mode; use an octal number such as 0660";
      });
}

void define_http(options::CommandLine& app, ServiceOptions& s) {
  using options::Empty;
  app.option("--http-port", s.http_port, "Port of the S3 gateway, which also serves Swift; 0: off")
      .show_default()
      .range(0, 65535);
  define_bind(app, "--http", s.http_bind, "S3 and Swift");
  app.option("--http-domain", s.http_domain, "Domain for virtual-hosted S3 requests to BUCKET.DOMAIN")
      .may_be_empty(Empty::anywhere);
  app.option("--http-log", s.http_log, "Access log file of the S3 gateway").may_be_empty(Empty::anywhere);
  app.option("--http-tls", s.http_tls,
             "TLS for S3 and Swift clients (default: require with keys or --http-cert, otherwise off)")
      .one_of({"require", "allow", "off"})
      .may_be_empty(Empty::nowhere);
  app.option("--http-cert", s.http_certificate,
             "PEM certificate chain of the S3 gateway (default: the one in --tls-certificates)")
      .value_name("FILE")
      .may_be_empty(Empty::nowhere);
  app.option("--http-key", s.http_key, "PEM private key for --http-cert")
      .value_name("FILE")
      .may_be_empty(Empty::nowhere);
  app.flag("--http-anonymous", s.http_anonymous,
           "Let unsigned S3 requests create and use buckets of their own; a secure cluster refuses this");
  app.option("--http-lifecycle-day", s.http_lifecycle_day_s,
             "For tests only: seconds that S3 lifecycle rules count as a day; a lower value deletes objects early")
      .show_default()
      .range(1, 86400)
      .unit(options::Unit::seconds);
}

// Without this check, the error from the system would blame another process.
void check_port_conflicts(const ServiceOptions& s, const NodePorts& node) {
  std::vector<std::pair<Endpoint, std::string_view>> taken;
  const auto take = [&](const char* option, std::initializer_list<std::string> hosts, int port, const char* service) {
    for (const std::string& host : hosts) {
      const auto at = listen_address(host.empty() ? node.bind : host, static_cast<std::uint16_t>(port));
      if (!at) continue;  // reported when the node starts
      for (const auto& [other, user] : taken)
        if (user != service && conflict(other, *at))
          throw options::Misuse(
              option, fmt::format("port {} is already used for {}; choose another for {}", port, user, service));
      taken.emplace_back(*at, service);
    }
  };
  take("--port", {node.bind}, node.port, "clients");
  if (node.has_peers) take("--port", {node.bind}, node.port + 1, "nodes");
  if (s.nbd) take("--nbd-port", {s.nbd_bind}, s.nbd_port, "NBD");
  // These two also listen on the node's side: see relay_address.
  if (s.http_port != 0) take("--http-port", {s.http_bind, node.bind}, s.http_port, "HTTP");
  if (s.nfs) take("--nfs-port", {s.nfs_bind, node.bind}, s.nfs_port, "NFS");
  if (s.nfs) take("--nfs-mount-port", {s.nfs_bind}, s.nfs_mount_port, "MOUNT");
  if (s.metrics_port != 0) take("--metrics-port", {s.metrics_bind}, s.metrics_port, "metrics");
}

}  // namespace

void define(options::CommandLine& app, ServiceOptions& s) {
  define_nbd(app, s);
  app.option("--vhost-socket-dir", s.vhost_socket_dir,
             "Directory for the sockets of `dog vdi attach` (default: vhost in the data directory)")
      .may_be_empty(options::Empty::anywhere);
  app.option("--vhost-socket-group", s.vhost_socket_group,
             "Group that may use those sockets, by name or number; the user that runs sheep must be a member")
      .may_be_empty(options::Empty::anywhere);
  app.option("--vhost-timeout", s.vhost_timeout_s,
             "Fail a vhost-user request that cannot be served for this many seconds; 0: wait indefinitely")
      .show_default()
      .range(0, 86400)
      .unit(options::Unit::seconds);
  define_http(app, s);
  app.flag("--nfs", s.nfs, "Serve file systems (`dog fs`) over NFSv3");
  define_bind(app, "--nfs", s.nfs_bind, "NFS and MOUNT");
  app.option("--nfs-port", s.nfs_port, "Port for NFS").show_default().range(1, 65535);
  app.option("--nfs-mount-port", s.nfs_mount_port, "Port for the MOUNT protocol").show_default().range(1, 65535);
  app.option("--metrics-port", s.metrics_port, "HTTP port for /metrics (Prometheus) and /healthz; 0: off")
      .show_default()
      .range(0, 65535);
  app.option("--metrics-bind", s.metrics_bind, "Address to listen on for metrics, which need no authentication")
      .show_default();
  app.option("--remote-keys", s.remote_keys, "Directory with the keys for mirrors and for scheduled backups to S3")
      .value_name("DIR")
      .show_default()
      .may_be_empty(options::Empty::nowhere);
}

void check(const options::CommandLine& app, const ServiceOptions& s, const NodePorts& node) {
  const auto need = [&app](std::initializer_list<const char*> names, const char* other, bool given) {
    for (const char* name : names)
      if (app.given(name) && !given) throw options::Misuse(name, std::string("cannot be used without ") + other);
  };
  need({"--nbd-port", "--nbd-bind"}, "--nbd", s.nbd);
  need({"--nbd-socket-mode", "--nbd-socket-group"}, "--nbd-socket", !s.nbd_socket.empty());
  need({"--http-bind", "--http-domain", "--http-log", "--http-tls", "--http-cert", "--http-lifecycle-day"},
       "--http-port", s.http_port != 0);
  if (s.http_anonymous) need({"--http-anonymous"}, "--http-port", s.http_port != 0);
  need({"--http-cert"}, "--http-key", !s.http_key.empty());
  need({"--http-key"}, "--http-cert", !s.http_certificate.empty());
  need({"--nfs-bind", "--nfs-port", "--nfs-mount-port"}, "--nfs", s.nfs);
  need({"--metrics-bind"}, "--metrics-port", s.metrics_port != 0);
  check_port_conflicts(s, node);
}

mode_t nbd_socket_mode(const ServiceOptions& s) {
  return parse_mode(s.nbd_socket_mode).value_or(s.nbd_socket_group.empty() ? 0600 : 0660);
}

std::expected<gid_t, std::string> socket_group(const char* option, const std::string& name) {
  const group* entry = ::getgrnam(name.c_str());
  // To chown(2), the largest value means "no change".
  const auto id = entry ? entry->gr_gid : parse_unsigned(name, 10, std::numeric_limits<gid_t>::max() - 1);
  if (!id) return std::unexpected(fmt::format("{}: the group '{}' does not exist", option, name));
  if (::geteuid() != 0 && ::getegid() != *id && ::group_member(*id) == 0)
    return std::unexpected(
        fmt::format("{}: this process (user {}) is not in the group '{}'; add the user with `adduser "
                    "USER GROUP`, then restart the service or log in again",
                    option, ::geteuid(), name));
  return *id;
}

}  // namespace sd::daemon
