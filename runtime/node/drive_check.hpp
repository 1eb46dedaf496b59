// The periodic check of an open drive: whether it is still there, its free space, and whether its device has grown.
#pragma once
#include "runtime/node/drive.hpp"

namespace sd::runtime {

// Its calls block, and so may its destructor. One thread at a time may use it.
class DriveCheck {
 public:
  // `drive.directory` may be null.
  DriveCheck(std::string path, Drive drive) : path_(std::move(path)), drive_(std::move(drive)) {}

  DriveState run(const Log& log);
  // If the node has refused a new drive, perhaps an empty mount point, this gives its space back.
  void remove_unused_image() const;
  // See ExtentLabel::has_signature. It tries once.
  void add_signature(const Log& log);

 private:
  void follow_device_size(const Log& log);

  std::string path_;
  Drive drive_;
  std::uint64_t device_bytes_ = 0;  // that the label was last adjusted to
  Time grow_after_ = 0;
  bool has_tried_signature_ = false;
};

}  // namespace sd::runtime
