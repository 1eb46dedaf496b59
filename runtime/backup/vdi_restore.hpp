// Verifies and restores backups of one VDI.
//
// Restoring the backup of a snapshot leaves a snapshot with the same tag. An incremental backup applies only to an
// unused VDI that has a snapshot restored from the backup's base and still has the contents of that snapshot.
#pragma once
#include <cstdint>
#include <string>
#include "runtime/backup/backup_header.hpp"
#include "runtime/backup/backup_stream.hpp"
#include "runtime/backup/context.hpp"

namespace sd::backup {

struct RestoreOptions {
  RedundancyWish redundancy{};  // default: as saved
  bool resume = false;          // continue a partial full restore, and keep it on failure
  bool read_all = false;        // after an incremental backup, verify the whole VDI
  std::string pool{};           // default: as saved
};

// Both read to the end of the backup, whose parsed header is `about`, and return the bytes of data. They throw
// CommandError. A restore that fails or is interrupted is undone, unless `resume` is set.
std::uint64_t check_backup(const Context& context, BackupReader& reader, const BackupHeader& about);
std::uint64_t restore_vdi(const Context& context, VdiClient& client, BackupReader& reader, const BackupHeader& about,
                          const std::string& name, const RestoreOptions& arguments);

}  // namespace sd::backup
