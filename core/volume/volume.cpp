#include "core/volume/volume.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/volume/write_through.hpp"

namespace sd {

using member_set::add_sorted;
using member_set::contains;
using member_set::take;
using replication::Op;
using volume_detail::Ancestors;
using volume_detail::Io;
using volume_detail::OwnBlocks;

Volume::Volume(Time now, NodeId self, Vid vid, BufferPool& pool, const cluster::State& state,
               const cluster::Placement& placement, const replication::Limits& limits, BlockCache* cache,
               const VolumePast& past)
    : created_index_(state.find(vid) ? state.find(vid)->created_index : 0),
      context_(self, vid, pool, state, placement, limits, *this),
      objects_(context_, past.ended.generation == state.generation(vid) ? past.ended.round : 0),
      ancestors_(context_),
      index_(context_, objects_, ancestors_, *this),
      flushes_(context_),
      check_(context_, objects_, index_),
      flush_checks_(context_, objects_, index_, requests_, *this),
      power_(context_, flushes_),
      shared_reads_(context_, objects_, ancestors_, index_, requests_, *this),
      partial_writes_(context_, objects_, index_, *this),
      entry_barrier_(context_, index_, requests_, *this),
      losses_(context_, objects_, index_, shared_reads_),
      layers_(context_, objects_, ancestors_, index_, requests_, shared_reads_, losses_),
      recovery_(context_, objects_, index_, requests_, *this),
      removals_(context_, objects_, index_, *this),
      cached_(cache, vid),
      audit_({context_, objects_, index_, *this}, requests_, *this) {
  const auto* vdi = state.find(vid);
  SD_ASSERT(vdi && vdi->owner == self, "a volume is made for a disk that this node owns");
  context_.generation = state.generation(vid);
  context_.generation_since = past.generation_since.value_or(now);
  context_.ops = SlotTable<Op>(past.last_op_use);
  used_at_ = now;
  context_.data_redundancy = vdi->redundancy(Oid::data(vid, 0));
  if (context_.data_redundancy.coded()) context_.code.emplace(ec::policy_of(context_.data_redundancy));
  context_.other_redundancy = vdi->redundancy(Oid::inode(vid));
  context_.spare_replicas = cluster::spare_replicas(state, *vdi);
  is_held_catalog_ = cluster::is_held_catalog(state, *vdi);
  power_.begin();
  at_ranges_level_ = state.level >= ranges_level;
  // An owner that goes away without a flush begins a period, so all was flushed if that is clean.
  if (state.level >= ranges_level && past.ended.flushed) {
    if (context_.is_clean()) {
      context_.unflushed.clear_carried();
      return;
    }
    context_.unflushed.carry_all_through(context_.placement.current().record.log_index - 1);
  }
  // An earlier owner's writes may not have been flushed anywhere.
  for (const auto& period : context_.placement.periods())
    for (const auto& m : period.record.members) add_sorted(context_.dirty, m.id);
}

void Volume::begin_input(Time now, VolumeEffects& out) {
  context_.now = now;
  context_.requests = &out.requests;
  context_.notices = &out.notices;
  context_.unreadable = &out.unreadable;
  done_ = &out.done;
  proposals_ = &out.proposals;
  if (!std::exchange(awake_, true)) out.woken.push_back(context_.vid);
  ancestors_.begin_input(out.asked);
}

void Volume::follow_losses(Time now) {
  for (const Oid oid : context_.recorder.take_woken(now)) objects_.on_recorded(oid);
  if (auto revision = audit_.advance()) proposals_->push_back(std::move(*revision));
  index_.copies().start_some();
  if (auto note = context_.recorder.take_proposal(now)) proposals_->push_back(std::move(*note));
}

void Volume::end_input(Time now) {
  if (flush_checks_.advance()) next_tick_ = std::min(next_tick_, now + milliseconds(1));
  removals_.advance();
  partial_writes_.advance();
  index_.copies().start_some();
  if (owner_ && (!context_.recorder.idle() || audit_.runs())) follow_losses(now);
  if (owner_ && !index_.footprint().idle())
    if (auto growth = index_.footprint().advance()) proposals_->push_back(std::move(*growth));
  if (objects_.settling().urgent()) settle();
  objects_.trim([this](Oid oid) { return removals_.needs(oid) && !SD_BUG(evict_under_removal); });
  index_.trim();
  shared_reads_.trim();
  next_tick_ = std::min({next_tick_, objects_.take_next_retry(), check_.take_next()});
}

// --- Requests of clients

void Volume::submit(Time now, std::uint64_t ticket, IoRequest&& request, VolumeEffects& out) {
  if (!owner_) {
    out.done.push_back({ticket, Status::stale, {}});
    return;
  }
  used_at_ = now;
  if (is_held(request.kind)) {
    out.done.push_back({ticket, Status::io_error, {}});
    return;
  }
  if (Slice cached = context_.serving ? cached_.find(request, context_.pool) : Slice{}; !cached.empty()) {
    out.done.push_back({ticket, Status::ok, {std::move(cached)}});
    return;
  }
  Io io;
  io.ticket = ticket;
  io.kind = request.kind;
  io.fua = request.fua && request.kind != IoRequest::Kind::read;
  io.began_in = context_.generation;
  io.offset = request.offset;
  io.length = request.length;
  const std::uint64_t id = requests_.insert(std::move(io));
  if (context_.serving && cached_.fetch(id, request)) return;
  cached_.begin(id, request);
  enter(now, out, [&] { begin(id, std::move(request)); });
}

void Volume::on_cached(Time now, CacheFile::Answer&& answer, VolumeEffects& out) {
  const std::uint64_t id = cached_.on_fetched(answer);
  Io* io = requests_.find(id);
  if (!io) return;
  if (!answer.data.empty()) {
    io->payload = std::move(answer.data);
    out.done.push_back(requests_.take_answer(id));
    return;
  }
  IoRequest request;
  request.kind = IoRequest::Kind::read;
  request.offset = io->offset;
  request.length = io->length;
  cached_.begin(id, request);
  enter(now, out, [&] { begin(id, std::move(request)); });
}

void Volume::begin(std::uint64_t io, IoRequest&& request) {
  switch (request.kind) {
    case IoRequest::Kind::flush: start_flush(io); return;
    case IoRequest::Kind::map:
    case IoRequest::Kind::owners: answer_map(io); return;
    case IoRequest::Kind::blocks: ask_for_blocks(io); return;
    case IoRequest::Kind::pages: ask_for_pages(io); return;
    case IoRequest::Kind::layers:
    case IoRequest::Kind::losses:
    case IoRequest::Kind::adopt:
    case IoRequest::Kind::refill:
    case IoRequest::Kind::punch:
      if (const Status status = layers_.begin(io, request); status != Status::ok) {
        requests_.find(io)->status = status;
        finish_io(io);
      }
      return;
    case IoRequest::Kind::drop:
      requests_.find(io)->parts_left = 1;
      index_.drop(static_cast<std::uint32_t>(request.offset / limits::object_size), io);
      return;
    case IoRequest::Kind::lose:
      requests_.find(io)->parts_left = 1;
      index_.lose(static_cast<std::uint32_t>(request.offset / limits::object_size), io);
      return;
    case IoRequest::Kind::put_row: put_row(io, std::move(request)); return;
    case IoRequest::Kind::check:
      check_.submit(io, request.offset / limits::object_size, request.length);
      run_checks();
      return;
    default: check_.on_client(); break;
  }
  if (request.length == 0)
    finish_io(io);
  else
    split(io, std::move(request));
}

// A strip cannot say which blocks of its object hold data.
void Volume::ask_for_blocks(std::uint64_t io) {
  Io& made = *requests_.find(io);
  made.parts_left = 1;
  if (context_.data_redundancy.coded()) {
    finish_part(io, 0, Status::ok, OwnBlocks::all(context_.pool));
    return;
  }
  Op op;
  op.kind = Op::Kind::read;
  op.blocks = true;
  op.cause.io = io;
  op.cause.entry = static_cast<std::uint32_t>(made.offset / limits::object_size);
  op.length = block_map_bytes;
  admit(context_.ops.insert(std::move(op)));
}

// A page of the index is a block of its index object.
void Volume::ask_for_pages(std::uint64_t io) {
  Io& made = *requests_.find(io);
  made.parts_left = 1;
  Op op;
  op.kind = Op::Kind::read;
  op.blocks = true;
  op.cause.io = io;
  op.length = block_map_bytes;
  const auto place = ObjectMap::place_of_entry(static_cast<std::uint32_t>(made.offset / limits::object_size));
  replication::Object& index = objects_.get(Oid::index_object(context_.vid, place.index_object));
  objects_.enqueue(index, context_.ops.insert(std::move(op)));
}

void Volume::put_row(std::uint64_t io, IoRequest&& request) {
  requests_.find(io)->parts_left = 1;
  Op op;
  op.kind = Op::Kind::write;
  op.cause.io = io;
  op.cause.entry = static_cast<std::uint32_t>(request.offset / limits::object_size);
  op.offset = static_cast<std::uint32_t>(request.offset % limits::object_size);
  op.length = limits::block_size;
  op.row_strips = request.row_strips;
  op.needs_pieces = true;
  op.trims = is_zero(request.payload.front().bytes());  // it stays a hole
  op.payload = std::move(request.payload);
  admit(context_.ops.insert(std::move(op)));
}

void Volume::split(std::uint64_t io, IoRequest&& request) {
  const bool writes = request.kind == IoRequest::Kind::write || request.keep_allocated;
  Slice data, zeros_to_write;
  if (request.keep_allocated) {
    zeros_to_write = context_.pool.zeros(std::min<std::uint64_t>(request.length, limits::object_size));
  } else if (writes) {
    data = joined(request.payload, context_.pool);
    SD_ASSERT(data.size() == request.length, "a write carries as many bytes as it says");
  }
  const std::uint64_t first = request.offset / limits::object_size,
                      last = (request.offset + request.length - 1) / limits::object_size;
  Io& made = *requests_.find(io);
  made.parts_left = static_cast<std::uint32_t>(last - first + 1);
  if (request.is_change() && request.watermark != 0) raise_watermark({request.origin.gateway, request.watermark});
  // Asked for before the disk became what it is: an ancestor may have carried it out.
  const bool recall = request.first_index != 0 && request.attempt != replication::Attempt::first &&
                      request.kind != IoRequest::Kind::read && request.kind != IoRequest::Kind::fill &&
                      ancestors_.any() && request.first_index < context_.state.find(context_.vid)->created_index &&
                      !SD_BUG(forget_before_cut);
  if (request.kind == IoRequest::Kind::read && made.parts_left > 1) made.parts.resize(made.parts_left);
  for (std::uint64_t index = first; index <= last; ++index) {
    const std::uint64_t start = index * limits::object_size;
    const std::uint64_t from = std::max(request.offset, start),
                        to = std::min(request.offset + request.length, start + limits::object_size);
    Op op;
    op.kind = request.kind == IoRequest::Kind::read     ? Op::Kind::read
              : request.kind == IoRequest::Kind::recall ? Op::Kind::recall
              : request.kind == IoRequest::Kind::fill   ? Op::Kind::fill
              : writes                                  ? Op::Kind::write
                                                        : Op::Kind::zero;
    op.cause.io = io;
    op.cause.part = static_cast<std::uint32_t>(index - first);
    op.cause.entry = static_cast<std::uint32_t>(index);
    op.offset = static_cast<std::uint32_t>(from - start);
    op.length = static_cast<std::uint32_t>(to - from);
    op.origin = request.origin;
    op.attempt = request.attempt;
    // The flush that follows then finds nothing to do, which saves a round trip.
    op.fua = request.fua && request.is_change() && flushes_.all_synced();
    op.exactly_once = request.watermark != 0;
    op.trims = op.kind == Op::Kind::zero && context_.state.level >= trim_level;
    if (request.keep_allocated)
      op.payload.push_back(zeros_to_write.part(0, to - from));
    else if (op.kind == Op::Kind::write)
      op.payload.push_back(first == last ? std::move(data) : data.part(from - request.offset, to - from));
    const std::uint64_t id = context_.ops.insert(std::move(op));
    if (recall)
      ancestors_.recall(id, *context_.ops.find(id), request.first_index);
    else
      admit(id);
  }
}

// Finds the object of a client's operation; or answers it, if there is none and none is needed.
void Volume::admit(std::uint64_t id) {
  Op& op = *context_.ops.find(id);
  const std::uint32_t index = op.cause.entry;
  if (index_.holds_back(index, id) || layers_.admit(id) || partial_writes_.holds_back(id, op)) return;
  const Oid oid = Oid::data(context_.vid, index);
  if (op.kind == Op::Kind::fill && !ancestors_.any()) {
    finish(id, Status::ok, {});
    return;
  }
  // Only the index tells whether an object exists. The ObjectLog also knows abandoned copies and orphans.
  if (SD_BUG(known_object_is_named) && !ancestors_.any() && !index_.copies().has(index) && objects_.find(oid))
    return objects_.enqueue(objects_.get(oid), id);
  const std::uint32_t page = ObjectMap::page_of(index);
  if (!index_.load(page)) {
    index_.wait(page, id);
    return;
  }
  if (op.kind == Op::Kind::create)
    return index_.has_own(index) ? finish(id, Status::ok, {}) : index_.write_entry(index, id);
  const bool own_only = op.kind == Op::Kind::recall || op.kind == Op::Kind::peer;
  const Pieces shared = own_only    ? 0
                        : op.blocks ? index_.shared(index, 0, limits::object_size)
                                    : index_.shared(index, op.offset, op.length);
  if (op.kind == Op::Kind::fill && (shared == 0 || !index_.has_own(index))) {
    finish(id, Status::ok, {});
    return;
  }
  if (shared != 0) index_.avoid_copy(op);
  if (index_.has_own(index) && (shared == 0 || (op.kind == Op::Kind::write && index_.may_write(op)))) {
    if (ancestors_.any() && entry_barrier_.holds_back(id, op)) return;
    index_.pin_zeros(op);
    if (shared == 0 || !partial_writes_.begin(id, op)) objects_.enqueue(objects_.get(oid), id);
    return;
  }
  const bool lost = index_.is_lost(index);
  if (lost && op.kind == Op::Kind::read) {
    if (op.blocks) return finish(id, Status::ok, OwnBlocks::all(context_.pool));
    context_.note_unreadable(oid);
    if (!index_.entry(index).doubted) context_.recorder.suspect(index, index);
    return finish(id, Status::damaged, {});
  }
  // Named by the index first, on all members, and written then: whoever takes over finds whatever may have been seen.
  if (op.kind == Op::Kind::write || op.kind == Op::Kind::fill ||
      (op.kind == Op::Kind::zero && (shared != 0 || index_.may_have_lost(index)))) {
    op.entry_flushed = false;
    index_.write_entry(index, id);
    return;
  }
  const bool read = op.kind == Op::Kind::read;
  if (own_only) {
    finish(id, Status::not_found, {});
    return;
  }
  if (read && !context_.serving && !SD_BUG(serve_without_lease)) {
    index_.wait(page, id);
    return;
  }
  if (shared != 0)
    shared_reads_.start(id, op, shared);
  else
    finish(id, Status::ok, read ? context_.zeros(op.length) : Payload{});
}

// --- What is shared with ancestors

void Volume::on_ancestor(Time now, std::uint64_t id, Status status, Payload&& payload, VolumeEffects& out) {
  const auto question = ancestors_.take(id);
  if (!question) return;
  enter(now, out, [&] {
    using Why = Ancestors::Question::Why;
    const auto index = static_cast<std::uint32_t>(question->about);
    if (ancestors_.is_outdated(*question) && question->why != Why::recall) {
      if (question->why == Why::layer) return;  // the search has begun again
      status = Status::not_found;               // as from an ancestor that was deleted: it is retried
    }
    switch (question->why) {
      case Why::read:
        shared_reads_.on_ancestors_data(question->about, question->from, status, std::move(payload));
        return;
      case Why::span: shared_reads_.on_span(*question, status, payload); return;
      case Why::recall: on_recalled(*question, status); return;
      case Why::layer: shared_reads_.on_layer(index, status, payload); return;
      case Why::page:
        if (!index_.on_ancestors_page(index, status, payload) && !SD_BUG(scan_retries_at_once)) recovery_.pause();
        recovery_.on_reply();  // it may be walking the index
        return;
      case Why::copy: index_.copies().on_read(index, question->offset, status, payload); return;
    }
  });
}

void Volume::on_recalled(const Ancestors::Question& recall, Status status) {
  SD_SOMETIMES(status == Status::ok, write_recalled);
  const Op* op = context_.ops.find(recall.about);
  if (!op) return;
  if (status != Status::not_found) return finish(recall.about, status, {});
  // A gateway that still has the client retries. For a child's recall, the child decides.
  if (op->kind != Op::Kind::recall && !ancestors_.has_kept_record(recall, op->origin.gateway))
    return finish(recall.about, Status::stale, {});
  admit(recall.about);
}

// One flush for all copies that are complete when it begins.
void Volume::flush_copy(std::uint32_t index) {
  copies_to_flush_.push_back(index);
  if (!flushing_copies_) flush_copies();
}

void Volume::flush_copies() {
  flushing_copies_ = !copies_to_flush_.empty();
  if (!flushing_copies_) return;
  start_flush(requests_.insert_flush(std::exchange(copies_to_flush_, {})));
}

void Volume::answer_map(std::uint64_t id) {
  Io& io = *requests_.find(id);
  const auto first = static_cast<std::uint32_t>(io.offset / limits::object_size);
  const auto count = static_cast<std::uint32_t>(io.length);
  // With `fua`, an empty reply says that this entry has nothing of its own in the whole index object.
  if (io.kind == IoRequest::Kind::owners && io.fua && index_.is_blank(first)) return finish_io(id);
  const bool skips_blank = io.kind == IoRequest::Kind::map && !ancestors_.any();
  for (std::uint32_t page = ObjectMap::page_of(first); count > 0 && page <= ObjectMap::page_of(first + count - 1);
       ++page) {
    if (skips_blank && index_.is_blank(page * ObjectMap::page_entries)) continue;
    // Without a lease, another owner may have moved an ancestor's object here while the page was being loaded.
    if (index_.load(page) && context_.serving) continue;
    index_.wait_for_map(page, id);
    io.parts_left = 1;
    return;
  }
  io.payload.clear();
  if (io.kind == IoRequest::Kind::owners) {
    std::vector<ObjectMap::Object> objects;
    for (std::uint32_t i = 0; i < count; ++i) {
      ObjectMap::Object& object = objects.emplace_back(index_.map().object(first + i));
      // Children must read through this entry, which may yet get its lost object back.
      if (object.awaited != no_node && !object.lost) object = {context_.vid, 0, object.owner, object.depth + 1};
    }
    io.payload.push_back(context_.pool.copy_of(ObjectMap::encode_answer(objects)));
  } else {
    Slice bits = context_.pool.zeros((count + 7) / 8);
    index_.map().mark_existing(first, count, bits.mutable_data());
    if (!bits.empty()) io.payload.push_back(std::move(bits));
  }
  finish_io(id);
}

void Volume::run_checks() {
  while (const auto done = check_.run()) {
    requests_.find(done->io)->payload.push_back(context_.pool.copy_of(encode(done->answer)));
    finish_io(done->io);
  }
}

void Volume::start_flush(std::uint64_t io) {
  Io& request = *requests_.find(io);
  request.parts_left = 1;
  request.flushed_since = power_.time();
  request.sync_mark = context_.unflushed.begin_sync();
  request.synced_in = context_.generation;
  objects_.writes().begin_settling(io);
  if (flushes_.start(io)) on_synced(io);
}

void Volume::on_synced(std::uint64_t io) {
  objects_.writes().end_settling(io);
  power_.on_flushed(*requests_.find(io)->flushed_since);
  if (flush_checks_.on_synced(io)) finish_part(io, 0, Status::ok, {});
}

// --- Answers

void Volume::on_reply(Time now, NodeId from, peer::ObjectReply&& reply, VolumeEffects& out) {
  Op* op = context_.ops.find(reply.id);
  const bool from_gateway = op && (op->kind == Op::Kind::removal || op->kind == Op::Kind::receipts);
  if (!from_gateway) note_full(from, reply);
  if (!op || !contains(op->waiting_for, from)) return;
  enter(now, out, [&] {
    dispatch(*op, from, std::move(reply));
    run_checks();
    recovery_.on_reply();
  });
}

void Volume::note_full(NodeId member, const peer::ObjectReply& reply) {
  if (reply.full)
    add_sorted(context_.full, member);
  else
    take(context_.full, member);
  if (reply.nearly_full)
    add_sorted(nearly_full_, member);
  else
    take(nearly_full_, member);
}

void Volume::dispatch(Op& op, NodeId from, peer::ObjectReply&& reply) {
  const std::uint64_t id = reply.id;
  switch (op.kind) {
    case Op::Kind::flush:
      flush_checks_.on_sync_reply(from, reply);
      if (const auto io = flushes_.on_reply(id, op, from, reply)) on_synced(*io);
      return;
    case Op::Kind::check: check_.on_reply(id, op, from, reply); return;
    case Op::Kind::inventory:
      if (auto* lists = flush_checks_.lists_of(id)) return lists->on_reply(from, reply);
      if (auto* lists = audit_.lists_of(id)) return lists->on_reply(from, reply);
      return recovery_.on_inventory(from, reply);
    case Op::Kind::remains: audit_.on_remains(op, from, std::move(reply)); return;
    case Op::Kind::clear: index_.on_clear_reply(id, op, from, reply); return;
    case Op::Kind::removal: removals_.on_reply(op, from, reply); return;
    default: objects_.on_reply(id, op, from, std::move(reply)); return;
  }
}

void Volume::finish(std::uint64_t id, Status status, Payload&& payload) {
  const Op& op = *context_.ops.find(id);
  if (op.by_own_blocks && status == Status::ok && shared_reads_.repeats(id)) return;
  const Op::Cause cause = op.cause;
  const bool is_own = op.object != nullptr;
  if (op.kind == Op::Kind::write || op.kind == Op::Kind::zero) {
    if (cause.purpose == Op::Cause::Purpose::client) audit_.on_change(cause.entry);
    if (op.change) shared_reads_.forget(cause.entry);
    if (cause.purpose == Op::Cause::Purpose::audit) cached_.forget();
  }
  const auto probed = [&, offset = op.offset] {
    return volume_detail::result_of_probe(offset, payload, context_.pool);
  };
  if (cause.purpose == Op::Cause::Purpose::verify) check_.on_verified(op, status);
  if (cause.purpose == Op::Cause::Purpose::flush) flush_checks_.on_peered(op, status);
  if (cause.purpose == Op::Cause::Purpose::client || cause.purpose == Op::Cause::Purpose::copy_up)
    shared_reads_.on_ended(op, status);
  // An empty object that was kept for what it shares may have been filled with nothing.
  const bool filled = (op.kind == Op::Kind::fill || op.kind == Op::Kind::adopt) && index_.has_own(cause.entry);
  if ((op.kind == Op::Kind::zero && op.object) || filled) removals_.note(cause.entry);
  if (status == Status::no_space && is_own && cause.purpose == Op::Cause::Purpose::client)
    removals_.on_refused(cause.entry);
  context_.ops.erase(id);
  switch (cause.purpose) {
    case Op::Cause::Purpose::own_blocks: shared_reads_.on_own_blocks(cause.entry, status, payload); return;
    case Op::Cause::Purpose::block_map: shared_reads_.on_block_map(cause.io, status, std::move(payload)); return;
    case Op::Cause::Purpose::copied_over: index_.copies().on_looked(cause.entry, status, payload); return;
    case Op::Cause::Purpose::probe: shared_reads_.on_probed(cause, status, probed()); return;
    case Op::Cause::Purpose::copy_probe: index_.copies().on_probed(cause.entry, status, probed()); return;
    case Op::Cause::Purpose::edge: partial_writes_.on_edge(cause, status, payload, is_own); return;
    case Op::Cause::Purpose::client: finish_part(cause.io, cause.part, status, std::move(payload)); return;
    case Op::Cause::Purpose::load_page:
      if (!index_.on_page(cause.entry, status, payload) && !SD_BUG(scan_retries_at_once)) recovery_.pause();
      return;
    case Op::Cause::Purpose::set_entry:
      if (volume_detail::write_through::note_entry(context_, cause.entry)) settle();
      index_.on_entry_written(cause.entry, status);
      return;
    case Op::Cause::Purpose::drop_entry: index_.on_entry_dropped(cause.entry, status); return;
    case Op::Cause::Purpose::copy_up: index_.copies().on_stored(cause.entry, status); return;
    case Op::Cause::Purpose::removal: removals_.on_mapped(cause.entry, status, payload); return;
    case Op::Cause::Purpose::note: status == Status::ok ? admit(cause.io) : finish(cause.io, status, {}); return;
    case Op::Cause::Purpose::audit: audit_.on_done(cause.io, status, std::move(payload)); return;
    case Op::Cause::Purpose::survey: index_.footprint().on_surveyed(status, payload); return;
    case Op::Cause::Purpose::flush:
    case Op::Cause::Purpose::verify: return;
  }
}

void Volume::finish_part(std::uint64_t id, std::uint32_t part, Status status, Payload&& payload) {
  Io* io = requests_.find(id);
  if (!io || !requests_.part_done(*io, part, status, std::move(payload))) return;
  if (io->status == Status::ok &&
      (std::exchange(io->fua, false) || volume_detail::write_through::is_needed(context_, *io)))
    start_flush(id);
  else
    finish_io(id);
}

// Its replicas have just replied, so their state is current. The retry overwrites the same blocks, and takes no space.
bool Volume::takes_reserve(const Io& io) {
  if (nearly_full_.empty() || io.kind != IoRequest::Kind::write || io.status != Status::ok) return false;
  const Oid oid = Oid::data(context_.vid, static_cast<std::uint32_t>(io.offset / limits::object_size));
  if (std::exchange(spares_reserve_at_, context_.state.applied) != context_.state.applied)
    spares_reserve_ = cluster::spares_reserve(context_.state, context_.vid);
  return spares_reserve_ &&
         std::ranges::any_of(context_.acting(oid), [&](NodeId id) { return contains(nearly_full_, id); });
}

void Volume::finish_io(std::uint64_t id) {
  Io& io = *requests_.find(id);
  if (!io.internal) {
    if (takes_reserve(io)) io.status = Status::no_space;
    if (is_held(io.kind)) io.status = Status::io_error;  // this request may have found the loss
    const bool keep = worth_keeping(io);
    done_->push_back(requests_.take_answer(id));
    cached_.end(id, done_->back(), keep);
    return;
  }
  const Status status = io.status;
  const bool ok = status == Status::ok;
  if (io.whole != 0) {
    const std::uint64_t whole = io.whole;
    IoDone read = requests_.take_answer(id);
    finish(whole, read.status, std::move(read.payload));
    return;
  }
  recovery_.on_request_ended(id, ok);
  audit_.on_request_ended(id, ok);
  if (io.kind == IoRequest::Kind::fill) filling_ = false;
  const std::vector<std::uint32_t> copies = std::move(requests_.find(id)->copies);
  requests_.erase(id);
  entry_barrier_.on_request_ended(id, status);
  if (copies.empty()) return;
  for (const std::uint32_t index : copies) index_.copies().on_flushed(index, ok);
  flush_copies();
}

// What lies on this node is in the system's cache already.
bool Volume::worth_keeping(const Io& io) {
  if (!cached_.enabled() || io.kind != IoRequest::Kind::read) return false;
  if (context_.data_redundancy.coded()) return true;
  const auto index = static_cast<std::uint32_t>(io.offset / limits::object_size);
  const replication::Object* object = objects_.find(Oid::data(context_.vid, index));
  return object && !contains(object->acting, context_.self);
}

void Volume::on_lost_copy(Time now, Oid oid, bool only_pending, VolumeEffects& out) {
  const Vid vid = context_.vid;
  if (!owner_ || oid.vid() != vid || (!oid.is_data() && oid != Oid::index_object(vid, oid.index()))) return;
  enter(now, out, [&] {
    if (only_pending && context_.shortfall.contains(oid)) return;
    if (oid.is_data() && !objects_.find(oid))
      peer_if_named(oid.index());
    else if (only_pending)
      objects_.on_in_the_way(objects_.get(oid));
    else
      objects_.on_lost_copy(oid);
  });
}

// An object that is known here counts as named by the index, and what a member tells of may be an orphan. So it is met
// as a client's operation would meet it: by a question for a write that is nobody's.
void Volume::peer_if_named(std::uint32_t index) {
  constexpr std::size_t most_requests = 4096;
  if (index >= context_.state.find(context_.vid)->objects() || index_.drops(index) || requests_.size() >= most_requests)
    return;
  admit_internal(IoRequest::Kind::recall, Op::Kind::recall, index);
}

}  // namespace sd
