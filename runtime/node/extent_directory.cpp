#include "runtime/node/extent_directory.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "runtime/node/file_system.hpp"

namespace sd::runtime {

namespace {

// The file system may be shared, so the default is modest.
constexpr std::uint64_t max_default_image_bytes = 32ull << 30;
constexpr std::uint64_t kept_beside_image = 16u << 20;  // for the cluster log

std::unexpected<std::string> failed_to(std::string_view verb, const std::string& path) {
  return std::unexpected(fmt::format("cannot {} {}: {}", verb, path, std::strerror(errno)));
}

std::expected<void, std::string> sync_entries(const std::string& directory) {
  OpenFile opened;
  opened.fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (opened.fd < 0 || ::fsync(opened.fd) != 0) return failed_to("sync", directory);
  return {};
}

// A file system that the store takes whole has no other users.
std::optional<UsableSpace> space_for_store(const std::string& directory, const DriveOptions& options) {
  const auto space = usable_space(directory);
  if (!space || (options.takes_whole && is_dedicated(directory))) return space;
  return without_share(*space, options.keep_free_percent);
}

std::expected<void, std::string> check_free_space(const std::string& directory, std::uint64_t bytes,
                                                  std::uint64_t allocated, const DriveOptions& options) {
  const auto space = space_for_store(directory, options);
  if (space && space->total > 0 && !space->limited_by_inodes && space->free < bytes - allocated + kept_beside_image)
    return std::unexpected(fmt::format("{} has {} MiB free, too little for an extent store of {} MiB (--store-size)",
                                       directory, space->free >> 20, bytes >> 20));
  return {};
}

// Extends the file from `from` to `bytes`.
std::expected<void, std::string> allocate(int fd, const std::string& path, std::uint64_t from, std::uint64_t bytes,
                                          const Log& log) {
  while (::fallocate(fd, 0, static_cast<off_t>(from), static_cast<off_t>(bytes - from)) != 0) {
    if (errno == EINTR) continue;
    if (errno != EOPNOTSUPP || ::ftruncate(fd, static_cast<off_t>(bytes)) != 0) return failed_to("allocate", path);
    log.warning(fmt::format("the file system of {} cannot preallocate: the store fails if it fills up", path));
    break;
  }
  return {};
}

std::expected<void, std::string> build_image(const std::string& path, std::uint64_t bytes, std::uint64_t journal_bytes,
                                             const Log& log) {
  OpenFile file;
  file.fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file.fd < 0) return failed_to("create", path);
  if (auto ok = allocate(file.fd, path, 0, bytes, log); !ok) return ok;
  const auto image = ExtentImage::open(path, ExtentImage::Access::write);
  if (!image) return std::unexpected(image.error());
  return (*image)->format(journal_bytes, "");
}

std::expected<void, std::string> create_image(const std::string& directory, const DriveOptions& options,
                                              const Log& log) {
  const std::string path = image_path(directory), draft = path + ".new";
  ::unlink(draft.c_str());
  const std::uint64_t bytes = new_image_size(directory, options);
  if (auto ok = check_free_space(directory, bytes, 0, options); !ok) return ok;
  auto built = build_image(draft, bytes, options.journal_bytes, log);
  if (built && ::rename(draft.c_str(), path.c_str()) != 0) built = failed_to("create", path);
  if (built)
    log.info(fmt::format("created an extent store of {} MiB in {}", bytes >> 20, path));
  else
    ::unlink(draft.c_str());
  return built;
}

// To `wanted` bytes, or to the size that the file has if that is more. Without the space for it, the file is cut back
// to what its label names, and the store goes on.
std::expected<void, std::string> resize_image(const ExtentImage& image, const std::string& directory,
                                              const DriveOptions& options, const Log& log) {
  const std::uint64_t wanted = options.image_bytes, used = image.label().image_bytes(),
                      bytes = std::max(wanted, image.size());
  if (wanted != 0 && wanted < used)
    log.info(fmt::format("{} keeps its size of {} MiB: an extent store cannot shrink", image.path(), used >> 20));
  if (bytes < used + region_unit) return {};
  auto ok = check_free_space(directory, bytes, image.size(), options);
  if (ok) ok = allocate(image.fd(), image.path(), used, bytes, log);
  if (ok) return {};
  log.warning(fmt::format("{} cannot grow: {}", image.path(), ok.error()));
  if (::ftruncate(image.fd(), static_cast<off_t>(used)) != 0) return failed_to("truncate", image.path());
  return {};
}

// The image is durable before the mark is, and the mark before the store is used.
std::expected<void, std::string> mark_directory(const std::string& directory) {
  if (!has_extent_mark(directory)) {
    if (auto ok = sync_entries(directory); !ok) return ok;
    const std::string path = directory + "/meta";
    if (has_identity(directory) || ::rmdir(path.c_str()) != 0)
      return std::unexpected(directory + " holds both a file store and the file `extents`: move that file away");
    OpenFile mark;
    mark.fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (mark.fd < 0) return failed_to("create", path);
  }
  return sync_entries(directory);
}

}  // namespace

std::uint64_t new_image_size(const std::string& directory, const DriveOptions& options) {
  auto space = space_for_store(directory, options);
  if (space && options.takes_whole && is_dedicated(directory)) {
    const std::uint64_t kept = space->free / 100 + 2 * kept_beside_image;  // for the file system's own metadata
    return std::clamp((space->free - std::min(space->free, kept)) >> 20 << 20, min_image_bytes, max_image_bytes);
  }
  if (options.image_bytes != 0) return options.image_bytes;
  if (!space) space = space_for_store(std::filesystem::path(directory).parent_path().string(), options);
  return std::clamp(space ? space->free / 4 >> 20 << 20 : 0, min_image_bytes, max_default_image_bytes);
}

std::expected<std::shared_ptr<ExtentImage>, std::string> open_extent_directory(const std::string& directory,
                                                                               const DriveOptions& options,
                                                                               const Log& log) {
  if (layout_of(directory) != StoreLayout::extent)
    if (auto ok = create_image(directory, options, log); !ok) return std::unexpected(ok.error());
  const std::string path = image_path(directory);
  if (is_block_device(path)) return std::unexpected(path + " is a device: name it as a drive of its own");
  auto image = ExtentImage::open(path, ExtentImage::Access::write, options.timeout);
  if (!image) return image;
  if (auto ok = (*image)->load(); !ok) return std::unexpected(ok.error());
  if (auto ok = mark_directory(directory); !ok) return std::unexpected(ok.error());
  if (auto ok = resize_image(**image, directory, options, log); !ok) return std::unexpected(ok.error());
  if (!(*image)->is_direct()) log.info(fmt::format("{} uses the page cache: its file system has no O_DIRECT", path));
  return image;
}

std::expected<void, std::string> wipe_extent_directory(const std::string& directory) {
  if (has_cluster_log(directory)) return std::unexpected("it is a node's data directory, which is never wiped");
  if (layout_of(directory) != StoreLayout::extent) {
    if (!has_identity(directory)) return {};
    return std::unexpected("only devices and extent stores are wiped: empty this directory on the node");
  }
  // The mark goes last, so the drive is refused after an interrupted wipe.
  for (const char* name : {"/extents", "/node", "/key", "/meta"}) {
    const std::string path = directory + name;
    if (std::remove(path.c_str()) != 0 && errno != ENOENT) return failed_to("remove", path);
    if (auto ok = sync_entries(directory); !ok) return ok;
  }
  if (const std::string path = directory + "/meta"; ::mkdir(path.c_str(), 0700) != 0) return failed_to("create", path);
  return sync_entries(directory);
}

}  // namespace sd::runtime
