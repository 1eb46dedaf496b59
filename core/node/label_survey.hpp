// Reads the labels of a node's data drives, to rebuild the identity that was lost with its data directory. See
// docs/design/lost-state.md.
#pragma once
#include <map>
#include <vector>

#include "core/control/identity.hpp"
#include "core/node/drive_label.hpp"
#include "core/node/node.hpp"

namespace sd {

class LabelSurvey {
 public:
  static constexpr std::uint64_t disk_tag = 0x08ULL << 56;

  explicit LabelSurvey(const std::vector<OfferedDisk>& drives) : drives_(drives) {}

  void start(std::vector<DiskOp>& disk);
  void on_disk(const DiskDone& done, std::vector<DiskOp>& disk);
  bool is_done() const { return in_flight_ == 0; }
  control::Heritage result() const;

 private:
  void read(std::uint8_t drive, std::uint64_t attempt, std::vector<DiskOp>& disk);
  const std::string& path_of(std::size_t drive) const { return drives_[drive - 1].path; }

  const std::vector<OfferedDisk>& drives_;
  std::map<std::size_t, DriveLabel> labels_;  // by FileId::disk
  unsigned in_flight_ = 0;
};

}  // namespace sd
