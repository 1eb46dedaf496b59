#include "core/volume/layer_requests.hpp"

#include "core/base/sim_bug.hpp"
#include "core/volume/substitute.hpp"

namespace sd::volume_detail {

using replication::Op;

Status LayerRequests::begin(std::uint64_t io, const IoRequest& request) {
  if (request.kind == IoRequest::Kind::refill) return begin_refill(io, request);
  const bool punches = request.kind == IoRequest::Kind::punch;
  const std::uint64_t objects = punches ? 1 : request.length;
  const std::size_t selection = total_size(request.payload);
  if (objects == 0 || objects > max_layer_objects || (selection != 0 && selection != Layer::encoded_size))
    return Status::invalid;
  const auto first = static_cast<std::uint32_t>(request.offset / limits::object_size);
  const auto count = static_cast<std::uint32_t>(objects);
  if (request.fua && !prepare_durable(first, count)) return Status::busy;
  Io& made = *requests_.find(io);
  made.parts_left = count;
  if (request.kind == IoRequest::Kind::layers || request.kind == IoRequest::Kind::losses) made.parts.resize(count);
  for (std::uint32_t i = 0; i < count; ++i) {
    Op op;
    op.cause.io = io;
    op.cause.part = i;
    op.cause.entry = first + i;
    if (punches) {
      op.kind = Op::Kind::punch;
      op.offset = static_cast<std::uint32_t>(request.offset % limits::object_size);
      op.length = static_cast<std::uint32_t>(request.length);
    } else if (request.kind == IoRequest::Kind::adopt) {
      op.kind = Op::Kind::adopt;
      op.length = selection == 0 ? limits::object_size : 0;
      op.payload = request.payload;
    } else {
      op.kind = request.kind == IoRequest::Kind::losses ? Op::Kind::loss : Op::Kind::layer;
    }
    if (const std::uint64_t id = context_.ops.insert(std::move(op)); !index_.holds_back(first + i, id)) admit(id);
  }
  return Status::ok;
}

// A snapshot takes none, because its children may already have looked past it.
Status LayerRequests::begin_refill(std::uint64_t io, const IoRequest& request) {
  const Slice bytes = joined(request.payload, context_.pool);
  const auto substitute = Substitute::decode(bytes);
  const cluster::Vdi& entry = *context_.state.find(context_.vid);
  if (!substitute || request.offset % limits::piece_size != 0 || request.offset >= entry.size) return Status::invalid;
  if (entry.frozen != 0 || entry.created_index != substitute->created_index) return Status::busy;
  requests_.find(io)->parts_left = 1;
  const auto index = static_cast<std::uint32_t>(request.offset / limits::object_size);
  Op op;
  op.kind = Op::Kind::adopt;
  op.cause.io = io;
  op.cause.entry = index;
  op.offset = static_cast<std::uint32_t>(request.offset % limits::object_size);
  op.payload = Layer{.present = pieces_touched(op.offset, 1), .held = {}}.encode(context_.pool);
  op.payload.push_back(bytes);
  if (const std::uint64_t id = context_.ops.insert(std::move(op)); !index_.holds_back(index, id)) admit(id);
  return Status::ok;
}

// A flush skips replicas that are down, so during recovery the owner may remember writes that no running replica has.
// It then reads the index and the block maps again. False: a page is being read, perhaps since an earlier generation.
bool LayerRequests::prepare_durable(std::uint32_t first, std::uint32_t count) {
  if (context_.is_clean()) return true;
  const std::uint32_t last_page = ObjectMap::page_of(first + count - 1);
  bool loaded = true;
  for (std::uint32_t page = ObjectMap::page_of(first); page <= last_page; ++page) loaded = index_.load(page) && loaded;
  if (!loaded) return false;
  for (std::uint32_t page = ObjectMap::page_of(first); page <= last_page; ++page) index_.forget(page);
  for (std::uint32_t i = 0; i < count; ++i) reads_.forget(first + i);
  return true;
}

bool LayerRequests::admit(std::uint64_t id) {
  const Op& op = *context_.ops.find(id);
  if (op.kind != Op::Kind::layer && op.kind != Op::Kind::adopt && op.kind != Op::Kind::punch &&
      op.kind != Op::Kind::loss)
    return false;
  const std::uint32_t index = op.cause.entry, page = ObjectMap::page_of(index);
  if (!index_.load(page) || !context_.serving) {  // see Volume::answer_map
    index_.wait(page, id);
    return true;
  }
  if (op.kind == Op::Kind::loss) {
    losses_.describe(id, index);
    return true;
  }
  // Peering may have kept a write that was never acknowledged, such as the failed drop of a deleted snapshot's
  // object. The flush that follows must cover it too.
  if (requests_.find(op.cause.io)->fua) {
    const auto add_to_flush = [&](Oid oid) {
      for (const NodeId member : context_.acting(oid)) member_set::add_sorted(context_.dirty, member);
    };
    if (index_.has_own(index)) add_to_flush(Oid::data(context_.vid, index));
    if (index_.has_own(index) || context_.state.hidden().contains(context_.vid))
      add_to_flush(Oid::index_object(context_.vid, ObjectMap::place_of_entry(index).index_object));
  }
  if (op.kind == Op::Kind::layer)
    describe(id, index);
  else if (op.kind == Op::Kind::adopt)
    adopt(id, index);
  else
    punch(id, index);
  return true;
}

// Ancestors free what a durable reply covers. For other readers, too many blocks do no harm.
void LayerRequests::describe(std::uint64_t id, std::uint32_t index) {
  const Op& op = *context_.ops.find(id);
  const bool durable = requests_.find(op.cause.io)->fua;
  Layer layer;
  layer.own = index_.has_own(index);
  layer.next = ancestors_.target(index_.source(index));
  if (layer.own) layer.present = ~index_.map().object(index).missing;
  if (const ObjectMap::Object known = index_.map().object(index); known.awaited != no_node) {
    // Nobody knows what the lost object covered.
    layer = durable ? Layer{true, 0, {}, layer.next} : Layer{true, ~Pieces{0}, ~Blocks{}, 0};
  } else if (known.owner == 0 && known.base == context_.vid) {
    layer.own = true;  // a tombstone: no object, but it hides the ancestors' data
    layer.present = ~Pieces{0};
  } else if (known.lost) {
    layer = {true, ~Pieces{0}, ~Blocks{}, 0};
  } else if (layer.own && op.inexact) {
    layer.held = reads_.bound_of_own_blocks(index, !durable);
  } else if (layer.own && index_.takes_blocks()) {
    // A deleted snapshot could not hand an unsure block of zeros to its child.
    const bool exact = durable || context_.state.hidden().contains(context_.vid);
    const Blocks* held = reads_.own_blocks_or_wait(index, id, blocks_of(exact ? ~layer.present : 0));
    if (!held) return;
    layer.held = *held;
  } else {
    layer.held = blocks_of(layer.present);
  }
  if (index_.has_own(index)) {
    const LossNote* note = losses_.note_or_wait(index, id);
    if (!note) return;
    layer.held = durable ? layer.held & ~note->fillable : layer.held | note->older;
    // The index may have lost a trim, and can get it back at any time after this reply.
    if (!durable && index_.entry(index).doubted && !SD_BUG(drop_doubted_object)) layer.present = ~Pieces{0};
  }
  context_.finish(id, Status::ok, layer.encode(context_.pool));
}

// An unreadable block of an ancestor stays with it, and needs no such care.
Status LayerRequests::objection_to_adopt(std::uint32_t index) const {
  if (!index_.is_in_doubt(index)) return Status::ok;
  const cluster::LossRecord* record = context_.recorder.record();
  const bool is_recorded =
      index_.entry(index).doubted || (record && record->ranges.has_declared(index)) ||
      cluster::inherited_doubt(context_.state, *context_.state.find(context_.vid), index) == cluster::Doubt::older;
  return is_recorded ? Status::damaged : Status::busy;
}

// The operation is admitted again after each copy. A whole object is copied until nothing is missing. A selection is
// copied once: its sender checks the result. A selection with `next` comes from an ancestor that frees more space for
// it in the same pool.
void LayerRequests::adopt(std::uint64_t id, std::uint32_t index) {
  const Op& op = *context_.ops.find(id);
  const bool whole = op.length != 0;
  const ObjectMap::Object known = index_.map().object(index);
  // An ancestor's tombstone is adopted as an object that was never written.
  const bool tombstone = !whole && known.owner == 0 && known.base != 0 && known.base != context_.vid;
  if ((index_.shared(index, 0, limits::object_size) == 0 && !tombstone) || (!whole && op.payload.empty()) ||
      (whole && index_.has_own(index) && SD_BUG(detach_early))) {
    context_.finish(id, Status::ok);
    return;
  }
  if (context_.state.hidden().contains(context_.vid)) {  // its own reclaim would not notice the new blocks
    context_.finish(id, Status::busy);
    return;
  }
  if (const Status objection = objection_to_adopt(index); objection != Status::ok) {
    context_.finish(id, objection);
    return;
  }
  const bool is_move = !whole && requests_.find(op.cause.io)->kind ==
                                     IoRequest::Kind::adopt;  // of a deleted ancestor, which then frees the blocks
  if (is_move && context_.shortfall.contains(Oid::data(context_.vid, index))) {
    context_.finish(id, Status::no_space);
    return;
  }
  index_.write_entry(index, id);
  Op* waiting = context_.ops.find(id);
  if (!waiting || waiting->payload.empty()) return;
  const Layer wanted = Layer::decode(waiting->payload).front();
  if (!index_.copies().add(index, wanted.present, index_.takes_blocks() ? wanted.held : Blocks{})) return;
  if (const auto substitute = Substitute::decode(waiting->payload.back()))
    index_.copies().offer(index, waiting->offset, *substitute);
  if (wanted.next != 0 && context_.code && context_.state.level >= reserve_moves_level)
    index_.copies().allow_reserve(index);
  waiting->payload.clear();
}

// In a partial stripe this is a trim: it updates the parity, and frees that too with the last block of its row.
void LayerRequests::punch(std::uint64_t id, std::uint32_t index) {
  Op& op = *context_.ops.find(id);
  if (!index_.has_own(index)) {
    context_.finish(id, index_.may_have_lost(index) ? Status::io_error : Status::ok);
    return;
  }
  op.kind = Op::Kind::zero;
  op.trims = context_.code.has_value();
  objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), id);
}

}  // namespace sd::volume_detail
