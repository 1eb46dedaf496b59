// The findings about data drives that a node should be using and is not.
#pragma once
#include <optional>
#include <string>

#include "core/api/node_status.hpp"
#include "core/api/protocol.hpp"

namespace sd::client {

// DISK_FAILED or DISK_REFUSED; nothing if the drive is in use, was unplugged, or was dismissed and no data is lost.
std::optional<Finding> unused_drive_finding(const DiskStatus& drive, NodeId node, const std::string& address,
                                            bool data_is_lost = false);

// It stays until an operator replaces or dismisses the drive. Release 4e04082 reports DISK_FAILED as a note.
inline bool is_failed_drive(const Finding& finding) {
  return finding.code == "DISK_FAILED" || (finding.code == "DISK_REFUSED" && finding.severity != Severity::note);
}

// The paths of the failed, missing and refused drives, for cluster::StorageLoss.
std::string unused_drives_text(const std::vector<DiskStatus>& drives);

}  // namespace sd::client
