#include "core/volume/loss_view.hpp"

#include "core/cluster/sources.hpp"
#include "core/replication/notes.hpp"
#include "core/volume/object_loss.hpp"

namespace sd::volume_detail {

const LossNote* LossView::note_or_wait(std::uint32_t index, std::uint64_t id) {
  const cluster::LossRecord* record = context_.recorder.record();
  if (!record || !record->ranges.all().covers(index)) return &no_note_;
  replication::Object& object = objects_.get(Oid::data(context_.vid, index));
  if (object.ready && !replication::notes::is_changing(context_, object)) return &replication::notes::of(object);
  replication::Op peer;
  peer.kind = replication::Op::Kind::peer;
  peer.cause = {.purpose = replication::Op::Cause::Purpose::note, .io = id, .entry = index};
  objects_.enqueue(object, context_.ops.insert(std::move(peer)));
  return nullptr;
}

void LossView::describe(std::uint64_t id, std::uint32_t index) {
  const cluster::Vdi& vdi = *context_.state.find(context_.vid);
  const Blocks all = replication::notes::blocks_in_vdi(context_, index);
  const IndexEntry entry = index_.entry(index);
  ObjectLoss loss;
  if (vdi.parent != 0 && (entry.kind == IndexEntry::Kind::none || entry.kind == IndexEntry::Kind::own))
    loss.shared = all & blocks_touched(0, static_cast<std::uint32_t>(cluster::bytes_in_object(vdi.inherited, index)));
  if (entry.kind == IndexEntry::Kind::lost) loss.unreadable = all;
  if (entry.awaited != no_node) loss.older = all;
  if (entry.kind == IndexEntry::Kind::own) {
    loss.shared &= blocks_of(entry.missing);
    if (loss.shared.any() && index_.takes_blocks()) {
      if (!reads_.own_blocks_or_wait(index, id, {})) return;
      loss.shared &= ~reads_.bound_of_own_blocks(index, false);
    }
    const LossNote* note = note_or_wait(index, id);
    if (!note) return;
    const Blocks counted = index_.takes_blocks() ? all : all & ~loss.shared;
    loss.unreadable = (note->unreadable | note->damaged) & counted;
    loss.older = note->older & all;
  }
  if (entry.doubted && index_.source(index) != 0) loss.older |= loss.shared;
  loss.older &= ~loss.unreadable;
  context_.finish(id, Status::ok, loss.encode(context_.pool));
}

}  // namespace sd::volume_detail
