// Storage's part in rebuilding a node from its drives, and in salvaging a drive.
#include <algorithm>

#include "core/node/storage.hpp"

namespace sd {

control::StorageFacts Storage::facts() const {
  control::StorageFacts facts{identity_.incarnation(), identity_.lost_writes() != 0, !further_.misses_some(), {}};
  for (const control::DiskRecord& drive : identity_.disks())
    if (!drive.lost) facts.drives.push_back(drive.id);
  facts.is_on_drives = facts.is_on_drives && store_->is_directory_unused();
  return facts;
}

// A rebuilt identity assumes the worst. The copy shows what the old one said, unless the node has lost a drive since,
// or uses one again that had failed.
void Storage::trust_inherited(Effects& fx) {
  const std::optional<control::CopyHeader> copy = std::exchange(inherited_, {});
  const auto drive_lost = state_.drive_lost_at.find(identity_.id());
  const auto had_failed = [&](const control::DiskRecord& drive) {
    return !drive.lost && std::ranges::count(copy->storage.drives, drive.id) == 0;
  };
  if (!copy || copy->storage.incarnation != identity_.rebuilt_from() || copy->storage.has_lost_writes ||
      has_found_loss_ || further_.has_taken_back() || std::ranges::any_of(identity_.disks(), had_failed) ||
      (drive_lost != state_.drive_lost_at.end() && drive_lost->second > copy->index))
    return;
  identity_.note_lost_writes(false, pool_, fx.disk);
  store_->set_lost_writes(0);
  if (tell_loss_after_ != 0) return;
  further_.inherit(copy->storage, fx.disk);
  if (!further_.misses_some()) store_->miss_nothing();
}

std::string Storage::begin_salvage(const std::string& path) {
  if (is_salvage_attached_) return "the node is still salvaging " + salvage_->status().path;
  if (std::string why = DriveSalvage::objection(state_); !why.empty()) return why;
  attach_wanted_.push_back({++last_disk_, path, {.salvage = true}});
  salvage_ = std::make_unique<DriveSalvage>(identity_.id(), state_, *store_, pool_, last_disk_, path);
  is_salvage_attached_ = true;
  return {};
}

// --take-back-disks salvages the drives that can no longer be taken back.
void Storage::tick_salvage(Time now, Effects& fx) {
  if (is_salvage_attached_ && salvage_->has_ended()) {
    is_salvage_attached_ = false;
    store_->close_visitor(now, store_fx_);
    detach_wanted_.push_back(salvage_->status().number);
    fx.log.push_back(
        {LogLine::Level::warning, "salvage of " + salvage_->status().path + ": " + salvage_->status().why});
  }
  if (!options_.take_back_disks || is_salvage_attached_ || !is_checked() || last_disk_ + 1 >= cache_file.disk) return;
  for (FurtherDisks::Entry& drive : further_.entries()) {
    if (!drive.is_stale || !begin_salvage(drive.path).empty()) continue;
    drive.is_stale = false;
    return;
  }
}

}  // namespace sd
