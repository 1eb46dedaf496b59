#include "core/volume/shared_reads.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

using replication::Op;

// Some of it may be in the disk's own object: then each run of blocks is read by itself.
void SharedReads::start(std::uint64_t id, const Op& op, Pieces shared) {
  const std::uint32_t index = op.cause.entry;
  if (!index_.has_own(index)) {
    read_ancestor(id, op);
    return;
  }
  if (op.blocks) {
    ask(index, Op::Cause::Purpose::block_map, id);
    return;
  }
  const bool by_blocks = index_.takes_blocks();
  const OwnBlocks::Blocks* known = own_blocks_.find(index);
  if (by_blocks && !known) {
    if (own_blocks_.wait(index, id)) ask(index, Op::Cause::Purpose::own_blocks);
    return;
  }
  const auto is_own = [&](std::uint32_t at) {
    return (shared & pieces_touched(at, 1)) == 0 || (by_blocks && known->test(at / limits::block_size));
  };
  std::vector<Op> runs;
  for (std::uint32_t at = op.offset, end = op.offset + op.length; at < end;) {
    const std::uint32_t until = std::min(end, (at / limits::block_size + 1) * limits::block_size);
    if (runs.empty() || is_own(at) != is_own(runs.back().offset)) {
      Op run;
      run.kind = Op::Kind::read;
      run.cause.entry = op.cause.entry;
      run.cause.part = static_cast<std::uint32_t>(runs.size());
      run.offset = at;
      runs.push_back(std::move(run));
    }
    runs.back().length = until - runs.back().offset;
    at = until;
  }
  if (runs.size() == 1) {
    if (is_own(op.offset))
      objects_.enqueue(objects_.get(Oid::data(context_.vid, index)), id);
    else
      read_ancestor(id, op);
    return;
  }
  read_runs(id, std::move(runs));
}

void SharedReads::read_runs(std::uint64_t id, std::vector<Op>&& runs) {
  Io io;
  io.kind = IoRequest::Kind::read;
  io.internal = true;
  io.whole = id;
  io.parts.resize(runs.size());
  io.parts_left = static_cast<std::uint32_t>(runs.size());
  const std::uint64_t parts = requests_.insert(std::move(io));
  for (Op& run : runs) {
    run.cause.io = parts;
    waiters_.admit(context_.ops.insert(std::move(run)));
  }
}

void SharedReads::ask(std::uint32_t index, Op::Cause::Purpose purpose, std::uint64_t io) {
  Op op;
  op.kind = Op::Kind::read;
  op.blocks = true;
  op.cause.purpose = purpose;
  op.cause.io = io;
  op.cause.entry = index;
  op.length = block_map_bytes;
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
      context_.finish(id, status);
  }
}

// For a client, who wants to know of the ancestor's as well.
void SharedReads::on_block_map(std::uint64_t id, Status status, Payload&& map) {
  Op* op = context_.ops.find(id);
  if (!op) return;
  const std::uint32_t index = op->cause.entry;
  if (status == Status::ok && !index_.load(ObjectMap::page_of(index))) {  // forgotten meanwhile
    waiters_.admit(id);
    return;
  }
  const Vid from = index_.source(index);
  const bool all = index_.shared(index, 0, limits::object_size) == 0 || from == 0;
  if (status != Status::ok || all) {
    context_.finish(id, status, std::move(map));
    return;
  }
  op->payload = std::move(map);
  if (!ancestors_.ask_blocks({Ancestors::Question::Why::read, id, from}, from, index))
    context_.finish(id, Status::io_error);
}

void SharedReads::join_maps(std::uint64_t id, Op& op, Vid from, Status status, const Payload& theirs) {
  const std::uint32_t index = op.cause.entry, shared = ancestors_.shared(index, from);
  if (index_.source(index) != from) {
    op.payload.clear();
    waiters_.admit(id);
    return;
  }
  OwnBlocks::Blocks blocks = OwnBlocks::decode(op.payload);
  const OwnBlocks::Blocks others = OwnBlocks::decode(theirs);
  for (std::uint32_t i = 0; i < limits::blocks_per_object && i * limits::block_size < shared; ++i)
    if (others.test(i) && index_.shared(index, i * limits::block_size, 1) != 0) blocks.set(i);
  context_.finish(id, status, OwnBlocks::encode(blocks, context_.pool));
}

// A write that an ancestor has carried out never came to an object of this disk.
void SharedReads::on_ended(const Op& op, Status status) {
  if (op.kind != Op::Kind::write || !op.object) return;
  if (status == Status::ok)
    own_blocks_.wrote(op.cause.entry, op.offset, op.length);
  else
    own_blocks_.forget(op.cause.entry);
}

void SharedReads::read_ancestor(std::uint64_t id, const Op& op) {
  const Vid from = index_.source(op.cause.entry);
  const std::uint32_t shared = ancestors_.shared(op.cause.entry, from);
  const Ancestors::Question question{Ancestors::Question::Why::read, id, from};
  if (op.offset >= shared || from == 0)
    context_.finish(id, Status::ok, context_.zeros(op.length));
  else if (op.blocks
               ? !ancestors_.ask_blocks(question, from, op.cause.entry)
               : !ancestors_.read(question, from, op.cause.entry, op.offset, std::min(op.length, shared - op.offset)))
    context_.finish(id, Status::io_error);
}

// Others may serve the disk by now, and may have written to it, unless this node still does. And what is not shared any
// more may have been given back before the ancestor read it.
void SharedReads::on_ancestors_data(std::uint64_t id, Vid from, Status status, Payload&& payload) {
  Op* op = context_.ops.find(id);
  if (!op) return;
  if (!op->payload.empty()) {
    join_maps(id, *op, from, status, payload);
    return;
  }
  const std::uint32_t index = op->cause.entry;
  const bool still = index_.source(index) == from &&
                     index_.shared(index, op->offset, op->length) == pieces_touched(op->offset, op->length);
  if (!still) {
    waiters_.admit(id);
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

}  // namespace sd::volume_detail
