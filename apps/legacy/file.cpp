#include "apps/legacy/file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "apps/legacy/format.hpp"

namespace sd::legacy {

File::File(const std::filesystem::path& path) : fd_(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)) {
  if (fd_ < 0 && (errno == ENOENT || errno == ENOTDIR)) return;
  if (fd_ < 0) throw Error(Error::Kind::system, fmt::format("cannot open {}: {}", path.string(), std::strerror(errno)));
  struct stat status{};
  if (::fstat(fd_, &status) != 0 || !S_ISREG(status.st_mode)) {
    ::close(fd_);
    throw Error(Error::Kind::refused, fmt::format("{} is not a regular file", path.string()));
  }
  size_ = static_cast<std::uint64_t>(status.st_size);
}

File& File::operator=(File&& other) noexcept {
  std::swap(fd_, other.fd_);
  std::swap(size_, other.size_);
  return *this;
}

File::~File() {
  if (fd_ >= 0) ::close(fd_);
}

void File::read(std::uint64_t offset, std::span<char> out) const {
  std::size_t step = out.size();
  while (!out.empty() && offset < size_) {
    const ssize_t got = ::pread(fd_, out.data(), std::min(step, out.size()), static_cast<off_t>(offset));
    if (got == 0) break;
    if (got < 0 && errno == EINTR) continue;
    if (got < 0 && step > block_bytes) {  // find the unreadable blocks one by one
      step = block_bytes;
      continue;
    }
    const std::size_t done = got > 0 ? static_cast<std::size_t>(got) : std::min(step, out.size());
    if (got < 0) std::ranges::fill(out.first(done), '\0');
    offset += done;
    out = out.subspan(done);
  }
  std::ranges::fill(out, '\0');
}

std::string File::read(std::uint64_t offset, std::size_t length) const {
  std::string bytes(length, '\0');
  read(offset, bytes);
  return bytes;
}

bool File::lock() const { return !exists() || ::flock(fd_, LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK; }

}  // namespace sd::legacy
