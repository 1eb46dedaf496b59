// The data drives that a node no longer uses, and the paths of those that it uses. The identity file keeps them from
// former_drives_level on, so that a failed drive is reported until an operator has dealt with it, also after a restart.
//
// Nothing here decides whether the data on a drive can be trusted: that is the job of DiskRecord.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "core/base/codec.hpp"

namespace sd::control {

struct FormerDrive {
  std::uint32_t short_id = 0;  // the low half of DiskRecord::id; 0: the node never used the drive
  std::string path;            // empty: not known
  bool failed = false;         // false: an operator has unplugged or dismissed it
  // What an operator calls it: its path, or else its number.
  std::string name() const { return path.empty() ? "drive-" + std::to_string(short_id) : path; }
  friend bool operator==(const FormerDrive&, const FormerDrive&) = default;
};
inline constexpr std::size_t max_former_drives = 32;

struct DrivePaths {
  std::vector<FormerDrive> former;
  std::vector<std::string> used;  // one for each DiskRecord
};

// The encoded size if no path is written.
constexpr std::size_t min_drive_paths_size(std::size_t former, std::size_t used) { return 1 + 6 * former + used; }

// Appends at most `room` bytes, which must be at least min_drive_paths_size. A path is left out if it does not fit or
// is longer than 255 bytes.
void encode_drive_paths(const DrivePaths& paths, std::size_t room, std::string& out);
DrivePaths decode_drive_paths(Reader& in, std::size_t used);

}  // namespace sd::control
