#include "runtime/node/boot_mark.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <random>
#include <vector>

#include "core/base/ids.hpp"
#include "runtime/node/file_cache.hpp"
#include "runtime/node/file_system.hpp"

namespace sd::runtime {

namespace {

// One block, overwritten in place, so a full file system can take it.
struct MarkFile {
  std::uint64_t old_number = 0;
  std::uint64_t checksum = 0;  // of what follows
  std::uint64_t number = 0;
  std::uint64_t machine_boot = 0;
  std::uint64_t clean = 0;
  std::array<Attachment, 507> attachments{};  // 0: unused

  [[nodiscard]] std::uint64_t sum() const {
    MarkFile rest = *this;
    rest.old_number = rest.checksum = 0;
    return fnv1a(reinterpret_cast<const char*>(&rest), sizeof rest);
  }
};
static_assert(sizeof(MarkFile) == 4096);

constexpr Attachment lost_attachment = 1;  // matches no drive

std::uint64_t draw_mark_number() { return std::uint64_t{1} << 32 | std::random_device()(); }

std::string first_word_of(const std::filesystem::path& file) {
  std::string word;
  std::ifstream(file) >> word;
  return word;
}

// sysfs does not reuse inode numbers. 0 if there is no such entry.
ino_t inode_of(const std::filesystem::path& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 ? status.st_ino : 0;
}

// With the devices below it. A partition has the sequence number of its drive.
std::string describe_device(const std::filesystem::path& entry) {
  const bool partition = inode_of(entry / "partition") != 0;
  std::string text =
      fmt::format(" {} {}", inode_of(entry), first_word_of(entry / (partition ? ".." : ".") / "diskseq"));
  std::vector<std::string> below;
  std::error_code error;
  for (std::filesystem::directory_iterator at(entry / "slaves", error), end; at != end; at.increment(error))
    below.push_back(describe_device(at->path()));
  std::ranges::sort(below);
  for (const std::string& each : below) text += each;
  return text;
}

std::filesystem::path sysfs_entry_of(dev_t device) {
  return fmt::format("/sys/dev/block/{}:{}", major(device), minor(device));
}

// A file system has its entry in sysfs from its first mount to its last unmount.
std::string describe_mount(const std::string& path, dev_t device) {
  std::error_code error;
  const std::string name = std::filesystem::read_symlink(sysfs_entry_of(device), error).filename();
  for (const char* type : {"ext4", "xfs", "f2fs"})
    if (const ino_t inode = name.empty() ? 0 : inode_of(fmt::format("/sys/fs/{}/{}", type, name)))
      return fmt::format("{} {}{}", type, inode, describe_device(sysfs_entry_of(device)));
  if (const std::string entry = btrfs_sysfs_entry(path); !entry.empty())
    if (const ino_t inode = inode_of(entry)) return fmt::format("btrfs {}", inode);
  if (struct statfs found{}; ::statfs(path.c_str(), &found) == 0 && found.f_type == TMPFS_MAGIC)
    return fmt::format("tmpfs {} {} {}", device, found.f_fsid.__val[0], found.f_fsid.__val[1]);
  // This also differs in a new mount namespace, which errs on the safe side.
  constexpr unsigned unique_mount_id = 0x4000;  // STATX_MNT_ID_UNIQUE of Linux 6.8
  struct statx mount{};
  ::statx(AT_FDCWD, path.c_str(), 0, STATX_MNT_ID | unique_mount_id, &mount);
  return fmt::format("mount {} {}", device, mount.stx_mnt_id);
}

}  // namespace

Attachment attachment_of(const std::string& path) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0) return draw_mark_number();
  const std::string text = S_ISBLK(status.st_mode)
                               ? fmt::format("{}{}", status.st_rdev, describe_device(sysfs_entry_of(status.st_rdev)))
                               : fmt::format("{} {}", status.st_ino, describe_mount(path, status.st_dev));
  return fnv1a(text.data(), text.size());
}

std::uint64_t boot_of_machine() {
  const std::string id = first_word_of("/proc/sys/kernel/random/boot_id");
  return id.empty() ? draw_mark_number() : fnv1a(id.data(), id.size());
}

BootMark::BootMark(const std::string& directory, std::uint64_t machine_boot, Drives drives)
    : directory_(directory), machine_boot_(machine_boot), drives_(std::move(drives)) {
  MarkFile last;
  OpenFile file;
  file.fd = ::open((directory + "/.boot").c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  const ssize_t size = ::pread(file.fd, &last, sizeof last, 0);
  const auto is_unchanged = [&](Attachment attachment) {
    return attachment == 0 || std::ranges::count(drives_, attachment, &Drives::value_type::second) > 0;
  };
  bool same = false;
  if (size == sizeof last && last.checksum == last.sum()) {
    after_error_ = last.old_number == 0;
    same =
        !after_error_ &&
        (last.clean != 0 || (last.machine_boot == machine_boot && std::ranges::all_of(last.attachments, is_unchanged)));
    number_ = last.number + (same ? 0 : 1);
  } else if (size == sizeof last.old_number && last.old_number != 0) {
    after_error_ = false;
    number_ = machine_boot ^ last.old_number;  // as the older release that wrote it would count
  } else {
    number_ = draw_mark_number();
  }
  // An older release that runs in between must not arrive at the same number, since it does not update the file.
  old_number_ = same ? last.old_number : draw_mark_number();
  constexpr std::uint64_t numbers = 1U << boot_bits;
  if (!store(Sync::yes)) number_ += 1 + draw_mark_number() % (numbers - 2);  // never the last process's
}

// A file that cannot be updated is removed, so that the next start does not trust it.
bool BootMark::store(Sync sync) {
  MarkFile mark{old_number_, 0, number_, machine_boot_, clean_ ? 1U : 0U};
  std::size_t count = 0;
  for (const auto& [key, attachment] : drives_) mark.attachments.at(count++) = attachment;
  mark.checksum = mark.sum();
  const std::string path = directory_ + "/.boot";
  OpenFile file;
  file.fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
  bool stored = file.fd >= 0 && ::pwrite(file.fd, &mark, sizeof mark, 0) == sizeof mark;
  if (stored && sync == Sync::yes) {
    OpenFile parent;
    parent.fd = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    stored = parent.fd >= 0 && ::fdatasync(file.fd) == 0 && ::fsync(parent.fd) == 0;
  }
  if (!stored) ::unlink(path.c_str());
  return stored;
}

// No sync is needed: whatever loses this update also changes the boot or the directory's attachment.
void BootMark::add_drive(int key, Attachment attachment) {
  drives_[key] = attachment;
  store(Sync::no);
}

void BootMark::remove_drive(int key, bool with_data) {
  if (with_data)
    drives_[key] = lost_attachment;
  else
    drives_.erase(key);
  store(Sync::no);
}

void BootMark::note_clean_stop() {
  clean_ = true;
  store(Sync::yes);
}

void BootMark::note_error() {
  old_number_ = 0;
  store(Sync::no);
}

}  // namespace sd::runtime
