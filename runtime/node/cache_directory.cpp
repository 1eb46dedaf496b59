#include "runtime/node/cache_directory.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace sd::runtime {

std::expected<std::unique_ptr<CacheDirectory>, std::string> CacheDirectory::open(const std::string& path) {
  const auto refuse = [&](const std::string& why) {
    return std::unexpected("cannot keep the cache in " + path + ": " + why + "; choose another --cache-dir");
  };
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return refuse(std::strerror(errno));
  const int file = ::open(file_in(path).c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (file < 0) return refuse(std::strerror(errno));
  auto opened = std::make_unique<CacheDirectory>(file);
  // A process that was killed gives its locks back one after the other.
  for (int tries = 50; ::flock(file, LOCK_EX | LOCK_NB) != 0; ::usleep(20'000))
    if (--tries == 0) return refuse("another sheep uses it for its cache");
  if (::ftruncate(file, 0) != 0) return refuse(std::strerror(errno));
  return opened;
}

CacheDirectory::~CacheDirectory() { ::close(file_); }

}  // namespace sd::runtime
