#include "apps/csi/node/node_plugin.hpp"

#include <thread>

#include "apps/csi/names.hpp"
#include "apps/csi/node/file_system.hpp"
#include "apps/csi/protocol/server.hpp"
#include "runtime/map/kernel_device.hpp"
#include "runtime/map/operations.hpp"

namespace sd::csi {

namespace {

std::filesystem::path private_directory() {
  auto path = map::Registry().directory() / "csi";
  std::filesystem::create_directories(path);
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  return path;
}

void log_failure(const std::function<void()>& work) try { work(); } catch (const std::exception& error) {
  log_line(error.what());
}

// A node on this host comes first. Otherwise the volumes spread over all nodes.
std::vector<std::string> preferred_nodes(std::vector<client::NodeEntry> nodes, const std::string& volume) {
  const auto own = runtime::own_addresses();
  std::ranges::sort(nodes, {}, [&](const client::NodeEntry& node) {
    const auto address = runtime::parse_address(node.address, {}).value().address;
    const bool local = std::ranges::any_of(own, [&](const auto& each) { return each.endpoint.address == address; });
    return std::pair(!local, fingerprint(volume + node.address));
  });
  std::vector<std::string> addresses;
  for (const client::NodeEntry& node : nodes)
    if (!node.witness) addresses.push_back(node.address);
  return addresses;
}

void mount_staged(Session& session, const map::Mapping& mapping, const Access& access, const std::string& path) {
  if (!mount_at(path)) {
    const std::string type = prepare_device(session, mapping, access);
    if (access.block) return;
    // A clone has the UUID of its source. Later options override earlier ones.
    std::string options = type == "xfs" ? "nouuid" : "errors=remount-ro";
    if (!access.mount_options.empty()) options += "," + access.mount_options;
    std::filesystem::create_directories(path);
    mount_device(mapping.device(), path, type, access.read_only ? options + ",ro" : options);
  }
  // A clone may be larger than its source.
  if (const Mount mount = mount_at(path).value(); !mount.read_only) grow_file_system(mount);
}

bool suits(const Mount& mount, const Access& access) {
  const bool read_only = access.read_only || ("," + access.mount_options + ",").contains(",ro,");
  return !access.block && mount.read_only == read_only &&
         (access.file_system.empty() || access.file_system == mount.file_system);
}

}  // namespace

void expect_nbd_module() {
  // The partitions of a raw volume are its user's, so the host should not find them.
  if (!map::nbd_driver_loaded()) log_failure([] { run_tool({"modprobe", "nbd", "max_part=0"}); });
  if (!map::nbd_driver_loaded())
    refuse(Code::FAILED_PRECONDITION,
           "the nbd kernel module cannot be loaded; install it on this host, and run `modprobe nbd`");
}

NodePlugin::NodePlugin(const ClusterAccess& cluster, const std::string& node_name)
    : cluster_(cluster),
      id_(id_for(node_prefix, node_name)),
      keys_(cluster, private_directory()),
      mapper_(private_directory(), cluster.timeout_s) {}

void NodePlugin::maintain() {
  std::thread([this] {
    for (;; std::this_thread::sleep_for(std::chrono::seconds(10))) log_failure([this] { keys_.refresh(); });
  }).detach();
  for (const map::Mapping& mapping : map::Registry().list())
    if (mapping.holder == id_ && !map::has_failed(mapping))
      log_failure([&] { mapper_.run(Mapper::Action::supervise, mapping); });
  mapper_.wait_for_exit();
}

std::optional<map::Mapping> NodePlugin::mapping_of(const std::string& volume) const {
  for (map::Mapping& mapping : map::Registry().list())
    if (mapping.name == volume && mapping.holder == id_) return std::move(mapping);
  return std::nullopt;
}

bool NodePlugin::shows_another(const std::string& volume, const std::string& path) const {
  const auto mount = mount_at(path);
  const auto own = mapping_of(volume);
  if (!mount || (own && own->device() == mount->device)) return false;
  const auto is_shown = [&](const map::Mapping& each) {
    return each.device() == mount->device && map::KernelDevice(each).exists();
  };
  return std::ranges::any_of(map::Registry().list(), is_shown);
}

std::pair<map::Mapping, Mount> NodePlugin::mounted(const std::string& volume, const std::string& path) const {
  require(volume, "volume ID");
  require(path, "volume path");
  const auto mapping = mapping_of(volume);
  const auto mount = path.starts_with('/') ? mount_at(real_path(path)) : std::nullopt;
  if (!mapping || !mount || mount->device != mapping->device())
    refuse(Code::NOT_FOUND, "volume '{}' is not mounted at {}", volume, path);
  return {*mapping, *mount};
}

map::Mapping NodePlugin::wanted_mapping(Session& session, const std::string& volume, const Access& access) {
  const client::VdiEntry vdi = session.volume(volume);
  const auto holders = session.registrations(volume);
  const auto own = std::ranges::find(holders, id_, &client::RegistrationEntry::holder);
  if (own == holders.end() || !access.is_safe_in(own->group))
    refuse(Code::FAILED_PRECONDITION,
           "volume '{}' is not attached to this node with this access mode; see `kubectl get volumeattachment`",
           volume);
  keys_.refresh();
  const auto report = session.report<client::ClusterReport>(client::ClusterStatus{});
  return {.name = volume,
          .cluster = report.uuid,
          .identity = vdi.taken,
          .holder = id_,
          .read_only = own->group == Access::readers,  // a single reader may replay the journal
          .cluster_key = keys_.paths().cluster_key,
          .certificates = keys_.paths().certificates,
          .lock = own->id,
          .vdi = volume,
          .size = vdi.size,
          .nodes = preferred_nodes(report.nodes, volume)};
}

void NodePlugin::stage(const v1::StageRequest& request) {
  require(request.volume_id(), "volume ID");
  require(request.staging_target_path(), "staging path");
  const Access access = access_of(request.volume_capability(), Code::FAILED_PRECONDITION);
  const std::string path = real_path(request.staging_target_path());
  expect_nbd_module();
  Session session(cluster_);
  map::Mapping wanted = wanted_mapping(session, request.volume_id(), access);

  auto existing = mapping_of(wanted.name);
  const auto mount = mount_at(path);
  if (existing && existing->cluster != wanted.cluster)
    refuse(Code::FAILED_PRECONDITION, "'{}' is mapped from another cluster; check the driver's addresses", wanted.name);
  // Another node may have written since, so the old device's caches must not be used.
  const bool stale = existing && (map::has_failed(*existing) || existing->lock != wanted.lock ||
                                  existing->identity != wanted.identity);
  if (mount && (!existing || mount->device != existing->device() || (!stale && !suits(*mount, access))))
    refuse(Code::ALREADY_EXISTS, "{} has another volume, or this one with other settings; unstage it first", path);
  if (stale) {
    map::KernelDevice(*existing).disconnect();  // its requests must fail, or unmounting would wait for them
    existing->failed = true;
    release(*std::exchange(existing, {}), path);
  }

  if (existing) wanted.size = existing->size;  // NodeExpandVolume waits for a new one
  const map::Mapping mapping = mapper_.run(Mapper::Action::map, wanted);
  const bool published =
      std::ranges::any_of(mounts_of(mapping.device()), [&](const Mount& each) { return each.path != path; });
  try {
    if (!published) map::KernelDevice(mapping).set_read_only(false);
    mount_staged(session, mapping, access, path);
  } catch (const std::exception&) {
    if (!published) log_failure([&] { release(mapping, path); });  // the kubelet may never unstage it
    throw;
  }
}

void NodePlugin::release(const map::Mapping& mapping, const std::string& path) {
  const bool failed = map::has_failed(mapping);
  if (!failed) {
    mapper_.run(Mapper::Action::supervise, mapping);
    // Unmounting would block until the cluster is back, and cannot be interrupted.
    if (!mapping.problem.empty()) refuse(Code::UNAVAILABLE, "the volume cannot be flushed now: {}", mapping.problem);
  }
  unmount(path, failed);
  // This also removes the copies of the mount in pods that have the host's directories without propagation.
  if (::rmdir(path.c_str()) == 0) std::filesystem::create_directory(path);
  mapper_.run(failed ? Mapper::Action::unmap_by_force : Mapper::Action::unmap, mapping);
}

void NodePlugin::unstage(const v1::PathRequest& request) {
  require(request.volume_id(), "volume ID");
  require(request.path(), "staging path");
  const std::string path = real_path(request.path());
  const map::Mapping mapping =
      mapping_of(request.volume_id()).value_or(map::Mapping{.name = request.volume_id(), .failed = true});
  for (const Mount& mount : mounts_of(mapping.device()))
    if (mount.file_system.empty() && !map::has_failed(mapping))
      refuse(Code::FAILED_PRECONDITION, "the volume is still published at {}; unpublish it first", mount.path);
  if (!shows_another(mapping.name, path)) release(mapping, path);
}

v1::ExpandResponse NodePlugin::expand(const v1::NodeExpandRequest& request) {
  require(request.volume_id(), "volume ID");
  require(request.volume_path(), "volume path");
  auto mapping = mapping_of(request.volume_id());  // a raw device is not mounted at its staging path
  if (!mapping) refuse(Code::NOT_FOUND, "volume '{}' is not staged on this node", request.volume_id());
  if (shows_another(request.volume_id(), real_path(request.volume_path())))
    refuse(Code::NOT_FOUND, "another volume than '{}' is mounted at {}", request.volume_id(), request.volume_path());
  mapping->size = Session(cluster_).volume(mapping->vdi).size;
  if (!is_in(request.capacity_range(), mapping->size))
    refuse(Code::OUT_OF_RANGE, "the volume has {} bytes; only the controller can grow it", mapping->size);
  mapper_.run(Mapper::Action::map, *mapping);
  const auto mounts = mounts_of(mapping->device());
  const auto writable =
      std::ranges::find_if(mounts, [](const Mount& each) { return !each.file_system.empty() && !each.read_only; });
  if (writable != mounts.end()) grow_file_system(*writable);
  v1::ExpandResponse reply;
  reply.set_capacity_bytes(mapping->size);
  return reply;
}

}  // namespace sd::csi
