// The calls of the node service about a pod's view of a staged volume.
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "apps/csi/node/node_plugin.hpp"
#include "runtime/map/kernel_device.hpp"
#include "runtime/map/operations.hpp"

namespace sd::csi {

namespace {

bool has_stopped(const Mount& mount) {
  struct stat about{};
  return mount.stopped_writes || (::stat(mount.path.c_str(), &about) != 0 && errno == EIO);
}

std::optional<Problem> problem_of(const map::Mapping& mapping) {
  constexpr auto inaccessible = v1::VolumeHealth::INACCESSIBLE;
  if (map::has_failed(mapping))
    return Problem{inaccessible, "DeviceFailed",
                   "the device has failed (" + mapping.problem + "); stop all pods that use it"};
  if (!mapping.problem.empty()) return Problem{inaccessible, "Reconnecting", "I/O waits: " + mapping.problem};
  if (std::ranges::any_of(mounts_of(mapping.device()), has_stopped))
    return Problem{inaccessible, "FileSystemFailed",
                   "the file system has failed; see dmesg, and stop all pods that use it"};
  return std::nullopt;
}

}  // namespace

void NodePlugin::publish(const v1::PublishRequest& request) {
  require(request.volume_id(), "volume ID");
  require(request.target_path(), "target path");
  const Access access = access_of(request.volume_capability(), Code::FAILED_PRECONDITION);
  if (request.staging_target_path().empty()) refuse(Code::FAILED_PRECONDITION, "the request has no staging path");
  const std::string staging = real_path(request.staging_target_path()), target = real_path(request.target_path());
  const auto mapping = mapping_of(request.volume_id());
  if (!mapping) Session(cluster_).volume(request.volume_id());
  // Otherwise the pod would write to a directory of the host.
  const auto staged = mount_at(staging);
  if (!mapping || map::has_failed(*mapping) ||
      (access.block ? staged.has_value() : !staged || staged->device != mapping->device()))
    refuse(Code::FAILED_PRECONDITION, "volume '{}' is not staged in this way, or has failed; stop all pods that use it",
           request.volume_id());
  const std::string device = mapping->device();
  const bool read_only = request.readonly() || access.read_only || (staged && staged->read_only);

  if (const auto mount = mount_at(target)) {
    if (mount->device == device && mount->read_only == read_only) return;
    refuse(Code::ALREADY_EXISTS, "{} has another device, or this one with other settings; unpublish it first", target);
  }
  for (const Mount& other : mounts_of(device))
    if (other.path != staging &&
        (access.one_pod || (access.block && map::KernelDevice(*mapping).is_read_only() != read_only)))
      refuse(Code::FAILED_PRECONDITION, "the volume is in use at {}, and cannot be shared in this way", other.path);
  std::filesystem::create_directories(access.block ? std::filesystem::path(target).parent_path().string() : target);
  if (access.block) {
    if (::mknod(target.c_str(), S_IFREG | 0600, 0) != 0 && errno != EEXIST) map::throw_errno("cannot create " + target);
    map::KernelDevice(*mapping).set_read_only(read_only);  // a read-only mount does not protect a device node
  }
  bind_mount(access.block ? device : staging, target, read_only);
}

void NodePlugin::unpublish(const v1::PathRequest& request) {
  namespace fs = std::filesystem;
  require(request.volume_id(), "volume ID");
  require(request.path(), "target path");
  const std::string target = real_path(request.path());
  if (shows_another(request.volume_id(), target)) return;
  const auto mapping = mapping_of(request.volume_id());
  unmount(target, !mapping || map::has_failed(*mapping));
  if (fs::exists(target) && fs::is_empty(target)) fs::remove(target);
}

v1::StatsResponse NodePlugin::stats(const v1::PathRequest& request) {
  const auto [mapping, mount] = mounted(request.volume_id(), request.path());
  v1::StatsResponse reply;
  *reply.mutable_volume_condition() = condition_of(problem_of(mapping));
  const auto add = [&](v1::VolumeUsage::Unit unit, std::uint64_t total, std::uint64_t used, std::uint64_t available) {
    v1::VolumeUsage& usage = *reply.add_usage();
    usage.set_unit(unit);
    usage.set_total(total);
    usage.set_used(used);
    usage.set_available(available);
  };
  struct statvfs fs{};
  if (mount.file_system.empty() || reply.volume_condition().abnormal() || ::statvfs(mount.path.c_str(), &fs) != 0) {
    add(v1::VolumeUsage::BYTES, mapping.size, 0, 0);
    return reply;
  }
  add(v1::VolumeUsage::BYTES, fs.f_blocks * fs.f_frsize, (fs.f_blocks - fs.f_bfree) * fs.f_frsize,
      fs.f_bavail * fs.f_frsize);
  add(v1::VolumeUsage::INODES, fs.f_files, fs.f_files - fs.f_ffree, fs.f_ffree);
  return reply;
}

v1::HealthResponse NodePlugin::health(const v1::PathRequest& request) {
  require(request.volume_id(), "volume ID");
  const auto mapping = mapping_of(request.volume_id());
  if (!mapping) Session(cluster_).volume(request.volume_id());
  return health_of(request.volume_id(), mapping ? problem_of(*mapping) : std::nullopt);
}

}  // namespace sd::csi
