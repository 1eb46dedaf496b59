#include "runtime/node/salvage.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <vector>

#include "core/base/limits.hpp"
#include "core/base/runs.hpp"
#include "runtime/node/file_cache.hpp"

namespace sd::runtime {

namespace {

constexpr int max_damaged_names = 100;

// Returns 0 or an errno value. Unreadable blocks get a second try after the copy was synced: if the whole drive failed
// for a moment, it works again by then.
int copy_readable_blocks(int from, int to, off_t size) {
  if (::ftruncate(to, size) != 0) return errno;
  std::vector<off_t> missing;
  for (off_t at = 0; at < size; at += limits::block_size) missing.push_back(at);
  for (int pass = 0; pass < 2; ++pass) {
    for (const off_t at : std::exchange(missing, {})) {
      std::array<std::byte, limits::block_size> block;
      const ssize_t n = ::pread(from, block.data(), block.size(), at);
      if (n < 0) missing.push_back(at);
      if (n <= 0 || is_zero({block.data(), static_cast<std::size_t>(n)})) continue;
      const ssize_t written = ::pwrite(to, block.data(), static_cast<std::size_t>(n), at);
      if (written != n) return written < 0 ? errno : ENOSPC;
    }
    if (::fdatasync(to) != 0) return errno;
  }
  return 0;
}

std::expected<Salvaged, int> replace_by_copy(const std::string& path, const std::string& copy_path) {
  Salvaged result{path + ".damaged"};
  struct stat status;
  for (int i = 1; ::lstat(result.old_name.c_str(), &status) == 0; ++i) {
    if (i == max_damaged_names) return std::unexpected(EEXIST);
    result.old_name = fmt::format("{}.damaged.{}", path, i);
  }
  OpenFile original, copy, directory;
  directory.fd = ::open(path.substr(0, path.rfind('/')).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory.fd < 0) return std::unexpected(errno);
  copy.fd = ::open(copy_path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (copy.fd < 0) return std::unexpected(errno);
  original.fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (original.fd < 0 && is_out_of_descriptors(errno)) return std::unexpected(errno);
  off_t size = 0;
  if (original.fd >= 0 && ::fstat(original.fd, &status) == 0 && S_ISREG(status.st_mode)) {
    size = std::min<off_t>(status.st_size, limits::object_size);
    result.sync_failed = ::fdatasync(original.fd) != 0;
  }
  if (const int error = copy_readable_blocks(original.fd, copy.fd, size); error != 0) return std::unexpected(error);
  // With a link, a crash at any point leaves a file at `path`. Directories and some file systems allow none.
  const bool linked = ::link(path.c_str(), result.old_name.c_str()) == 0;
  if (!linked && ::rename(path.c_str(), result.old_name.c_str()) != 0) return std::unexpected(errno);
  if (::rename(copy_path.c_str(), path.c_str()) != 0) {
    const int error = errno;
    linked ? ::unlink(result.old_name.c_str()) : ::rename(result.old_name.c_str(), path.c_str());
    return std::unexpected(error);
  }
  if (::fsync(directory.fd) != 0) return std::unexpected(errno);
  return result;
}

}  // namespace

std::expected<Salvaged, int> salvage(const std::string& path) {
  const std::string copy_path = path + ".new";
  auto result = replace_by_copy(path, copy_path);
  if (!result) ::unlink(copy_path.c_str());
  return result;
}

void redirty_cached_pages(int fd) {
  struct stat status;
  if (::fstat(fd, &status) != 0 || status.st_size == 0) return;
  const auto size = static_cast<std::size_t>(status.st_size);
  std::vector<std::byte> page(static_cast<std::size_t>(::sysconf(_SC_PAGESIZE)));
  std::vector<unsigned char> cached((size + page.size() - 1) / page.size());
  void* const mapped = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, fd, 0);
  if (mapped == MAP_FAILED) return;
  const bool known = ::mincore(mapped, size, cached.data()) == 0;
  ::munmap(mapped, size);
  for (std::size_t i = 0; known && i < cached.size(); ++i) {
    const auto at = static_cast<off_t>(i * page.size());
    const ssize_t n = (cached[i] & 1) != 0 ? ::pread(fd, page.data(), page.size(), at) : 0;
    if (n > 0 && !is_zero({page.data(), static_cast<std::size_t>(n)}))
      (void)!::pwrite(fd, page.data(), static_cast<std::size_t>(n), at);
  }
}

}  // namespace sd::runtime
