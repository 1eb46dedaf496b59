#include "core/volume/partial_writes.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/replication/notes.hpp"
#include "core/replication/vdi_end.hpp"

namespace sd::volume_detail {

using limits::block_size;
using replication::Op;

bool PartialWrites::Write::is_changed_by(const Op& op) const {
  return (op.kind == Op::Kind::write || op.kind == Op::Kind::zero) && op.offset < end && begin < op.offset + op.length;
}

bool PartialWrites::holds_back(std::uint64_t id, const Op& op) {
  const std::uint32_t index = op.cause.entry;
  for (auto at = writes_.lower_bound({index, 0}); at != writes_.end() && at->first.first == index; ++at) {
    if (!at->second.is_changed_by(op)) continue;
    at->second.held.push_back(id);
    return true;
  }
  return false;
}

bool PartialWrites::begin(std::uint64_t id, const Op& op) {
  const std::uint32_t index = op.cause.entry;
  const std::uint32_t end = op.offset + op.length;
  const auto cuts_block = [&](std::uint32_t at) { return at % block_size != 0 && index_.shared(index, at, 1) != 0; };
  if (!cuts_block(op.offset) && !cuts_block(end)) return false;
  Write& write = writes_[{index, id}];
  write.begin = op.offset / block_size * block_size;
  write.end = (end + block_size - 1) / block_size * block_size;
  read_edges({index, id});
  return true;
}

void PartialWrites::advance() {
  for (auto at = writes_.begin(); at != writes_.end();) {
    const Key key = at->first;
    if (at->second.reads == 0) read_edges(key);
    at = writes_.upper_bound(key);
  }
}

void PartialWrites::read_edges(Key key) {
  const auto [index, id] = key;
  Write& write = writes_.at(key);
  const auto conflicts = [&](std::uint64_t other) { return write.is_changed_by(*context_.ops.find(other)); };
  if (const replication::Object* object = objects_.find(Oid::data(context_.vid, index)))
    for (const replication::OpIds* queue : {&object->waiting, &object->parked, &object->preparing, &object->writes})
      if (std::ranges::any_of(*queue, conflicts) && !SD_BUG(widen_under_write)) return;

  const Op& op = *context_.ops.find(id);
  const std::array offsets{write.begin, write.end - block_size};
  const bool head = write.begin < op.offset;
  const bool tail = op.offset + op.length < write.end && (!head || offsets[0] != offsets[1]);
  write.reads = head && tail ? 2 : 1;
  write.generation = context_.generation;
  // The last read may end at once, and `write` with it.
  for (const std::uint32_t part : {0U, 1U}) {
    if (!(part == 0 ? head : tail)) continue;
    Op read;
    read.kind = Op::Kind::read;
    read.cause = {Op::Cause::Purpose::edge, id, part, index};
    read.offset = offsets[part];
    read.length = block_size;
    waiters_.admit(context_.ops.insert(std::move(read)));
  }
}

void PartialWrites::on_edge(const Op::Cause& cause, Status status, const Payload& block, bool is_own) {
  const auto at = writes_.find({cause.entry, cause.io});
  const Op& op = *context_.ops.find(cause.io);
  const bool ends_vdi = cause.part == 1 && op.offset + op.length >= replication::bytes_in_vdi(context_, cause.entry);
  if (status == Status::damaged && ends_vdi) {
    at->second.edges[1] = context_.pool.zeros(block_size);  // the write replaces all that was lost
  } else {
    if (status != Status::ok) at->second.status = status;
    at->second.edges[cause.part] = joined(block, context_.pool);
    const std::uint32_t number = (cause.part == 0 ? at->second.begin : at->second.end - block_size) / block_size;
    at->second.cut.set(number);
    at->second.inherited[number] = !is_own;
  }
  if (--at->second.reads > 0) return;
  const Write write = std::move(at->second);
  writes_.erase(at);
  if (write.status == Status::ok)
    send(cause.io, write);
  else
    context_.finish(cause.io, write.status);
  for (const std::uint64_t id : write.held) waiters_.admit(id);
}

// A write that cannot be queued right now keeps its range, and starts again.
void PartialWrites::send(std::uint64_t id, const Write& write) {
  Op& op = *context_.ops.find(id);
  const std::uint32_t index = op.cause.entry;
  Slice data = context_.pool.allocate(write.end - write.begin);
  std::ranges::copy(write.edges[0].bytes(), data.mutable_data());
  std::ranges::copy(write.edges[1].bytes(), data.mutable_data() + (data.size() - block_size));
  std::ranges::copy(op.payload.front().bytes(), data.mutable_data() + (op.offset - write.begin));
  if (context_.code && !index_.keeps_sharing(index))
    op.needs_pieces = (pieces_of(blocks_of_zeros(write.begin, data)) & index_.shared(index, op.offset, op.length)) != 0;
  if (write.generation != context_.generation || index_.drops(index) || !index_.may_write(op)) {
    waiters_.admit(id);
    return;
  }
  keep_marks(op, write, data);
  op.offset = write.begin;
  op.length = write.end - write.begin;
  op.payload.front() = std::move(data);
  objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), id);
}

// The rest of a cut block is as doubtful as it was.
void PartialWrites::keep_marks(Op& op, const Write& write, const Slice& data) const {
  const std::uint32_t index = op.cause.entry;
  if (!index_.keeps_sharing(index)) return;
  replication::AddMarks& marks = replication::notes::marks_of(op);
  marks.partial = write.cut;
  const cluster::Vdi& entry = *context_.state.find(context_.vid);
  if (index_.entry(index).doubted || cluster::inherited_doubt(context_.state, entry, index) == cluster::Doubt::older)
    marks.older = write.inherited;
  const Blocks widened = write.edges[1].empty() ? write.cut : write.cut | blocks_touched(write.end - 1, 1);
  if (context_.code) marks.pinned |= blocks_of_zeros(write.begin, data) & widened;
}

}  // namespace sd::volume_detail
