#include "core/node/label_survey.hpp"

#include <algorithm>

namespace sd {

constexpr std::uint64_t label_attempts = 3;  // of the label, and then of its spare

void LabelSurvey::start(std::vector<DiskOp>& disk) {
  for (std::size_t i = 0; i < drives_.size(); ++i)
    if (drives_[i].trouble.empty()) read(static_cast<std::uint8_t>(i + 1), 0, disk);
}

void LabelSurvey::read(std::uint8_t drive, std::uint64_t attempt, std::vector<DiskOp>& disk) {
  ++in_flight_;
  disk.push_back({.kind = DiskOp::Kind::read,
                  .file = {FileKind::identity, 0, 0, drive},
                  .tag = disk_tag | attempt,
                  .offset = attempt / label_attempts * limits::block_size,
                  .length = limits::block_size,
                  .slices = {}});
}

void LabelSurvey::on_disk(const DiskDone& done, std::vector<DiskOp>& disk) {
  --in_flight_;
  const std::uint64_t next = (done.tag & ~disk_tag) + 1;
  if (const auto label = DriveLabel::decode(done.data.bytes()))
    labels_[done.disk] = *label;
  else if (next < 2 * label_attempts)
    read(done.disk, next, disk);
}

control::Heritage LabelSurvey::result() const {
  // The drive may only be unmounted.
  for (std::size_t drive = 1; drive <= std::max<std::size_t>(drives_.size(), 1); ++drive)
    if (!labels_.contains(drive))
      return {.refusal = "--rebuild-directory found no label on " + (drives_.empty() ? "any drive" : path_of(drive)) +
                         ": mount the drive, or leave it out if it has failed"};
  const auto newest = std::ranges::max_element(labels_, {}, [](const auto& at) { return starts_of(at.second.stamp); });
  const DriveLabel& last = newest->second;
  control::Heritage heritage{.id = last.node, .last = last.stamp};
  for (const auto& [drive, label] : labels_) {
    if (label.node != last.node)
      return {.refusal = "--rebuild-directory needs the drives of one node, but " + path_of(drive) + " belongs to " +
                         id_text(label.node) + " and " + path_of(newest->first) + " to " + id_text(last.node)};
    const bool is_known = std::ranges::count(heritage.drives, label.id, &control::DiskRecord::id) > 0;
    if (label.used && !is_known && heritage.drives.size() + 1 < control::max_disk_records)
      heritage.drives.push_back(
          {.id = label.id, .stamp = label.stamp, .lost = label.stamp != last.stamp, .path = path_of(drive)});
  }
  return heritage;
}

}  // namespace sd
