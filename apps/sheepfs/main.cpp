// sheepfs: shows the disks of a cluster as files. Reads the command line, mounts, and serves until it is unmounted.
#define FUSE_USE_VERSION 312
#include <fmt/format.h>
#include <fuse3/fuse_lowlevel.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "apps/node_client/local_node.hpp"
#include "apps/options/command_line.hpp"
#include "apps/sheepfs/filesystem.hpp"
#include "core/base/program_version.hpp"
#include "runtime/client/client_connection.hpp"

namespace {

// All connections of the process take their keys from these.
constexpr const char* key_variable = "SHEEPDOG_CLUSTER_KEY";
constexpr const char* certificates_variable = "SHEEPDOG_TLS_CERTIFICATES";

struct Arguments {
  std::vector<std::string> places;  // [SOURCE] MOUNTPOINT
  std::vector<std::string> nodes, gateways, mount_options;
  std::string pool = "default", cluster_key, certificates;
  std::uint16_t port = 7000;
  bool foreground = false, write_back = false;
};

void define(sd::options::CommandLine& app, Arguments& a) {
  app.version(sd::version_line("sheepfs"));
  app.footer(
      "Without an address, sheepfs uses the addresses and the key in /etc/sheepdog/sheep.conf, or else "
      "127.0.0.1.\n"
      "Examples:\n"
      "  sheepfs /mnt/sheep                       the cluster of the local node\n"
      "  sheepfs /mnt/sheep -a 10.0.0.1 -a 10.0.0.2\n"
      "  cp --sparse=always image.raw /mnt/sheep/vdi/vm1\n"
      "  umount /mnt/sheep\n"
      "In /etc/fstab, give the nodes as the device:\n"
      "  10.0.0.1,10.0.0.2  /mnt/sheep  fuse.sheepfs  allow_other,_netdev  0 0\n"
      "Exit codes: 0 mounted; 1 cluster unreachable or mount failed; 64 usage error.\n");
  app.option("PLACES", a.places, "[NODE,NODE...] MOUNTPOINT; fstab passes the nodes first").required().count(1, 2);
  app.option("-a,--address", a.nodes, "Node to contact, HOST or HOST:PORT; repeat it for failover");
  app.option("-p,--port", a.port, "Client port, for addresses without one").show_default().range(1, 65535);
  app.option("--nbd", a.gateways,
             "NBD server for VDI data, HOST[:PORT] or a socket path; repeatable (default: port 10809 of each node)");
  app.option("--cluster-key", a.cluster_key, "Cluster key file, for authentication; needs a socket for --nbd")
      .value_name("FILE");
  app.option("--tls-certificates", a.certificates, "Directory with a client certificate, likewise").value_name("DIR");
  app.option("--pool", a.pool, "Pool for new files, and whose space `df` shows").show_default();
  app.option("-o", a.mount_options,
             "Mount options, as in fstab: ro, allow_other, nbd=HOST:PORT, pool=POOL, cluster_key=FILE, write_back")
      .split_at(',');
  app.flag("-f,--foreground", a.foreground, "Stay in the foreground");
  app.flag("--write-back", a.write_back,
           "Cache writes in the kernel: faster, but a crash loses writes since the last fsync, and other machines see "
           "them late");
}

int fail(const std::string& text, int code = 1) {
  fmt::print(stderr, "sheepfs: {}\n", text);
  return code;
}

bool is_reachable(const sd::runtime::Gateway& gateway) {
  constexpr int timeout_ms = 2000;
  if (!gateway.socket.empty()) return ::access(gateway.socket.c_str(), W_OK) == 0;
  return sd::runtime::accepts_connections(gateway.address, timeout_ms);
}

bool is_source(const std::string& text) { return !text.empty() && text != "none" && text != "sheepfs"; }

}  // namespace

int main(int argc, char** argv) {
  sd::options::CommandLine app("sheepfs: mounts the VDIs and status reports of a Sheepdog cluster as files", "sheepfs");
  Arguments a;
  define(app, a);
  if (const auto code = app.parse(argc, argv)) return *code;
  if (a.places.size() == 2 && is_source(a.places.front())) {
    std::string rest = a.places.front();
    for (std::size_t end = 0; end != std::string::npos; rest.erase(0, end + 1)) {
      end = rest.find(',');
      a.nodes.push_back(rest.substr(0, end));
      if (end == std::string::npos) break;
    }
  }
  // fstab has no other place for these.
  std::erase_if(a.mount_options, [&a](const std::string& option) {
    if (option.starts_with("nbd="))
      a.gateways.push_back(option.substr(4));
    else if (option.starts_with("pool="))
      a.pool = option.substr(5);
    else if (option.starts_with("cluster_key="))
      a.cluster_key = option.substr(option.find('=') + 1);
    else if (option == "write_back")
      a.write_back = true;
    else
      return false;
    return true;
  });
  if (!a.cluster_key.empty()) ::setenv(key_variable, std::filesystem::absolute(a.cluster_key).c_str(), 1);
  if (!a.certificates.empty()) ::setenv(certificates_variable, std::filesystem::absolute(a.certificates).c_str(), 1);
  std::string origin;
  if (a.nodes.empty()) {
    const auto local = sd::node_client::find_local_node(app.given("--port") ? std::optional(a.port) : std::nullopt);
    a.nodes = local.hosts;
    a.port = local.port;
    // With keys, sheepfs can use NBD only on a socket.
    if (a.gateways.empty() && !local.cluster_key.empty() && ::access(local.nbd_socket.c_str(), W_OK) == 0)
      a.gateways.push_back(local.nbd_socket);
    if (a.gateways.empty())
      for (const std::string& host : local.nbd_hosts)
        a.gateways.push_back(sd::node_client::host_port_text(host, local.nbd_port));
    if (!std::getenv(certificates_variable) && ::access(local.cluster_key.c_str(), R_OK) == 0)
      ::setenv(key_variable, local.cluster_key.c_str(), 0);
    origin = "\n(" + local.origin + ")";
  }

  sd::sheepfs::FilesystemOptions options;
  options.pool = a.pool;
  options.write_back = a.write_back;
  for (const std::string& text : a.nodes) {
    const auto node = sd::runtime::split_address(text, a.port);
    if (!node) return fail(node.error(), 64);
    options.nodes.push_back(*node);
    if (a.gateways.empty()) {
      const auto gateway = sd::runtime::resolve_address({node->host, sd::runtime::default_nbd_port});
      if (!gateway) return fail(gateway.error());
      options.gateways.push_back({.address = *gateway, .socket = {}});
    }
  }
  for (const std::string& text : a.gateways) {
    auto gateway = sd::runtime::parse_gateway(text);
    if (!gateway) return fail(gateway.error(), 64);
    options.gateways.push_back(std::move(*gateway));
  }
  sd::sheepfs::Cluster cluster(options.nodes);
  if (const auto nodes = cluster.nodes(); !nodes) return fail(cluster.problem() + origin);
  if (a.pool != "default" && !cluster.pool(a.pool)) return fail(cluster.problem());
  if (std::ranges::none_of(options.gateways, is_reachable))
    fmt::print(stderr,
               "sheepfs: warning: no NBD server at {}, so reads and writes of VDIs will wait and fail; start "
               "sheep with --nbd, or name a server with --nbd\n",
               to_string(options.gateways.front()));

  std::vector<std::string> arguments = {"sheepfs", "-o", "fsname=sheepfs,subtype=sheepfs"};
  for (const std::string& option : a.mount_options) {
    // What mount says of every file system, and libfuse does not know.
    if (option == "_netdev" || option == "defaults" || option.starts_with("x-")) continue;
    arguments.insert(arguments.end(), {"-o", option});
  }
  sd::sheepfs::Filesystem filesystem(std::move(options));
  const std::string& mountpoint = a.places.back();
  fuse_session* session = filesystem.make_session(arguments);
  if (!session) return fail("invalid mount options", 64);
  if (fuse_session_mount(session, mountpoint.c_str()) != 0) {
    fuse_session_destroy(session);
    return fail(fmt::format("cannot mount at {}", mountpoint));
  }
  if (fuse_daemonize(a.foreground) == 0) filesystem.run(session);
  fuse_session_unmount(session);
  fuse_session_destroy(session);
  return 0;
}
