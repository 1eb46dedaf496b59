// What the system knows about block devices. Calls may block if a device hangs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace sd::runtime {

// From udev's database, such as ID_SERIAL. Empty if it has none.
std::string udev_property(const std::string& device, const std::string& key);
// Of a device, or of the one under a directory. Empty if it is not known.
std::string serial_of(const std::string& path);
// ExtentLabel::id, also while the device is in use. 0 if it has no label, or cannot be read.
std::uint64_t extent_label_id(const std::string& device);
// The paths of the devices that are not empty, and are no part of another one.
std::vector<std::string> free_block_devices();
// A name in /dev/disk/by-id, which survives a reboot, or else `device` itself.
std::string stable_device_name(const std::string& device);

}  // namespace sd::runtime
