#include "core/store/operations.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/base/add_bytes.hpp"
#include "core/base/assert.hpp"
#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {

journal::Record record_of(journal::Kind kind, const Op& op) {
  journal::Record record;
  record.kind = kind;
  record.key = op.key;
  record.version = op.version;
  record.prev = op.prev;
  record.origin = op.origin;
  return record;
}

// Of an update: the records, and the blocks of payload, that its note adds.
std::size_t note_records(const Op& op) { return op.note && op.kind != OpKind::end_sync ? 1 : 0; }

// The blocks of a write's range, and those of which it brings a part only.
struct Range {
  std::uint32_t first = 0;
  std::uint32_t end = 0;
  boost::container::small_vector<std::uint32_t, 2> edges;
};

Range range_of(const Op& op) {
  Range range;
  range.first = op.offset / block_size;
  if (op.length == 0) {
    range.end = range.first;
    return range;
  }
  range.end = (op.offset + op.length + block_size - 1) / block_size;
  if (op.offset % block_size != 0) range.edges.push_back(range.first);
  if ((op.offset + op.length) % block_size != 0 && (range.edges.empty() || range.end - 1 > range.first))
    range.edges.push_back(range.end - 1);
  return range;
}

// The whole blocks of a range that becomes zeros, and those of which only a part does.
struct ZeroRange {
  std::uint32_t first = 0;
  std::uint32_t count = 0;
  boost::container::small_vector<std::uint32_t, 2> edges;
};

ZeroRange zero_range_of(const Op& op) {
  ZeroRange range;
  const std::uint32_t range_end = op.offset + op.length;
  const std::uint32_t first = (op.offset + block_size - 1) / block_size;
  range.count = std::max(first, range_end / block_size) - first;
  range.first = first < limits::blocks_per_object ? first : 0;
  if (op.length == 0) return range;
  const std::uint32_t front = op.offset / block_size;
  const std::uint32_t back = (range_end - 1) / block_size;
  if (op.offset % block_size != 0) range.edges.push_back(front);
  if (range_end % block_size != 0 && (back != front || op.offset % block_size == 0)) range.edges.push_back(back);
  return range;
}

// Where there is nothing, there is nothing to do.
template <typename F>
void drop_edges(ZeroRange& range, F&& is_allocated) {
  const auto nothing = std::ranges::remove_if(range.edges, [&](std::uint32_t block) { return !is_allocated(block); });
  range.edges.erase(nothing.begin(), nothing.end());
}

}  // namespace

// --- queues

void Operations::submit(Op&& op) {
  Entry* entry = cache_.find(op.key);
  if (!entry) {
    if (!op.changes() || op.kind == OpKind::remove) {
      answer_absent(op);
      return;
    }
    entry = &cache_.entry(op.key);
    context_.space.spent_inodes += inodes_per_object;
  }
  Object& o = cache_.activate(op.key, *entry);
  Executed result = Executed::waiting;
  if (o.loaded && o.queue.empty()) {
    result = execute(o, op);
    if (result == Executed::done) {
      cache_.settle(o);
      return;
    }
  }
  const bool begun = result == Executed::waiting && o.loaded && o.queue.empty();
  if (queued_ >= context_.options.max_queued_ops && !begun) {
    context_.finish(op.ticket, Status::busy);
    cache_.settle(o);
    return;
  }
  ++queued_;
  o.queue.ops.push_back(std::move(op));
  if (result == Executed::parked) park(o);
}

void Operations::answer_absent(const Op& op) {
  const bool needs_object = op.kind == OpKind::read || op.kind == OpKind::read_chunk;
  context_.finish(op.ticket, needs_object ? Status::not_found : Status::ok);
  if (op.kind == OpKind::map) context_.fx->done.back().bitmap.resize(limits::blocks_per_object / 64);
}

void Operations::park(Object& o) {
  if (!std::exchange(o.queue.blocked, true)) blocked_.push_back(&o);
}

void Operations::run_queue(Object& o) {
  while (o.loaded && !o.queue.busy && !o.queue.empty()) {
    // Executing may not touch the queue, so the reference stays good.
    const Executed result = execute(o, o.queue.first());
    if (result == Executed::waiting) return;
    if (result == Executed::parked) {
      park(o);
      return;
    }
    o.queue.pop();
    --queued_;
  }
}

void Operations::run_blocked() {
  if (running_blocked_) return;
  running_blocked_ = true;
  while (!blocked_.empty() && !context_.failed()) {
    Object& o = *blocked_.front();
    run_queue(o);
    if (!o.queue.busy && !o.queue.empty()) break;  // still no room
    o.queue.blocked = false;
    blocked_.pop_front();
    cache_.settle(o);
  }
  running_blocked_ = false;
}

void Operations::drop(Status update, Status other) {
  for (const auto& item : cache_.entries()) {
    if (!item.second.object) continue;
    OpQueue& queue = item.second.object->queue;
    for (std::size_t i = queue.head; i < queue.ops.size(); ++i)
      context_.finish(queue.ops[i].ticket, queue.ops[i].changes() ? update : other);
    queue.clear();
  }
  blocked_.clear();
  queued_ = 0;
}

std::string_view Operations::check_state() const {
  // One more for each object that had begun with what it now queues.
  if (queued_ > context_.options.max_queued_ops + context_.counts.loaded_objects) return "only so many calls wait";
  if (queued_ == 0 && !blocked_.empty()) return "an object waits for room with a call that does";
  if (blocked_.size() > context_.counts.loaded_objects) return "an object waits for room once";
  if (!blocked_.empty() && (!blocked_.front()->queue.blocked || blocked_.front()->queue.empty()))
    return "who waits for room has something to do";
  return {};
}

// --- checks

Executed Operations::refuse(const Object& o, const Op& op, Status status) {
  context_.finish(op.ticket, status, info_of(o));
  return Executed::done;
}

Executed Operations::refuse_for_edges(Object& o, const Op& op) {
  return refuse(o, op, std::exchange(o.edges.status, Status::ok));
}

// As soon as the object's last record is in the journal.
Executed Operations::acknowledge(const Object& o, const Op& op) {
  journal_.acknowledge(o.last_sequence, op.ticket, info_of(o));
  return Executed::done;
}

// All other records of the update are in the pending batch.
Executed Operations::conclude(Object& o, const Op& op) {
  if (op.note) {
    journal::Record record = record_of(journal::Kind::note, op);
    record.pending = op.kind == OpKind::prepare;
    const Slice note = journal::encode_note(*op.note, context_.pool);
    emit(o, record, {&note, 1});
  }
  return acknowledge(o, op);
}

Executed Operations::acknowledge_settled(const Object& o, const Op& op) {
  std::string note = newest_note(o);
  if (note.empty()) return acknowledge(o, op);
  journal_.tell(o.last_sequence, op.ticket, info_of(o), {{}, {}, std::move(note)});
  return Executed::done;
}

bool Operations::admit(const Object& o, const Op& op, std::size_t records, std::size_t blocks) {
  if (others_came_first() || !admit_bytes(blocks) || !admit_to_layout(o, op, blocks)) return false;
  if (!o.dirty && changes_.dirty_objects() >= context_.options.max_dirty_objects) {
    write_back_.want_checkpoint();
    return false;
  }
  return admit_to_journal(records + note_records(op), blocks + note_records(op), pending_.carry_bytes());
}

// An update that will be pending changes nothing that a checkpoint would have to write.
bool Operations::admit_pending(const Object& o, const Op& op, std::size_t records, std::size_t blocks) {
  const std::size_t all_records = records + note_records(op), all_blocks = blocks + note_records(op);
  return !others_came_first() && admit_bytes(all_blocks) && admit_to_layout(o, op, blocks) &&
         admit_to_journal(all_records, all_blocks, pending_.carry_bytes(all_records, all_blocks));
}

bool Operations::others_came_first() const { return !blocked_.empty() && !running_blocked_; }

bool Operations::admit_to_layout(const Object& o, const Op& op, std::size_t blocks) {
  admission_ = context_.layout->admit(o, op, blocks);
  if (admission_ == Admission::after_checkpoint) write_back_.want_checkpoint();
  return admission_ == Admission::ok;
}

// A round frees memory, but for what is pending.
bool Operations::admit_bytes(std::size_t blocks) {
  const std::uint64_t bytes = changes_.bytes() + pending_.bytes() + std::uint64_t{blocks} * block_size;
  if (blocks == 0 || changes_.bytes() == 0 || bytes <= context_.options.max_dirty_bytes) return true;
  write_back_.want_round();
  return false;
}

// `carry_bytes`: as it will be afterwards.
bool Operations::admit_to_journal(std::size_t records, std::size_t blocks, std::uint64_t carry_bytes) {
  // A full drive stops checkpoints. Data must then leave room in the journal for the removals that free space.
  const std::uint64_t for_removals = blocks > 0 && write_back_.disk_full() ? journal_.super().capacity / 16 : 0;
  const auto room = journal_.make_room(records, blocks, JournalWriter::carry_reserve(carry_bytes) + for_removals);
  if (room == JournalWriter::Room::full) write_back_.want_checkpoint();
  return room == JournalWriter::Room::ok;
}

bool Operations::is_short_of_space() const {
  return write_back_.disk_full() || space_left() < context_.options.reserve_bytes;
}

// A trim frees space in the end, but may need an index block or a copy of the data beside it first.
bool Operations::has_space_for_trim(const Op& op) const {
  const std::uint64_t kept = context_.options.reserve_bytes / (op.key.oid.original().is_data() ? 2 : 16);
  return op.trims && !write_back_.disk_full() && space_left() >= kept;
}

bool Operations::refuse_for_space(const Object& o, std::uint32_t first, std::uint32_t count) const {
  return is_short_of_space() && count > 0 && !o.meta.all_allocated(first, count);
}

void Operations::emit(Object& o, journal::Record record, std::span<const Slice> slices) {
  const Slice direct = context_.layout->write_direct(o, record, slices);
  record.direct = !direct.empty();
  if (record.direct) slices = {&direct, 1};
  const auto crcs = journal_.append(record, slices);
  if (record.pending)
    changes_.keep(o, record, journal_.end(), crcs, slices);
  else
    changes_.absorb(o, record, journal_.next_sequence(), crcs, slices);
}

void Operations::emit_pending(Object& o, journal::Record record, std::span<const Slice> slices) {
  record.pending = true;
  emit(o, record, slices);
}

Executed Operations::execute(Object& o, Op& op) {
  if (o.load_status != Status::ok) {
    context_.finish(op.ticket, o.load_status);
    return Executed::done;
  }
  switch (op.kind) {
    case OpKind::read:
    case OpKind::read_chunk: return execute_read(o, op);
    case OpKind::query:
      // Who asks takes what is told for as good as acknowledged, and what is flushed next for durable: it has to be in
      // the journal.
      SD_SOMETIMES(o.last_sequence > journal_.completed(), query_waits_for_journal);
      if (SD_BUG(tell_unwritten)) {
        context_.finish(op.ticket, Status::ok, info_of(o));
        context_.fx->done.back().recent = o.meta.recent;
      } else {
        Told told{o.meta.recent, {}, newest_note(o)};
        for (const PendingUpdate& update : o.pending) told.pending.push_back({update.version, update.origin});
        journal_.tell(o.last_sequence, op.ticket, info_of(o), std::move(told));
      }
      return Executed::done;
    case OpKind::map:
      context_.finish(op.ticket, Status::ok, info_of(o));
      context_.fx->done.back().bitmap.assign(o.meta.allocated.begin(), o.meta.allocated.end());
      if (o.key.strip != 0) describe_newest(o, context_.fx->done.back());
      return Executed::done;
    case OpKind::chunks_since: answer_chunks_since(o, op); return Executed::done;
    default: break;
  }
  admission_ = Admission::ok;
  const Executed result = execute_update(o, op);
  const bool full = write_back_.disk_full() || admission_ >= Admission::after_settling;
  // What is settled has been promised its space.
  if (result == Executed::parked && full && op.kind != OpKind::settle) {
    o.edges.blocks.clear();
    o.placing.step = Placing::Step::no;
    if (admission_ == Admission::after_settling) return refuse_prepare(o, op, Status::busy);
    refuse(o, op, Status::no_space);
    context_.fx->done.back().journal_full = admission_ != Admission::no_space;
    return Executed::done;
  }
  if (result == Executed::done) {
    o.edges.blocks.clear();
    if (o.placing.step == Placing::Step::written) o.placing.step = Placing::Step::no;
  }
  return result;
}

void Operations::answer_chunks_since(const Object& o, const Op& op) {
  context_.finish(op.ticket, Status::ok, info_of(o));
  for (std::uint32_t c = 0; c < limits::chunks_per_object; ++c)
    if (o.meta.chunk_version[c] > op.version) context_.fx->done.back().chunks |= 1ull << c;
  context_.fx->done.back().recent = o.meta.recent;
  context_.fx->done.back().note = o.meta.note;
}

Executed Operations::execute_read(Object& o, const Op& op) {
  if (!o.exists && (op.kind == OpKind::read_chunk || o.pending.empty())) return refuse(o, op, Status::not_found);
  if (op.kind == OpKind::read_chunk) {
    reads_.read_chunk(o, op.ticket, op.offset);
    return Executed::done;
  }
  if (o.meta.incomplete) return refuse(o, op, Status::behind);
  reads_.read(o, op.ticket, op.offset, op.length);
  return Executed::done;
}

// If damage has shortened the journal, a slot may claim batch numbers that are about to be reused. Replay would skip
// the object's records in them, so a checkpoint must replace the slot first.
bool Operations::waits_for_new_slot(Object& o) {
  const bool claims_next = context_.layout->covers(o, journal_.next_sequence());
  if (claims_next && !o.checkpoint.listed) {
    changes_.mark_dirty(o);
    write_back_.want_checkpoint();
  }
  return o.slots.ahead = claims_next || (o.slots.ahead && o.checkpoint.listed);
}

Executed Operations::execute_update(Object& o, Op& op) {
  if (waits_for_new_slot(o)) return Executed::parked;
  switch (op.kind) {
    case OpKind::write:
    case OpKind::zero: return execute_change(o, op);
    case OpKind::prepare: return execute_prepare(o, op);
    case OpKind::settle: return execute_settle(o, op);
    case OpKind::drop: return execute_drop(o, op);
    case OpKind::remove: return execute_remove(o, op);
    case OpKind::begin_sync: return execute_begin_sync(o, op);
    case OpKind::end_sync: return execute_end_sync(o, op);
    case OpKind::put_chunk: return execute_put_chunk(o, op);
    case OpKind::repair: return execute_repair(o, op);
    default: SD_ASSERT(false, "every update is handled");
  }
  return Executed::done;
}

// --- updates by clients

Executed Operations::execute_change(Object& o, Op& op) {
  if (o.edges.status != Status::ok) return refuse_for_edges(o, op);
  if (o.exists && o.meta.incomplete) return refuse(o, op, Status::behind);
  if (op.version <= o.meta.version) return acknowledge(o, op);
  if ((op.prev != o.meta.version && !SD_BUG(accept_version_gap)) || !o.pending.empty())
    return refuse(o, op, Status::behind);
  return op.kind == OpKind::write ? execute_write(o, op) : execute_zero(o, op);
}

// Of a block whose old contents are among the edges.
void Operations::change_block(const Object& o, const Op& op, std::uint32_t block, std::byte* whole) const {
  o.edges.fill(block, whole);
  const std::uint64_t start = std::uint64_t{block} * block_size;
  const std::uint64_t from = std::max<std::uint64_t>(start, op.offset);
  const std::uint64_t to = std::min<std::uint64_t>(start + block_size, std::uint64_t{op.offset} + op.length);
  std::byte* at = whole + (from - start);
  if (op.kind == OpKind::zero || op.mode == Prepare::zero) {
    if (!SD_BUG(trim_keeps_data)) std::memset(at, 0, to - from);
  } else if (op.mode == Prepare::add) {
    add_bytes(at, op.data.data() + (from - op.offset), to - from);
  } else {
    std::memcpy(at, op.data.data() + (from - op.offset), to - from);
  }
}

// A block of which `op` brings a part only.
Slice Operations::merged(const Object& o, const Op& op, std::uint32_t block) const {
  Slice whole = context_.pool.allocate(block_size);
  change_block(o, op, block, whole.mutable_data());
  return whole;
}

// The whole blocks that a write leaves: at most an edge, the middle as it came, an edge.
SliceList Operations::result(const Object& o, const Op& op, std::span<const std::uint32_t> edges) const {
  const Range range = range_of(op);
  SliceList slices;
  std::uint32_t middle = range.first;
  std::uint32_t middle_end = range.end;
  if (!edges.empty() && edges.front() == range.first) {
    slices.push_back(merged(o, op, range.first));
    ++middle;
  }
  const bool last_is_edge = !edges.empty() && edges.back() == range.end - 1 && range.end - 1 >= middle;
  if (last_is_edge) --middle_end;
  if (middle < middle_end)
    slices.push_back(aligned_for_disk(
        op.data.part(std::size_t{middle} * block_size - op.offset, std::size_t{middle_end - middle} * block_size),
        context_.pool));
  if (last_is_edge) slices.push_back(merged(o, op, range.end - 1));
  return slices;
}

Executed Operations::execute_write(Object& o, Op& op) {
  const Range range = range_of(op);
  const std::uint32_t count = range.end - range.first;
  if (o.placing.step == Placing::Step::written) return finish_fresh_write(o, op);
  if (refuse_for_space(o, range.first, count) && !has_space_for_trim(op)) return refuse(o, op, Status::no_space);
  if (!op.note && fresh_writes_.may_write(o, op)) {
    fresh_writes_.write(o, op, queued_ > (o.queue.empty() ? 0u : 1u));  // `op` may be in the queue itself
    return Executed::waiting;
  }
  if (!range.edges.empty() && !reads_.fetch_edges(o, range.edges)) return Executed::waiting;
  if (o.edges.status != Status::ok) return refuse_for_edges(o, op);
  if (!admit(o, op, 1, count)) return Executed::parked;

  journal::Record record = record_of(journal::Kind::write, op);
  record.creates = !o.exists;
  record.first = static_cast<std::uint16_t>(range.first);
  record.count = static_cast<std::uint16_t>(count);
  record.mask = op.mask;
  if (!o.exists && op.length >= context_.options.min_placed_bytes) record.mask = fresh_writes_.announce(o.key);
  if (!o.meta.all_allocated(range.first, count)) context_.space.spent += std::uint64_t{count} * block_size;
  const bool whole_pages = range.edges.empty() && reinterpret_cast<std::uintptr_t>(op.data.data()) % block_size == 0;
  o.current_uncached = op.uncached && whole_pages && (o.current_uncached || o.current.empty());
  emit(o, record, result(o, op, range.edges));
  return conclude(o, op);
}

// The data are in the object's file.
Executed Operations::finish_fresh_write(Object& o, const Op& op) {
  o.placing.step = Placing::Step::no;
  if (const Status status = std::exchange(o.placing.status, Status::ok); status != Status::ok)
    return refuse(o, op, status);
  if (!admit(o, op, 1, 1)) {
    // A checkpoint must come first, and a new object's file may not be there before it.
    if (o.exists)
      o.placing.step = Placing::Step::written;
    else
      changes_.drop_files(o);
    return Executed::parked;
  }
  journal::Record record = record_of(journal::Kind::place, op);
  record.creates = !o.exists;
  record.first = static_cast<std::uint16_t>(op.offset / block_size);
  record.count = static_cast<std::uint16_t>(op.length / block_size);
  if (record.creates) record.mask = fresh_writes_.announce(o.key);
  context_.space.spent += op.length;
  ++context_.counts.placed_writes;
  journal_.add_placed(object_file(o.key), op.length);
  const Slice checksums = fresh_writes_.checksums(op);
  emit(o, record, {&checksums, 1u});
  return acknowledge(o, op);
}

Executed Operations::execute_zero(Object& o, Op& op) {
  ZeroRange range = zero_range_of(op);
  drop_edges(range, [&](std::uint32_t block) { return o.meta.is_allocated(block); });
  if (!range.edges.empty() && !reads_.fetch_edges(o, range.edges)) return Executed::waiting;
  if (o.edges.status != Status::ok) return refuse_for_edges(o, op);
  if (!admit(o, op, 1 + range.edges.size(), range.edges.size())) return Executed::parked;

  // One batch holds all the records, so they happen together.
  journal::Record record = record_of(journal::Kind::zero, op);
  record.creates = !o.exists;
  record.first = static_cast<std::uint16_t>(range.first);
  record.count = static_cast<std::uint16_t>(SD_BUG(trim_keeps_data) ? 0 : range.count);
  emit(o, record, {});
  record = record_of(journal::Kind::write, op);
  record.count = 1;
  for (const auto block : range.edges) {
    const Slice whole = merged(o, op, block);
    const bool frees = op.trims && is_zero(whole.bytes());
    record.kind = frees ? journal::Kind::zero : journal::Kind::write;
    record.first = static_cast<std::uint16_t>(block);
    emit(o, record, {&whole, frees ? 0u : 1u});
  }
  return conclude(o, op);
}

// --- pending updates

// The old contents of these blocks, by the newest pending update of each or as settled, into o.edges; false if they
// must be read first.
bool Operations::fetch_newest(Object& o, std::span<const std::uint32_t> blocks) {
  boost::container::small_vector<std::uint32_t, 4> settled;
  for (const auto block : blocks) {
    const PendingPart* part = newest_part(o, block);
    if (!part || part->record.direct)
      settled.push_back(block);
    else if (!o.edges.has(block))
      o.edges.blocks.push_back({block, part->record.kind == journal::Kind::zero ? context_.zeros.part(0, block_size)
                                                                                : block_of(*part, block)});
  }
  return settled.empty() || reads_.fetch_edges(o, settled);
}

// ok, or why so much more may not be pending.
Status Operations::refuse_pending(const Object& o, const Op& op, std::size_t records, std::size_t blocks) const {
  records += note_records(op);
  blocks += note_records(op);
  const PendingUpdates nothing(context_);
  if (!nothing.has_room(records, blocks) || !journal_.can_carry(nothing.carry_bytes(records, blocks)))
    return Status::invalid;
  // Peering frees room by an update without blocks, so that one is not counted.
  const bool too_many = blocks > 0 && pending_.updates() >= context_.options.max_all_pending;
  if (o.pending.size() >= context_.options.max_pending || too_many || !pending_.has_room(records, blocks) ||
      !journal_.can_carry(pending_.carry_bytes(records, blocks)))
    return Status::busy;
  return Status::ok;
}

Executed Operations::refuse_prepare(const Object& o, const Op& op, Status status) {
  refuse(o, op, status);
  if (status == Status::busy) context_.fx->done.back().in_the_way = pending_.name_some();
  return Executed::done;
}

Executed Operations::execute_prepare(Object& o, Op& op) {
  if (o.edges.status != Status::ok) return refuse_for_edges(o, op);
  if (o.exists && o.meta.incomplete) return refuse(o, op, Status::behind);
  const Version newest = newest_version(o);
  const bool known = op.version <= o.meta.version || is_pending(o, op.version);
  if (known && !(SD_BUG(add_again) && op.mode == Prepare::add && op.version == newest)) return acknowledge(o, op);
  if (!known && (op.prev != newest || op.version <= newest)) return refuse(o, op, Status::behind);
  if (op.mode == Prepare::zero) return execute_prepare_zero(o, op);
  if (op.trims && op.length > 0) return execute_prepare_sparse(o, op);

  const Range range = range_of(op);
  const std::uint32_t count = range.end - range.first;
  if (const Status status = refuse_pending(o, op, 1, count); status != Status::ok) return refuse_prepare(o, op, status);
  bool allocated = true;
  for (std::uint32_t b = range.first; b < range.end && allocated; ++b) allocated = newest_is_allocated(o, b);
  if (!allocated && is_short_of_space()) return refuse(o, op, Status::no_space);
  boost::container::small_vector<std::uint32_t, 2> needed = range.edges;
  if (op.mode == Prepare::add) {
    needed.clear();
    for (std::uint32_t b = range.first; b < range.end; ++b) needed.push_back(b);
  }
  if (!fetch_newest(o, needed)) return Executed::waiting;
  if (o.edges.status != Status::ok) return refuse_for_edges(o, op);
  if (!admit_pending(o, op, 1, count)) return Executed::parked;

  journal::Record record = record_of(journal::Kind::write, op);
  record.first = static_cast<std::uint16_t>(range.first);
  record.count = static_cast<std::uint16_t>(count);
  if (!allocated) context_.space.spent += std::uint64_t{count} * block_size;
  if (op.mode == Prepare::put) {
    emit_pending(o, record, result(o, op, range.edges));
  } else {
    Slice sum = context_.pool.allocate(std::size_t{count} * block_size);
    for (std::uint32_t b = range.first; b < range.end; ++b)
      change_block(o, op, b, sum.mutable_data() + std::size_t{b - range.first} * block_size);
    emit_pending(o, record, {&sum, count > 0 ? 1u : 0u});
  }
  return conclude(o, op);
}

Executed Operations::execute_prepare_zero(Object& o, Op& op) {
  ZeroRange range = zero_range_of(op);
  drop_edges(range, [&](std::uint32_t block) { return newest_is_allocated(o, block); });
  const std::size_t edges = range.edges.size();
  if (const Status status = refuse_pending(o, op, 1 + edges, edges); status != Status::ok)
    return refuse_prepare(o, op, status);
  if (!fetch_newest(o, range.edges)) return Executed::waiting;
  if (o.edges.status != Status::ok) return refuse_for_edges(o, op);
  if (!admit_pending(o, op, 1 + edges, edges)) return Executed::parked;

  journal::Record record = record_of(journal::Kind::zero, op);
  record.first = static_cast<std::uint16_t>(range.first);
  record.count = static_cast<std::uint16_t>(range.count);
  emit_pending(o, record, {});
  record = record_of(journal::Kind::write, op);
  record.count = 1;
  for (const auto block : range.edges) {
    const Slice whole = merged(o, op, block);
    record.first = static_cast<std::uint16_t>(block);
    emit_pending(o, record, {&whole, 1});
  }
  return conclude(o, op);
}

// One record for each run of blocks that hold data afterwards, and one for each run that does not.
Executed Operations::execute_prepare_sparse(Object& o, Op& op) {
  const Range range = range_of(op);
  boost::container::small_vector<std::uint32_t, 2> needed = range.edges;
  if (op.mode == Prepare::add) {
    needed.clear();
    for (std::uint32_t b = range.first; b < range.end; ++b) needed.push_back(b);
  }
  if (!fetch_newest(o, needed)) return Executed::waiting;
  if (o.edges.status != Status::ok) return refuse_for_edges(o, op);

  struct Part {
    std::uint32_t first = 0, count = 0;
    bool hole = false;
  };
  std::vector<Part> parts;
  std::size_t blocks = 0, new_blocks = 0;
  Slice all = context_.pool.allocate(std::size_t{range.end - range.first} * block_size);
  for (std::uint32_t b = range.first; b < range.end; ++b) {
    std::byte* whole = all.mutable_data() + std::size_t{b - range.first} * block_size;
    if (op.mode == Prepare::add || std::ranges::find(range.edges, b) != range.edges.end())
      change_block(o, op, b, whole);
    else
      std::memcpy(whole, op.data.data() + (std::size_t{b} * block_size - op.offset), block_size);
    const bool hole = is_zero(std::span<const std::byte>(whole, block_size));
    if (parts.empty() || parts.back().hole != hole) parts.push_back({b, 0, hole});
    ++parts.back().count;
    blocks += hole ? 0 : 1;
    new_blocks += hole || newest_is_allocated(o, b) ? 0 : 1;
  }
  constexpr std::size_t max_parts = 64;  // a trim has data only in its first and last stripe
  if (parts.size() > max_parts || blocks * block_size > journal_.max_payload()) return refuse(o, op, Status::invalid);
  Status status = refuse_pending(o, op, parts.size(), blocks);
  if (status == Status::ok && new_blocks > 0 && is_short_of_space() && !has_space_for_trim(op))
    status = Status::no_space;
  if (status != Status::ok) return refuse_prepare(o, op, status);
  if (!admit_pending(o, op, parts.size(), blocks)) return Executed::parked;

  context_.space.spent += std::uint64_t{new_blocks} * block_size;
  for (const Part& part : parts) {
    journal::Record record = record_of(part.hole ? journal::Kind::zero : journal::Kind::write, op);
    record.first = static_cast<std::uint16_t>(part.first);
    record.count = static_cast<std::uint16_t>(part.count);
    const Slice data =
        all.part(std::size_t{part.first - range.first} * block_size, std::size_t{part.count} * block_size);
    emit_pending(o, record, {&data, part.hole ? 0u : 1u});
  }
  return conclude(o, op);
}

Executed Operations::execute_settle(Object& o, const Op& op) {
  if (o.exists && o.meta.incomplete) return refuse(o, op, Status::behind);
  if (op.version > o.meta.version && !is_pending(o, op.version)) return refuse(o, op, Status::behind);
  const bool settles = op.version > o.meta.version;
  const bool drops = op.mask != 0 && newest_version(o) > std::max(op.version, o.meta.version);
  if (!settles && !drops) return acknowledge_settled(o, op);
  if (!admit(o, op, 1, 0)) return Executed::parked;
  journal::Record record = record_of(journal::Kind::settle, op);
  record.creates = settles && !o.exists;
  record.version = std::max(op.version, o.meta.version);
  record.prev = o.meta.version;
  record.mask = SD_BUG(dropped_comes_back) ? 0 : op.mask;
  emit(o, record, {});
  if (SD_BUG(dropped_comes_back) && op.mask != 0) pending_.forget_all(o);
  return acknowledge_settled(o, op);
}

// Updates of that generation or a later one are newer than the wish to drop any.
Executed Operations::execute_drop(Object& o, const Op& op) {
  if (o.exists && o.meta.incomplete) return refuse(o, op, Status::behind);
  if (op.version != o.meta.version && !is_pending(o, op.version)) return refuse(o, op, Status::behind);
  const Version newest = newest_version(o);
  if (newest <= op.version || newest.generation >= op.prev.generation) return acknowledge(o, op);
  if (!admit(o, op, 1, 0)) return Executed::parked;
  journal::Record record = record_of(journal::Kind::drop, op);
  record.prev = {};
  emit(o, record, {});
  return acknowledge(o, op);
}

// --- updates by members

Executed Operations::execute_remove(Object& o, const Op& op) {
  if (!o.exists && o.pending.empty()) return acknowledge(o, op);
  if (op.mask != 0 && newest_version(o) > op.version && !o.meta.incomplete) return refuse(o, op, Status::behind);
  if (!admit(o, op, 1, 0)) return Executed::parked;
  emit(o, record_of(journal::Kind::remove, op), {});
  return acknowledge(o, op);
}

Executed Operations::execute_begin_sync(Object& o, const Op& op) {
  const bool gets_version = o.meta.version < op.version;
  const bool interrupted = (op.mask != 0 || SD_BUG(exclusion_looks_interrupted)) && o.exists && o.pending.empty() &&
                           (!o.meta.incomplete || o.meta.interrupted);
  if (!o.exists || !o.meta.incomplete || o.meta.torn || gets_version || interrupted != o.meta.interrupted) {
    if (!admit(o, op, 1, 0)) return Executed::parked;
    journal::Record record = record_of(journal::Kind::begin_sync, op);
    record.prev = o.meta.version;
    record.mask = interrupted;
    record.creates = !o.exists;
    emit(o, record, {});
  }
  o.placing.forget();
  o.being_copied = true;
  return acknowledge(o, op);
}

Executed Operations::execute_put_chunk(Object& o, Op& op) {
  if (!o.being_copied) return refuse(o, op, o.exists && o.meta.incomplete ? Status::unavailable : Status::invalid);
  if (o.placing.step == Placing::Step::written) return placer_.place(o, op);
  const std::uint32_t blocks = static_cast<std::uint32_t>(op.data.size() / block_size);
  const std::uint32_t first = op.offset * blocks_per_chunk;
  std::uint64_t new_blocks = 0;
  for (std::uint32_t i = 0; i < blocks_per_chunk; ++i)
    if ((op.mask >> i & 1) != 0 && !o.meta.is_allocated(first + i)) ++new_blocks;
  op.trims = op.key.oid.is_remains();  // the original goes next, so remains may use the reserve
  if (new_blocks > 0 && is_short_of_space() && !has_space_for_trim(op)) return refuse(o, op, Status::no_space);
  if (placer_.may_place(o, op)) return placer_.place(o, op);
  if (!admit(o, op, 2, blocks + (op.lost != 0))) return Executed::parked;
  o.placing.chunks &= ~(1ull << op.offset);
  journal::Record record = record_of(journal::Kind::chunk, op);
  record.first = static_cast<std::uint16_t>(first);
  record.count = blocks_per_chunk;
  record.mask = op.mask;
  const Slice data = aligned_for_disk(op.data, context_.pool);
  context_.space.spent += new_blocks * block_size;
  emit(o, record, {&data, data.empty() ? 0u : 1u});
  if (op.lost != 0) {
    record.kind = journal::Kind::lose;
    record.mask = op.lost;
    std::string text;
    Writer writer(text);
    for (const std::uint32_t crc : op.lost_crcs) writer.u32(crc);
    text.resize(block_size);
    const Slice crcs = context_.pool.copy_of(text);
    emit(o, record, {&crcs, 1u});
  }
  return acknowledge(o, op);
}

Executed Operations::execute_end_sync(Object& o, Op& op) {
  if (!o.being_copied) return refuse(o, op, o.exists && o.meta.incomplete ? Status::unavailable : Status::invalid);
  if (!placer_.sync(o)) return Executed::waiting;
  if (!admit(o, op, 1, meta_slot_bytes / block_size)) return Executed::parked;
  journal::Record record;
  record.kind = journal::Kind::end_sync;
  record.key = op.key;
  record.version = op.version;
  const Slice meta = placer_.completed_meta(o, op);
  emit(o, record, {&meta, 1u});
  o.placing.forget();
  o.being_copied = false;
  return acknowledge(o, op);
}

Executed Operations::execute_repair(Object& o, Op& op) {
  const std::uint32_t block = op.offset;
  if (!o.exists || !o.meta.is_allocated(block) ||
      (o.meta.block_crc[block] != crc32c(op.data.bytes()) && !SD_BUG(repair_unchecked)))
    return refuse(o, op, Status::behind);
  if (!admit(o, op, 1, 1)) return Executed::parked;
  journal::Record record = record_of(journal::Kind::repair, op);
  record.version = o.meta.version;
  record.first = static_cast<std::uint16_t>(block);
  record.count = 1;
  const Slice data = aligned_for_disk(op.data, context_.pool);
  emit(o, record, {&data, 1u});
  return acknowledge(o, op);
}

}  // namespace sd::store_detail
