#include "core/store/checkpoint.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

void Checkpoint::advance() {
  while (step_ != Step::done) {
    const std::size_t n = step_ < Step::write_super ? jobs(step_) : 1;
    while (cursor_ < n && in_flight_ < context_.options.max_apply_ops) start_job(cursor_++);
    if (cursor_ < n || in_flight_ > 0 || !retry_.empty()) return;
    step_ = static_cast<Step>(static_cast<int>(step_) + 1);
    if (step_ == Step::done && --superblocks_ > 0) step_ = Step::write_super;
    cursor_ = 0;
  }
}

void Checkpoint::start(std::size_t index, DiskOp&& op) {
  op.tag = make_tag(Tag::job, index);
  ++in_flight_;
  context_.disk(std::move(op));
}

void Checkpoint::sync(std::size_t index, FileId file, DiskOp::Kind kind) { start(index, {kind, file, 0, 0, 0, {}}); }

void Checkpoint::start_job(std::size_t index) {
  if (step_ < Step::write_super)
    issue(step_, index);
  else if (step_ == Step::write_super)
    start(index, journal_.next_super(tail_, context_.meta_files));
  else if (!SD_BUG(tail_before_super))
    sync(index, journal_file());
}

Status Checkpoint::on_job(std::uint32_t index, const DiskDone& done) {
  --in_flight_;
  // An object whose data or metadata file is gone is damaged, and is repaired. No restart would bring the file back.
  const bool syncs_objects = step_ == Step::sync_data || step_ == Step::sync_metadata;
  const bool file_gone = done.status == Status::not_found && syncs_objects && index < objects_.size();
  if (done.status == Status::ok || file_gone) return Status::ok;
  if (done.status == Status::no_space && step_ == Step::write_metadata)
    retry_.push_back(index);
  else
    context_.fail("a checkpoint failed: " + std::string(to_string(done.status)));
  return done.status;
}

void Checkpoint::retry() {
  std::vector<std::uint32_t> again;
  again.swap(retry_);
  for (const auto index : again) start_job(index);
}

}  // namespace sd::store_detail
