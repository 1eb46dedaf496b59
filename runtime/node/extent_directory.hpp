// A directory whose store is the image `extents`. Its `meta` is a regular file instead of a directory, which makes
// releases without the extent store refuse it, and tells a lost image from a new drive.
//
// Only for the holder of the directory's lock. Every error is a sentence for the user.
#pragma once
#include "runtime/node/drive.hpp"

namespace sd::runtime {

// Creates the image unless the directory has had one, and extends its file if the options ask for more.
std::expected<std::shared_ptr<ExtentImage>, std::string> open_extent_directory(const std::string& directory,
                                                                               const DriveOptions& options,
                                                                               const Log& log);

// Makes an empty drive of a data drive with an extent store. Refuses a file store and a node's data directory.
std::expected<void, std::string> wipe_extent_directory(const std::string& directory);

// The directory need not exist yet.
std::uint64_t new_image_size(const std::string& directory, const DriveOptions& options);

}  // namespace sd::runtime
