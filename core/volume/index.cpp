#include "core/volume/index.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/codec.hpp"
#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/cluster/sources.hpp"
#include "core/replication/notes.hpp"

namespace sd::volume_detail {

using replication::Op;

namespace {
constexpr std::size_t max_pages = 4096;         // in memory, at most 32 MB: the index of 8 TB
constexpr std::size_t max_failed_drops = 4096;  // further ones are left to the collector's periodic pass
constexpr Time failed_drop_pause = seconds(1);

void write_zeros_instead(Op& trim, BufferPool& pool) {
  trim.kind = Op::Kind::write;
  trim.trims = false;
  trim.payload.push_back(pool.zeros(trim.length));
}

}  // namespace

bool Index::load(std::uint32_t page) {
  if (ancestors_.is_outdated(page) && map_.loaded(page)) map_.forget(page);  // a load checks the ancestors itself
  if (map_.begin_load(page)) {
    const auto place = ObjectMap::place_of_page(page);
    Op op;
    op.kind = Op::Kind::read;
    op.cause.purpose = Op::Cause::Purpose::load_page;
    op.cause.entry = page;
    op.offset = place.offset;
    op.length = limits::block_size;
    replication::Object& object = objects_.get(Oid::index_object(context_.vid, place.index_object));
    objects_.enqueue(object, context_.ops.insert(std::move(op)));
  }
  return map_.want(page);  // the load may have ended at once, or failed: then tick tries again
}

bool Index::is_blank(std::uint32_t index) const {
  const auto* entries = objects_.find(Oid::index_object(context_.vid, index / limits::index_entries_per_object));
  return context_.serving && entries && entries->holds_nothing();
}

void Index::load_wanted() {
  for (const std::uint32_t page : map_.unknown_pages()) load(page);
}

bool Index::on_page(std::uint32_t page, Status status, const Payload& block) {
  SD_SOMETIMES(status != Status::ok, index_page_fails);
  std::vector<ObjectMap::Object> entries = ObjectMap::entries_of(block, context_.vid);
  const auto is_foreign = [&](const ObjectMap::Object& entry) {
    return entry.owner != 0 && entry.owner != context_.vid && !SD_BUG(accept_foreign_entry);
  };
  if (status == Status::ok && std::ranges::any_of(entries, is_foreign)) {
    // Not `damaged`: a conversion would give up the page's objects, although they are intact.
    status = Status::io_error;
    context_.note_unreadable(
        Oid::index_object(context_.vid, ObjectMap::place_of_entry(page * ObjectMap::page_entries).index_object));
  }
  if (status != Status::ok) {
    page_failed(page, status);
    return false;
  }
  if (ancestors_.ask_owners(page))
    half_loaded_[page] = std::move(entries);
  else
    page_loaded(page, std::move(entries));
  return true;
}

bool Index::on_ancestors_page(std::uint32_t page, Status status, const Payload& owners) {
  auto own = half_loaded_.extract(page);
  if (own.empty()) return true;
  const bool parent_released = status == Status::not_found;  // while it was being asked
  if (status != Status::ok && !parent_released) {
    page_failed(page, status);
    return false;
  }
  std::vector<ObjectMap::Object>& entries = own.mapped();
  std::vector<ObjectMap::Object> theirs = ObjectMap::decode_answer(owners, entries.size());
  if (parent_released || !ancestors_.accept_owners(page, theirs)) {
    if (ancestors_.ask_owners(page))
      half_loaded_.insert(std::move(own));
    else
      page_loaded(page, std::move(entries));
    return true;
  }
  for (std::size_t i = 0; i < entries.size(); ++i) {
    // A tombstone keeps its entry from being released, which is needed only if there is something behind it to hide.
    const cluster::Vdi* trimmed = theirs[i].owner == 0 ? context_.state.find(theirs[i].base) : nullptr;
    const Vid tombstone = trimmed && trimmed->parent != 0 ? trimmed->vid : 0;
    if (entries[i].owner == 0 && (entries[i].base == 0 || SD_BUG(trimmed_is_shared))) {
      entries[i] = {theirs[i].owner, 0, tombstone, theirs[i].depth, false, entries[i].doubted, entries[i].awaited};
    } else if (entries[i].missing != 0) {
      entries[i].base = theirs[i].owner != 0 ? theirs[i].owner : tombstone;
      entries[i].depth = theirs[i].depth + 1;
    }
  }
  page_loaded(page, std::move(entries));
  return true;
}

void Index::page_failed(std::uint32_t page, Status status) {
  const auto waiting = map_.on_failed(page);
  if (const std::uint64_t first = std::uint64_t{page} * ObjectMap::page_entries; status == Status::damaged)
    context_.recorder.suspect(static_cast<std::uint32_t>(first),
                              static_cast<std::uint32_t>(first + ObjectMap::page_entries - 1));
  if (status == Status::damaged)
    std::erase_if(failed_drops_, [&](const auto& each) { return ObjectMap::page_of(each.first) == page; });
  for (const std::uint64_t id : waiting.operations) context_.finish(id, status);
  for (const std::uint64_t io : waiting.requests) waiters_.fail_map(io, status);
}

void Index::page_loaded(std::uint32_t page, std::vector<ObjectMap::Object> objects) {
  const auto waiting = map_.on_loaded(page, std::move(objects));
  if (!map_.loaded(page)) load(page);
  for (const std::uint64_t id : waiting.operations) waiters_.admit(id);
  for (const std::uint64_t io : waiting.requests) waiters_.answer_map(io);
}

Pieces Index::shared(std::uint32_t index, std::uint32_t offset, std::uint32_t length) const {
  const ObjectMap::Object object = map_.object(index);
  const Pieces touched = pieces_touched(offset, length);
  return object.owner == context_.vid ? touched & object.missing : object.owner == 0 ? 0 : touched;
}

Vid Index::source(std::uint32_t index) const {
  const ObjectMap::Object object = map_.object(index);
  return object.owner == context_.vid ? object.base : object.owner;
}

bool Index::is_in_doubt(std::uint32_t index) const {
  if (context_.state.declared_at == 0 || !takes_blocks() || SD_BUG(copy_doubted_blocks)) return false;
  const cluster::Vdi& entry = *context_.state.find(context_.vid);
  const cluster::LossRecord* record = context_.recorder.record();
  return map_.object(index).doubted || (record && record->ranges.has_declared(index)) ||
         cluster::is_unassessed(context_.state, entry, ObjectRange::of(Oid::data(context_.vid, index))) ||
         cluster::inherited_doubt(context_.state, entry, index) != cluster::Doubt::none;
}

// An ancestor's unreadable blocks can become possibly older ones before this node has that record.
bool Index::keeps_sharing(std::uint32_t index) const {
  if (context_.state.declared_at == 0 || !takes_blocks() || SD_BUG(copy_doubted_blocks)) return false;
  const auto has_lost_blocks = [&](const cluster::Vdi* each) {
    return cluster::loss_of(context_.state, each->vid)->ranges.lost.covers(index);
  };
  const cluster::Vdi& entry = *context_.state.find(context_.vid);
  return is_in_doubt(index) || std::ranges::any_of(cluster::entries_with_loss(context_.state, entry), has_lost_blocks);
}

// A hole would not hide the ancestor's data. With erasure coding, zeros would not either.
void Index::avoid_copy(Op& op) const {
  const bool trims = op.kind == Op::Kind::zero;
  if ((!trims && (op.kind != Op::Kind::write || !context_.code)) || !keeps_sharing(op.cause.entry)) return;
  const Pieces missing = shared(op.cause.entry, op.offset, op.length);
  if (trims && (missing & ~pieces_covered(op.offset, trimmed_length(op))) == 0) return;
  if (trims) write_zeros_instead(op, context_.pool);
  op.needs_pieces = false;
  if (!context_.code) return;
  const Blocks zeros = blocks_of_zeros(op.offset, op.payload.front()) & blocks_of(missing);
  if (zeros.any()) replication::notes::marks_of(op).pinned |= zeros;
}

// Strips do not tell zeros from holes. In a present piece the index does, but the zeros must outlast its loss.
void Index::pin_zeros(Op& op) const {
  if (op.kind != Op::Kind::write || !context_.code || !takes_blocks() || !ancestors_.any() ||
      context_.state.level < disasters_level || SD_BUG(zeros_need_index))
    return;
  Blocks zeros = blocks_zeroed_by(op.offset, op.payload.front());
  if (zeros.none()) return;
  const std::uint64_t inherited =
      cluster::bytes_in_object(context_.state.find(context_.vid)->inherited, op.cause.entry);
  zeros &= blocks_touched(0, static_cast<std::uint32_t>(inherited)) &
           ~blocks_of(shared(op.cause.entry, op.offset, op.length));
  if (zeros.any()) replication::notes::marks_of(op).pinned |= zeros;
}

// Those that must be present before the operation runs.
Pieces Index::pieces_needed(const Op& op) const {
  if (op.kind != Op::Kind::write || !takes_blocks() || op.needs_pieces) return pieces_touched(op.offset, op.length);
  if (!context_.code || SD_BUG(zeros_stay_shared)) return 0;
  const Blocks pinned = op.change ? std::get<replication::AddMarks>(op.change->what).pinned : Blocks{};
  return pieces_of(blocks_of_zeros(op.offset, op.payload.front()) & ~pinned);
}

bool Index::may_write(const Op& op) const {
  const std::uint32_t index = op.cause.entry;
  return takes_blocks() && has_own(index) && !copies_.has(index) &&
         (map_.object(index).missing & pieces_needed(op)) == 0;
}

// A trim that reaches the end of what is shared leaves nothing to be copied behind it.
std::uint32_t Index::trimmed_length(const Op& op) const {
  if (may_have_lost(op.cause.entry)) return op.length;
  const bool to_end = op.offset + op.length >= ancestors_.shared(op.cause.entry, source(op.cause.entry));
  return to_end ? limits::object_size - op.offset : op.length;
}

// Whether replicas may store the object although no entry names it. Collectors remove such an orphan only some time
// after its range is clean. A first write replaces the harmless leftover of an interrupted copy. But an orphan whose
// entry was lost holds a guest's data, which would come back if that write were lost too.
bool Index::may_meet_orphan(const Op& op) {
  const cluster::State& state = context_.state;
  if (!context_.is_clean() || op.kind != Op::Kind::write) return true;
  const std::uint64_t epoch = state.epochs.back().log_index;
  if (std::exchange(last_loss_as_of_, epoch) != epoch)  // each loss begins an epoch
    for (const auto& [id, member] : state.members) last_loss_ = std::max(last_loss_, member.lost_volatile_at);
  const std::uint64_t unrecorded_until = state.level >= keepers_level ? state.level_since : epoch;
  return std::max(last_loss_, unrecorded_until) > state.find(context_.vid)->created_index;
}

void Index::write_entry(std::uint32_t index, std::uint64_t id) {
  SD_ASSERT(!drops(index), "operations wait while their entry is being dropped");
  const Op& op = *context_.ops.find(id);
  const bool idle = !copies_.has(index) && !map_.is_writing(index);
  if (op.trims && op.kind == Op::Kind::zero && !has_own(index) && idle && trimmed_length(op) == limits::object_size)
    return begin_drop(index, {Drop::Of::shared, id, ObjectMap::tombstone_of(context_.vid)});
  const bool first = map_.begin_write(index, id);
  SD_SOMETIMES(!first, index_page_shared);
  // An ancestor's empty object can become a tombstone at any time, and the reverse. An entry that was begun one way
  // must be finished that way, or the two writers would undo each other.
  const ObjectMap::Object known = map_.object(index);
  if (copies_.has(index) || (idle && (known.owner != 0 || known.doubted || is_trimmed(index)))) {
    const Pieces zeros = op.kind == Op::Kind::zero ? pieces_covered(op.offset, trimmed_length(op)) : 0;
    copies_.want(index, known, pieces_needed(op) & ~zeros, zeros);
    if (op.trims) copies_.set_for_trim(index, blocks_covered(op.offset, op.kind == Op::Kind::zero ? op.length : 0));
    return;
  }
  if (!first) return;
  if (may_meet_orphan(op) && !SD_BUG(keep_orphans))
    clear(index);
  else
    set_entry(index);
}

void Index::look(std::uint32_t index) {
  if (takes_blocks())
    waiters_.look(index);
  else
    copies_.on_looked(index, Status::ok, {});
}

void Index::clear(std::uint32_t index) {
  const replication::Object* known = objects_.find(Oid::data(context_.vid, index));
  if (clearings_.start(index, drops(index), known ? known->round : objects_.first_round(),
                       copies_.first_note(index).encode()))
    cleared(index);
}

// No running node holds an object of that name any more.
void Index::cleared(std::uint32_t index) {
  if (const auto drop = dropping_.extract(index); !drop.empty()) return end_drop(index, drop.mapped(), Status::ok);
  if (copies_.on_cleared(index)) return;
  if (copies_.may_have_leftover(index))
    copies_.want(index, {}, 0, 0);
  else
    set_entry(index);
}

// A guest's operation that has only waited behind a background copy may need no space itself. After `stale`, each
// operation decides again whether it may have a copy.
void Index::fail(std::uint32_t index, Status status) {
  const auto adopts = [&](std::uint64_t id) {
    const Op* op = context_.ops.find(id);
    return op && op->kind == Op::Kind::adopt;
  };
  const auto waiting = map_.on_written(index, {});
  const bool retries = status == Status::no_space && std::ranges::any_of(waiting, adopts);
  const CopyUps::Gaps gaps = status == Status::damaged && copies_.has(index) ? copies_.gaps(index) : CopyUps::Gaps{};
  for (const std::uint64_t id : waiting) {
    if (status == Status::stale || (retries && !adopts(id)) ||
        (gaps.unreadable.any() && can_go_around(*context_.ops.find(id), gaps)))
      waiters_.admit(id);
    else
      context_.finish(id, status);
  }
}

void Index::set_entry(std::uint32_t index) {
  SD_ASSERT(!copies_.has(index), "an entry has one writer at a time");
  if (SD_BUG(lose_index_entry)) {
    on_entry_written(index, Status::ok);
    return;
  }
  write_to_index(index, {context_.vid}, Op::Cause::Purpose::set_entry);
}

void Index::enter(std::uint32_t index, const ObjectMap::Object& object) {
  write_to_index(index, object, Op::Cause::Purpose::set_entry);
}

void Index::write_to_index(std::uint32_t index, const ObjectMap::Object& object, Op::Cause::Purpose purpose) {
  const auto place = ObjectMap::place_of_entry(index);
  const std::string bytes = ObjectMap::encode_entry(object);
  Op op;
  op.kind = Op::Kind::write;
  op.cause.purpose = purpose;
  op.cause.entry = index;
  op.offset = place.offset;
  op.length = limits::index_entry_size;
  op.trims = object == ObjectMap::tombstone_of(context_.vid) || copies_.may_use_reserve(index);
  op.payload.push_back(context_.pool.copy_of(bytes));
  footprint_.write(index, context_.ops.insert(std::move(op)));
}

void Index::drop(std::uint32_t index, std::uint64_t io) { begin_drop(index, {Drop::Of::unused, io, {}}); }

void Index::remove(std::uint32_t index) {
  begin_drop(index, {Drop::Of::empty, 0, ObjectMap::tombstone_of(context_.vid)});
}

// A trim may have cleared some of the missing pieces, which only this entry can say.
void Index::take_back(std::uint32_t index) {
  const Pieces missing = map_.object(index).missing;
  const Pieces inherited = missing == 0 ? 0 : pieces_touched(0, ancestors_.shared(index, source(index)));
  if ((inherited & ~missing) != 0) return;
  // It may have been a tombstone, which tells the next write that an absent replica may have an old copy.
  begin_drop(index,
             {Drop::Of::unwritten, 0, missing == 0 ? ObjectMap::tombstone_of(context_.vid) : ObjectMap::Object{}});
}

void Index::remove_leftover(std::uint32_t index) {
  if (is_changing(index) || !objects_.forget_named(Oid::data(context_.vid, index))) return;
  dropping_.emplace(index, Drop{Drop::Of::leftover});
  clear(index);
}

void Index::amend(std::uint32_t index, const IndexEntry& entry, std::uint64_t asker) {
  begin_drop(index, {Drop::Of::amended, asker, ObjectMap::object_of(entry, context_.vid)});
}

// The entry first: an object that no index names is removed in any case.
void Index::begin_drop(std::uint32_t index, const Drop& drop) {
  if (is_changing(index)) return end_drop(index, drop, Status::busy);
  const Oid oid = Oid::data(context_.vid, index);
  const replication::Object* object = objects_.find(oid);
  const bool is_short = context_.shortfall.contains(oid), is_recovering = is_short || (object && !object->ready);
  if (drop.of < Drop::Of::shared && !objects_.forget_named(oid)) return end_drop(index, drop, Status::busy);
  dropping_.emplace(index, drop).first->second.interrupts_recovery = is_recovering && !objects_.find(oid);
  // A scan waits for the drop of an object that it has open, but passes one that lacks a copy for want of space.
  if (is_short && !context_.shortfall.contains(oid)) waiters_.interrupted_recovery(oid);
  write_to_index(index, drop.after, Op::Cause::Purpose::drop_entry);
}

bool Index::holds_back(std::uint32_t index, std::uint64_t op) {
  const auto drop = dropping_.find(index);
  if (drop != dropping_.end()) drop->second.held.push_back(op);
  return drop != dropping_.end();
}

void Index::on_entry_dropped(std::uint32_t index, Status status) {
  const Drop::Of of = dropping_.at(index).of;
  const ObjectMap::Object after = dropping_.at(index).after;
  const bool shows_ancestors = after.missing != 0 || (after.owner == 0 && after.base == 0);
  if (status == Status::ok && of != Drop::Of::unused && !(shows_ancestors && ancestors_.any()))
    map_.put(index, after);
  else
    map_.forget(ObjectMap::page_of(index));
  if (status == Status::ok)
    failed_drops_.erase(index);
  else if ((of == Drop::Of::unused || of == Drop::Of::lost) && failed_drops_.size() < max_failed_drops &&
           !SD_BUG(failed_drop_leaves_object)) {
    failed_drops_.insert_or_assign(index, Drop{of, 0, after});
    drop_again_at_ = context_.now + failed_drop_pause;
  }
  // The object may stay, and a scan takes one that has left the table for recovered.
  if (status != Status::ok && dropping_.at(index).interrupts_recovery)
    objects_.touch(objects_.get(Oid::data(context_.vid, index)));
  if (status == Status::ok && of < Drop::Of::shared)
    clear(index);
  else
    end_drop(index, dropping_.extract(index).mapped(), status);
}

void Index::end_drop(std::uint32_t index, const Drop& drop, Status status) {
  switch (drop.of) {
    case Drop::Of::lost:
    case Drop::Of::unused:
      if (drop.asker != 0) waiters_.dropped(drop.asker, status);
      break;
    case Drop::Of::empty: waiters_.removed(index, status); break;
    case Drop::Of::unwritten:
    case Drop::Of::leftover: break;
    case Drop::Of::shared: context_.finish(drop.asker, status); break;
    case Drop::Of::amended: waiters_.amended(drop.asker, status); break;
  }
  for (const std::uint64_t id : drop.held) waiters_.admit(id);
}

// False if the operation needs an unreadable block. Otherwise it is prepared to run in pieces that stay missing.
bool Index::can_go_around(Op& op, const CopyUps::Gaps& gaps) const {
  if (op.kind != Op::Kind::write && op.kind != Op::Kind::zero) return false;
  if ((pieces_needed(op) & gaps.pieces) == 0) return true;
  if (!takes_blocks() || context_.code) return false;
  // It is a trim, and a hole would not hide the ancestor's data.
  write_zeros_instead(op, context_.pool);
  return true;
}

void Index::on_entry_written(std::uint32_t index, Status status) {
  const bool ok = status == Status::ok;
  const ObjectMap::Object* copied = copies_.entering(index);
  const ObjectMap::Object written = copied ? *copied : ObjectMap::Object{context_.vid};
  const CopyUps::Gaps gaps = copied ? copies_.gaps(index) : CopyUps::Gaps{};
  const auto waiting = map_.on_written(index, ok ? written : ObjectMap::Object{});
  // It may be set all the same. If a later load showed that, requests would pass the next attempt and its clearing.
  if (!ok) map_.forget(ObjectMap::page_of(index));
  if (copied) {
    copies_.on_entered(index, ok);
  } else if (ok) {
    objects_.begin(Oid::data(context_.vid, index));
  }
  for (const std::uint64_t id : waiting) {
    if (ok && (gaps.unreadable.none() || can_go_around(*context_.ops.find(id), gaps)))
      waiters_.admit(id);
    else
      context_.finish(id, ok ? Status::damaged : status);
  }
}

void Index::on_clear_reply(std::uint64_t id, Op& op, NodeId from, const peer::ObjectReply& reply) {
  const std::uint32_t index = op.cause.entry;
  if (clearings_.on_reply(id, op, from, reply)) cleared(index);
}

void Index::on_generation() {
  copies_.on_generation();
  for (const std::uint32_t index : clearings_.stop_all()) clear(index);
}

void Index::on_serving() {
  for (const auto& waiting : map_.take_waiters_of_loaded()) {
    for (const std::uint64_t id : waiting.operations) waiters_.admit(id);
    for (const std::uint64_t io : waiting.requests) waiters_.answer_map(io);
  }
}

// Else nobody might want the object again, and its copy would lie there, named by no index.
void Index::enter_again() {
  const auto index = copies_.due_entry();
  if (!index || map_.loading(ObjectMap::page_of(*index))) return;  // failed retries would keep a load from ending
  const bool is_too_late = copies_.is_too_late(*index);
  if (is_too_late && !load(ObjectMap::page_of(*index))) return;
  map_.begin_write(*index);
  if (is_too_late && (!has_own(*index) || (map_.object(*index).missing & copies_.cleared_pieces(*index)) != 0))
    copies_.give_up(*index);
  else
    copies_.enter_again(*index);
}

// Peering may have kept the entry of a failed drop. The sender then sees no object, and does not ask again.
void Index::drop_again() {
  if (!context_.serving || context_.now < drop_again_at_) return;
  for (auto at = failed_drops_.begin(); at != failed_drops_.end() && load(ObjectMap::page_of(at->first));) {
    const auto [index, drop] = *at;
    if (entry(index) == ObjectMap::entry_of(drop.after, context_.vid)) return begin_drop(index, drop);
    at = failed_drops_.erase(at);
  }
}

void Index::trim() { map_.trim(max_pages); }

void Index::clear() {
  map_ = {};
  half_loaded_.clear();
  dropping_.clear();
  failed_drops_.clear();
  clearings_.clear();
  footprint_.clear();
  copies_.clear();
}

}  // namespace sd::volume_detail
