#include "core/volume/shared_reads.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/loss_record.hpp"

namespace sd::volume_detail {

using replication::Op;

namespace {
constexpr std::uint32_t shortcut_depth = 2;  // a search is worth its requests from this ObjectMap::Object::depth on
constexpr std::size_t max_damaged_spans = 4096;

bool may_read_lost_blocks(const cluster::State& state, Vid holder, std::uint32_t index) {
  if (state.losses.empty() || !state.find(holder) || SD_BUG(span_over_known_damage)) return false;
  return std::ranges::any_of(cluster::entries_with_loss(state, *state.find(holder)), [&](const cluster::Vdi* entry) {
    const cluster::LossRanges& ranges = cluster::loss_of(state, entry->vid)->ranges;
    return ranges.lost.covers(index) || ranges.damaged.covers(index) || ranges.suspect.covers(index);
  });
}
}  // namespace

// Each run of blocks with the same holder is read by itself.
void SharedReads::start(std::uint64_t id, Op& op, Pieces shared) {
  const std::uint32_t index = op.cause.entry;
  const Vid source = index_.source(index);
  const bool has_own = index_.has_own(index);
  const bool deep =
      context_.state.level >= layers_level && index_.map().object(index).depth >= shortcut_depth + (has_own ? 1 : 0);
  if (op.blocks || (!has_own && !deep)) {
    read_ancestor(id, op, source);
    return;
  }
  Blocks own = blocks_of(pieces_touched(op.offset, op.length) & ~shared);
  if (has_own && index_.takes_blocks()) {
    const Blocks* known = own_blocks_or_wait(index, id, blocks_touched(op.offset, op.length) & ~own);
    if (!known) return;
    own |= *known;
  }
  if (deep && !shortcuts_.resolve(id, op, source, own)) return;
  const auto holder = [&](std::uint32_t at) {
    const std::uint32_t block = at / limits::block_size;
    return own.test(block) ? std::nullopt : std::optional(deep ? shortcuts_.holder(index, source, block) : source);
  };
  boost::container::small_vector<Run, 4> runs;
  for (std::uint32_t at = op.offset, end = op.offset + op.length; at < end;) {
    const std::uint32_t until = std::min(end, (at / limits::block_size + 1) * limits::block_size);
    if (const std::optional<Vid> next = holder(at); runs.empty() || next != runs.back().holder)
      runs.push_back({at, 0, next});
    runs.back().length = until - runs.back().offset;
    at = until;
  }
  if (runs.size() > 1) {
    read_runs(id, index, {runs.data(), runs.size()});
  } else if (runs.front().holder) {
    read_ancestor(id, op, *runs.front().holder);
  } else {
    op.by_own_blocks = true;
    objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), id);
  }
}

bool SharedReads::repeats(std::uint64_t id) {
  const Op& op = *context_.ops.find(id);
  const std::uint32_t index = op.cause.entry;
  if (const Blocks* own = own_blocks_.find(index); own && index_.has_own(index)) {
    const Blocks needed = blocks_touched(op.offset, op.length) & blocks_of(index_.shared(index, op.offset, op.length));
    if ((needed & (~*own | own_blocks_.unsure(index))).none()) return false;
  }
  Op again;
  again.kind = Op::Kind::read;
  again.cause = op.cause;
  again.offset = op.offset;
  again.length = op.length;
  context_.ops.erase(id);
  waiters_.admit(context_.ops.insert(std::move(again)));
  return true;
}

const Blocks* SharedReads::own_blocks_or_wait(std::uint32_t index, std::uint64_t id, const Blocks& exact) {
  const Blocks* known = own_blocks_.find(index);
  if (!known) {
    if (own_blocks_.wait(index, id)) ask(index, Op::Cause::Purpose::own_blocks);
    return nullptr;
  }
  const Blocks unsure = own_blocks_.unsure(index) & exact;
  if (unsure.none()) return known;
  start_probe(context_, objects_, {Op::Cause::Purpose::probe, id, own_blocks_.serial(index), index}, unsure);
  return nullptr;
}

void SharedReads::on_probed(const Op::Cause& cause, Status status, const Probed& probed) {
  if (status == Status::ok) {
    own_blocks_.on_probed(cause.entry, cause.part, probed.read, probed.zeros);
    return waiters_.admit(cause.io);
  }
  on_unknown(cause.io, status);
}

// The own blocks of the operation could not be found out. A layer of strips can do without them.
void SharedReads::on_unknown(std::uint64_t id, Status status) {
  Op& op = *context_.ops.find(id);
  op.inexact =
      op.kind == Op::Kind::layer && context_.code && (status == Status::damaged || !requests_.find(op.cause.io)->fua);
  op.inexact ? waiters_.admit(id) : context_.finish(id, status);
}

Blocks SharedReads::bound_of_own_blocks(std::uint32_t index, bool upper) const {
  const Blocks* known = own_blocks_.find(index);
  if (!known) return upper ? ~Blocks{} : Blocks{};
  return upper ? *known : *known & ~own_blocks_.unsure(index);
}

void SharedReads::on_layer(std::uint32_t index, Status status, const Payload& layer) {
  for (const std::uint64_t id : shortcuts_.on_layer(index, status, layer)) waiters_.admit(id);
}

// One range for all runs of the oldest holder, if they make up half of it. It has no holder otherwise.
SharedReads::Run SharedReads::span_of(std::uint32_t index, std::span<const Run> runs) const {
  const auto created = [&](const Run& run) {
    const cluster::Vdi* entry = run.holder ? context_.state.find(*run.holder) : nullptr;
    return entry ? entry->created_index : UINT64_MAX;
  };
  Run span = *std::ranges::min_element(runs, {}, created);
  std::uint32_t wanted = 0;
  for (const Run& run : runs) {
    if (run.holder != span.holder) continue;
    wanted += run.length;
    span.length = run.offset + run.length - span.offset;
  }
  const bool pays = span.holder && wanted < span.length && 2 * wanted >= span.length;
  if (!pays || span.offset + span.length > ancestors_.shared(index, *span.holder)) return {};
  // A lost block between the runs would be reported again, and a mirror would never stop checking the object.
  return may_read_lost_blocks(context_.state, *span.holder, index) ? Run{} : span;
}

void SharedReads::read_runs(std::uint64_t id, std::uint32_t index, std::span<const Run> runs) {
  Io io;
  io.kind = IoRequest::Kind::read;
  io.internal = true;
  io.whole = id;
  io.parts.resize(runs.size());
  io.parts_left = static_cast<std::uint32_t>(runs.size());
  const std::uint64_t parts = requests_.insert(std::move(io));
  const Run span = damaged_spans_.contains(index) ? Run{} : span_of(index, runs);
  const std::uint64_t merged = span.holder ? spans_.insert({}) : 0;
  if (span.holder)
    ancestors_.read({Ancestors::Question::Why::span, merged, index_.source(index), span.offset}, *span.holder, index,
                    span.offset, span.length);
  for (std::uint32_t part = 0; const Run& run : runs) {
    Op op;
    op.kind = Op::Kind::read;
    op.cause = {.io = parts, .part = part++, .entry = index};
    op.offset = run.offset;
    op.length = run.length;
    const std::uint64_t read = context_.ops.insert(std::move(op));
    if (span.holder && run.holder == span.holder)
      spans_.find(merged)->push_back(read);
    else
      waiters_.admit(read);
  }
}

// An error may concern only a block between the runs, so they are read one by one from then on.
void SharedReads::on_span(const Ancestors::Question& question, Status status, const Payload& payload) {
  const std::vector<std::uint64_t> reads = *spans_.take(question.about);
  if (status == Status::damaged || status == Status::io_error || status == Status::away) {
    if (damaged_spans_.size() == max_damaged_spans) damaged_spans_.clear();
    damaged_spans_.insert(context_.ops.find(reads.front())->cause.entry);
  }
  for (const std::uint64_t id : reads) {
    const Op& op = *context_.ops.find(id);
    if (status == Status::ok)
      on_ancestors_data(id, question.from, status, part_of(payload, op.offset - question.offset, op.length));
    else
      waiters_.admit(id);
  }
}

void SharedReads::ask(std::uint32_t index, Op::Cause::Purpose purpose, std::uint64_t io) {
  Op op;
  op.kind = Op::Kind::read;
  op.blocks = true;
  op.cause.purpose = purpose;
  op.cause.io = io;
  op.cause.entry = index;
  op.length = context_.code ? peer::content_map_bytes : block_map_bytes;
  objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), context_.ops.insert(std::move(op)));
}

void SharedReads::on_own_blocks(std::uint32_t index, Status status, const Payload& map) {
  if (status == Status::ok && !own_blocks_.on_answer(index, map)) {
    ask(index, Op::Cause::Purpose::own_blocks);
    return;
  }
  for (const std::uint64_t id : own_blocks_.take_waiting(index)) {
    if (status == Status::ok)
      waiters_.admit(id);
    else
      on_unknown(id, status);
  }
}

// Blocks move from the ancestor to the VDI, never back. Asking the ancestor first therefore misses none.
void SharedReads::add_own_map(std::uint64_t id, Op& op, const Payload& theirs) {
  const std::uint32_t index = op.cause.entry, shared = ancestors_.shared(index, index_.source(index));
  const Blocks blocks = OwnBlocks::decode(theirs) & blocks_of(index_.shared(index, 0, limits::object_size)) &
                        blocks_between(0, (shared + limits::block_size - 1) / limits::block_size);
  op.payload = OwnBlocks::encode(blocks, context_.pool);
  ask(index, Op::Cause::Purpose::block_map, id);
}

void SharedReads::on_block_map(std::uint64_t id, Status status, Payload&& map) {
  if (const Op* op = context_.ops.find(id))
    context_.finish(id, status,
                    OwnBlocks::encode(OwnBlocks::decode(op->payload) | OwnBlocks::decode(map), context_.pool));
}

// A write that an ancestor has carried out never came to an object of this disk.
void SharedReads::on_ended(const Op& op, Status status) {
  const bool punches = op.kind == Op::Kind::zero && context_.state.hidden().contains(context_.vid);
  if (punches || op.loses || op.row_strips != 0) own_blocks_.forget(op.cause.entry);
  if (op.kind != Op::Kind::write || !op.object) return;
  // A retry that ends by its receipt has no version, and may have been applied to an ancestor too.
  if (status == Status::ok && (op.version != Version{} || SD_BUG(receipt_owns_block)))
    own_blocks_.wrote(op.cause.entry, op.offset, op.length);
  else
    own_blocks_.forget(op.cause.entry);
}

void SharedReads::read_ancestor(std::uint64_t id, const Op& op, Vid holder) {
  const std::uint32_t index = op.cause.entry, shared = ancestors_.shared(index, holder);
  const Ancestors::Question question{Ancestors::Question::Why::read, id, index_.source(index)};
  if (op.offset < shared && op.blocks)
    ancestors_.ask_blocks(question, holder, index);
  else if (op.offset < shared)
    ancestors_.read(question, holder, index, op.offset, std::min(op.length, shared - op.offset));
  else if (op.blocks && index_.has_own(index))
    ask(index, Op::Cause::Purpose::block_map, id);
  else
    context_.finish(id, Status::ok, context_.zeros(op.length));
}

// If it is not, a deleted ancestor may have freed the range before it read it.
bool SharedReads::is_still_shared(const Op& op) const {
  const std::uint32_t index = op.cause.entry;
  if (index_.shared(index, op.offset, op.length) != pieces_touched(op.offset, op.length)) return false;
  if (!index_.has_own(index) || !index_.takes_blocks()) return true;
  const Blocks* own = own_blocks_.find(index);
  return own && (*own & blocks_touched(op.offset, op.length)).none();
}

// Others may serve the disk by now, and may have written to it, unless this node still does.
void SharedReads::on_ancestors_data(std::uint64_t id, Vid from, Status status, Payload&& payload) {
  Op* op = context_.ops.find(id);
  if (!op) return;
  const std::uint32_t index = op->cause.entry;
  const bool joins = op->blocks && index_.has_own(index) && !index_.drops(index);
  const bool moved = index_.source(index) != from || (!joins && !is_still_shared(*op));
  if (status == Status::not_found || (moved && !SD_BUG(read_across_merge))) {
    waiters_.admit(id);
    return;
  }
  if (joins && status == Status::ok) {
    add_own_map(id, *op, payload);
    return;
  }
  if (!context_.serving && !SD_BUG(serve_without_lease)) {
    index_.wait(ObjectMap::page_of(index), id);
    return;
  }
  const std::size_t size = total_size(payload);
  if (status == Status::ok && size < op->length)
    for (Slice& slice : context_.zeros(static_cast<std::uint32_t>(op->length - size)))
      payload.push_back(std::move(slice));
  context_.finish(id, status, std::move(payload));
}

void SharedReads::trim() {
  own_blocks_.trim();
  shortcuts_.trim();
}

void SharedReads::clear() {
  own_blocks_.clear();
  shortcuts_.clear();
  spans_ = {};
}

}  // namespace sd::volume_detail
