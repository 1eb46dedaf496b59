#include "apps/dog/images/output_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <vector>

#include "apps/dog/client.hpp"

namespace sd::dog {

namespace {

CommandError cannot_make(const std::string& path, int error) {
  return CommandError(error == EEXIST ? exit_code::exists : exit_code::system,
                      fmt::format("cannot create {}: {}{}", path, std::strerror(error),
                                  error == EEXIST ? "; --force replaces it" : ""));
}

}  // namespace

OutputFile::OutputFile(const std::string& path, bool replace)
    : given_(path), replace_(replace), target_(std::filesystem::absolute(path)), written_(target_) {
  struct stat old{};
  if (!replace && ::lstat(path.c_str(), &old) == 0) throw cannot_make(path, EEXIST);
  const bool exists = ::stat(path.c_str(), &old) == 0;
  if (exists && !S_ISREG(old.st_mode)) {
    if (file_.emplace(::open(path.c_str(), O_WRONLY | O_CLOEXEC)).fd < 0) throw cannot_make(path, errno);
    return;
  }
  if (exists && ::access(path.c_str(), W_OK) != 0) throw cannot_make(path, errno);
  if (exists) target_ = std::filesystem::canonical(target_);  // a link stays a link
  // The file has its final name from the beginning, since some formats note that name inside.
  std::string directory = target_.parent_path() / ".dog-XXXXXX";
  if (!::mkdtemp(directory.data())) throw cannot_make(path, errno);
  temporary_.path = directory;
  written_ = temporary_.path / target_.filename();
  if (file_.emplace(::open(written_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)).fd < 0)
    throw cannot_make(path, errno);
  // The old permissions are only right together with the old owner and group.
  if (exists && ::fchown(fd(), old.st_uid, old.st_gid) == 0) ::fchmod(fd(), old.st_mode & 0777);
}

void OutputFile::commit() {
  if (::fsync(fd()) != 0 && errno != EINVAL) throw cannot_make(given_, errno);  // EINVAL: a pipe, or the like
  if (temporary_.path.empty()) return;
  // Some formats have several files.
  const std::vector<std::filesystem::path> files(std::filesystem::directory_iterator(temporary_.path), {});
  for (const auto& file : files) {
    const auto to = target_.parent_path() / file.filename();
    int result = ::renameat2(AT_FDCWD, file.c_str(), AT_FDCWD, to.c_str(), replace_ ? 0 : RENAME_NOREPLACE);
    if (result != 0 && errno == EINVAL) result = ::rename(file.c_str(), to.c_str());  // NFS does not know the flag
    if (result != 0) throw cannot_make(to, errno);
  }
  const FileDescriptor directory(::open(target_.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.fd >= 0) ::fsync(directory.fd);
}

}  // namespace sd::dog
