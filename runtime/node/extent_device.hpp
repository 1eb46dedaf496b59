// A block device as a data drive: whether its contents may be overwritten, and its key. The node itself decides whether
// an existing store is its own (core/node/further_disks.hpp). Every error is a sentence for the user.
#pragma once
#include "runtime/node/drive.hpp"

namespace sd::runtime {

// Creates a store if the device is unused or is to be wiped. A refused device is not changed.
std::expected<Drive, std::string> open_extent_device(const std::string& path, const DriveOptions& options,
                                                     const Log& log);

struct DeviceContents {
  std::uint64_t size = 0;
  std::string data;  // a sentence that names what a new store would destroy; empty: nothing
};
// Changes nothing. It fails if the device is in use, or too small.
std::expected<DeviceContents, std::string> contents_of_device(const std::string& path);

// As open_data_key, for a loaded image.
std::expected<std::shared_ptr<const secure::DataKey>, std::string> open_device_key(const ExtentImage& image,
                                                                                   const std::string& disk_key);

// As secure::change_disk_key.
std::expected<void, std::string> change_device_key(const std::string& path, const std::string& old_key,
                                                   const std::string& new_key);

}  // namespace sd::runtime
