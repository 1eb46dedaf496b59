#include "core/store/write_back.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/store/layout.hpp"

namespace sd::store_detail {

namespace {

constexpr Time retry_delay = seconds(1);
constexpr std::uint32_t max_removals = 256;  // files, before each retry

}  // namespace

bool WriteBack::checkpoint_wanted() const {
  return wants_.checkpoint || journal_.more_than_half_full() ||
         changes_.dirty_objects() * 2 >= context_.options.max_dirty_objects || context_.layout->wants_checkpoint();
}

bool WriteBack::round_wanted() const {
  return wants_.round || checkpoint_wanted() || changes_.current_bytes() >= context_.options.apply_bytes;
}

void WriteBack::begin(bool replaying) {
  SD_ASSERT(idle() && journal_.nothing_pending(), "a round begins between batches");
  bool with_checkpoint = !replaying && checkpoint_wanted();
  if (changes_.nothing_dirty() && changes_.nothing_unapplied() &&
      journal_.tail_sequence() == journal_.next_sequence() && !cache_.versions().due() &&
      !context_.layout->wants_checkpoint())
    with_checkpoint = false;
  wants_.round = false;
  if (!replaying) wants_.checkpoint = false;
  changes_.forget_apply_deadline();
  if (!with_checkpoint && changes_.nothing_unapplied()) return;

  const JournalPoint end = journal_.end();
  const JournalPoint tail = with_checkpoint ? carry(end) : end;
  round_ = Round{end, tail, SD_BUG(tail_before_carry) ? end.through : journal_.next_sequence() - 1, with_checkpoint};
  changes_.freeze(round_->objects);
  round_->left = round_->objects.size();
  if (!with_checkpoint) return;
  std::vector<Object*> changed;
  changes_.list(changed, journal_.super().journal_id, round_->point.through);
  cache_.versions().begin_save(journal_.super().journal_id, round_->point.through);
  checkpoint_ = context_.layout->begin_checkpoint(round_->point.through, round_->tail, std::move(changed));
}

// Writes what is pending at the journal's end once more. Where the tail may go then.
JournalPoint WriteBack::carry(const JournalPoint& end) {
  if (pending_.none() || SD_BUG(tail_over_pending)) return end;
  if (!journal_.fits(pending_.carry_bytes())) {
    const JournalPoint oldest = pending_.oldest();
    if (oldest.through < journal_.tail_sequence())
      context_.fail("the journal is damaged: it has no space left for pending updates");
    return oldest;
  }
  for (const Object* o : pending_.objects())
    for (const PendingUpdate& update : o->pending)
      for (const PendingPart& part : update.parts) journal_.append_carried(part.record, part.crcs, part.slices);
  journal_.send_carry();
  pending_.carried(end);
  return end;
}

void WriteBack::advance() {
  if (!round_ || round_->removals > 0 || context_.failed()) return;
  if (!round_->applying) {
    if (journal_.durable() < round_->must_be_durable && !SD_BUG(apply_before_sync)) {
      if (journal_.completed() >= round_->must_be_durable) journal_.sync();
      return;
    }
    round_->applying = true;
  }
  start_applies();
  if (round_->left > 0) return;
  if (checkpoint_) {
    if (!cache_.versions().save()) return;
    checkpoint_->advance();
    if (!checkpoint_->done()) return;
  }
  end_round();
}

void WriteBack::end_round() {
  const JournalPoint tail = round_->tail;
  const bool checkpointed = tail.through == round_->point.through;
  round_.reset();
  disk_full_ = false;
  if (!checkpoint_) return;
  journal_.move_tail(tail, checkpointed);
  ++context_.counts.checkpoints;
  for (Object* o : checkpoint_->objects()) {
    o->checkpoint.listed = false;
    cache_.settle(*o);
  }
  checkpoint_.reset();
  context_.layout->end_checkpoint();
}

void WriteBack::tick() {
  if (changes_.apply_deadline() <= context_.now) {
    wants_.round = true;
    changes_.forget_apply_deadline();
  }
  if (changes_.checkpoint_deadline() <= context_.now) {
    wants_.checkpoint = true;
    changes_.forget_checkpoint_deadline();
  }
  if (cache_.versions().tick()) wants_.checkpoint = true;
  if (retry_deadline_ > context_.now) return;
  retry_deadline_ = never;
  if (!round_ || round_->removals > 0) return;
  remove_ahead();
  if (round_->removals == 0) retry();
}

Time WriteBack::next_deadline() const {
  return std::min(
      {changes_.apply_deadline(), changes_.checkpoint_deadline(), retry_deadline_, cache_.versions().deadline()});
}

// --- applying

void WriteBack::start_applies() {
  Round& round = *round_;
  // The extent layout takes the whole round, and limits the writes in flight itself.
  const std::uint32_t most = context_.has_extents() ? UINT32_MAX : context_.options.max_apply_ops;
  while (round.cursor < round.objects.size() && round.ops < most) {
    Object& o = *round.objects[round.cursor++];
    if (o.reads.older() > 0)
      o.frozen.waits = true;
    else
      start_apply(o);
  }
}

void WriteBack::on_read_end(Object& o) {
  if (!o.frozen.waits || o.reads.older() > 0) return;
  o.frozen.waits = false;
  start_apply(o);
}

void WriteBack::start_apply(Object& o) {
  if (!o.frozen.removed || (!o.entry->object_file && !o.entry->meta_file)) {
    write_frozen(o);
    return;
  }
  remove_files(o, Tag::remove_files, o.frozen.ops);
  round_->ops += o.frozen.ops;
}

void WriteBack::remove_files(Object& o, Tag tag, std::uint32_t& in_flight) {
  for (const auto file : {object_file(o.key), meta_file(o.key)}) {
    bool& there = file.kind == FileKind::object ? o.entry->object_file : o.entry->meta_file;
    if (!std::exchange(there, false)) continue;
    (file.kind == FileKind::object ? directories_.objects_dirty : directories_.metas_dirty) = true;
    if (file.kind == FileKind::object_meta) --context_.meta_files;
    ++in_flight;
    context_.disk(DiskOp::Kind::remove, file, make_tag(tag, o.id));
  }
}

void WriteBack::on_remove_files(Object& o, Status status) {
  --round_->ops;
  --o.frozen.ops;
  if (status != Status::ok && status != Status::not_found) {
    context_.fail("cannot remove the files of object " + to_string(o.key));
    return;
  }
  if (o.frozen.ops == 0) write_frozen(o);
}

void WriteBack::write_frozen(Object& o) {
  context_.layout->write_back(o);
  round_->ops += o.frozen.ops;
  if (o.frozen.ops > 0)
    o.file_dirty = true;
  else
    apply_finished(o);
}

void WriteBack::on_apply(Object& o, const DiskDone& done) {
  --round_->ops;
  --o.frozen.ops;
  if (done.status == Status::no_space && !context_.has_extents()) {
    o.frozen.failed = true;
  } else if (done.status != Status::ok && !(done.kind == DiskOp::Kind::punch && done.status == Status::not_found)) {
    context_.fail("cannot write object " + to_string(o.key));
    return;
  }
  if (o.frozen.ops > 0) return;
  if (!std::exchange(o.frozen.failed, false)) {
    apply_finished(o);
    return;
  }
  round_->retry.push_back(&o);
  note_disk_full();
}

void WriteBack::apply_finished(Object& o) {
  changes_.applied(o);
  --round_->left;
  ++context_.counts.applies;
  note_space();
  cache_.settle(o);
}

// --- checkpoints, and a disk that is full

void WriteBack::on_job(std::uint32_t index, const DiskDone& done) {
  const Status status = checkpoint_->on_job(index, done);
  if (status == Status::ok)
    note_space();
  else if (status == Status::no_space)
    note_disk_full();
}

void WriteBack::note_disk_full() {
  if (!disk_full_) context_.notice("the drive is full; writes that need space are rejected");
  disk_full_ = true;
  retry_deadline_ = context_.now + retry_delay;
}

void WriteBack::on_more_space() {
  if (retry_deadline_ != never) retry_deadline_ = context_.now;
}

void WriteBack::note_space() {
  if (round_->retry.empty() && !(checkpoint_ && checkpoint_->wants_retry())) disk_full_ = false;
}

// Once the removal record of an object is durable, replay needs neither its files nor what this round has for them.
void WriteBack::remove_ahead() {
  if (round_->ops > 0 || (checkpoint_ && !checkpoint_->quiet())) return;
  for (Object* o : changes_.unapplied()) {
    if (round_->removals >= max_removals) break;
    if (!o->current_removed || o->reads.any() || o->queue.busy) continue;
    if (o->last_sequence > journal_.durable() && !SD_BUG(remove_ahead_unsynced)) {
      journal_.sync();
      continue;
    }
    if (std::erase(round_->retry, o) > 0) apply_finished(*o);
    if (o->frozen.in_round) continue;
    journal_.rely_on(o->last_sequence);
    o->checkpoint.exists = o->file_dirty = false;
    remove_files(*o, Tag::remove_ahead, round_->removals);
  }
}

void WriteBack::on_remove_ahead(Object& o, Status status) {
  if (status != Status::ok && status != Status::not_found)
    return context_.fail("cannot remove the files of object " + to_string(o.key));
  if (--round_->removals == 0) retry();
}

void WriteBack::retry() {
  std::vector<Object*> again;
  again.swap(round_->retry);
  for (Object* o : again) write_frozen(*o);
  if (checkpoint_) checkpoint_->retry();
}

std::string_view WriteBack::check_state() const {
  if (!round_) return checkpoint_ ? "a checkpoint belongs to a round" : "";
  const Round& round = *round_;
  if (round.with_checkpoint != (checkpoint_ != nullptr)) return "a round ends with the checkpoint that it began with";
  if (round.point.through >= journal_.next_sequence()) return "a round begins between batches";
  if (round.applying && round.point.through > journal_.durable()) return "only what is durable is applied";
  if (round.left > round.objects.size() || round.objects.size() - round.left > round.cursor)
    return "what is applied was begun";
  if (round.retry.size() > round.left) return "what is tried again is not applied yet";
  for (const Object* o : round.retry)
    if (!o->frozen.in_round || o->frozen.ops > 0) return "what is tried again waits for space";
  return {};
}

}  // namespace sd::store_detail
