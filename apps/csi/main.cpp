// sheepdog-csi: the CSI driver for Kubernetes. See docs/kubernetes.md and docs/design/csi.md.
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>

#include "apps/csi/services.hpp"
#include "apps/options/command_line.hpp"
#include "core/base/program_version.hpp"

namespace sd::csi {

namespace {

// Every call may be interrupted at any point, so there is no orderly shutdown.
void serve(const ClusterAccess& cluster, const std::string& socket, bool controller, const std::string& node_name) {
  ::umask(022);
  std::signal(SIGPIPE, SIG_IGN);
  // The mapper's children then share OpenSSL's tables.
  if (!cluster.keys.empty())
    if (const auto keys = secure::Keys::load(cluster.keys); !keys) log_line(keys.error());
  static std::optional<NodePlugin> node;
  if (!node_name.empty()) node.emplace(cluster, node_name);
  for (const int signal : {SIGTERM, SIGINT}) std::signal(signal, [](int) { ::_exit(0); });  // process 1 needs a handler
  start_server(socket, methods_of(controller ? &cluster : nullptr, node ? &*node : nullptr));
  log_line(version_line("sheepdog-csi") + " listens on " + socket);
  while (!node) ::pause();
  node->maintain();
  throw std::runtime_error("the process that maps devices was killed");
}

int run(int argc, char** argv) {
  constexpr std::uint16_t default_port = 7000;
  constexpr std::string_view scheme = "unix://";
  static ClusterAccess cluster;
  const char* from_environment = std::getenv("CSI_ENDPOINT");
  std::string endpoint = from_environment ? from_environment : "", node_name;
  std::vector<std::string> addresses;
  std::uint32_t timeout_s = 20;
  bool controller = false;

  options::CommandLine app("sheepdog-csi: provides VDIs to Kubernetes as volumes", "sheepdog-csi");
  app.version(version_line("sheepdog-csi"));
  app.option("--endpoint", endpoint, "Socket to serve on, as unix:///PATH (default: $CSI_ENDPOINT)");
  app.option("-a,--address", addresses, "Nodes of the cluster, HOST or HOST:PORT, separated by commas")
      .required()
      .split_at(',');
  app.flag("--controller", controller, "Create, attach and snapshot volumes");
  app.option("--node-name", node_name, "Mount volumes on this host, whose unique name this is; needs root");
  app.option("--cluster-key", cluster.keys.cluster_key, "File with the cluster key or an admin's key");
  app.option("--tls-certificates", cluster.keys.certificates, "Directory with an admin's certificate");
  app.option("--timeout", timeout_s, "Seconds to wait for the cluster or a device").range(1, 3600).show_default();
  if (const auto code = app.parse(argc, argv)) return *code;

  if (endpoint.starts_with(scheme)) endpoint.erase(0, scheme.size());
  if (!endpoint.starts_with('/')) throw options::Misuse("--endpoint", "give a socket, such as unix:///csi/csi.sock");
  if (!controller && node_name.empty()) throw options::Misuse("give --controller, --node-name, or both");
  for (const std::string& text : addresses) {
    const auto address = runtime::split_address(text, default_port);
    if (!address) throw options::Misuse("--address", address.error());
    cluster.nodes.push_back(*address);
  }
  if (cluster.nodes.empty()) throw options::Misuse("--address", "name at least one node");
  cluster.timeout_s = static_cast<int>(timeout_s);
  serve(cluster, endpoint, controller, node_name);
  return 0;
}

}  // namespace

}  // namespace sd::csi

int main(int argc, char** argv) try { return sd::csi::run(argc, argv); } catch (const std::exception& error) {
  std::fprintf(stderr, "sheepdog-csi: %s\n", error.what());
  ::_exit(dynamic_cast<const sd::options::Misuse*>(&error) ? sd::options::exit_usage : 1);  // calls may be in flight
}
