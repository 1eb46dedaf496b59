// The store's public face: checks of arguments, the way that every input takes, and what becomes of the parts when
// the disk fails or is full.
#include "core/store/store.hpp"

#include <algorithm>
#include <bit>
#include <optional>

#include "core/base/assert.hpp"
#include "core/store/census.hpp"
#include "core/store/extent/extent_layout.hpp"
#include "core/store/file/file_layout.hpp"
#include "core/store/opening.hpp"
#include "core/store/operations.hpp"
#include "core/store/store_invariants.hpp"
#include "core/store/write_back_pacer.hpp"

namespace sd {

using limits::block_size;
using store_detail::Context;
using store_detail::Op;
using store_detail::Opening;
using store_detail::OpKind;
using store_detail::Tag;

namespace {

// What one incarnation of the store's memory consists of. Replaced whole when the store opens again.
struct Parts {
  explicit Parts(Context& context)
      : cache(context),
        journal(context),
        pending(context),
        changes(context, pending),
        write_back(context, cache, journal, pending, changes),
        reads(context),
        placer(context, journal, write_back.directories()),
        fresh_writes(context, cache, journal, placer),
        operations(context, cache, journal, pending, changes, write_back, reads, placer, fresh_writes),
        census(context, cache) {
    if (context.has_extents())
      layout = std::make_unique<store_detail::ExtentLayout>(context, cache, journal, pending, changes);
    else
      layout = std::make_unique<store_detail::FileLayout>(context, cache, journal, write_back.directories());
    context.layout = layout.get();
  }

  store_detail::ObjectCache cache;
  store_detail::JournalWriter journal;
  store_detail::PendingUpdates pending;
  store_detail::Changes changes;
  store_detail::WriteBack write_back;
  store_detail::Reads reads;
  store_detail::Placer placer;
  store_detail::FreshWrites fresh_writes;
  store_detail::Operations operations;
  store_detail::Census census;
  std::unique_ptr<store_detail::Layout> layout;
};

bool in_object(std::uint64_t offset, std::uint64_t length) {
  return offset <= limits::object_size && length <= limits::object_size - offset;
}

// That a range touches.
std::uint64_t blocks_in(std::uint64_t offset, std::uint64_t length) {
  return length == 0 ? 0 : (offset + length + block_size - 1) / block_size - offset / block_size;
}

}  // namespace

struct Store::Impl {
  // restarting: the journal's disk is full. What is in memory contains updates that will never be in the journal: it is
  // forgotten and read again, once the disk is quiet. Batches before the one that failed may still complete and count.
  enum class State : std::uint8_t { fresh, opening, running, restarting, failed };

  Impl(const StoreOptions& options, BufferPool& pool, std::uint64_t seed)
      : context(options, pool, seed), parts(std::make_unique<Parts>(context)) {}

  // Every entry: remember the time and the outbox, do the work, then whatever it made possible.
  template <typename F>
  void enter(Time now, StoreEffects& effects, F&& work) {
    SD_ASSERT(context.fx == nullptr, "the store is not entered from within");
    context.now = now;
    context.fx = &effects;
    const std::size_t first_op = effects.disk.size();
    work();
    pump();
    note_failure();
    if (context.failed()) context.disk_in_flight -= static_cast<std::uint32_t>(pacer.drop_held());
    pacer.take(now, effects.disk, first_op);
    if (pacer.holds()) pacer.release(now, backlog_percent(), effects.disk);
    context.fx = nullptr;
  }

  bool running() const { return state == State::running; }
  bool ready() const { return running() && parts->journal.tail_sequence() > skipped_through; }
  Status not_now() const { return state == State::failed ? Status::io_error : Status::unavailable; }

  bool is_valid(const Op& op) const;
  // A range that the journal can take in one batch, and that lies in an object.
  bool may_be_written(std::uint64_t blocks) const {
    return !running() || blocks * block_size <= parts->journal.max_payload();
  }

  void begin_open(std::uint64_t limit);
  std::uint64_t backlog_percent() const;
  void pump();
  void run_rounds();
  void note_failure();
  void drop_requests(Status status);
  void on_batch(std::uint64_t sequence, Status status);
  void on_read(std::uint32_t id, std::uint32_t piece, DiskDone&& done);
  void on_disk(Tag tag, std::uint32_t low, std::uint32_t middle, DiskDone&& done);
  void go_on_with(store_detail::Object& o);

  Context context;
  State state = State::fresh;
  std::uint64_t opened = 0;
  std::uint64_t skipped_through = 0;  // see Opening
  std::unique_ptr<Parts> parts;
  std::optional<Opening> opening;
  store_detail::WriteBackPacer pacer;
};

bool Store::Impl::is_valid(const Op& op) const {
  if (op.note && op.note->size() > limits::max_object_note) return false;
  switch (op.kind) {
    case OpKind::write:
    case OpKind::prepare:
      return in_object(op.offset, op.length) && op.data.size() == (op.mode == Prepare::zero ? 0 : op.length) &&
             ((op.kind == OpKind::prepare && op.trims) || may_be_written(blocks_in(op.offset, op.data.size())));
    case OpKind::zero:
    case OpKind::read: return in_object(op.offset, op.length);
    case OpKind::put_chunk: {
      const auto blocks = static_cast<std::size_t>(std::popcount(op.mask));
      return op.offset < limits::chunks_per_object && op.data.size() == blocks * block_size && may_be_written(blocks);
    }
    case OpKind::read_chunk: return op.offset < limits::chunks_per_object;
    case OpKind::repair: return op.offset < limits::blocks_per_object && op.data.size() == block_size;
    default: return true;
  }
}

void Store::Impl::begin_open(std::uint64_t limit) {
  const journal::Super earlier = parts->journal.super();
  opening.reset();
  parts = std::make_unique<Parts>(context);
  context.counts.loaded_objects = 0;
  state = State::opening;
  ++opened;
  opening.emplace(context, parts->cache, parts->journal, parts->pending, parts->changes, parts->write_back, earlier,
                  limit);
  opening->start();
}

// Of the fullest of the things that write-back frees. At 100, updates wait.
std::uint64_t Store::Impl::backlog_percent() const {
  if (!running()) return 100;
  return std::max({100 * parts->changes.bytes() / std::max<std::uint64_t>(context.options.max_dirty_bytes, 1),
                   std::uint64_t{100} * parts->changes.dirty_objects() / context.options.max_dirty_objects,
                   100 * parts->journal.used() / parts->journal.super().capacity});
}

// Does whatever the last input made possible.
void Store::Impl::pump() {
  note_failure();
  if (state == State::restarting && context.disk_in_flight == 0) {
    parts->journal.drop_flight(Status::no_space, Status::unavailable);
    begin_open(parts->journal.completed() + 1);
  }
  if (opening) {
    const bool scanning = opening->scanning();
    opening->advance();
    if (opening->done() && parts->cache.versions().load(parts->journal, opening->skipped_through() != 0)) {
      skipped_through = opening->skipped_through();
      if (StoreStats::Journal& found = context.counts.journal; found.id != parts->journal.super().journal_id)
        found = {parts->journal.super().journal_id, parts->journal.durable()};
      opening.reset();
      state = State::running;
      parts->census.on_opened();
    }
    if (scanning && (ready() || !running())) return;
  }
  run_rounds();
  // Some batches leave no object dirty, such as the one that a checkpoint's own sync appends.
  if (running() && parts->write_back.idle() && parts->journal.used() > 0 && parts->pending.none())
    parts->changes.schedule_checkpoint();
}

void Store::Impl::run_rounds() {
  auto& [cache, journal, pending, changes, write_back, reads, placer, fresh_writes, operations, census, layout] =
      *parts;
  while (running()) {
    write_back.advance();
    operations.run_blocked();
    if (!ready() && write_back.idle() && !context.failed()) write_back.want_checkpoint();
    if (!write_back.idle() || !write_back.round_wanted()) return;
    const bool checkpoint = write_back.checkpoint_wanted();
    if (checkpoint && !fresh_writes.ready_for_checkpoint()) return;
    journal.submit();
    if (!journal.nothing_pending()) return;                      // the next batch that completes makes room for it
    if (checkpoint != write_back.checkpoint_wanted()) continue;  // that batch filled half of the journal
    if (checkpoint) fresh_writes.checkpoint_begins();
    write_back.begin(false);
    if (write_back.idle()) return;
  }
}

// --- failure, and a disk that is full

// Answers everything that waits: updates with `status`, the rest with unavailable unless the store failed.
void Store::Impl::drop_requests(Status status) {
  const Status other = status == Status::io_error ? status : Status::unavailable;
  parts->journal.drop_waiting(status, other);
  parts->reads.drop(other);
  parts->operations.drop(status, other);
}

void Store::Impl::note_failure() {
  if (!context.failed() || state == State::failed) return;
  if (context.failure != not_needed) context.notice("the local store has failed: " + context.failure);
  state = State::failed;
  opening.reset();
  parts->journal.drop_flight(Status::io_error, Status::io_error);
  drop_requests(Status::io_error);
}

void Store::Impl::on_batch(std::uint64_t sequence, Status status) {
  const Status written = parts->journal.on_batch(sequence, status);
  if (written == Status::no_space) {
    if (!running()) return;
    context.notice("the journal's drive is full; writes fail until space is freed");
    state = State::restarting;
    drop_requests(Status::no_space);
  } else if (written != Status::ok) {
    context.fail("cannot write the journal");
  } else if (running()) {
    parts->journal.submit();
  }
}

// --- results of the disk

void Store::Impl::go_on_with(store_detail::Object& o) {
  parts->operations.run_queue(o);
  parts->cache.settle(o);
}

void Store::Impl::on_read(std::uint32_t id, std::uint32_t piece, DiskDone&& done) {
  const auto ended = parts->reads.on_read(id, piece, std::move(done));
  if (!ended.object) return;
  store_detail::Object& o = *ended.object;
  if (ended.edges) parts->operations.run_queue(o);
  parts->write_back.on_read_end(o);
  if (o.entry) parts->cache.settle(o);
}

void Store::Impl::on_disk(Tag tag, std::uint32_t low, std::uint32_t middle, DiskDone&& done) {
  const auto object = [&]() -> store_detail::Object& { return parts->cache.by_id(low); };
  switch (tag) {
    case Tag::batch: on_batch(low, done.status); return;
    case Tag::sync: parts->journal.on_sync(done.status); return;
    case Tag::sync_placed: parts->journal.on_sync_placed(done.status); return;
    case Tag::read: on_read(low, middle, std::move(done)); return;
    case Tag::load:
      if (parts->cache.on_load(object(), std::move(done), !running())) go_on_with(object());
      parts->census.on_load(object());
      return;
    case Tag::apply: parts->layout->on_written(low, middle, done, parts->write_back); return;
    case Tag::remove_files: parts->write_back.on_remove_files(object(), done.status); return;
    case Tag::remove_ahead: parts->write_back.on_remove_ahead(object(), done.status); return;
    case Tag::place:
      if (parts->placer.on_place(object(), done.status)) go_on_with(object());
      return;
    case Tag::job: parts->write_back.on_job(low, done); return;
    case Tag::versions: parts->cache.versions().on_disk(done); return;
    case Tag::direct:
    case Tag::log:
    case Tag::discard: parts->layout->on_disk(tag, low, std::move(done)); return;
    default: break;
  }
  SD_ASSERT(opening, "only an opening asks for these");
  opening->on_disk(tag, std::move(done));
}

// --- the public face

Store::Store(StoreOptions options, BufferPool& pool, std::uint64_t seed) {
  SD_ASSERT(options.journal_bytes >= min_journal_bytes && options.journal_bytes % block_size == 0,
            "the journal has a sane size");
  SD_ASSERT(options.max_batches_in_flight > 0 && options.max_apply_ops > 0 && options.max_dirty_objects > 1 &&
                options.max_batch_records >= 4,
            "the store's bounds leave room for work");
  SD_ASSERT(options.remembered_writes > 0 && options.remembered_writes <= max_recent,
            "a metadata slot has room for what is remembered");
  SD_ASSERT(options.max_pending > 0 && options.max_pending_bytes <= max_pending_bytes_limit,
            "a batch has room for all that is pending");
  SD_ASSERT(options.extent_bytes == 0 || options.extent_bytes >= min_extent_bytes,
            "an extent store has room for its log");
  if (options.extent_bytes > 0) store_detail::ExtentLayout::divide_memory(options);
  impl_ = std::make_unique<Impl>(options, pool, seed);
}
Store::~Store() = default;

bool Store::ready() const { return impl_->ready(); }
bool Store::failed() const { return impl_->state == Impl::State::failed; }
void Store::set_space(std::uint64_t free_bytes, std::uint64_t, std::uint64_t free_inodes) {
  Parts& parts = *impl_->parts;
  if (free_bytes > impl_->context.space.free || free_inodes > impl_->context.space.free_inodes)
    parts.write_back.on_more_space();
  // what is not in files yet
  impl_->context.space = {free_bytes, parts.changes.bytes() + parts.pending.bytes(), free_inodes,
                          impl_->context.has_extents() ? 0 : parts.cache.files_to_create()};
}
void Store::grow(std::uint64_t extent_bytes, bool may_move_log) {
  StoreOptions& options = impl_->context.options;
  SD_ASSERT(options.extent_bytes > 0 && extent_bytes >= options.extent_bytes, "only an extent store grows");
  options.extent_bytes = extent_bytes;
  options.may_move_log = may_move_log;
}
std::uint64_t Store::space_left() const { return impl_->parts->operations.space_left(); }

void Store::open(Time now, StoreEffects& effects) {
  SD_ASSERT(impl_->state == Impl::State::fresh, "a store is opened once");
  impl_->enter(now, effects, [&] { impl_->begin_open(UINT64_MAX); });
}

void Store::accept_loss(Time now, StoreEffects& effects) {
  if (stats().halted) impl_->enter(now, effects, [&] { impl_->opening->accept_loss(); });
}

void Store::flush_batch(Time now, StoreEffects& effects) {
  if (!impl_->running() || impl_->parts->journal.nothing_pending()) return;
  impl_->enter(now, effects, [&] { impl_->parts->journal.submit(); });
}

void Store::call(Time now, StoreCall&& op, StoreEffects& effects) {
  impl_->enter(now, effects, [&] {
    if (!impl_->is_valid(op)) return impl_->context.finish(op.ticket, Status::invalid);
    if (!ready()) return impl_->context.finish(op.ticket, impl_->not_now());
    if (op.keep_versions) impl_->parts->cache.versions().allow();
    if (op.kind == OpKind::list && op.mask != 0) return impl_->parts->pending.list(op);
    if (op.kind == OpKind::list) return impl_->parts->cache.versions().list(op, impl_->parts->journal.completed());
    if (op.kind == OpKind::flush) return impl_->parts->journal.flush(op.ticket);
    if (op.length == 0 && (op.kind == OpKind::write || op.kind == OpKind::prepare)) op.offset = 0;
    const bool moves_data = op.kind == OpKind::read || op.kind == OpKind::write || op.kind == OpKind::prepare;
    if (moves_data && impl_->context.options.paces_write_back) impl_->pacer.on_use(now, op.key.oid.vid());
    impl_->parts->operations.submit(std::move(op));
  });
}

namespace {
bool is_stored(const store_detail::Entry& entry) {
  const store_detail::Object* o = entry.object;
  return !o || !o->loaded || o->exists || !o->pending.empty();
}
// Something is stored of the object, or is being changed.
bool is_there(const store_detail::Entry& entry) { return is_stored(entry) || !entry.object->queue.empty(); }
}  // namespace

std::vector<std::uint8_t> Store::strips(Oid oid) const {
  std::vector<std::uint8_t> strips;
  const auto& entries = impl_->parts->cache.entries();
  for (auto at = entries.lower_bound(ObjectKey{oid, 0}); at != entries.end() && at->first.oid == oid; ++at)
    if (is_there(at->second)) strips.push_back(at->first.strip);
  return strips;
}

bool Store::holds(Oid oid) const {
  const auto& entries = impl_->parts->cache.entries();
  for (auto at = entries.lower_bound(ObjectKey{oid, 0}); at != entries.end() && at->first.oid == oid; ++at)
    if (is_there(at->second)) return true;
  return false;
}

bool Store::holds_strip(ObjectKey key) const {
  const store_detail::Entry* entry = impl_->parts->cache.find(key);
  return entry && is_there(*entry);
}

Allocation Store::allocation(ObjectKey key) const {
  const store_detail::Entry* entry = impl_->parts->cache.find(key);
  return entry ? store_detail::allocation_of(*entry) : Allocation{.known = true};
}

AllocationPage Store::allocations(Oid from, Oid until, std::size_t most) const {
  return allocation_page(impl_->parts->cache.entries(), from, until, most, store_detail::allocation_of);
}

void Store::start_census(Time now, StoreEffects& effects) {
  if (ready() && impl_->parts->census.left() > 0) impl_->enter(now, effects, [&] { impl_->parts->census.start(); });
}

void Store::give_up(Time now, std::string why, StoreEffects& effects) {
  impl_->enter(now, effects, [&] { impl_->context.fail(std::move(why)); });
}

void Store::give_up_sync(ObjectKey key) {
  store_detail::Entry* entry = impl_->parts->cache.find(key);
  if (!entry || !entry->object || !entry->object->queue.empty()) return;
  store_detail::Object& o = *entry->object;
  o.placing.forget();
  o.being_copied = false;
  impl_->parts->cache.settle(o);
}

void Store::checkpoint(Time now, StoreEffects& effects) {
  impl_->enter(now, effects, [&] { impl_->parts->write_back.want_checkpoint(); });
}

void Store::tick(Time now, StoreEffects& effects) {
  impl_->enter(now, effects, [&] {
    if (impl_->running() || impl_->opening) impl_->parts->write_back.tick();
    if (!impl_->running()) return;
    impl_->parts->journal.tick();
    impl_->parts->census.tick();
    impl_->parts->layout->tick();
  });
}

Time Store::next_deadline() const {
  const Parts& parts = *impl_->parts;
  if (impl_->running())
    return std::min({parts.write_back.next_deadline(), parts.journal.next_deadline(), parts.census.next_deadline(),
                     parts.layout->next_deadline()});
  return impl_->opening && impl_->opening->scanning() ? parts.write_back.next_deadline() : never;
}

void Store::on_disk(Time now, DiskDone&& done, StoreEffects& effects) {
  impl_->enter(now, effects, [&] {
    Context& context = impl_->context;
    if (!impl_->pacer.on_done(done)) return;
    SD_ASSERT((done.tag & 0xffull << 56) == store_disk_tag && context.disk_in_flight > 0,
              "the store gets its own results only");
    --context.disk_in_flight;
    const Tag tag = store_detail::kind_of_tag(done.tag);
    if (failed()) return;
    if (impl_->state == Impl::State::restarting && tag != Tag::batch) {
      // The error is reported only once, and opening again would silently drop acknowledged updates.
      if (done.kind == DiskOp::Kind::sync && done.status != Status::ok && done.status != Status::not_found)
        context.fail("a sync failed: " + std::string(to_string(done.status)));
      return;
    }
    const auto middle = static_cast<std::uint32_t>(done.tag >> 32 & 0xffff);
    const auto low = static_cast<std::uint32_t>(done.tag);
    impl_->on_disk(tag, low, middle, std::move(done));
  });
}

std::vector<ObjectKey> Store::keys() const {
  std::vector<ObjectKey> out;
  out.reserve(impl_->parts->cache.entries().size());
  for (const auto& [key, entry] : impl_->parts->cache.entries())
    if (is_stored(entry)) out.push_back(key);
  return out;
}

std::vector<Oid> Store::objects_from(Oid from, std::size_t most) const {
  std::vector<Oid> out;
  const auto& entries = impl_->parts->cache.entries();
  for (auto at = entries.lower_bound(ObjectKey{from, 0});
       at != entries.end() && out.size() < most && at->first.oid.is_local() == from.is_local(); ++at)
    if (is_stored(at->second) && (out.empty() || out.back() != at->first.oid)) out.push_back(at->first.oid);
  return out;
}

StoreStats& StoreStats::operator+=(const StoreStats& o) {
  for (const auto field : {&StoreStats::objects,         &StoreStats::dirty_bytes,  &StoreStats::pending_bytes,
                           &StoreStats::pending_updates, &StoreStats::journal_used, &StoreStats::journal_capacity,
                           &StoreStats::batches,         &StoreStats::records,      &StoreStats::journal_syncs,
                           &StoreStats::applies,         &StoreStats::checkpoints,  &StoreStats::placed_chunks,
                           &StoreStats::placed_writes,   &StoreStats::carried,      &StoreStats::damaged_blocks,
                           &StoreStats::unreadable,      &StoreStats::uncounted,    &StoreStats::total_bytes,
                           &StoreStats::free_bytes,      &StoreStats::delta_bytes,  &StoreStats::bases_written,
                           &StoreStats::cached_reads})
    this->*field += o.*field;
  for (const auto field :
       {&StoreStats::dirty_objects, &StoreStats::loaded_objects, &StoreStats::queued_ops, &StoreStats::disk_in_flight})
    this->*field += o.*field;
  halted = halted || o.halted;
  return *this;
}

StoreStats Store::stats() const {
  const Parts& parts = *impl_->parts;
  StoreStats s = impl_->context.counts;
  const auto& entries = parts.cache.entries();
  s.objects = entries.size();
  for (auto at = entries.lower_bound(ObjectKey{Oid::log_copy(0, 0), 0}); at != entries.end(); ++at) --s.objects;
  s.uncounted = parts.census.left();
  s.dirty_bytes = parts.changes.bytes() + parts.pending.bytes();
  s.pending_bytes = parts.pending.bytes();
  s.pending_updates = parts.pending.updates();
  s.journal.synced_update = std::min(parts.journal.durable(), parts.journal.last_update());
  s.journal_used = parts.journal.used();
  s.journal_capacity = parts.journal.super().capacity;
  s.dirty_objects = static_cast<std::uint32_t>(parts.changes.dirty_objects() + parts.write_back.checkpointed_objects());
  s.queued_ops = parts.operations.queued();
  s.disk_in_flight = impl_->context.disk_in_flight;
  s.halted = impl_->opening && impl_->opening->halted();
  parts.layout->describe(s);
  return s;
}

// --- invariants

StoreObservation observe(const Store& store) {
  const Store::Impl& impl = *store.impl_;
  const auto& journal = impl.parts->journal;
  return {store.failed(),          impl.opened,        journal.completed(), journal.durable(), journal.next_sequence(),
          journal.tail_sequence(), journal.relied_on()};
}

std::string_view check_space(const Store& store) {
  return store.ready() ? store.impl_->parts->layout->check_space() : "";
}

std::string_view check_state(const Store& store) {
  const Store::Impl& impl = *store.impl_;
  if (impl.state == Store::Impl::State::fresh || store.failed()) return {};
  const Parts& parts = *impl.parts;
  // Replay begins a round when it has gone beyond the bound, by a batch.
  const std::uint64_t most = std::max(impl.context.options.max_dirty_bytes, impl.context.options.max_batch_bytes) +
                             parts.journal.super().capacity;
  if (impl.state == Store::Impl::State::opening) return parts.changes.check_state(most);
  std::string_view broken = parts.changes.check_state(most);
  if (broken.empty()) broken = parts.journal.check_state();
  if (broken.empty()) broken = parts.write_back.check_state();
  if (broken.empty()) broken = parts.cache.check_state();
  if (broken.empty()) broken = parts.operations.check_state();
  if (broken.empty()) broken = parts.pending.check_state();
  return broken;
}

}  // namespace sd
