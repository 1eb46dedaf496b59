// Small wrappers of system calls.
#pragma once
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <utility>

namespace sd::map {

class UniqueFd {
 public:
  explicit UniqueFd(int fd = -1) : fd_(fd) {}
  UniqueFd(UniqueFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  UniqueFd& operator=(UniqueFd other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~UniqueFd() {
    if (fd_ >= 0) ::close(fd_);
  }
  int get() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }

 private:
  int fd_;
};

[[noreturn]] inline void throw_errno(const std::string& what) {
  throw std::system_error(errno, std::generic_category(), what);
}

// Empty if the file cannot be read.
inline std::string first_line(const std::filesystem::path& path) {
  std::string line;
  std::getline(std::ifstream(path), line);
  return line;
}

// Best effort, for existing files in /proc and /sys.
inline void write_setting(const std::filesystem::path& path, const std::string& value) {
  std::fstream(path, std::ios::in | std::ios::out) << value;
}

// Waits until either side has closed the connection. It reads nothing, and data does not wake it.
inline bool hangs_up(int socket, int timeout_ms) {
  pollfd watched{socket, POLLRDHUP, 0};
  return ::poll(&watched, 1, timeout_ms) > 0;
}

}  // namespace sd::map
