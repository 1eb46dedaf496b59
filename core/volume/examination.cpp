#include "core/volume/examination.hpp"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <utility>

#include "core/base/random.hpp"
#include "core/base/sim_bug.hpp"
#include "core/replication/notes.hpp"
#include "core/volume/layer.hpp"

namespace sd::volume_detail {

namespace examinations {
// Its part in LossNote::filled_from.
std::uint64_t hash_of(const std::optional<SalvagedBlock>& trim) {
  return trim ? Random(trim->version.generation + (trim->certain ? 1 : 0)).next() : 0;
}

bool is_back(const cluster::State& state, const cluster::Member& member, std::uint64_t since) {
  const auto lost = state.storage_lost_at.find(member.id);
  return member.up && !state.storage_losses.contains(member.id) &&
         (lost == state.storage_lost_at.end() || lost->second < since);
}

// After two losses, or one of the log, nothing may say which replicas to await.
bool are_all_back(const replication::Context& context) {
  const cluster::State& state = context.state;
  return state.former_members.empty() && !SD_BUG(await_unknown_node) &&
         std::ranges::all_of(std::views::values(state.members), [&](const cluster::Member& member) {
           return member.vnodes == 0 || is_back(state, member, state.find(context.vid)->created_index);
         });
}
}  // namespace examinations

bool is_awaited_back(const replication::Context& context, const LossNote& note) {
  if (note.fillable.none() || note.base != Version{}) return false;
  const std::uint64_t since = std::max(note.awaited.last_period, context.state.find(context.vid)->created_index);
  return examinations::are_all_back(context) ||
         std::ranges::any_of(std::views::values(context.state.members), [&](const cluster::Member& member) {
           return std::ranges::count(note.awaited.always, tag_of(member.id)) > 0 &&
                  examinations::is_back(context.state, member, since);
         });
}

Examination::Examination(const AuditParts& parts, std::uint64_t serial, Task task)
    : parts_(parts), serial_(serial), task_(std::move(task)) {
  look();
}

// --- Steps

replication::Op Examination::make(replication::Op::Kind kind, BlockRun run) const {
  replication::Op op;
  op.kind = kind;
  op.cause = {.purpose = replication::Op::Cause::Purpose::audit, .io = serial_, .entry = task_.index};
  op.offset = run.offset();
  op.length = run.length();
  return op;
}

void Examination::admit(replication::Op::Kind kind, Step step) {
  step_ = step;
  parts_.volume.admit(parts_.context.ops.insert(make(kind)));
}

bool Examination::amend(const IndexEntry& entry) {
  step_ = Step::changing;
  result_.changed = true;
  parts_.index.amend(task_.index, entry, serial_);
  return true;
}

// Without data it zeros the run.
bool Examination::change(const LossNote& next, BlockRun run, Slice data, std::optional<Version> expected_version) {
  using Kind = replication::Op::Kind;
  replication::Op op = make(data.empty() ? Kind::zero : Kind::write, run);
  op.trims = data.empty();
  if (!data.empty()) op.payload.push_back(std::move(data));
  op.change = std::make_unique<replication::NoteChange>(replication::ReplaceNote{note_, next, expected_version});
  step_ = Step::changing;
  result_.changed = result_.changed || !run.empty() || next.unreadable != note_.unreadable;
  parts_.objects.enqueue(parts_.objects.get(oid()), parts_.context.ops.insert(std::move(op)));
  return true;
}

bool Examination::read(BlockRun run, Step step) {
  step_ = step;
  run_ = run;
  parts_.objects.enqueue(parts_.objects.get(oid()), parts_.context.ops.insert(make(replication::Op::Kind::read, run)));
  return true;
}

void Examination::fail() { result_.complete = false; }

bool Examination::on_done(Status status, const Payload& payload) {
  switch (step_) {
    case Step::looking: return on_looked(status);
    case Step::changing:
      if (status != Status::ok && status != Status::behind) fail();
      if (status == Status::ok) std::erase_if(salvaged_, [&](const auto& each) { return filling_[each.first]; });
      if (status == Status::ok && filling_.all()) remains_hash_ = 0;
      filling_.reset();
      break;
    case Step::gathering: on_gathered(); break;
    case Step::probing: on_probed(status); break;
    case Step::reading_stripe:
      if (status != Status::ok) {
        fail();
        break;
      }
      std::ranges::copy(joined(payload, parts_.context.pool).bytes(),
                        stripe_.mutable_data() + (run_.offset() - stripe_begin_));
      stripe_read_ |= run_.blocks();
      break;
    case Step::counting:
      if (const auto losses = ObjectLoss::decode(payload); status == Status::ok && !losses.empty())
        result_.loss = losses.front();
      else
        fail();
      return true;
  }
  look();
  return false;
}

bool Examination::on_looked(Status status) {
  constexpr std::uint32_t most_looks = 8 * limits::blocks_per_object;  // clients may change the note again and again
  if (status == Status::damaged) {                                     // the page of the index
    result_.damaged = replication::notes::blocks_in_vdi(parts_.context, task_.index);
    result_.loss = ObjectLoss{result_.damaged, {}, {}};
    return true;
  }
  if ((status != Status::ok && status != Status::not_found) || ++rounds_ > most_looks) {
    fail();
    return true;
  }
  const IndexEntry entry = parts_.index.entry(task_.index);
  const bool is_own = entry.kind == IndexEntry::Kind::own;
  const replication::Object* object = is_own ? parts_.objects.find(oid()) : nullptr;
  if (!parts_.index.map().loaded(ObjectMap::page_of(task_.index)) || parts_.index.drops(task_.index) ||
      (is_own && !(object && object->ready))) {
    look();
    return false;
  }
  note_ = object ? replication::notes::of(*object) : LossNote{};
  version_ = object ? object->version : Version{};
  const cluster::LossRecord* record = parts_.context.recorder.record();
  task_.acknowledges = task_.acknowledges && record && record->acknowledged_at != 0;
  if (result_.complete &&
      (is_own ? take_returned_entry(entry) || fill() || assume_unwritten() || probe() || acknowledge(entry)
              : resolve_entry(entry)))
    return false;
  result_.damaged = entry.kind == IndexEntry::Kind::lost && !entry.doubted ? ~Blocks{} : note_.damaged;
  admit(replication::Op::Kind::loss, Step::counting);
  return false;
}

// --- The entry

// Of one that names no object.
bool Examination::resolve_entry(const IndexEntry& entry) {
  const bool is_known = entry.doubted && task_.returned && !task_.returned->doubted;
  // An index that may be outdated is still newer than the ancestors' data, and better than none.
  if (entry.doubted && task_.returned && task_.returned->doubted && task_.returned->kind < IndexEntry::Kind::lost &&
      (entry.kind == IndexEntry::Kind::lost || entry.kind < task_.returned->kind)) {
    const bool is_doubted = entry.awaited != no_node || task_.returned->kind == IndexEntry::Kind::none;
    return amend({task_.returned->kind, 0, is_doubted, entry.awaited});
  }
  if (is_known && task_.returned->kind != IndexEntry::Kind::own) return amend(*task_.returned);
  if (is_known || (entry.awaited != no_node && task_.may_fill && !task_.holders.empty())) {
    result_.changed = true;
    admit(replication::Op::Kind::create, Step::changing);
    return true;
  }
  if (entry.kind == IndexEntry::Kind::lost && entry.awaited != no_node && task_.may_fill &&
      examinations::are_all_back(parts_.context))
    return amend({IndexEntry::Kind::none, 0, true, entry.awaited});
  if (!task_.acknowledges || (!entry.doubted && entry.kind != IndexEntry::Kind::lost)) return false;
  return amend({entry.kind == IndexEntry::Kind::lost ? IndexEntry::Kind::tombstone : entry.kind});
}

// No copy of them has returned yet. If the entry called them present, their holes would hide the ancestors' data.
Pieces Examination::awaited_pieces() const {
  const bool has_used_all = task_.holders.empty() || (gathered_ && remains_hash_ == 0);
  if ((has_used_all && is_awaited_back(parts_.context, note_)) || SD_BUG(index_returns_to_holes)) return 0;
  Blocks unknown = note_.older & note_.fillable;
  for (std::uint32_t block = 0; block < limits::blocks_per_object; ++block)
    if (note_.version_of(block) != Version{}) unknown.reset(block);
  return pieces_of(unknown);
}

// A piece that was present then has stayed so: nothing is copied while the entry is doubted.
bool Examination::take_returned_entry(const IndexEntry& entry) {
  if (!task_.returned) return false;
  const IndexEntry& returned = *task_.returned;
  if (entry.doubted) {
    const bool tells =
        returned.kind != IndexEntry::Kind::none && !(returned.doubted && returned.kind == IndexEntry::Kind::lost);
    const Pieces awaited =
        returned.kind == IndexEntry::Kind::own ? entry.missing & ~returned.missing & awaited_pieces() : 0;
    const auto missing = tells ? (entry.missing & returned.missing) | awaited : entry.missing;
    const bool doubted = returned.doubted || awaited != 0;
    if (!doubted || missing != entry.missing) return amend({entry.kind, missing, doubted && missing != 0});
  }
  if (returned.doubted || returned.kind == IndexEntry::Kind::own || !note_.of_entry || note_.fillable.none())
    return false;
  // No object was lost, so any blocks that were filled came from a copy that had missed a trim.
  const bool was_filled = note_.filled.blocks.any() && !SD_BUG(trimmed_fill_stays);
  const BlockRun run = was_filled ? next_to_zero(note_.fillable & ~note_.unreadable) : BlockRun{};
  LossNote next = note_;
  next.clear(run.empty() ? note_.fillable : run.blocks());
  next.pinned &= ~run.blocks();
  return change(next, run);
}

BlockRun Examination::next_to_zero(const Blocks& blocks) const {
  return first_run(blocks, 0, parts_.context.code ? blocks_per_piece : UINT32_MAX);
}

bool Examination::assume_unwritten() {
  const Blocks unreadable = note_.unreadable & note_.fillable;
  // Remains of a second loss are no sign that the object existed before the first.
  const bool has_existed = note_.filled_from != 0 && (unreadable & ~unreadable_in_all_remains_).any();
  if (unreadable.none() || !task_.may_fill || remains_hash_ != 0 || has_existed) return false;
  const bool is_unnamed = note_.of_entry && task_.returned && task_.returned->kind < IndexEntry::Kind::lost;
  if (!is_unnamed && !is_awaited_back(parts_.context, note_)) return false;
  LossNote next = note_;
  next.unreadable &= ~unreadable;
  next.older |= unreadable;
  return change(next);
}

// --- Filling

bool Examination::fill() {
  if (note_.fillable.none() || !task_.may_fill) return false;
  if (!std::exchange(gathered_, true)) {
    if (!task_.holders.empty()) {
      step_ = Step::gathering;
      LossNote note = note_;
      note.filled_from -= examinations::hash_of(returned_trim());
      // Remains that were used before are read again, to see which loss they are from.
      if ((note_.unreadable & note_.fillable).any() && examinations::are_all_back(parts_.context)) note.filled_from = 0;
      reader_ = std::make_unique<RemainsReader>(parts_.context, serial_, oid(), note, task_.holders);
      return true;
    }
    on_gathered();
  }
  std::erase_if(salvaged_, [&](const auto& each) { return !note_.fillable[each.first]; });
  Blocks with_data;
  Blocks to_zero;
  for (const auto& [number, block] : salvaged_) {
    const bool is_unreadable = note_.unreadable[number];  // it is a hole
    const bool is_in_place = block.version == (block.certain ? note_.base : note_.version_of(number));
    if (is_unreadable ? !block.data.empty() : !is_in_place) (block.data.empty() ? to_zero : with_data).set(number);
  }
  if (with_data.any()) return fill_run(first_run(with_data, 0, blocks_per_piece), true);
  if (to_zero.any()) return fill_run(next_to_zero(to_zero), false);
  return remains_hash_ != 0 && fill_run({}, false);
}

void Examination::on_gathered() {
  const std::unique_ptr<RemainsReader> reader = std::move(reader_);
  if (reader && reader->failed()) return fail();
  if (reader && !reader->remains().empty()) {
    unreadable_in_all_remains_.set();
    for (const Remains& each : reader->remains()) unreadable_in_all_remains_ &= each.note.own.unreadable;
  }
  const std::optional<SalvagedBlock> trim = returned_trim();
  const std::uint64_t hash = (reader ? reader->hash() : 0) + examinations::hash_of(trim);
  if (hash == 0 || hash == note_.filled_from) return;
  remains_hash_ = hash;
  const replication::Context& context = parts_.context;
  std::vector<Remains> remains = reader ? reader->remains() : std::vector<Remains>{};
  const auto predates_entry = [&](const Remains& each) {
    return note_.of_entry && each.version.log_index() < task_.index_as_of && !SD_BUG(trimmed_copy_fills);
  };
  if (!task_.index_was_doubted_before) std::erase_if(remains, predates_entry);
  for (Remains& each : remains)
    if (predates_entry(each)) each.note.holder = no_node;
  const Salvage salvage(note_, remains, context.code ? &*context.code : nullptr, context.pool);
  for (std::uint32_t number = 0; number < limits::blocks_per_object; ++number) {
    if (!note_.fillable[number]) continue;
    std::optional<SalvagedBlock> block = salvage.block(number);
    if (trim && trim->version >= note_.version_of(number) && (!block || trim->version > block->version)) block = trim;
    if (block) salvaged_.emplace(number, std::move(*block));
  }
}

// A tombstone counts as an empty copy. It ends only a loss that is no later than that of its index.
std::optional<SalvagedBlock> Examination::returned_trim() const {
  if (task_.trimmed_before == Version{}) return {};
  return SalvagedBlock{
      .version = task_.trimmed_before,
      .certain = task_.returned == IndexEntry{IndexEntry::Kind::tombstone} && note_.since <= task_.index_lost_at};
}

// An empty run ends the filling: the blocks that are left need only their marks.
bool Examination::fill_run(BlockRun run, bool writes) {
  const auto first = run.empty() ? salvaged_.begin() : salvaged_.find(run.first);
  const auto end = run.empty() ? salvaged_.end() : salvaged_.lower_bound(run.end);
  Slice data = writes ? parts_.context.pool.allocate(run.length()) : Slice{};
  LossNote next = note_;
  for (const auto& [number, block] : std::ranges::subrange(first, end)) {
    if (writes)
      std::ranges::copy(block.data.bytes(), data.mutable_data() + std::size_t{number - run.first} * limits::block_size);
    next.unreadable.reset(number);
    next.older[number] = next.fillable[number] = !block.certain;
    next.pinned[number] = block.pinned;
    if (!run.empty()) next.damaged.reset(number);
    if (block.certain || block.version < next.filled.version) continue;
    if (block.version > next.filled.version) next.filled = {block.version, {}};
    next.filled.blocks.set(number);
  }
  if (run.empty()) next.filled_from = remains_hash_;
  filling_ = run.empty() ? ~Blocks{} : run.blocks();
  return change(next, run, std::move(data));
}

// --- Damage

bool Examination::probe() {
  constexpr std::size_t few = 64;
  if (probed_) return false;
  if (!probed_at_) {
    probed_at_ = version_;
    const bool rereads = task_.reads_damaged || task_.acknowledges || note_.damaged.count() <= few;
    to_probe_ = task_.reads_all ? replication::notes::blocks_in_vdi(parts_.context, task_.index)
                : rereads       ? note_.damaged
                                : Blocks{};
    to_probe_ &= ~note_.unreadable;
    found_damaged_ = note_.damaged & ~to_probe_;
    singly_ = note_.damaged;
  }
  if (const BlockRun next = first_run(to_probe_, 0, 1); !next.empty())
    return read(singly_[next.first] ? next : first_run(to_probe_ & ~singly_, next.first, blocks_per_piece),
                Step::probing);
  if (found_damaged_ == note_.damaged) {
    probed_ = true;
    return false;
  }
  if (probed_at_ != version_) {  // a client may have overwritten some of them since
    task_.reads_all = false;
    probed_at_ = version_;
    to_probe_ = found_damaged_ | note_.damaged;
    singly_ |= to_probe_;
    found_damaged_.reset();
    return probe();
  }
  LossNote next = note_;
  next.damaged = found_damaged_;
  return change(next, {}, {}, version_);
}

void Examination::on_probed(Status status) {
  if (status != Status::ok && status != Status::damaged) return fail();
  if (status == Status::damaged && run_.end - run_.first > 1) {
    singly_ |= run_.blocks();
    return;
  }
  to_probe_ &= ~run_.blocks();
  if (status == Status::damaged) found_damaged_ |= run_.blocks();
}

// --- Acknowledging

// The blocks that were unreadable are holes already.
bool Examination::acknowledge(const IndexEntry& entry) {
  if (!task_.acknowledges) return false;
  if ((note_.unreadable | note_.older).any()) {
    LossNote next = note_;
    next.clear(note_.unreadable | note_.older);
    next.damaged = note_.damaged;
    next.pinned |= note_.unreadable & blocks_of(entry.missing);
    return change(next);
  }
  return entry.doubted ? amend({entry.kind, entry.missing}) : zero_damaged(entry);
}

// With erasure coding only a write of the whole stripe needs none of its old blocks.
bool Examination::zero_damaged(const IndexEntry& entry) {
  const replication::Context& context = parts_.context;
  BlockRun run = first_run(note_.damaged, 0, blocks_per_piece);
  if (run.empty()) return false;
  if (context.code) {
    const std::uint32_t stripe = ec::Geometry(context.data_redundancy).stripe() / limits::block_size;
    run.first -= run.first % stripe;
    run.end = std::min(run.first + stripe, limits::blocks_per_object);
  }
  if (std::exchange(stripe_at_, version_) != version_) {
    stripe_ = context.pool.zeros(run.length());
    stripe_begin_ = run.offset();
    stripe_read_.reset();
  }
  if (const BlockRun good = first_run(run.blocks() & ~note_.damaged & ~stripe_read_, 0, 1); !good.empty())
    return read(good, Step::reading_stripe);
  LossNote next = note_;
  next.damaged &= ~run.blocks();
  next.pinned |= note_.damaged & run.blocks() & blocks_of(entry.missing);
  return change(next, run, stripe_, version_);
}

}  // namespace sd::volume_detail
