#include "runtime/node/old_directory.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <string_view>

namespace sd::runtime {

namespace {

// Both files begin with two slots that are written in turn, so either slot may be torn.
bool has_slot_with_magic(const std::string& path, std::string_view magic) {
  constexpr off_t slot_size = 4096;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return false;
  const auto magic_at = [&](off_t offset) {
    std::string bytes(magic.size(), '\0');
    return ::pread(fd, bytes.data(), bytes.size(), offset) > 0 && bytes == magic;
  };
  const bool found = magic_at(0) || magic_at(slot_size);
  ::close(fd);
  return found;
}

}  // namespace

std::expected<void, std::string> check_not_old_release(const std::string& directory,
                                                       const std::string& journal_directory) {
  const std::string journal = journal_directory.empty() ? directory + "/journal" : journal_directory;
  // The magic number and the version: an encrypted identity file matches four bytes too easily.
  const bool old_identity = has_slot_with_magic(directory + "/node", std::string_view("HSDI\2\0\0\0", 8));
  if (!old_identity && !has_slot_with_magic(journal + "/journal", "SDSSUPR1")) return {};
  return std::unexpected(
      fmt::format("{} was written by release 1739b1e (0.1.0), whose format this release cannot open. The directory was "
                  "not changed; keep it. Start a cluster on new directories, then copy every VDI into it with `dog "
                  "upgrade migrate DIR...`, naming the data directories of all stopped old nodes (docs/migrate.md)",
                  old_identity || journal_directory.empty() ? directory : journal));
}

}  // namespace sd::runtime
