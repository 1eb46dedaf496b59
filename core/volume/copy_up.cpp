#include "core/volume/copy_up.hpp"

#include <algorithm>
#include <bit>

#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/notes.hpp"

namespace sd::volume_detail {

using limits::piece_size;
using replication::Op;

namespace {
// Of an erasure code members keep what is written until it is settled, and have room for only so much.
constexpr std::ptrdiff_t copies_at_once = 16, coded_copies_at_once = 4;
// Of one object: leaves slow paths to others in between, and fits into the smallest journals.
constexpr std::uint32_t parts_at_once = 3;
// Below layers_level there are no shortcuts (shortcuts.hpp), and a read that has to go through more objects than this
// would be slow: then all that is missing is copied, at once if anything is, else in the background.
constexpr std::uint32_t max_depth = 8;
constexpr std::size_t max_deep = 4096;  // remembered; others are met again after the next snapshot
constexpr Time entry_pause = seconds(2);
constexpr Time careful_for = seconds(30);

bool is_deep(const replication::Context& context, const ObjectMap::Object& object) {
  return object.depth > max_depth && context.state.level < layers_level;
}

// In some epoch of the history. Clearing the object did not reach that replica.
bool has_absent_replica(const replication::Context& context, std::uint32_t index) {
  return std::ranges::any_of(context.history(), [&](const cluster::Placement::Period& period) {
    const ActingSet acting = period.acting(Oid::data(context.vid, index), context.data_redundancy.size());
    return !std::ranges::all_of(acting, [&](NodeId member) { return context.takes_writes(member); });
  });
}

// No replica of the index has kept running since some epoch of the history.
bool may_have_lost_entry(const replication::Context& context, std::uint32_t index) {
  const Oid oid = Oid::index_object(context.vid, index / limits::index_entries_per_object);
  return std::ranges::any_of(context.history(), [&](const cluster::Placement::Period& period) {
    return std::ranges::none_of(period.acting(oid, context.other_redundancy.size()), [&](NodeId member) {
      return context.takes_writes(member) && context.state.is_up(member, period.incarnation(member));
    });
  });
}

bool is_large(Pieces pieces) { return static_cast<std::uint32_t>(std::popcount(pieces)) > parts_at_once; }

// Of a piece, which begins with this block: without blocks that the disk has written itself, and without blocks of
// zeros.
std::vector<Run> runs_to_copy(std::span<const std::byte> piece, std::size_t first_block, const OwnBlocks::Blocks& own) {
  std::vector<Run> runs;
  for (const Run& run : runs_of_data(piece, limits::block_size, piece_size)) {
    bool open = false;
    for (std::size_t at = run.offset; at < run.offset + run.length; at += limits::block_size) {
      const std::size_t length = std::min<std::size_t>(limits::block_size, run.offset + run.length - at);
      if (own.test(first_block + at / limits::block_size) && !SD_BUG(copy_over_own)) {
        open = false;
      } else if (std::exchange(open, true)) {
        runs.back().length += length;
      } else {
        runs.push_back({at, length});
      }
    }
  }
  return runs;
}
}  // namespace

CopyUps::Copy* CopyUps::find(std::uint32_t index, Stage stage) {
  const auto at = copies_.find(index);
  return at != copies_.end() && at->second.stage == stage ? &at->second : nullptr;
}

// An interrupted `renew` leaves an empty object. A copy of it does no harm, but peering would wait for more strips.
bool CopyUps::may_have_leftover(std::uint32_t index) const {
  return has_absent_replica(context_, index) && (context_.code || may_have_lost_entry(context_, index)) &&
         !SD_BUG(forget_absent_orphan);
}

void CopyUps::want(std::uint32_t index, const Known& known, Pieces pieces, Pieces zeros) {
  Copy& copy = copies_[index];
  if (copy.stage == Stage::uncertain) {  // the copy is there: only the entry failed
    enter(index, copy);
    return;
  }
  if (copy.stage != Stage::waiting && copy.stage != Stage::spoilt && copy.stage != Stage::cleaning)
    return;  // asked again when this is over
  look_ = true;
  copy.wanted_by_some = true;
  copy.fresh = known.owner != context_.vid || known.lost;
  copy.lost = known.lost;
  copy.from = known.owner != context_.vid ? known.owner : known.base;
  copy.made = known;
  copy.awaited = known.awaited;
  const bool hides_ancestors = known.lost && (known.base == 0 || !context_.takes_blocks());
  copy.renews = known.owner == 0 || hides_ancestors;
  copy.only_inherits = copy.fresh && !copy.renews && !known.lost && !known.doubted;
  if (copy.renews) {
    copy.made = {context_.vid};
  } else if (copy.fresh) {
    const std::uint32_t shared = ancestors_.shared(index, copy.from);
    copy.made = {context_.vid, pieces_touched(0, shared), copy.from, known.depth + 1, false, known.doubted};
  }
  copy.wanted |= pieces & copy.made.missing;
  copy.zeros |= zeros & copy.made.missing;
}

bool CopyUps::add(std::uint32_t index, Pieces pieces, const Blocks& blocks) {
  const auto at = copies_.find(index);
  if (at == copies_.end()) return false;
  Copy& copy = at->second;
  if (!copy.wanted_by_some ||
      (copy.stage != Stage::waiting && copy.stage != Stage::spoilt && copy.stage != Stage::cleaning))
    return false;
  copy.wanted |= pieces & copy.made.missing;
  copy.singles |= blocks & blocks_of(copy.made.missing);
  return true;
}

void CopyUps::offer(std::uint32_t index, std::uint32_t offset, const Substitute& substitute) {
  for (std::uint32_t at = 0; at < limits::piece_size; at += limits::block_size)
    if ((substitute.blocks >> at / limits::block_size & 1) != 0)
      copies_.at(index).substitutes[offset + at] = substitute.piece.part(at, limits::block_size);
}

void CopyUps::set_for_trim(std::uint32_t index, const Blocks& covered) {
  Copy& copy = copies_.at(index);
  copy.for_trim = true;
  copy.trimmed |= covered;
}

bool CopyUps::may_use_reserve(std::uint32_t index) const {
  const auto at = copies_.find(index);
  return at != copies_.end() && (at->second.for_trim || at->second.uses_reserve);
}

void CopyUps::start_some() {
  while (look_) {
    const auto idle = [](const auto& entry) {
      return entry.second.stage == Stage::waiting || entry.second.stage == Stage::spoilt;
    };
    const auto active = std::ranges::count_if(
        copies_, [&](const auto& entry) { return !idle(entry) && entry.second.stage != Stage::uncertain; });
    const auto next = std::ranges::find_if(copies_, idle);
    look_ = active < (context_.code ? coded_copies_at_once : copies_at_once) && next != copies_.end();
    if (look_) start(next->first, next->second);
  }
}

void CopyUps::start(std::uint32_t index, Copy& copy) {
  // An earlier attempt has given out versions, and the owner's table may have dropped its object since.
  const bool is_repeated = copy.generation == context_.generation && !SD_BUG(repeated_copy_reuses_version);
  const auto clear = [&] {
    const Oid oid = Oid::data(context_.vid, index);
    is_repeated ? objects_.forget_named(oid) : objects_.forget(oid);
    host_.clear(index);
  };
  if (copy.stage == Stage::spoilt) {
    copy.stage = Stage::cleaning;
    clear();
    return;
  }
  if (is_deep(context_, copy.made) && copy.wanted != 0 && !copy.for_trim) copy.wanted = copy.made.missing & ~copy.zeros;
  if (copy.from == 0) copy.zeros |= std::exchange(copy.wanted, 0);  // nobody has any of it
  copy.zeros &= ~copy.wanted;
  if (context_.now < careful_until_ && is_large(copy.wanted)) copy.wanted &= -copy.wanted;  // waiters ask for the rest
  copy.singles &= ~blocks_of(copy.wanted | copy.zeros);
  if (const Pieces pieces = pieces_of(copy.singles); context_.now < careful_until_ && is_large(pieces))
    copy.singles &= blocks_of(pieces & -pieces);
  copy.generation = context_.generation;
  copy.status = Status::ok;
  if (!copy.fresh) {
    copy.stage = Stage::looking;
    host_.look(index);
    return;
  }
  copy.own.reset();
  copy.stage = Stage::clearing;
  clear();
}

// A new generation has spoilt the copy. On a slow path the copy itself may be why a member fell silent, and it would
// do so at each attempt. So for a while less is under way, and each piece counts as soon as it is copied.
void CopyUps::begin_anew(Copy& copy) {
  if (is_large(copy.wanted | pieces_of(copy.singles))) careful_until_ = context_.now + careful_for;
  copy.stage = Stage::waiting;
  look_ = true;
}

bool CopyUps::on_cleared(std::uint32_t index) {
  const auto at = copies_.find(index);
  if (at == copies_.end()) return false;
  Copy& copy = at->second;
  if (copy.stage == Stage::cleaning) {
    look_ = true;
    if (copy.wanted_by_some)
      copy.stage = Stage::waiting;
    else
      copies_.erase(at);
    return true;
  }
  copy.generation = context_.generation;
  objects_.begin(Oid::data(context_.vid, index));
  copy_pieces(index, copy);
  return true;
}

void CopyUps::on_looked(std::uint32_t index, Status status, const Payload& maps) {
  Copy* copy = find(index, Stage::looking);
  if (!copy) return;
  copy->own = OwnBlocks::decode(maps);
  copy->unsure = OwnBlocks::decode_unsure(maps) & (blocks_of(copy->wanted) | copy->singles) & ~copy->trimmed;
  on_probed(index, status, {});
}

void CopyUps::on_probed(std::uint32_t index, Status status, const Probed& probed) {
  Copy* copy = find(index, Stage::looking);
  if (!copy) return;
  copy->own &= ~probed.zeros;
  copy->unsure &= ~probed.read;
  if (status != Status::ok) {
    failed(index, *copy, status);
  } else if (outdated(*copy)) {
    begin_anew(*copy);
  } else if (copy->unsure.any()) {
    start_probe(context_, objects_, {.purpose = Op::Cause::Purpose::copy_probe, .entry = index}, copy->unsure);
  } else {
    copy_pieces(index, *copy);
  }
}

void CopyUps::copy_pieces(std::uint32_t index, Copy& copy) {
  copy.stage = Stage::copying;
  copy.left = blocks_of(copy.wanted) | (copy.singles & ~copy.own);
  copy.parts = 1;
  copy.gaps = {};
  // What the disk has written itself must be durable as well when the rest of the piece is zeros.
  copy.stored = !copy.fresh && copy.wanted != 0;
  copy.marked = false;
  if ((copy.renews || copy.awaited != no_node || (copy.fresh && has_absent_replica(context_, index))) &&
      !SD_BUG(entry_before_object))
    renew(index, copy);
  go_on(index, copy);
}

// A node that was absent when the object or an interrupted copy was removed may still hold it. A newer version must be
// durable before the entry is set, or peering could choose that copy.
void CopyUps::renew(std::uint32_t index, Copy& copy) {
  Op op;
  op.kind = Op::Kind::zero;
  op.cause.purpose = Op::Cause::Purpose::copy_up;
  op.cause.entry = index;
  op.length = limits::object_size;
  op.loses = copy.lost && copy.awaited == no_node;
  if (copy.awaited != no_node)
    op.change = std::make_unique<replication::NoteChange>(replication::ReplaceNote{{}, first_note(index)});
  SD_SOMETIMES(copy.lost, lost_object_made);
  copy.stored = true;
  ++copy.parts;
  objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), context_.ops.insert(std::move(op)));
}

LossNote CopyUps::first_note(std::uint32_t index) const {
  LossNote note;
  const auto at = copies_.find(index);
  if (at == copies_.end() || !at->second.fresh || at->second.awaited == no_node) return note;
  note.fillable = replication::notes::blocks_in_vdi(context_, index);
  (at->second.lost ? note.unreadable : note.older) = note.fillable;
  note.since = context_.state.declared_at;
  note.awaited.always = {at->second.awaited};
  note.of_entry = true;
  return note;
}

// An entry from below coded_blocks_level cannot leave doubted blocks with its ancestors, so it takes over their marks.
void CopyUps::mark_copied(std::uint32_t index, Copy& copy) {
  if (std::exchange(copy.marked, true) || copy.wanted == 0 || context_.takes_blocks()) return;
  if (!copy.made.doubted &&
      cluster::inherited_doubt(context_.state, *context_.state.find(context_.vid), index) != cluster::Doubt::older)
    return;
  Op op;
  op.kind = Op::Kind::zero;
  op.cause.purpose = Op::Cause::Purpose::copy_up;
  op.cause.entry = index;
  replication::notes::marks_of(op).older = blocks_of(copy.wanted) & replication::notes::blocks_in_vdi(context_, index);
  copy.stored = true;
  ++copy.parts;
  objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), context_.ops.insert(std::move(op)));
}

// A part has ended: begins others, or what comes when all have.
void CopyUps::go_on(std::uint32_t index, Copy& copy) {
  const std::uint32_t shared = copy.left.none() ? 0 : ancestors_.shared(index, copy.from);
  copy.left &= blocks_between(0, (shared + limits::block_size - 1) / limits::block_size);
  std::uint32_t first = 0;
  while (copy.left.any() && copy.parts <= parts_at_once && copy.status == Status::ok && !outdated(copy)) {
    while (!copy.left.test(first)) ++first;
    std::uint32_t end = first + 1;
    const bool singly = (copy.gaps.pieces >> first / blocks_per_piece & 1) != 0;
    while (!singly && end % blocks_per_piece != 0 && copy.left.test(end)) ++end;
    copy.left &= ~blocks_between(first, end);
    const std::uint32_t offset = first * limits::block_size;
    ancestors_.read({Ancestors::Question::Why::copy, index, copy.from, offset}, copy.from, index, offset,
                    std::min(end * limits::block_size, shared) - offset);
    ++copy.parts;
  }
  if (copy.parts == 1 && copy.status == Status::ok && !outdated(copy)) mark_copied(index, copy);
  if (--copy.parts > 0) return;
  if (copy.status == Status::behind) copy.status = Status::not_found;   // peering has found an earlier attempt
  if (copy.status != Status::ok && copy.status != Status::not_found) {  // not_found: see Ancestors::read
    failed(index, copy, copy.status);
  } else if (copy.status == Status::not_found || outdated(copy)) {
    begin_anew(copy);
  } else if (!copy.stored || SD_BUG(copy_unflushed)) {
    enter(index, copy);
  } else {
    copy.stage = Stage::flushing;
    host_.flush(index);
  }
}

void CopyUps::on_unreadable(std::uint32_t index, Copy& copy, std::uint32_t offset) {
  const Pieces piece = pieces_touched(offset, 1);
  const auto substitute = copy.substitutes.find(offset);
  const std::uint32_t shared = ancestors_.shared(index, copy.from);
  if ((copy.gaps.pieces & piece) == 0)
    copy.left |= (blocks_of(copy.wanted) | copy.singles) & blocks_of(piece) & ~copy.own;
  else if (substitute == copy.substitutes.end() || offset >= shared)
    copy.gaps.unreadable.set(offset / limits::block_size);
  else if (!copy.own.test(offset / limits::block_size) && !outdated(copy))
    store(index, copy, offset, substitute->second.part(0, std::min(limits::block_size, shared - offset)));
  copy.gaps.pieces |= piece;
}

// In a piece that becomes present, zeros stay a hole. A single block of zeros has to hide the ancestors' data.
void CopyUps::on_read(std::uint32_t index, std::uint32_t offset, Status status, const Payload& payload) {
  Copy* copy = find(index, Stage::copying);
  if (!copy) return;
  if (host_.is_in_doubt(index)) status = Status::stale;  // since the copy began
  if (status == Status::damaged && context_.state.level >= lost_entries_level) {
    on_unreadable(index, *copy, offset);
    return go_on(index, *copy);
  }
  if (copy->status == Status::ok) copy->status = status;
  if (copy->status == Status::ok && !outdated(*copy)) {
    const Slice data = joined(payload, context_.pool);
    if (copy->singles.test(offset / limits::block_size) && !context_.code)
      store(index, *copy, offset, data);
    else
      for (const Run& run : runs_to_copy(data.bytes(), offset / limits::block_size, copy->own))
        store(index, *copy, static_cast<std::uint32_t>(offset + run.offset), data.part(run.offset, run.length));
  }
  go_on(index, *copy);
}

void CopyUps::store(std::uint32_t index, Copy& copy, std::uint32_t offset, Slice data) {
  if (context_.code && is_zero(data.bytes())) return;  // it would not be an own block
  Op op;
  op.kind = Op::Kind::write;
  op.cause.purpose = Op::Cause::Purpose::copy_up;
  op.cause.entry = index;
  op.offset = offset;
  op.length = static_cast<std::uint32_t>(data.size());
  op.payload.push_back(std::move(data));
  op.trims = may_use_reserve(index);
  op.uses_reserve = copy.uses_reserve;
  copy.stored = true;
  ++copy.parts;
  objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), context_.ops.insert(std::move(op)));
}

void CopyUps::on_stored(std::uint32_t index, Status status) {
  Copy* copy = find(index, Stage::copying);
  if (!copy) return;
  if (copy->status == Status::ok) copy->status = status;
  go_on(index, *copy);
}

void CopyUps::on_flushed(std::uint32_t index, bool ok) {
  Copy* copy = find(index, Stage::flushing);
  if (!copy) return;
  if (!ok)
    failed(index, *copy, Status::io_error);
  else if (outdated(*copy))
    begin_anew(*copy);
  else
    enter(index, *copy);
}

void CopyUps::enter(std::uint32_t index, Copy& copy) {
  if (copy.stage != Stage::uncertain) {
    if (is_too_late(index)) return give_up(index);
    SD_SOMETIMES(!copy.fresh, piece_copied_later);
    copy.gaps.unreadable &= ~copy.trimmed;
    copy.gaps.pieces = pieces_of(copy.gaps.unreadable) & copy.wanted;
    const Pieces gained = copy.made.missing & (copy.wanted | copy.zeros) & ~copy.gaps.pieces;
    // The entry would gain nothing, and the loss of its empty object would hide the ancestors' intact blocks.
    if (copy.only_inherits && !copy.stored && gained == 0 && copy.gaps.unreadable.any())
      return failed(index, copy, Status::damaged);
    copy.made.missing &= ~gained;
    if (copy.made.missing == 0 || SD_BUG(copy_partly)) copy.made = {context_.vid};
  }
  copy.stage = Stage::entering;
  host_.enter(index, copy.made);
}

void CopyUps::on_entered(std::uint32_t index, bool ok) {
  Copy* copy = find(index, Stage::entering);
  if (!copy) return;
  look_ = true;
  if (!copy->fresh && (copy->wanted | copy->zeros) != 0) ++completions_;
  if (ok) {
    if (is_deep(context_, copy->made) && copy->made.missing != 0 && deep_.size() < max_deep) deep_.push_back(index);
    copies_.erase(index);
    return;
  }
  copy->stage = Stage::uncertain;
  copy->enter_at = context_.now + entry_pause;
}

// Also while the entry is being written again.
bool CopyUps::any_uncertain() const {
  return std::ranges::any_of(copies_, [](const auto& entry) {
    return SD_BUG(retried_entry_is_done) ? entry.second.stage == Stage::uncertain : entry.second.enter_at != 0;
  });
}

std::optional<std::uint32_t> CopyUps::due_entry() const {
  const auto due = [&](const auto& entry) {
    return entry.second.stage == Stage::uncertain && context_.now >= entry.second.enter_at;
  };
  const auto at = std::ranges::find_if(copies_, due);
  return at == copies_.end() ? std::nullopt : std::optional(at->first);
}

bool CopyUps::is_too_late(std::uint32_t index) const {
  const cluster::Vdi* entry = context_.state.find(context_.vid);
  if (entry == nullptr || entry->frozen == 0 || SD_BUG(late_entry_undoes_trim)) return false;
  const Copy& copy = copies_.at(index);
  // The seal waits for requests in flight, but not for a failed one. Other nodes may know of it before this one.
  if (!entry->sealed) return copy.stage == Stage::uncertain && cleared_pieces(index) != 0;
  return (copy.only_inherits && entry->hidden) || cleared_pieces(index) != 0;
}

Pieces CopyUps::cleared_pieces(std::uint32_t index) const {
  const Copy& copy = copies_.at(index);
  return copy.from != 0 ? copy.zeros : 0;
}

void CopyUps::give_up(std::uint32_t index) {
  Copy& copy = copies_.at(index);
  copy.enter_at = 0;
  failed(index, copy, Status::busy);
}

// What is left of a new object goes; of one that the index names, it is written over by the next attempt.
void CopyUps::failed(std::uint32_t index, Copy& copy, Status status) {
  copy.wanted = copy.zeros = 0;
  copy.singles.reset();
  copy.trimmed.reset();
  copy.wanted_by_some = copy.uses_reserve = false;
  copy.stage = Stage::spoilt;
  look_ = true;
  if (!copy.fresh) copies_.erase(index);
  host_.fail(index, status);
}

std::optional<std::uint32_t> CopyUps::take_deep() {
  if (deep_.empty()) return std::nullopt;
  const std::uint32_t index = deep_.back();
  deep_.pop_back();
  return index;
}

// The index is read anew then where a write of it failed.
void CopyUps::on_generation() {
  std::erase_if(copies_, [](const auto& entry) { return entry.second.stage == Stage::uncertain; });
  // A new object needs a new clearing, and no peering: collectors may remove some of its strips, and a node may have
  // returned with the object of a doubted entry.
  std::vector<std::uint32_t> unnamed;
  for (const auto& [index, copy] : copies_)
    if (copy.stage == Stage::copying && copy.fresh && !SD_BUG(first_write_meets_return)) unnamed.push_back(index);
  for (const std::uint32_t index : unnamed) objects_.abandon(Oid::data(context_.vid, index));
}

const CopyUps::Known* CopyUps::entering(std::uint32_t index) const {
  const auto at = copies_.find(index);
  return at != copies_.end() && at->second.stage == Stage::entering ? &at->second.made : nullptr;
}

bool CopyUps::may_exist(std::uint32_t index) const {
  const auto at = copies_.find(index);
  return at != copies_.end() && at->second.fresh &&
         (at->second.stage == Stage::entering || at->second.stage == Stage::uncertain);
}

bool CopyUps::any_old_unnamed() const {
  return std::ranges::any_of(copies_,
                             [&](const auto& entry) { return outdated(entry.second) && may_exist(entry.first); });
}

}  // namespace sd::volume_detail
