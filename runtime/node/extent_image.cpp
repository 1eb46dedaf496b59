#include "runtime/node/extent_image.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <random>
#include <thread>

#include "core/base/limits.hpp"

namespace sd::runtime {

namespace {

constexpr std::uint64_t zeroed_start_bytes = 1u << 20;  // see ExtentDrive

std::size_t direct_alignment(int fd, bool device) {
  if (int sector = 0; device && ::ioctl(fd, BLKSSZGET, &sector) == 0) return static_cast<std::size_t>(sector);
#ifdef STATX_DIOALIGN
  struct statx status{};
  if (::statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &status) == 0 && status.stx_dio_offset_align != 0)
    return std::max(status.stx_dio_offset_align, status.stx_dio_mem_align);
#endif
  return limits::block_size;
}

// Of a block device; -1 otherwise. A partition has the queue of its drive.
int open_cache_setting(int fd) {
  struct stat status{};
  if (::fstat(fd, &status) != 0 || !S_ISBLK(status.st_mode)) return -1;
  const std::string device = fmt::format("/sys/dev/block/{}:{}", major(status.st_rdev), minor(status.st_rdev));
  const int own = ::open((device + "/queue/write_cache").c_str(), O_RDONLY | O_CLOEXEC);
  return own >= 0 ? own : ::open((device + "/../queue/write_cache").c_str(), O_RDONLY | O_CLOEXEC);
}

}  // namespace

bool is_block_device(const std::string& path) {
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 && S_ISBLK(status.st_mode);
}

// Returns 0 or an errno value.
int ExtentImage::claim(Access access) {
  const int flags = (access == Access::read ? O_RDONLY : O_RDWR) | (device_ ? O_EXCL : O_NOFOLLOW | O_NONBLOCK);
  if (file_.fd < 0) file_.fd = ::open(path_.c_str(), flags | O_CLOEXEC);
  if (file_.fd < 0) return errno;
  return !device_ && ::flock(fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK ? EBUSY : 0;
}

std::expected<std::shared_ptr<ExtentImage>, std::string> ExtentImage::open(const std::string& path, Access access,
                                                                           std::chrono::milliseconds timeout) {
  auto image = std::make_shared<ExtentImage>();
  image->path_ = path;
  image->discards_ = image->device_ = is_block_device(path);
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  int error = image->claim(access);
  for (; error == EBUSY && std::chrono::steady_clock::now() < deadline; error = image->claim(access))
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  if (error == EBUSY)
    return std::unexpected(path + " is in use: it is mounted, part of another device, or open in a running node");
  if (error != 0)
    return std::unexpected(fmt::format("cannot open {}: {}{}", path, std::strerror(error),
                                       error == EACCES ? "; the node's user must own it (docs/stores.md)" : ""));
  const std::size_t unit = direct_alignment(image->fd(), image->device_);
  if (image->device_ && unit > limits::block_size)
    return std::unexpected(fmt::format("{} has sectors of {} bytes; at most 4096 are supported", path, unit));
  image->direct_ = unit <= limits::block_size && ::fcntl(image->fd(), F_SETFL, O_DIRECT) == 0;
  if (image->direct_) image->alignment_ = unit;
  image->cache_setting_.fd = open_cache_setting(image->fd());
  image->writes_through_ = image->direct_ && image->cache_setting_.fd >= 0;
  // Only the owner may ask for O_NOATIME.
  const int mode = image->direct_ ? O_DIRECT : 0;
  if (::fcntl(image->fd(), F_SETFL, mode | O_NOATIME) != 0) ::fcntl(image->fd(), F_SETFL, mode);
  return image;
}

std::uint64_t ExtentImage::size() const {
  if (std::uint64_t bytes = 0; device_) return ::ioctl(fd(), BLKGETSIZE64, &bytes) == 0 ? bytes : 0;
  struct stat status{};
  return ::fstat(fd(), &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
}

void ExtentImage::set_label(ExtentLabel label) {
  label_ = std::move(label);
  journal_bytes_ = label_.sizes.journal_bytes;
  extent_bytes_ = label_.sizes.extent_bytes;
}

std::optional<Region> ExtentImage::region(FileKind kind) const {
  return ExtentLabel{0, {journal_bytes_, extent_bytes_}, {}}.region(kind);
}

bool ExtentImage::is_gone() const {
  if (size() < label_.image_bytes()) return true;
  struct stat opened{}, named{};
  if (device_ || ::fstat(fd(), &opened) != 0) return false;
  if (::stat(path_.c_str(), &named) != 0) return errno == ENOENT;
  return named.st_dev != opened.st_dev || named.st_ino != opened.st_ino;
}

std::optional<std::string> ExtentImage::read(Region range) const {
  BufferPool pool;
  Slice buffer = pool.allocate(range.size);
  const ssize_t n = ::pread(fd(), buffer.mutable_data(), buffer.size(), static_cast<off_t>(range.offset));
  if (n < 0) return std::nullopt;
  return std::string(buffer.text().substr(0, static_cast<std::size_t>(n)));
}

// `start`, followed by zeros.
std::expected<void, std::string> ExtentImage::write(Region range, std::string_view start) {
  BufferPool pool;
  Slice buffer = pool.zeros(range.size);
  std::ranges::copy(start, reinterpret_cast<char*>(buffer.mutable_data()));
  const ssize_t n = ::pwrite(fd(), buffer.data(), buffer.size(), static_cast<off_t>(range.offset));
  if (n == static_cast<ssize_t>(buffer.size())) return {};
  return std::unexpected(fmt::format("cannot write {}: {}", path_, std::strerror(n < 0 ? errno : ENOSPC)));
}

std::expected<void, std::string> ExtentImage::commit() {
  if (const int error = sync()) return std::unexpected(fmt::format("cannot sync {}: {}", path_, std::strerror(error)));
  return {};
}

// All that follows the file `extents`.
Region ExtentImage::tail_of(const ExtentLabel& label) const {
  const std::uint64_t start = label.image_bytes() - image_tail_bytes;
  return {start, std::min(size() - start, image_tail_bytes + region_unit) / alignment_ * alignment_};
}

bool ExtentImage::is_blank(FileKind kind) const {
  const auto bytes = read({label_.region(kind)->offset, std::uint64_t{2} * limits::block_size});
  return bytes && bytes->find_first_not_of('\0') == std::string::npos;
}

std::expected<ExtentLabel, NoLabel> ExtentImage::find_label() const {
  NoLabel why = NoLabel::absent;
  for (const std::uint64_t offset : extent_label_offsets) {
    const auto bytes = read({offset, extent_label_bytes});
    auto found = bytes ? decode_label(*bytes) : std::unexpected(NoLabel::damaged);
    if (found || found.error() == NoLabel::newer) return found;
    why = std::max(why, found.error());
  }
  return std::unexpected(why);
}

std::expected<void, std::string> ExtentImage::load() {
  auto found = find_label();
  if (!found)
    return std::unexpected(path_ + (found.error() == NoLabel::absent  ? " has no label of an extent store"
                                    : found.error() == NoLabel::newer ? " holds an extent store of a newer release"
                                                                      : " has a damaged or unreadable store label"));
  if (size() < found->image_bytes())
    return std::unexpected(
        fmt::format("{} has shrunk to {} bytes, and its extent store needs {}", path_, size(), found->image_bytes()));
  set_label(std::move(*found));
  return {};
}

std::expected<unsigned, std::string> ExtentImage::write_label(const ExtentLabel& label) {
  const std::string bytes = encode_label(label);
  unsigned written = 0;
  for (const std::uint64_t offset : extent_label_offsets) {
    if (read({offset, bytes.size()}) == bytes) continue;
    if (auto ok = write({offset, bytes.size()}, bytes); !ok) return std::unexpected(ok.error());
    if (auto ok = commit(); !ok) return std::unexpected(ok.error());
    ++written;
  }
  set_label(label);
  return written;
}

std::expected<void, std::string> ExtentImage::format(std::uint64_t journal_bytes, std::string wrapped_key) {
  const std::uint64_t bytes = size();
  if (bytes < min_image_bytes || bytes > max_image_bytes)
    return std::unexpected(
        fmt::format("{} has {} MiB, and an extent store needs between 128 MiB and 1 PiB", path_, bytes >> 20));
  std::random_device random;
  const ExtentLabel label{std::uniform_int_distribution<std::uint64_t>()(random), divide_image(bytes, journal_bytes),
                          std::move(wrapped_key)};
  // An old label must not outlast a part of its store.
  for (const std::uint64_t offset : extent_label_offsets)
    if (auto ok = write({offset, extent_label_bytes}); !ok) return ok;
  if (auto ok = commit(); !ok) return ok;
  for (const Region range : {Region{0, label.region(FileKind::journal)->offset + zeroed_start_bytes},
                             Region{label.region(FileKind::extents)->offset, zeroed_start_bytes}, tail_of(label)})
    if (auto ok = write(range); !ok) return ok;
  if (auto ok = commit(); !ok) return ok;
  if (auto ok = write_label(label); !ok) return std::unexpected(ok.error());
  if (device_) ::ioctl(fd(), BLKRRPART);  // drops old partitions, if this user may
  return {};
}

std::expected<bool, std::string> ExtentImage::grow() {
  if (size() < label_.image_bytes() || size() > max_image_bytes) return false;
  ExtentLabel label = label_;
  label.sizes.extent_bytes += (size() - label.image_bytes()) / region_unit * region_unit;
  if (label.image_bytes() == label_.image_bytes()) return false;
  if (auto ok = write(tail_of(label)); !ok) return std::unexpected(ok.error());
  if (auto ok = commit(); !ok) return std::unexpected(ok.error());
  if (auto ok = write_label(label); !ok) return std::unexpected(ok.error());
  return true;
}

int ExtentImage::sync() {
  const std::lock_guard lock(sync_mutex_);
  int error = sync_error_;
  while (error == 0 && ::fdatasync(fd()) != 0) error = errno == EINTR ? 0 : note_sync(errno);
  return error != 0 ? error : sync_error_.load();
}

int ExtentImage::open_for_syncs() const {
  return ::open(fmt::format("/proc/self/fd/{}", fd()).c_str(), O_RDONLY | O_CLOEXEC);
}

// A cancelled sync has not run. With O_DIRECT there are no dirty pages that a lack of memory could have lost.
int ExtentImage::note_sync(int error) {
  if (error == EINTR || error == ECANCELED || (direct_ && is_shortage(error))) return error;
  if (error != 0 && sync_error_ == 0) sync_error_ = is_shortage(error) ? EIO : error;  // callers would retry a shortage
  return sync_error_;
}

// The kernel sends a write-through device no flush either.
bool ExtentImage::needs_sync() {
  if (!writes_through_ || sync_error_ != 0) return true;
  std::array<char, 16> mode{};
  const bool known = ::pread(cache_setting_.fd, mode.data(), mode.size() - 1, 0) > 0;
  if (!known || std::string_view(mode.data()) != "write through\n") writes_through_ = false;
  return !writes_through_;
}

int ExtentImage::discard(Region range) {
  const std::uint64_t arguments[] = {range.offset, range.size};
  if (::ioctl(fd(), BLKDISCARD, arguments) == 0) return 0;
  if (errno != EOPNOTSUPP && errno != ENOTTY) return errno;
  discards_ = false;
  return 0;
}

}  // namespace sd::runtime
