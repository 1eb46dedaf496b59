#include "core/store/file/placed_files.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

namespace {
constexpr std::size_t max_files = 32;  // to be synced at once
}

void PlacedFiles::add(FileId file, std::uint64_t sequence, std::uint64_t bytes) {
  waiting_bytes_ += bytes;
  const auto known = std::ranges::find(waiting_, file, &File::file);
  if (known == waiting_.end())
    waiting_.push_back({file, sequence, sequence});
  else
    known->last = sequence;
}

bool PlacedFiles::has_room(FileId file) const {
  file.disk = context_.options.disk;
  return waiting_bytes_ < 2 * context_.options.max_placed_bytes &&
         (waiting_.size() < max_files || std::ranges::find(waiting_, file, &File::file) != waiting_.end());
}

std::uint64_t PlacedFiles::first_unsynced() const {
  if (!syncing_.empty()) return syncing_.front().first;
  return waiting_.empty() ? UINT64_MAX : waiting_.front().first;
}

void PlacedFiles::sync(std::uint64_t through) {
  const auto later = std::ranges::find_if(waiting_, [&](const File& f) { return f.first > through; });
  syncing_.assign(waiting_.begin(), later);
  // A batch that is yet to be sent may name more of them.
  const auto done = std::remove_if(waiting_.begin(), later, [&](File& f) {
    f.first = through + 1;
    return f.last <= through;
  });
  waiting_.erase(done, later);
  waiting_bytes_ = 0;
  if (SD_BUG(placed_unsynced)) syncing_.clear();
  syncing_through_ = through;
  cursor_ = 0;
  go_on();
}

// The last operation is for the directory, since the files may be new.
void PlacedFiles::go_on() {
  while (cursor_ <= syncing_.size() && in_flight_ < context_.options.max_apply_ops) {
    const bool last = cursor_ == syncing_.size();
    if (last && context_.has_extents() && !SD_BUG(placed_unsynced)) {
      ++cursor_;
      return;
    }
    ++in_flight_;
    context_.disk(last ? DiskOp::Kind::sync_directory : DiskOp::Kind::sync,
                  last ? FileId{FileKind::object, 0, 0} : syncing_[cursor_].file, make_tag(Tag::sync_placed, 0));
    ++cursor_;
  }
}

bool PlacedFiles::on_sync(Status status) {
  --in_flight_;
  if (status != Status::ok && status != Status::not_found && !SD_BUG(ignore_failed_sync)) {  // not found: removed since
    context_.fail("cannot sync the object files");
    return false;
  }
  go_on();
  if (in_flight_ > 0 || cursor_ <= syncing_.size()) return false;
  syncing_.clear();
  synced_through_ = std::max(synced_through_, syncing_through_);
  return true;
}

}  // namespace sd::store_detail
