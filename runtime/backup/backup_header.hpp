// The line of JSON at the start of a backup, which says what the backup is of.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/backup/vdi_settings.hpp"

namespace sd::backup {

inline constexpr std::size_t max_backup_header_bytes = 64u << 10;

struct SnapshotMark {
  std::string tag;
  std::string id;  // unique among the snapshots of all clusters
  friend bool operator==(const SnapshotMark&, const SnapshotMark&) = default;
};

struct BackupHeader {
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0, policy = 0;
  std::optional<SnapshotMark> snapshot;  // that was saved
  std::optional<SnapshotMark> since;     // the base of an incremental backup
  VdiSettings settings{};
  bool had_access_list = false;
};

// Throws CommandError.
BackupHeader parse_backup_header(std::string_view line);

// Whether two backups of snapshots have the same records. Name and redundancy may have changed between them.
inline bool same_subject(const BackupHeader& a, const BackupHeader& b) {
  return a.size == b.size && a.snapshot == b.snapshot && a.since == b.since;
}

}  // namespace sd::backup
