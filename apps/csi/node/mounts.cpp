#include "apps/csi/node/mounts.hpp"

#include <fcntl.h>
#include <libmount/libmount.h>
#include <linux/major.h>
#include <sys/mount.h>
#include <sys/sysmacros.h>

#include <array>
#include <memory>

#include "apps/csi/protocol/refusal.hpp"
#include "runtime/map/system.hpp"

namespace sd::csi {

namespace {

bool has_option(const char* options, const char* name) { return options && mnt_match_options(options, name) == 1; }

Mount describe_mount(libmnt_fs* entry) {
  Mount mount{mnt_fs_get_target(entry), {}, {}, has_option(mnt_fs_get_vfs_options(entry), "ro")};
  const std::string type = mnt_fs_get_fstype(entry), root = mnt_fs_get_root(entry);
  if (type == "devtmpfs" && root.starts_with("/nbd")) mount.device = "/dev" + root;
  if (major(mnt_fs_get_devno(entry)) != NBD_MAJOR) return mount;
  mount.device = mnt_fs_get_source(entry);
  mount.file_system = type;
  const char* state = mnt_fs_get_fs_options(entry);
  mount.stopped_writes = !mount.read_only && (has_option(state, "ro") || has_option(state, "emergency_ro") ||
                                              has_option(state, "shutdown"));
  return mount;
}

std::vector<Mount> all_mounts() {
  const std::shared_ptr<libmnt_table> table(mnt_new_table_from_file("/proc/self/mountinfo"), mnt_unref_table);
  const std::shared_ptr<libmnt_iter> next(mnt_new_iter(MNT_ITER_BACKWARD), mnt_free_iter);
  if (!table || !next) map::throw_errno("cannot read the mount table");
  std::vector<Mount> mounts;
  for (libmnt_fs* entry = nullptr; mnt_table_next_fs(table.get(), next.get(), &entry) == 0;)
    mounts.push_back(describe_mount(entry));
  return mounts;
}

}  // namespace

std::string real_path(const std::string& path) {
  if (!path.starts_with('/') || path.contains('\0'))
    refuse(Code::INVALID_ARGUMENT, "'{}' is not an absolute path", path);
  std::filesystem::path normal = std::filesystem::path(path).lexically_normal();
  if (!normal.has_filename()) normal = normal.parent_path();
  return std::filesystem::weakly_canonical(normal.parent_path()) / normal.filename();
}

std::optional<Mount> mount_at(const std::string& path) {
  for (Mount& mount : all_mounts())
    if (mount.path == path) return std::move(mount);
  return std::nullopt;
}

std::vector<Mount> mounts_of(const std::string& device) {
  auto mounts = all_mounts();
  std::erase_if(mounts, [&](const Mount& each) { return each.device != device; });
  return mounts;
}

void mount_device(const std::string& device, const std::string& path, const std::string& file_system,
                  const std::string& options) {
  const std::shared_ptr<libmnt_context> owner(mnt_new_context(), mnt_free_context);
  libmnt_context* context = owner.get();
  if (!context) throw std::bad_alloc();
  mnt_context_disable_helpers(context, 1);
  mnt_context_disable_mtab(context, 1);
  mnt_context_enable_rwonly_mount(context, 1);  // no silent fallback to read-only
  mnt_context_set_source(context, device.c_str());
  mnt_context_set_target(context, path.c_str());
  mnt_context_set_fstype(context, file_system.c_str());
  int result = mnt_context_set_options(context, options.c_str());
  if (result == 0) result = mnt_context_mount(context);
  std::array<char, 512> why{};
  if (mnt_context_get_excode(context, result, why.data(), why.size()) != MNT_EX_SUCCESS || result != 0)
    refuse(
        Code::FAILED_PRECONDITION,
        "cannot mount {}: {}. Check the mountOptions and dmesg. For ReadOnlyMany, a file system that was in use must "
        "first be mounted once for writing: restore it as ReadWriteOnce, run a pod on it, and clone that claim",
        device, why.data());
}

void bind_mount(const std::string& source, const std::string& path, bool read_only) {
  const map::UniqueFd tree(::open_tree(AT_FDCWD, source.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC));
  mount_attr change{};
  change.attr_set = read_only ? MOUNT_ATTR_RDONLY : 0;
  if (!tree || ::mount_setattr(tree.get(), "", AT_EMPTY_PATH, &change, sizeof change) != 0 ||
      ::move_mount(tree.get(), "", AT_FDCWD, path.c_str(), MOVE_MOUNT_F_EMPTY_PATH) != 0)
    map::throw_errno("cannot bind " + source + " to " + path);
}

void unmount(const std::string& path, bool lazily) {
  while (const auto mount = mount_at(path)) {
    if (mount->device.empty()) refuse(Code::FAILED_PRECONDITION, "{} is not a mount of this driver", path);
    if (::umount2(path.c_str(), UMOUNT_NOFOLLOW | (lazily ? MNT_DETACH : 0)) != 0)
      map::throw_errno("cannot unmount " + path);
  }
}

}  // namespace sd::csi
