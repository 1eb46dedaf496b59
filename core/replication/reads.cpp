#include "core/replication/reads.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/notes.hpp"

namespace sd::replication {

using member_set::contains;
using member_set::take;

NodeId Reads::reader_for(const Object& object, const Op& op) const {
  const ActingSet& members = object.readers();
  const auto untried = [&](NodeId member) { return !contains(op.failures.tried, member); };
  const auto fast = [&](NodeId member) { return untried(member) && !context_.placement.is_slow(member); };
  if (const NodeId first = cluster::first_reader(members, context_.self); fast(first)) return first;
  auto at = std::ranges::find_if(members, fast);
  if (at == members.end()) at = std::ranges::find_if(members, untried);
  return at == members.end() ? 0 : *at;
}

static void note_timeout(Op::Failures& failures, NodeId member) {
  failures.tried.push_back(member);
  ++failures.late;
}

// Those that were only late are asked again, or the read could fail although they have its data.
static void note_error(Op::Failures& failures, NodeId member) {
  for (; failures.late > 0 && !SD_BUG(late_replica_has_failed); --failures.late) failures.tried.pop_back();
  failures.late = 0;
  failures.tried.push_back(member);
}

// Too few replicas are left untried. True if some were only late: then all are tried again. This is decided when the
// request starts, because peering may have changed the replicas since the timeout.
static bool begin_again(Op::Failures& failures) {
  if (std::exchange(failures.late, 0) == 0) return false;
  failures.tried.clear();
  return true;
}

std::unique_ptr<CodedIo> Reads::plan(const Object& object, Op& op, bool empty) const {
  if (const std::vector<NodeId>& slow = context_.placement.slow(); op.kind == Op::Kind::read && !slow.empty()) {
    ActingSet& left_out = op.failures.tried;
    const std::size_t failed = left_out.size();
    left_out.insert(left_out.end(), slow.begin(), slow.end());
    auto io = coded::plan(object, op, empty);
    left_out.resize(failed);
    if (io) return io;
  }
  if (auto io = coded::plan(object, op, empty)) return io;
  return begin_again(op.failures) ? plan(object, op, empty) : nullptr;
}

void Reads::start(Object& object, std::uint64_t id) {
  Op& op = *context_.ops.find(id);
  op.round = object.round;
  if (notes::fails_read(object, op)) {
    const cluster::LossRecord* record = context_.recorder.record();
    if (!record || !record->ranges.has_declared(object.oid.index()))
      context_.recorder.suspect(object.oid.index(), object.oid.index());
    context_.note_unreadable(object.oid);
    context_.finish(id, Status::damaged);
    return;
  }
  if (object.redundancy.coded()) {
    if (!object.ready) op.coded = plan(object, op, false);
    if (!op.coded) {
      read_failed(object, id, op);
      return;
    }
    ++object.reads;
    if (op.coded->whole_rows) object.row_reads.push_back(id);
    op.version = object.ready ? writes_.acknowledged_version(object) : object.settled;
    send_parts(object, id, op);
    return;
  }
  NodeId target = reader_for(object, op);
  if (target == 0 && begin_again(op.failures)) target = reader_for(object, op);
  if (target == 0) {
    read_failed(object, id, op);
    return;
  }
  op.waiting_for.assign(1, target);
  op.sent = context_.now;
  op.version = writes_.acknowledged_version(object);
  ++object.reads;
  Request request = context_.make(Request::Op::read, id, object.oid);
  request.offset = op.offset;
  request.length = op.length;
  request.blocks = op.blocks;
  context_.send(target, std::move(request));
}

// Nobody is left to be asked.
void Reads::read_failed(Object& object, std::uint64_t id, Op& op) {
  // A repair reads the whole object, so a salvage that reads block by block must not start one for each block.
  const bool known =
      op.length <= limits::block_size - op.offset % limits::block_size && context_.now < object.unreadable_until;
  if (op.failures.bad_copy && !op.failures.repaired && !known) {
    // Each copy is damaged somewhere in the range, not necessarily in the same place; and members of earlier epochs may
    // have good blocks.
    op.failures = {{}, false, true};
    object.waiting.push_front(id);
    object.damaged = object.acting;
    object.doubts.readable.clear();
    queues_.demote(object);
    return;
  }
  if (!known) {
    object.unreadable_until = context_.now + seconds(5);
    context_.notice("object " + to_string(object.oid) + ": no node returned valid data; the read fails");
  }
  const bool damaged = op.failures.bad_copy && !op.failures.not_damage;
  // An audit follows a report. If it made another, a mirror would repair the object twice.
  const bool is_reported = damaged && op.cause.purpose != Op::Cause::Purpose::audit;
  // Each search for changes asks for layers, also of lost blocks that have long been overwritten.
  const Op* asker = op.cause.purpose == Op::Cause::Purpose::probe ? context_.ops.find(op.cause.io) : nullptr;
  if (is_reported && !(asker && asker->kind == Op::Kind::layer)) context_.note_unreadable(object.oid);
  const bool is_known = !op.blocks && (notes::of(object).damaged & blocks_touched(op.offset, op.length)).any();
  if (is_reported && object.oid.is_data() && !is_known)
    context_.recorder.suspect(object.oid.index(), object.oid.index());
  const bool lost = damaged && object.oid.is_data() && !op.blocks;
  context_.finish(id, lost && context_.state.level >= lost_entries_level ? Status::damaged : Status::io_error);
}

// In line again, in front, under a new number: an answer to the old one might show a write that came in between.
void Reads::put_back(std::uint64_t id, Op& op) {
  op.waiting_for.clear();
  op.coded.reset();
  end_read(*op.object, id);
  op.object->waiting.push_front(context_.ops.renumber(id));
}

void Reads::requeue_read(std::uint64_t id, Op& op) {
  put_back(id, op);
  queues_.pump(*op.object);
}

void Reads::retry(std::uint64_t id) {
  Op& op = *context_.ops.find(id);
  op.failures.not_damage = true;
  if (op.object->redundancy.coded()) {
    retry_parts(id, op);
    return;
  }
  note_timeout(op.failures, op.waiting_for.front());
  requeue_read(id, op);
}

// A write of its range that began later has reached the member first, and may yet vanish; or peering came in between,
// and may have dropped one.
bool Reads::is_overtaken(const Op& read, Version shown) const {
  const Object& object = *read.object;
  if (shown <= read.version || SD_BUG(read_overtaken) || SD_BUG(read_past_write)) return false;
  if (object.round != read.round) return true;
  if (!object.ready) return false;  // it is read only, at a version that peering has decided on
  return std::ranges::any_of(object.writes, [&](std::uint64_t id) {
    const Op& write = *context_.ops.find(id);
    return read.version < write.version && write.version <= shown && overlap(read, write);
  });
}

void Reads::on_reply(std::uint64_t id, Op& op, NodeId from, Reply&& reply) {
  if (reply.generation != context_.generation) return;
  if (reply.status == Status::ok && op.kind == Op::Kind::read && is_overtaken(op, reply.version)) {
    requeue_read(id, op);
    return;
  }
  if (op.coded) {
    on_part(id, op, from, std::move(reply));
    return;
  }
  // Its disk kept an older state of the object than the one it answered for, and it does not know.
  const bool older = (reply.status == Status::ok || reply.status == Status::damaged) && reply.version < op.version &&
                     !SD_BUG(believe_old_reads);
  SD_SOMETIMES(older, read_from_older_copy);
  switch (older ? Status::behind : reply.status) {
    case Status::ok: on_read_data(id, op, std::move(reply.payload)); return;
    case Status::damaged: op.failures.bad_copy = true; [[fallthrough]];
    case Status::io_error:
      if (reply.status == Status::io_error) op.failures.not_damage = true;
      note_error(op.failures, from);
      requeue_read(id, op);
      return;
    case Status::not_found:
    case Status::behind: {
      Object& object = *op.object;
      put_back(id, op);
      object.doubts.readable.clear();
      if (object.ready) queues_.demote(object);
      return;
    }
    default: return;
  }
}

void Reads::on_read_data(std::uint64_t id, Op& op, Payload&& payload) {
  Object& object = *op.object;
  if (total_size(payload) != op.length) return;
  if (!context_.serving && !SD_BUG(serve_without_lease)) {
    requeue_read(id, op);
    return;
  }
  end_read(object, id);
  if (op.failures.bad_copy) {
    for (const NodeId member : op.failures.tried) ask_to_repair(object, member, op);
    context_.notice("object " + to_string(object.oid) + ": repairing damaged blocks from another copy");
  }
  if (op.blocks && object.note && object.oid.is_data()) payload = notes::complete_block_maps(context_, object, payload);
  context_.finish(id, Status::ok, std::move(payload));
}

// Nobody waits for the outcome: a block that stays damaged is met again by the next read, or by the scrub.
void Reads::ask_to_repair(const Object& object, NodeId member, const Op& op) {
  Request request = context_.make(Request::Op::repair, 0, object.oid);
  request.offset = op.offset;
  request.length = op.length;
  if (object.redundancy.coded()) {
    request.strip = object.strip_of(member);
    request.redundancy = object.redundancy;
    request.offset = op.coded->row_begin;
    request.length = op.coded->row_end - op.coded->row_begin;
  }
  for (const NodeId other : object.acting)
    if (other != member) request.helpers.push_back(other);
  context_.send(member, std::move(request));
}

void Reads::end_read(Object& object, std::uint64_t id) {
  --object.reads;
  std::erase(object.row_reads, id);
}

// --- Strips

void Reads::prepare_write(Object& object, std::uint64_t id) {
  Op& op = *context_.ops.find(id);
  if (is_whole_zero(op)) {
    writes_.start(object, id);
    return;
  }
  if (!op.coded && op.kind == Op::Kind::verify) {
    context_.finish(id, Status::unavailable);
    return;
  }
  if (!op.coded) {
    write_failed(object, id, op);
    return;
  }
  if (op.coded->complete()) {
    writes_.start(object, id);
    return;
  }
  object.preparing.push_back(id);
  op.version = writes_.acknowledged_version(object);
  send_parts(object, id, op);
}

void Reads::send_parts(const Object& object, std::uint64_t id, Op& op) {
  op.sent = context_.now;
  op.waiting_for.clear();
  for (const CodedIo::Part& part : op.coded->parts) {
    if (!contains(op.waiting_for, part.member)) op.waiting_for.push_back(part.member);
    Request request = context_.make(Request::Op::read, id, object.oid);
    request.strip = part.range.strip;
    request.offset = part.range.offset;
    request.length = part.range.length;
    request.blocks = op.blocks;
    context_.send(part.member, std::move(request));
  }
}

void Reads::on_part(std::uint64_t id, Op& op, NodeId from, Reply&& reply) {
  Object& object = *op.object;
  const bool older = (reply.status == Status::ok || reply.status == Status::damaged) && reply.version < op.version &&
                     !SD_BUG(believe_old_reads);
  switch (older ? Status::behind : reply.status) {
    case Status::ok: break;
    case Status::damaged: op.failures.bad_copy = true; [[fallthrough]];
    case Status::io_error:
      if (reply.status == Status::io_error) op.failures.not_damage = true;
      note_error(op.failures, from);
      requeue_part(id, op);
      return;
    case Status::not_found:
    case Status::behind:
      requeue_part(id, op, false);
      object.doubts.readable.clear();
      if (object.ready) queues_.demote(object);
      return;
    default: return;
  }
  for (CodedIo::Part& part : op.coded->parts)
    if (!part.here && part.member == from && part.range.strip == reply.strip && part.range.offset == reply.offset &&
        part.range.length == total_size(reply.payload)) {
      part.bytes = joined(reply.payload, context_.pool);
      part.here = true;
      break;
    }
  const auto awaits = [&](const CodedIo::Part& part) { return part.member == from && !part.here; };
  if (std::ranges::none_of(op.coded->parts, awaits)) take(op.waiting_for, from);
  if (!op.coded->complete()) return;
  if (op.kind == Op::Kind::read) {
    on_read_data(id, op, op.blocks ? coded::join_maps(context_, object, op) : coded::assemble(context_, object, op));
    queues_.pump(object);  // writes may have waited for it
    return;
  }
  erase_id(object.preparing, id);
  if (op.failures.bad_copy)
    for (const NodeId member : op.failures.tried) ask_to_repair(object, member, op);
  if (op.kind == Op::Kind::verify && !coded::make_fit(context_, object, op)) {
    context_.finish(id, Status::ok);
    queues_.pump(object);
    return;
  }
  // Late answers to the reading are none to the writing.
  writes_.start(object, context_.ops.renumber(id));
  queues_.pump(object);
}

// In line again: with other members, or when the object is ready again.
void Reads::requeue_part(std::uint64_t id, Op& op, bool at_once) {
  Object& object = *op.object;
  if (op.kind == Op::Kind::read) {
    put_back(id, op);
  } else {
    erase_id(object.preparing, id);
    op.waiting_for.clear();
    op.coded.reset();
    object.waiting.push_front(context_.ops.renumber(id));
  }
  if (at_once) queues_.pump(object);
}

// Members that are late are left out. A verification gives way.
void Reads::retry_parts(std::uint64_t id, Op& op) {
  if (op.kind == Op::Kind::verify) {
    Object& object = *op.object;
    erase_id(object.preparing, id);
    context_.finish(id, Status::busy);
    queues_.pump(object);
    return;
  }
  for (const CodedIo::Part& part : op.coded->parts)
    if (!part.here && !contains(op.failures.tried, part.member)) note_timeout(op.failures, part.member);
  requeue_part(id, op);
}

// What was being read for writes, or from whole rows, is read again when the object is ready.
void Reads::unprepare(Object& object) {
  context_.ops.erase(std::exchange(object.settling, 0));
  object.room.forget(context_);
  object.receipts.cancel(context_);
  const std::vector<std::uint64_t> reads = std::exchange(object.row_reads, {});
  for (const std::uint64_t id : reads) put_back(id, *context_.ops.find(id));
  const OpIds unsent = std::exchange(object.preparing, {});
  put_in_front(object, unsent);
}

// In the same order, and under new numbers: answers that are late are none to what comes next.
void Reads::put_in_front(Object& object, const OpIds& ids) {
  for (auto at = ids.rbegin(); at != ids.rend(); ++at) {
    Op& op = *context_.ops.find(*at);
    op.waiting_for.clear();
    op.coded.reset();
    object.waiting.push_front(context_.ops.renumber(*at));
  }
}

void Reads::write_failed(Object& object, std::uint64_t id, Op& op) {
  // As a read: each strip that could be used is damaged somewhere.
  if (op.failures.bad_copy && !op.failures.repaired) {
    op.failures = {{}, false, true};
    object.waiting.push_front(id);
    object.damaged = object.acting;
    queues_.demote(object);
    return;
  }
  context_.notice("object " + to_string(object.oid) +
                  ": too few strips are readable for a partial update; the write fails");
  context_.finish(id, Status::io_error);
}

}  // namespace sd::replication
