#include "runtime/dpdk/prerequisites.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <rte_config.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <map>
#include <string_view>

namespace sd::runtime::dpdk {

namespace {

using Names = std::vector<std::string>;

// The DPDK libraries in the plug-in directory or in this process (EAL's -d loads others), with their ABI versions:
// librte_net_tap.so.23.0 is {"net_tap", "23"}.
std::map<std::string, std::string> available_libraries() {
  std::map<std::string, std::string> libraries;
  const auto add = [&](const std::string& path) {
    constexpr std::string_view prefix = "/librte_", suffix = ".so.";
    const std::size_t begin = path.rfind(prefix), end = path.find(suffix, begin);
    if (end == std::string::npos) return;
    const std::string version = path.substr(end + suffix.size());
    libraries[path.substr(begin + prefix.size(), end - begin - prefix.size())] = version.substr(0, version.find('.'));
  };
  std::error_code error;
  for (std::filesystem::directory_iterator at(RTE_EAL_PMD_PATH, error), end; at != end; at.increment(error))
    add(at->path().string());
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) add(line);
  return libraries;
}

// The drivers that the --vdev arguments name: "--vdev=net_af_packet0,iface=eth0" needs net_af_packet.
Names virtual_drivers(const Names& arguments) {
  constexpr std::string_view joined = "--vdev=";
  Names drivers;
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    const bool separate = arguments[i - 1] == "--vdev";
    if (!separate && !arguments[i].starts_with(joined)) continue;
    std::string name = arguments[i].substr(separate ? 0 : joined.size());
    name.erase(std::min(name.find_first_of(",0123456789"), name.size()));
    if (name.starts_with("eth_")) name.replace(0, 3, "net");  // an alias that DPDK accepts
    drivers.push_back(std::move(name));
  }
  return drivers;
}

Names missing_packages(const Names& vdevs, bool uses_cards) {
  const auto libraries = available_libraries();
  if (!libraries.contains("eal")) return {};  // linked statically, drivers included
  const std::string& abi = libraries.at("eal");
  Names needed{"mempool_ring"}, packages;
  if (uses_cards) needed.emplace_back("bus_pci");
  if (!vdevs.empty()) needed.emplace_back("bus_vdev");
  for (const std::string& driver : vdevs)
    if (driver.starts_with("net_") && std::ranges::count(needed, driver) == 0) needed.push_back(driver);
  for (std::string name : needed) {
    // The driver net_bonding is in the library net_bond. The library "net" is not a driver.
    const auto provides = [&](const auto& library) {
      return library.first.contains('_') && name.starts_with(library.first);
    };
    if (std::ranges::any_of(libraries, provides)) continue;
    std::ranges::replace(name, '_', '-');
    packages.push_back(fmt::format("librte-{}{}", name, abi));
  }
  if (uses_cards && std::ranges::none_of(libraries, [](const auto& one) { return one.first.starts_with("net_"); }))
    packages.push_back(fmt::format("and the card's driver, such as librte-net-ixgbe{}", abi));
  return packages;
}

// Takes the result of open or socket.
bool was_denied(int fd) {
  if (fd >= 0) ::close(fd);
  return fd < 0 && (errno == EPERM || errno == EACCES || errno == EAFNOSUPPORT);
}

Names missing_permissions(const Names& arguments, const Names& vdevs, bool uses_cards) {
  Names missing;
  if (std::ranges::count(vdevs, "net_af_packet") > 0 && was_denied(::socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0)))
    missing.emplace_back("packet sockets (CAP_NET_RAW and the address family AF_PACKET)");
  const bool default_huge_pages = std::ranges::none_of(arguments, [](const std::string& word) {
    return word == "--no-huge" || word == "--in-memory" || word.starts_with("--huge-dir");
  });
  if (default_huge_pages && ::access("/dev/hugepages", W_OK) != 0 && errno != ENOENT)
    missing.emplace_back("write access to /dev/hugepages");
  if (!uses_cards) return missing;
  if (was_denied(::open("/dev/vfio/vfio", O_RDWR | O_CLOEXEC))) missing.emplace_back("access to /dev/vfio");
  rlimit locked{};
  if (::geteuid() != 0 && ::getrlimit(RLIMIT_MEMLOCK, &locked) == 0 && locked.rlim_cur != RLIM_INFINITY)
    missing.emplace_back("unlimited locked memory (LimitMEMLOCK=infinity)");
  return missing;
}

}  // namespace

std::string missing_prerequisites(const Names& arguments) {
  const Names vdevs = virtual_drivers(arguments);
  const bool uses_cards = vdevs.empty() && std::ranges::count(arguments, "--no-pci") == 0;
  const Names packages = missing_packages(vdevs, uses_cards),
              permissions = missing_permissions(arguments, vdevs, uses_cards);
  Names advice;
  if (!packages.empty())
    advice.push_back(fmt::format("DPDK drivers are missing: install {}", fmt::join(packages, " ")));
  if (!permissions.empty())
    advice.push_back(fmt::format("This process lacks {}; docs/install.md has a systemd drop-in for DPDK",
                                 fmt::join(permissions, ", ")));
  return fmt::format("{}", fmt::join(advice, ". "));
}

}  // namespace sd::runtime::dpdk
