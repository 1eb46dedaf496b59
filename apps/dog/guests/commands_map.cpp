#include "apps/dog/guests/commands_map.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "apps/child_process/child_process.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/shell_command.hpp"
#include "core/cluster/holders.hpp"
#include "runtime/map/kernel_device.hpp"
#include "runtime/map/operations.hpp"
#include "runtime/os/clock.hpp"

namespace sd::dog {

namespace {

struct MapArguments {
  std::string name, tag, holder, socket;
  bool read_only = false, force = false;
  int wait_s = 0;
  std::string vdi() const { return tag.empty() ? name : name + "@" + tag; }
};

void expect_root() {
  if (::geteuid() != 0) throw CommandError(exit_code::system, "only root can map and unmap VDIs; use sudo");
  ::umask(022);
}

void expect_nbd_driver() {
  if (!map::nbd_driver_loaded() && ::geteuid() == 0 && ::access("/sbin/modprobe", X_OK) == 0)
    run_child({"/sbin/modprobe", "nbd"}, {.hide_errors = true});
  if (!map::nbd_driver_loaded())
    throw CommandError(exit_code::system, "the nbd kernel module is not loaded; run `modprobe nbd` as root");
}

json mapping_json(map::Registry& registry, const map::Mapping& mapping) {
  const auto or_null = [](const std::string& text) { return text.empty() ? json() : json(text); };
  const bool root = ::geteuid() == 0;  // other users cannot see the locks
  const auto supervisor = root ? registry.supervisor_of(mapping) : std::nullopt;
  const char* state = has_failed(mapping)        ? "failed"
                      : root && !supervisor      ? "unsupervised"
                      : mapping.endpoint.empty() ? "reconnecting"
                                                 : "connected";
  return {{"name", mapping.name},
          {"vdi", mapping.vdi},
          {"cluster", id_text(mapping.cluster)},
          {"device", map::KernelDevice(mapping).exists() ? json(mapping.device()) : json()},
          {"link", has_failed(mapping) ? json() : json("/dev/" + mapping.label())},
          {"holder", or_null(mapping.holder)},
          {"read_only", mapping.read_only},
          {"size", mapping.size},
          {"state", state},
          {"endpoint", or_null(mapping.endpoint)},
          {"problem", or_null(mapping.problem)},
          {"pid", supervisor ? json(*supervisor) : json()}};
}

// --- map

map::Mapping wanted_mapping(const Options& options, Client& client, const MapArguments& arguments) {
  const auto full = [](const std::string& path) {
    return path.empty() ? path : std::filesystem::absolute(path).string();
  };
  map::Mapping mapping{.holder = arguments.holder,
                       .socket = full(arguments.socket),
                       .cluster_key = full(options.cluster_key),
                       .certificates = full(options.certificates)};
  if (!mapping.holder.empty() && !cluster::may_attach_as(mapping.holder))
    throw CommandError(exit_code::usage, std::string(cluster::holder_name_rule));
  if (mapping.socket.size() >= sizeof(sockaddr_un::sun_path))
    throw CommandError(exit_code::usage, "the socket path is too long: at most 107 bytes are allowed");

  const auto vdi = find_vdi(client, arguments.vdi());
  mapping.name = mapping.vdi = vdi.name;
  mapping.identity = vdi.taken;
  mapping.size = vdi.size;
  mapping.read_only = arguments.read_only || vdi.snapshot;
  if (vdi.snapshot) mapping.holder.clear();
  if (client::is_internal_name(vdi.name) && !(mapping.read_only && mapping.holder.empty()))
    throw CommandError(exit_code::usage, "an internal VDI can be mapped only with --read-only and without --holder");
  if (!mapping.read_only && mapping.holder.empty())
    mapping.holder =
        map::default_holder(map::first_line("/proc/sys/kernel/hostname"), map::first_line("/etc/machine-id"));

  const auto report = cluster_report(client);
  mapping.cluster = report.uuid;
  for (const auto& node : report.nodes)
    mapping.nodes.insert(node.id == report.node ? mapping.nodes.begin() : mapping.nodes.end(), node.address);
  return mapping;
}

// A node would refuse these too, but only after ten seconds.
void expect_attachable(Client& client, const map::Mapping& mapping) {
  const auto vdi = find_vdi(client, mapping.vdi);
  for (const auto& entry : client.report<client::HolderPage>(client::VdiHolders{0, vdi.name}).entries) {
    if (std::ranges::count(entry.registered, mapping.holder, &client::RegistrationEntry::holder) > 0) return;
    if (vdi.lock != 0 && (mapping.holder.empty() || entry.holder != mapping.holder))
      throw CommandError(
          exit_code::in_use,
          fmt::format("VDI '{}' is locked by {}; stop that client or map a snapshot. See `dog vdi lock show`", vdi.name,
                      lock_text(client, vdi)));
    if (std::ranges::count(entry.fenced, mapping.holder) > 0)
      throw CommandError(exit_code::in_use,
                         fmt::format("holder '{}' is fenced; choose another with --holder, or run: {}", mapping.holder,
                                     shell_command("dog vdi lock readmit", {vdi.name, mapping.holder})));
  }
}

map::Mapping map_once(const Options& options, Client& client, map::Registry& registry, const MapArguments& arguments) {
  map::Mapping mapping = wanted_mapping(options, client, arguments);
  if (!same_mapping(registry, mapping)) expect_attachable(client, mapping);
  expect_nbd_driver();
  expect_root();
  return map::map_device(registry, mapping,
                         {options.timeout_s, !arguments.holder.empty(), [&] { expect_attachable(client, mapping); }});
}

void map_vdi(const Options& options, Client& client, const MapArguments& arguments) {
  const Time deadline = runtime::steady_now() + seconds(static_cast<std::uint64_t>(arguments.wait_s));
  for (;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    try {
      map::Registry registry;
      const auto mapping = map_once(options, client, registry, arguments);
      return fmt::print("{}\n", options.json ? mapping_json(registry, mapping).dump(2) : mapping.device());
    } catch (const CommandError& error) {
      const bool transient =
          error.code == exit_code::system || error.code == exit_code::not_now || error.code == exit_code::unformatted;
      if (!transient || runtime::steady_now() >= deadline) throw;
    }
  }
}

// --- unmap

map::Mapping find_mapping(const map::Registry& registry, const std::string& target) {
  std::error_code ignored;
  const std::string device = target.starts_with('/') ? std::filesystem::canonical(target, ignored).string() : "";
  const auto all = registry.list();
  if (const auto named = std::ranges::find(all, target, &map::Mapping::name); named != all.end()) return *named;
  for (const map::Mapping& each : all)
    if (each.vdi == target || "/dev/" + each.label() == target ||
        (each.device() == device && map::KernelDevice(each).exists()))
      return each;
  throw CommandError(exit_code::missing, fmt::format("'{}' is not mapped on this host; see `dog vdi mapped`", target));
}

void unmap_vdi(const Options& options, const MapArguments& arguments) {
  map::Registry registry;
  map::Mapping mapping = find_mapping(registry, arguments.vdi());
  expect_root();
  json result = mapping_json(registry, mapping);
  result["state"] = "unmapped";
  result["pid"] = nullptr;
  map::unmap_device(registry, mapping, options.timeout_s, arguments.force);
  fmt::print("{}\n", options.json ? result.dump(2) : client::printable(fmt::format("Unmapped '{}'.", mapping.name)));
}

void list_mappings(const Options& options) {
  map::Registry registry;
  json all = json::array();
  Table table({{"NAME"}, {"DEVICE"}, {"SIZE"}, {"MODE"}, {"HOLDER"}, {"STATE"}, {"DETAIL"}});
  for (const map::Mapping& mapping : registry.list()) {
    const json& row = all.emplace_back(mapping_json(registry, mapping));
    const auto cell = [&](const char* key) {
      return Table::Cell{row[key].is_null() ? "-" : row[key].get<std::string>()};
    };
    table.add({cell("name"),
               cell("device"),
               size_cell(mapping.size),
               {mapping.read_only ? "ro" : "rw"},
               cell("holder"),
               cell("state"),
               cell(mapping.problem.empty() ? "endpoint" : "problem")});
  }
  if (options.json) return fmt::print("{}\n", all.dump(2));
  if (all.empty() && options.output != "plain") return fmt::print("No VDI is mapped on this host.\n");
  print(options, table);
}

}  // namespace

void add_map_commands(CLI::App& app, const Options& options, Client& client) {
  CLI::App& vdi = *app.get_subcommand("vdi");
  auto arguments = std::make_shared<MapArguments>();

  auto* sub = add_vdi_command(vdi, "map", "Make a VDI a block device of this host", arguments->name);
  sub->add_option("-s,--snapshot", arguments->tag, "Snapshot tag; same as NAME@TAG")->type_name("TAG");
  sub->add_option("--holder", arguments->holder, "Holder name for the lock; default: one for this host")
      ->type_name("HOLDER");
  sub->add_flag("--read-only", arguments->read_only, "Reject writes, and take no lock unless --holder is given");
  sub->add_option("--socket", arguments->socket, "NBD socket of a local node, to try first")->type_name("PATH");
  sub->add_option("--wait", arguments->wait_s, "Retry for this long while the cluster is unavailable")
      ->type_name("SECONDS")
      ->check(CLI::Range(0, 86400));
  sub->footer(examples({{"dog vdi map data", "prints /dev/nbdN; /dev/sheepdog/data links to it"},
                        {"dog vdi map data@monday", "a snapshot is read-only"}}));
  sub->callback([&options, &client, arguments] { map_vdi(options, client, *arguments); });

  sub = vdi.add_subcommand("unmap", "Flush and remove a mapped device, and release its lock");
  sub->add_option("name", arguments->name, "Name of the VDI, or path of the device")->required()->type_name("NAME");
  sub->add_option("-s,--snapshot", arguments->tag, "Snapshot tag; same as NAME@TAG")->type_name("TAG");
  sub->add_flag("--force", arguments->force, "Do not flush, and unmap even a device in use; unwritten data is lost");
  sub->footer(examples({{"dog vdi unmap data", "refused while the device is mounted or open"},
                        {"dog vdi unmap /dev/nbd0", "the same, by device"}}));
  sub->callback([&options, arguments] { unmap_vdi(options, *arguments); });

  sub = vdi.add_subcommand("mapped", "List the VDIs that are mapped on this host");
  sub->footer(examples({{"dog vdi mapped", "devices, holders and connection states; needs no cluster"}}));
  sub->callback([&options] { list_mappings(options); });
}

}  // namespace sd::dog
