// The file system under a drive: whether it can do what the store needs, and how much of it is usable.
// docs/operations.md lists the supported ones.
#pragma once
#include <sys/statfs.h>

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "runtime/os/log.hpp"

namespace sd::runtime {

// Probes the file systems of a drive and of its journal, and turns copy-on-write off where that is possible. Logs what
// is unsupported or limited. The error is a sentence for the user: syncs do not work there. A full file system passes.
std::expected<void, std::string> prepare_file_systems(const std::string& directory,
                                                      const std::string& journal_directory, const Log& log);

// Empty if the directory is not on btrfs.
std::string btrfs_sysfs_entry(const std::string& directory);

struct UsableSpace {
  std::uint64_t free = 0, total = 0;       // bytes; `free` is no more than objects with the free inodes can hold
  std::uint64_t free_inodes = UINT64_MAX;  // for objects
  bool limited_by_inodes = false;
};

UsableSpace usable_space(const struct statfs& file_system);
// Nothing after an error, which is in errno.
std::optional<UsableSpace> usable_space(const std::string& directory);
// Without the share that is left to other users of the file system.
UsableSpace without_share(UsableSpace space, std::uint32_t percent);
// The file system is on a device of its own, is almost empty, and holds nothing outside the directory.
bool is_dedicated(const std::string& directory);

}  // namespace sd::runtime
