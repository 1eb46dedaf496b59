#include "runtime/os/service_manager.hpp"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <cstring>

namespace sd::runtime {

ServiceManager::ServiceManager() : watched_(std::getenv("WATCHDOG_USEC") != nullptr) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (!path || std::strlen(path) < 2 || std::strlen(path) >= sizeof address.sun_path) return;
  std::memcpy(address.sun_path, path, std::strlen(path));
  if (path[0] == '@') address.sun_path[0] = '\0';  // a name that no file system has
  fd_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + std::strlen(path));
  if (fd_ < 0 || ::connect(fd_, reinterpret_cast<const sockaddr*>(&address), size) == 0) return;
  ::close(fd_);
  fd_ = -1;
}

ServiceManager::~ServiceManager() {
  if (fd_ >= 0) ::close(fd_);
}

void ServiceManager::ready(const std::string& status) {
  if (status == told_) return;
  told_ = status;
  send("READY=1\nSTATUS=" + status);
}

void ServiceManager::alive() const {
  if (watched_) send("WATCHDOG=1");
}

void ServiceManager::stopping() { send("STOPPING=1\nSTATUS=stopping"); }

// A manager that does not listen any more is no trouble of the service's.
void ServiceManager::send(std::string_view text) const {
  if (fd_ >= 0) [[maybe_unused]]
    const auto ignored = ::send(fd_, text.data(), text.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace sd::runtime
