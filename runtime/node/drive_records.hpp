// The data drives that a node opens although its configuration does not name them: the file `drives` in its data
// directory. It only says where to look: core/node/further_disks.hpp decides whether a drive may be used.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace sd::runtime {

struct DriveRecord {
  std::string path;
  std::uint64_t label = 0;  // ExtentLabel::id of a device; 0: a directory, or a device without a store yet
  friend bool operator==(const DriveRecord&, const DriveRecord&) = default;
};

// None without the file. Errors are sentences for the user.
std::expected<std::vector<DriveRecord>, std::string> read_drive_records(const std::string& directory);
// Durable when it returns. After a crash the file is the old one or the new one.
std::expected<void, std::string> write_drive_records(const std::string& directory,
                                                     const std::vector<DriveRecord>& records);

// Where the drive is now. A device is found by its label, so nothing is returned if its name has passed to another one.
std::optional<std::string> locate_drive(const DriveRecord& record, unsigned timeout_s);

// The same. In the first minute after a boot it waits for a device, which udev may not have set up yet: a node that
// went on without it would have to rebuild its contents. `on_wait` is called once, before it waits.
std::optional<std::string> await_drive(const DriveRecord& record, unsigned timeout_s,
                                       const std::function<void()>& on_wait);

}  // namespace sd::runtime
