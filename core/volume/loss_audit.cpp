#include "core/volume/loss_audit.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/replication/coverage.hpp"
#include "core/replication/notes.hpp"

namespace sd::volume_detail {
namespace audits {
constexpr std::size_t examinations_at_once = 8;
constexpr std::size_t steps_per_input = 4096;
constexpr Time least_pause = milliseconds(500);
constexpr Time longest_retry_pause = seconds(30);
constexpr Time longest_reread_pause = seconds(3600);
constexpr Time rest_per_work = 10;  // between passes that only follow clients' writes
}  // namespace audits

// --- Passes

// Recovery still adds to the record. Passes then back off, so that all of them cost about as much as the last.
static bool is_growing(const replication::Context& context, const cluster::LossRecord& record, std::uint64_t since) {
  return record.noted_at > since &&
         cluster::is_unassessed(context.state, *context.state.find(context.vid), ObjectRange::of(context.vid));
}

bool LossAudit::covers(std::uint32_t index) const {
  const cluster::LossRecord* record = parts_.context.recorder.record();
  return record && (record->ranges.has_declared(index) || record->ranges.damaged.covers(index));
}

bool LossAudit::is_due(Time now) const {
  const replication::Context& context = parts_.context;
  const cluster::LossRecord* record = context.recorder.record();
  if (pass_ || !record || !context.serving) return false;
  if (ended_in_ != context.generation || record->acknowledged_at > ended_as_of_) return true;
  if (is_growing(context, *record, ended_as_of_)) return now >= reread_at_;
  if (cluster::is_audit_due(context.state, *context.state.find(context.vid), *record))
    return now >= (record->noted_at > ended_as_of_ ? std::min(retry_at_, recount_at_) : retry_at_);
  return (is_stale_ && now >= recount_at_) || (!record->ranges.damaged.empty() && now >= reread_at_);
}

void LossAudit::begin() {
  const replication::Context& context = parts_.context;
  pass_ = std::make_unique<Pass>();
  pass_->record = *context.recorder.record();
  pass_->objects = pass_->record.ranges.all();
  pass_->result = {.disk = context.state.find(context.vid)->disk(), .as_of = context.state.applied};
  pass_->began = context.now;
  pass_->reads_damaged = pass_->record.audited_at < context.generation;
  if (ended_in_ != context.generation) pause_ = 0;
  is_stale_ = false;
}

void LossAudit::abandon() {
  if (!pass_) return;
  if (!pass_->examinations.empty() && pass_->record.ranges.has_declared()) changed_at_ = parts_.context.state.applied;
  pass_.reset();
}

std::optional<cluster::ReviseLoss> LossAudit::advance() {
  if (!pass_) return {};
  for (std::size_t steps = 0; steps < audits::steps_per_input; ++steps) {
    if (!pass_->done.empty()) {
      const Done done = std::move(pass_->done.front());
      pass_->done.pop_front();
      take(done);
    } else if (pass_->examinations.size() >= audits::examinations_at_once || !examine_next()) {
      break;
    }
  }
  const bool is_through = pass_->next > UINT32_MAX && pass_->examinations.empty();
  return is_through ? conclude() : std::nullopt;
}

// The record may shrink only when the writes that have ended a loss are durable.
std::optional<cluster::ReviseLoss> LossAudit::conclude() {
  const replication::Context& context = parts_.context;
  if (pass_->flush == 0) {
    pass_->flush = requests_.insert_flush();
    flusher_.start_flush(pass_->flush);
  }
  if (!pass_->flushed) return {};
  const std::unique_ptr<Pass> pass = std::move(pass_);
  const cluster::Vdi& entry = *context.state.find(context.vid);
  cluster::ReviseLoss& result = pass->result;
  result.changed = changed_at_ != 0 && changed_at_ >= entry.revised_at;
  const bool differs = result.changed || result.ranges != pass->record.ranges || result.bytes != pass->record.bytes;
  const Time work = context.now - pass->began;
  pause_ = differs && !is_growing(context, pass->record, ended_as_of_)
               ? audits::least_pause
               : std::clamp(2 * pause_, audits::least_pause, audits::longest_reread_pause);
  retry_at_ = context.now + work + std::min(pause_, audits::longest_retry_pause);
  recount_at_ = context.now + audits::rest_per_work * work + audits::least_pause;
  reread_at_ = recount_at_ + pause_;
  ended_in_ = context.generation;
  ended_as_of_ = result.as_of;
  is_stale_ = is_stale_ || differs;  // the proposal may be lost
  const bool is_news = differs || (result.complete && cluster::is_audit_due(context.state, entry, pass->record));
  return *pass->flushed && is_news ? std::optional(std::move(result)) : std::nullopt;
}

void LossAudit::on_request_ended(std::uint64_t io, bool ok) {
  if (pass_ && pass_->flush == io) pass_->flushed = ok;
}

// --- Objects

// False: none is left, or the pass waits.
bool LossAudit::examine_next() {
  const replication::Context& context = parts_.context;
  const std::optional<std::uint32_t> next = pass_->objects.next(pass_->next);
  if (!next || *next >= context.state.find(context.vid)->objects()) {
    pass_->next = UINT64_MAX;
    return false;
  }
  const std::uint32_t index = *next;
  pass_->next = index;
  if (const IndexEntry entry = parts_.index.entry(index);
      parts_.index.map().loaded(ObjectMap::page_of(index)) && entry.kind < IndexEntry::Kind::lost && !entry.doubted) {
    ++pass_->next;
    return true;
  }
  const cluster::LossRanges& ranges = pass_->record.ranges;
  Examination::Task task{.index = index,
                         .reads_all = ranges.suspect.covers(index),
                         .reads_damaged = pass_->reads_damaged,
                         .acknowledges = pass_->record.acknowledged_at != 0};
  if (ranges.has_declared(index)) {
    const Oid oid = Oid::data(context.vid, index);
    if (!has_returned_index(index / limits::index_entries_per_object) || !has_lists(oid)) return !pass_->done.empty();
    task.returned = returned_entry(index);
    add_returned_trims(task);
    task.index_as_of = pass_->index.note.version_of(0).log_index();
    task.index_lost_at = pass_->index.note.since;
    task.index_was_doubted_before = pass_->index.note.rewritten.blocks.any();
    task.holders = pass_->remains->holders(oid.remains(), UINT64_MAX);
    for (const NodeId node : pass_->copies->holders(oid, context.state.declared_at))
      if (!member_set::contains(task.holders, node)) task.holders.push_back(node);
    task.may_fill = pass_->index.is_peered;
  }
  ++pass_->next;
  ++last_serial_;
  pass_->examinations.try_emplace(last_serial_, parts_, last_serial_, std::move(task));
  return true;
}

// The remains are listed later, so a copy that is set aside meanwhile is on one of the lists.
bool LossAudit::has_lists(Oid oid) {
  const ObjectRange all = ObjectRange::of(parts_.context.vid);
  if (!pass_->copies) pass_->copies = std::make_unique<ReplicaLists>(parts_.context, all);
  if (!pass_->copies->cover(oid)) {
    pass_->remains.reset();
    return false;
  }
  if (!pass_->remains) pass_->remains = std::make_unique<ReplicaLists>(parts_.context, all);
  return pass_->remains->cover(oid.remains());
}

void LossAudit::on_done(std::uint64_t serial, Status status, Payload&& payload) {
  if (pass_) pass_->done.push_back({serial, status, std::move(payload)});
}

void LossAudit::take(const Done& done) {
  if (done.serial == pass_->index.serial) return on_index_step(done.status);
  const auto at = pass_->examinations.find(done.serial);
  if (at == pass_->examinations.end() || !at->second.on_done(done.status, done.payload)) return;
  count(at->second.index(), at->second.result());
  pass_->examinations.erase(at);
}

// What is not known stays as it was recorded.
void LossAudit::count(std::uint32_t index, const Examination::Result& result) {
  const cluster::LossRanges& before = pass_->record.ranges;
  cluster::ReviseLoss& sum = pass_->result;
  if (result.changed) changed_at_ = parts_.context.state.applied;
  sum.complete = sum.complete && result.complete;
  if (!result.complete && before.suspect.covers(index)) sum.ranges.suspect.add(index);
  const ObjectLoss loss = result.loss.value_or(ObjectLoss{});
  const bool is_unknown = !result.loss || !parts_.index.map().loaded(ObjectMap::page_of(index));
  if ((loss.unreadable & ~result.damaged).any() || (is_unknown && before.lost.covers(index)))
    sum.ranges.lost.add(index);
  if (loss.older.any() || (is_unknown && before.older.covers(index))) sum.ranges.older.add(index);
  if ((loss.unreadable & result.damaged).any() || (is_unknown && before.damaged.covers(index)))
    sum.ranges.damaged.add(index);
  sum.bytes.unreadable += loss.unreadable.count() * limits::block_size;
  sum.bytes.older += loss.older.count() * limits::block_size;
}

// --- A copy of the index that has returned

bool LossAudit::has_returned_index(std::uint32_t number) {
  ReturnedIndex& index = pass_->index;
  if (index.number == number) return index.serial == 0;
  index = {.number = number, .serial = ++last_serial_};
  replication::Op peer;
  peer.kind = replication::Op::Kind::peer;
  peer.cause = {.purpose = replication::Op::Cause::Purpose::audit, .io = index.serial};
  parts_.objects.enqueue(parts_.objects.get(Oid::index_object(parts_.context.vid, number)),
                         parts_.context.ops.insert(std::move(peer)));
  return false;
}

void LossAudit::on_index_step(Status status) {
  replication::Context& context = parts_.context;
  ReturnedIndex& index = pass_->index;
  const Oid oid = Oid::index_object(context.vid, index.number.value_or(0));
  const replication::Object* object = parts_.objects.find(oid);
  if (!index.reader) index.is_peered = status == Status::ok && object != nullptr && object->ready;
  if (!index.reader && index.is_peered && object->note) {
    index.note = *object->note;
    if (const ActingSet nodes = replication::nodes_to_compare(context.state, context.placement, true); !nodes.empty()) {
      index.reader = std::make_unique<RemainsReader>(context, index.serial, oid, index.note, nodes);
      return;
    }
  }
  index.serial = 0;
  if (index.reader ? index.reader->failed() : !index.is_peered) pass_->result.complete = false;
}

std::optional<IndexEntry> LossAudit::entry_in(const LossNote& note, std::span<const Remains> copies,
                                              std::uint32_t index, bool needs_witness) const {
  const std::uint32_t offset = ObjectMap::place_of_entry(index).offset;
  const auto page = Salvage(note, copies, nullptr, parts_.context.pool).block(offset / limits::block_size);
  if (!page) return {};
  IndexEntry entry;
  if (!page->data.empty()) {
    Reader reader(page->data.bytes().subspan(offset % limits::block_size));
    entry = IndexEntry::decode(reader, parts_.context.vid);
  }
  entry.doubted = entry.doubted || (needs_witness && !page->certain);
  return entry.kind == IndexEntry::Kind::foreign ? std::nullopt : std::optional(entry);
}

std::optional<IndexEntry> LossAudit::returned_entry(std::uint32_t index) const {
  const ReturnedIndex& returned = pass_->index;
  if (!returned.reader) return {};
  const auto is_of_last_loss = [&](const Remains& each) { return each.version >= returned.note.version_of(0); };
  if (std::ranges::any_of(returned.reader->remains(), is_of_last_loss))
    return entry_in(returned.note, returned.reader->remains(), index, true);
  const bool is_unwritten = !returned.reader->failed() && is_awaited_back(parts_.context, returned.note);
  return is_unwritten ? std::optional(IndexEntry{.doubted = true}) : std::nullopt;
}

// Also from copies of an earlier loss. A piece that has hidden the ancestors' data does so for good, and a tombstone
// shows that the data of earlier generations is gone.
void LossAudit::add_returned_trims(Examination::Task& task) const {
  using Kind = IndexEntry::Kind;
  if (!pass_->index.reader || SD_BUG(returned_trim_is_ignored)) return;
  for (const Remains& each : pass_->index.reader->remains()) {
    const std::optional<IndexEntry> entry = entry_in({}, {&each, 1}, task.index, false);
    if (!entry || entry->doubted || entry->kind == Kind::lost) continue;
    const bool says_nothing =
        !task.returned ||
        (task.returned->doubted && (task.returned->kind == Kind::none || task.returned->kind == Kind::lost));
    if (says_nothing) task.returned = {entry->kind, entry->missing, true};
    if (entry->kind != Kind::none) task.returned->missing &= entry->missing;
    if (entry->kind == Kind::tombstone)
      task.trimmed_before = std::max(task.trimmed_before, {Version::generation_of(each.version.log_index(), 0), 0});
  }
}

// --- Replies

RemainsReader* LossAudit::reader_of(std::uint64_t serial) {
  return serial == pass_->index.serial ? pass_->index.reader.get() : pass_->examinations.at(serial).reader();
}

void LossAudit::on_remains(replication::Op& op, NodeId from, peer::ObjectReply&& reply) {
  const std::uint64_t serial = op.cause.io;
  if (reader_of(serial)->on_reply(from, reply)) on_done(serial, Status::ok, {});
}

void LossAudit::repeat_remains(const replication::Op& op) { reader_of(op.cause.io)->repeat(); }

ReplicaLists* LossAudit::lists_of(std::uint64_t op) {
  if (!pass_) return nullptr;
  for (ReplicaLists* lists : {pass_->copies.get(), pass_->remains.get()})
    if (lists && lists->op() == op) return lists;
  return nullptr;
}

}  // namespace sd::volume_detail
