// Writes a full or incremental backup of one VDI, in the format of backup_stream.hpp.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include "runtime/backup/content_digest.hpp"
#include "runtime/backup/context.hpp"

namespace sd::backup {

struct BackupOptions {
  std::string name{};  // NAME or NAME@TAG
  std::string file = "-";
  std::string tag{};
  std::string since{};    // tag of the base snapshot; empty: a full backup
  int level = 1;          // of zstd
  bool resume = false;    // continue the file if it exists, and keep it on failure
  bool read_all = false;  // read both snapshots in full to confirm the changes
};

struct BackupResult {
  std::string name, since;                       // with their tags; `since` is empty for a full backup
  std::uint64_t size = 0;                        // of the VDI
  std::uint64_t data_bytes = 0, file_bytes = 0;  // written in this run, before and after compression
  std::optional<ContentDigest> digest;           // none: the file was already complete
  bool resumed = false;
};

// Throws CommandError, also when interrupted. A failed backup leaves no file, unless `resume` is set.
BackupResult back_up_vdi(const Context& context, VdiClient& client, const BackupOptions& arguments);

}  // namespace sd::backup
