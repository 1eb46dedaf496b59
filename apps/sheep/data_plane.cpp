#include "apps/sheep/data_plane.hpp"

#include "runtime/net/address.hpp"
#include "runtime/net/udp_port.hpp"
#ifdef SD_HAS_DPDK
#include "runtime/dpdk/dpdk_port.hpp"
#endif

namespace sd::daemon {

void define(options::CommandLine& app, DataPlane& p) {
  app.option("--data-plane", p.carrier,
             "Transport for data between nodes; udp is used only with nodes that also enable it")
      .show_default()
      .one_of({"tcp", "udp"});
  app.option("--data-port", p.port, "Port of the UDP transport; 0: the client port + 2").show_default().range(0, 65535);
  app.flag("--dpdk", p.dpdk, "Run the UDP transport over DPDK, bypassing the kernel");
  app.option("--dpdk-addr", p.dpdk_address,
             "This node's IPv4 address on the DPDK network; it must not be assigned to a kernel interface");
  app.option("--dpdk-port", p.dpdk_port, "UDP port on the DPDK network").show_default().range(1, 65535);
  app.option("--dpdk-eal-args", p.eal_args, "Arguments for DPDK's EAL, such as \"-l 2 -a 0000:03:00.0\"")
      .may_be_empty(options::Empty::anywhere);
  app.option("--dpdk-ports", p.dpdk_devices, "Numbers of the DPDK devices to use (default: all)").split_at(',');
  app.option("--dpdk-queues", p.dpdk_queues, "Queues per DPDK device; each needs its own CPU core")
      .show_default()
      .range(1, 64);
  app.option("--dpdk-mtu", p.dpdk_mtu, "MTU of the DPDK network").show_default().range(1280, 9000);
  app.option("--dpdk-neighbour", p.dpdk_neighbours,
             "Static ARP entry for another node, as ADDRESS=MAC; may be repeated");
  app.option("--dpdk-poll-idle", p.poll_idle, "What an idle DPDK polling thread does")
      .show_default()
      .one_of({"spin", "sleep"});
}

void check(const options::CommandLine& app, const DataPlane& p) {
  if (p.dpdk && p.carrier == "udp")
    throw options::Misuse("--dpdk", "cannot be used with --data-plane udp; remove one of the two");
  if (p.dpdk && p.dpdk_address.empty())
    throw options::Misuse("--dpdk", "needs --dpdk-addr, an IPv4 address that is not in use");
  if (p.dpdk) return;
  for (const char* option : {"--dpdk-addr", "--dpdk-port", "--dpdk-eal-args", "--dpdk-ports", "--dpdk-queues",
                             "--dpdk-mtu", "--dpdk-neighbour", "--dpdk-poll-idle"})
    if (app.given(option)) throw options::Misuse(option, "cannot be used without --dpdk");
}

namespace {

std::expected<void, std::string> add_dpdk(const DataPlane& p, bool only_check, runtime::LoopOptions& o) {
#ifdef SD_HAS_DPDK
  auto address = runtime::parse_address(p.dpdk_address, p.dpdk_port);
  if (!address) return std::unexpected(address.error());
  if (!address->is_v4() || runtime::is_unspecified(*address) || runtime::is_loopback(*address))
    return std::unexpected(p.dpdk_address + " is not valid for --dpdk-addr: give an IPv4 address on the DPDK network");
  o.node.data_address = *address;
  if (only_check) return {};
  auto port = runtime::open_dpdk_port(
      {*address, p.eal_args, p.dpdk_devices, p.dpdk_queues, p.dpdk_mtu, p.poll_idle == "spin", p.dpdk_neighbours});
  if (!port) return std::unexpected(port.error());
  o.data_port = std::move(*port);
  return {};
#else
  (void)p, (void)only_check, (void)o;
  return std::unexpected(
      "this program was built without DPDK: install libdpdk-dev and rebuild it, or use --data-plane udp");
#endif
}

}  // namespace

std::expected<void, std::string> add_data_plane(const DataPlane& p, bool only_check, runtime::LoopOptions& o) {
  if (!p.dpdk && p.carrier != "udp") return {};
  if (p.dpdk) return add_dpdk(p, only_check, o);
  Endpoint at = o.client;
  at.port = p.port != 0 ? p.port : static_cast<std::uint16_t>(o.client.port + 2);
  if (only_check) return {};
  auto port = runtime::open_udp_port(at);
  if (!port) return std::unexpected(port.error());
  o.data_port = std::move(*port);
  o.node.data_address = {o.node.address.address, at.port};
  return {};
}

}  // namespace sd::daemon
