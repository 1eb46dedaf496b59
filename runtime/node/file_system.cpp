#include "runtime/node/file_system.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/btrfs.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string_view>

#include "core/store/store.hpp"
#include "runtime/node/file_cache.hpp"

namespace sd::runtime {

namespace {

// Kept for the cluster log, the directories of a tree and the monitor's history.
constexpr std::uint64_t reserved_inodes = 16;
// On a copy-on-write file system, overwrites and deletes need free space too, until the next commit frees the old
// blocks. A twentieth of it is kept for them, within these bounds.
constexpr std::uint64_t least_cow_reserve = 64u << 20, most_cow_reserve = 4ull << 30;

enum class Support : std::uint8_t { full, not_persistent, untested };

struct FileSystemType {
  std::uint32_t magic;
  std::string_view name;
  Support support;
  bool copy_on_write = false;
};

constexpr FileSystemType file_system_types[] = {
    {EXT4_SUPER_MAGIC, "ext4", Support::full},
    {XFS_SUPER_MAGIC, "XFS", Support::full},
    {BTRFS_SUPER_MAGIC, "btrfs", Support::full, true},
    {TMPFS_MAGIC, "tmpfs", Support::not_persistent},
    {RAMFS_MAGIC, "ramfs", Support::not_persistent},
    {0x2fc12fc1, "ZFS", Support::untested, true},
    {0xca451a4e, "bcachefs", Support::untested, true},
    {F2FS_SUPER_MAGIC, "F2FS", Support::untested, true},
    {OVERLAYFS_SUPER_MAGIC, "overlayfs", Support::untested},
    {NFS_SUPER_MAGIC, "NFS", Support::untested},
    {FUSE_SUPER_MAGIC, "FUSE", Support::untested},
};

FileSystemType type_of(const struct statfs& file_system) {
  const auto magic = static_cast<std::uint32_t>(file_system.f_type);
  const auto known = std::ranges::find(file_system_types, magic, &FileSystemType::magic);
  return known == std::end(file_system_types) ? FileSystemType{magic, "an unknown file system", Support::untested}
                                              : *known;
}

bool is_unsupported_call(int result) {
  return result != 0 && (errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP);
}

// Files that are created in the directory inherit the flag; existing ones cannot get it.
void turn_off_copy_on_write(const std::string& directory, const Log& log) {
  OpenFile opened;
  opened.fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  int flags = 0;
  const bool known = ::ioctl(opened.fd, FS_IOC_GETFLAGS, &flags) == 0;
  if (known && (flags & FS_NOCOW_FL) != 0) return;
  flags |= FS_NOCOW_FL;
  if (!known || ::ioctl(opened.fd, FS_IOC_SETFLAGS, &flags) != 0)
    log.warning(fmt::format("cannot turn copy-on-write off for {}: {}", directory, std::strerror(errno)));
}

// Other errors than "not supported" are left to the store, which knows what to do on a full or failing drive.
std::expected<void, std::string> probe_calls(const std::string& directory, const Log& log) {
  const std::string name = directory + "/.probe";
  OpenFile parent, file;
  parent.fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  file.fd = ::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  const bool syncs = (file.fd < 0 || !is_unsupported_call(::fdatasync(file.fd))) &&
                     (parent.fd < 0 || !is_unsupported_call(::fsync(parent.fd)));
  const bool punches = file.fd < 0 || !is_unsupported_call(::fallocate(
                                          file.fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, limits::block_size));
  ::unlink(name.c_str());
  if (!syncs)
    return std::unexpected(
        fmt::format("the file system of {} cannot sync files and directories; use ext4, XFS or btrfs", directory));
  if (!punches)
    log.warning(
        fmt::format("the file system of {} cannot punch holes: trims write zeros and free no space", directory));
  return {};
}

void log_support(const std::string& directory, const FileSystemType& type, const Log& log) {
  if (type.support == Support::full)
    log.debug(fmt::format("{} is on {}", directory, type.name));
  else if (type.support == Support::not_persistent)
    log.warning(
        fmt::format("{} is on {}, which keeps data in memory only: a reboot loses everything", directory, type.name));
  else
    log.warning(fmt::format("{} is on {}, which is not supported; use ext4, XFS or btrfs", directory, type.name));
}

// statfs on btrfs counts new data as free space until a transaction commits, even after fsync. 0 without sysfs.
std::uint64_t uncommitted_bytes(const std::string& directory) {
  const std::string entry = btrfs_sysfs_entry(directory);
  std::uint64_t sum = 0;
  for (const char* counter : {"bytes_may_use", "bytes_reserved"}) {
    std::ifstream file(fmt::format("{}/allocation/data/{}", entry, counter));
    if (std::uint64_t bytes = 0; file >> bytes) sum += bytes;
  }
  return sum;
}

}  // namespace

std::string btrfs_sysfs_entry(const std::string& directory) {
  OpenFile opened;
  opened.fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  btrfs_ioctl_fs_info_args info{};
  if (::ioctl(opened.fd, BTRFS_IOC_FS_INFO, &info) != 0) return {};
  std::string uuid;
  for (const unsigned byte : info.fsid) uuid += fmt::format("{:02x}", byte);
  for (const std::size_t dash : {8u, 13u, 18u, 23u}) uuid.insert(dash, 1, '-');
  return "/sys/fs/btrfs/" + uuid;
}

std::expected<void, std::string> prepare_file_systems(const std::string& directory,
                                                      const std::string& journal_directory, const Log& log) {
  std::optional<dev_t> probed;
  for (const std::string& path :
       {directory, directory + "/raft", directory + "/obj", directory + "/meta", journal_directory}) {
    struct statfs file_system;
    struct stat status;
    if (::statfs(path.c_str(), &file_system) != 0 || ::stat(path.c_str(), &status) != 0)
      return std::unexpected(fmt::format("cannot examine the file system of {}: {}", path, std::strerror(errno)));
    if (!S_ISDIR(status.st_mode)) continue;  // the mark of an extent store
    const FileSystemType type = type_of(file_system);
    if (type.magic == BTRFS_SUPER_MAGIC) turn_off_copy_on_write(path, log);
    if (std::exchange(probed, status.st_dev) == status.st_dev) continue;
    log_support(path, type, log);
    if (auto ok = probe_calls(path, log); !ok) return ok;
  }
  return {};
}

UsableSpace usable_space(const struct statfs& file_system) {
  const auto unit = static_cast<std::uint64_t>(file_system.f_frsize);
  UsableSpace space{file_system.f_bavail * unit, file_system.f_blocks * unit};
  if (type_of(file_system).copy_on_write)
    space.free -= std::min(space.free, std::clamp(space.total / 20, least_cow_reserve, most_cow_reserve));
  if (file_system.f_files == 0) return space;  // inodes are not limited
  space.free_inodes = file_system.f_ffree - std::min<std::uint64_t>(file_system.f_ffree, reserved_inodes);
  space.limited_by_inodes = space_for_inodes(space.free_inodes) < space.free;
  space.free = std::min(space.free, space_for_inodes(space.free_inodes));
  return space;
}

std::optional<UsableSpace> usable_space(const std::string& directory) {
  struct statfs file_system;
  if (::statfs(directory.c_str(), &file_system) != 0) return std::nullopt;
  if (type_of(file_system).magic != BTRFS_SUPER_MAGIC) return usable_space(file_system);
  // In this order, a commit in between counts data twice instead of not at all.
  const std::uint64_t uncommitted = uncommitted_bytes(directory);
  if (::statfs(directory.c_str(), &file_system) != 0) return std::nullopt;
  UsableSpace space = usable_space(file_system);
  space.free -= std::min(space.free, uncommitted);
  return space;
}

UsableSpace without_share(UsableSpace space, std::uint32_t percent) {
  const std::uint64_t share = space.total / 100 * percent;
  space.free -= std::min(space.free, share);
  space.total -= share;
  return space;
}

// A bind mount looks like the top of a file system, so the used space counts too.
bool is_dedicated(const std::string& directory) {
  namespace fs = std::filesystem;
  const auto device_of = [](const fs::path& path) {
    struct stat status{};
    return ::stat(path.c_str(), &status) == 0 ? status.st_dev : 0;
  };
  std::error_code error;
  fs::path path = fs::canonical(directory, error);
  const dev_t device = device_of(path);
  const fs::space_info space = fs::space(path, error);
  if (error || major(device) == 0 || device == device_of("/") || space.capacity - space.free > space.capacity / 10)
    return false;
  for (; device_of(path.parent_path()) == device; path = path.parent_path())
    for (fs::directory_iterator at(path.parent_path(), error), end; !error && at != end; at.increment(error))
      if (at->path() != path && at->path().filename() != "lost+found") return false;
  return !error;
}

}  // namespace sd::runtime
