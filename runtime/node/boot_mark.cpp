#include "runtime/node/boot_mark.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <random>

namespace sd::runtime {

BootMark boot_mark(const std::string& directory) {
  const int fd = ::open((directory + "/.boot").c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  BootMark mark;
  if (::pread(fd, &mark.number, sizeof mark.number, 0) != sizeof mark.number || mark.number == 0) {
    mark = {std::uint64_t{1} << 32 | std::random_device()(), true};
    (void)!::pwrite(fd, &mark.number, sizeof mark.number, 0);
  }
  if (fd >= 0) ::close(fd);
  return mark;
}

void remove_boot_mark(const std::string& directory) { ::unlink((directory + "/.boot").c_str()); }

}  // namespace sd::runtime
