// Storage's part in detecting drives that were restored from an older image (core/cluster/journal_marks.hpp).
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/node/storage.hpp"

namespace sd {

static_assert(control::max_disk_records < cluster::JournalMarks::max_journals);

static bool is_ahead_of_a_drive(const cluster::JournalMarks& marks, const Disks& store) {
  return std::ranges::any_of(store.infos(), [&](const Disks::Info& drive) {
    const auto mark = marks.batches.find(drive.journal.id);
    return mark != marks.batches.end() && mark->second > std::max(drive.journal.at_start, drive.journal.synced_update);
  });
}

void Storage::check_marks(Time now, Effects& fx) {
  if (marked_at_ != never) return;
  marked_at_ = now;
  trust_inherited(fx);
  const auto recorded = state_.journal_marks.find(identity_.id());
  if (recorded == state_.journal_marks.end() || SD_BUG(ignore_journal_marks)) return;
  for (const Disks::Info& drive : store_->infos()) {
    const auto mark = recorded->second.batches.find(drive.journal.id);
    if (mark == recorded->second.batches.end() || drive.journal.at_start >= mark->second) continue;
    const FurtherDisks::Entry* entry = further_.find(drive.number);
    fx.log.push_back({LogLine::Level::error, "drive " + (entry ? entry->path : options_.directory) +
                                                 " is older than when it was last used; flushed writes are missing"});
    identity_.note_lost_writes(true, pool_, fx.disk);
    store_->set_lost_writes(identity_.lost_writes());
    if (identity_.noting()) store_->pause_until_noted();  // new batches would hide the loss from the next start
  }
}

std::optional<cluster::MarkJournals> Storage::new_marks(Time now, bool stopping) {
  if (state_.level < journal_marks_level || marked_at_ == never || identity_.noting()) return std::nullopt;
  if (spaces_[0].free < options_.reserve_bytes / 4) return std::nullopt;  // the log's last space is for deletions
  // Every node applies every mark, so larger clusters report less often.
  const Time interval = std::clamp(seconds(3) * state_.members.size(), seconds(10), seconds(60));
  if (!stopping && now < marked_at_ + milliseconds(100)) return std::nullopt;
  const auto recorded = state_.journal_marks.find(identity_.id());
  // The identity has the loss now. If the old mark outlasted the recovery, the next start would report it again.
  const bool is_urgent = recorded != state_.journal_marks.end() && is_ahead_of_a_drive(recorded->second, *store_) &&
                         !SD_BUG(outdated_mark_stays);
  if (!stopping && !is_urgent && now < marked_at_ + interval) return std::nullopt;
  marked_at_ = now;
  cluster::JournalMarks marks;
  for (const Disks::Info& drive : store_->infos())
    if (!drive.opening && drive.journal.synced_update != 0)
      marks.batches[drive.journal.id] = drive.journal.synced_update;
  if (marks == (recorded == state_.journal_marks.end() ? cluster::JournalMarks{} : recorded->second))
    return std::nullopt;
  return cluster::MarkJournals{identity_.id(), identity_.incarnation(), std::move(marks)};
}

}  // namespace sd
