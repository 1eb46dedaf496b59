#include "runtime/backup/file_io.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "core/base/limits.hpp"
#include "core/base/runs.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::backup {

namespace {
CommandError file_error(const char* what) {
  return {errno == ENOSPC ? exit_code::full : exit_code::system, fmt::format("{}: {}", what, std::strerror(errno))};
}
}  // namespace

std::uint64_t step(std::uint64_t at, std::uint64_t end) {
  return std::min<std::uint64_t>(end - at, limits::object_size - at % limits::object_size);
}

FileDescriptor::~FileDescriptor() {
  if (fd >= 0) ::close(fd);
}

BackupFile::BackupFile(const std::string& path, int flags)
    : opened_(path == "-" ? -1 : ::open(path.c_str(), flags | O_CLOEXEC, 0600)), fd_(opened_.fd) {
  const bool writes = (flags & O_ACCMODE) != O_RDONLY;
  if (path == "-") fd_ = writes ? STDOUT_FILENO : STDIN_FILENO;
  if (fd_ < 0)
    throw CommandError(errno == EEXIST ? exit_code::exists : exit_code::system,
                       fmt::format("cannot open {}: {}", path, std::strerror(errno)));
  if (::isatty(fd_) == 1)
    throw CommandError(exit_code::usage,
                       writes ? "refusing to write a backup to a terminal; give a file name or redirect the output"
                              : "give the backup as a file name or on standard input");
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code ignored;
  if (!path.empty()) std::filesystem::remove_all(path, ignored);
}

void write_fully(int fd, std::string_view data) {
  while (!data.empty()) {
    stop_if_interrupted();  // a pipe may stay full forever
    const ssize_t n = ::write(fd, data.data(), data.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) throw file_error("cannot write");
    data.remove_prefix(static_cast<std::size_t>(n));
  }
}

SparseFile::SparseFile(int fd) : fd_(fd) {
  struct stat file{};
  const off_t at = ::lseek(fd, 0, SEEK_CUR);
  const int flags = ::fcntl(fd, F_GETFL);
  keeps_holes_ = ::fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && at >= 0 && at >= file.st_size && flags >= 0 &&
                 (flags & O_APPEND) == 0;
  at_ = keeps_holes_ ? static_cast<std::uint64_t>(at) : 0;
}

void SparseFile::put(std::string_view data) {
  at_ += data.size();
  write_fully(fd_, data);
}

void SparseFile::write(std::string_view data) {
  constexpr std::size_t block = limits::block_size;
  if (!keeps_holes_) return put(data);
  while (!data.empty()) {
    // Runs of blocks that are all zeros, or that are not.
    std::size_t size = 0;
    const bool hole = is_zero(data.substr(0, block - at_ % block));
    do size = std::min<std::size_t>(data.size(), size == 0 ? block - at_ % block : size + block);
    while (size < data.size() && is_zero(data.substr(size, block)) == hole);
    if (hole)
      zeros(size);
    else
      put(data.substr(0, size));
    data.remove_prefix(size);
  }
}

void SparseFile::zeros(std::uint64_t length) {
  if (keeps_holes_) {
    at_ += length;
    if (::lseek(fd_, static_cast<off_t>(at_), SEEK_SET) < 0) throw file_error("cannot write");
    return;
  }
  static const std::string some(limits::object_size, '\0');
  for (; length > 0; length -= std::min<std::uint64_t>(length, limits::object_size))
    put(std::string_view(some).substr(0, std::min<std::uint64_t>(length, limits::object_size)));
}

void SparseFile::finish() {
  if (keeps_holes_ && ::ftruncate(fd_, static_cast<off_t>(at_)) != 0) throw file_error("cannot write");
}

std::uint64_t skip_hole(int fd, std::uint64_t most) {
  struct stat file{};
  const off_t at = ::lseek(fd, 0, SEEK_CUR);
  if (at < 0 || ::fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || at >= file.st_size) return 0;
  off_t data = ::lseek(fd, at, SEEK_DATA);
  if (data < 0 && errno == ENXIO) data = file.st_size;  // nothing but a hole is left
  const std::uint64_t length = data > at ? std::min(static_cast<std::uint64_t>(data - at), most) : 0;
  ::lseek(fd, at + static_cast<off_t>(length), SEEK_SET);
  return length;
}

std::size_t read_fully(int fd, char* to, std::size_t size) {
  std::size_t have = 0;
  while (have < size) {
    const ssize_t n = ::read(fd, to + have, size - have);
    if (n < 0 && errno == EINTR) {
      stop_if_interrupted();
      continue;
    }
    if (n < 0) throw file_error("cannot read");
    if (n == 0) break;
    have += static_cast<std::size_t>(n);
  }
  return have;
}

}  // namespace sd::backup
