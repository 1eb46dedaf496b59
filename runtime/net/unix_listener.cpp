#include "runtime/net/unix_listener.hpp"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>

namespace sd::runtime {

namespace {

// Removes a socket that a process left behind when it was killed. Anything else in its place is an error.
std::expected<void, std::string> remove_stale(const sockaddr_un& address) {
  const char* path = address.sun_path;
  struct stat s;
  if (::lstat(path, &s) != 0) return {};  // none there, or bind says what is wrong
  if (!S_ISSOCK(s.st_mode))
    return std::unexpected(
        fmt::format("cannot listen on {}: the path exists and is not a socket: choose another path", path));
  const int probe = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (probe < 0) return std::unexpected(fmt::format("cannot create a socket: {}", std::strerror(errno)));
  const bool dead = ::connect(probe, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
                    (errno == ECONNREFUSED || errno == ENOENT);
  ::close(probe);
  if (!dead)
    return std::unexpected(fmt::format(
        "cannot listen on {}: the socket is in use by another process: stop that one or choose another path", path));
  if (::unlink(path) != 0 && errno != ENOENT)
    return std::unexpected(fmt::format("cannot replace the old socket {}: {}", path, std::strerror(errno)));
  return {};
}

}  // namespace

std::expected<int, std::string> listen_on_path(const std::string& path, mode_t mode, std::optional<gid_t> group) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path)
    return std::unexpected(fmt::format("the socket path {} is longer than {} bytes: choose a shorter one", path,
                                       sizeof address.sun_path - 1));
  std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
  if (auto ok = remove_stale(address); !ok) return std::unexpected(std::move(ok.error()));
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return std::unexpected(fmt::format("cannot create a socket: {}", std::strerror(errno)));
  const bool bound =
      ::fchmod(fd, mode) == 0 && ::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  // bind applies the umask, which other threads rely on. Nobody can connect before listen.
  if (bound && (!group || ::lchown(path.c_str(), static_cast<uid_t>(-1), *group) == 0) &&
      ::chmod(path.c_str(), mode) == 0 && ::listen(fd, 512) == 0)
    return fd;
  const int error = errno;
  ::close(fd);
  if (bound) ::unlink(path.c_str());
  return std::unexpected(fmt::format("cannot listen on {}: {}", path, std::strerror(error)));
}

}  // namespace sd::runtime
