#include "core/replication/writes.hpp"

#include <algorithm>

#include "core/base/random.hpp"
#include "core/base/sim_bug.hpp"
#include "core/ec/geometry.hpp"
#include "core/replication/notes.hpp"

namespace sd::replication {

using member_set::add_sorted;
using member_set::contains;
using member_set::take;

namespace {

constexpr Time resend_interval = milliseconds(20);
constexpr Time room_patience = seconds(1);  // with members that have no room for a write that others hold
// An erasure code leaves no member room for more writes than this that are not settled.
constexpr std::uint64_t most_unsettled = peer::max_pending - 2;

// Such a zero frees the same range of every strip, and needs no payload.
bool frees_stripes(const Object& object, const Op& op) {
  return op.kind == Op::Kind::zero && ec::Geometry(object.redundancy).is_aligned(op.offset, op.length);
}

}  // namespace

void Writes::start(Object& object, std::uint64_t id) {
  Op& op = *context_.ops.find(id);
  if (op.coded && op.coded->fragments.empty() && needs_fragments(object, op))
    coded::make_fragments(context_, object, op);
  notes::on_write(context_, object, op);
  op.previous = object.version;
  op.version = {Version::generation_of(context_.generation, object.round), object.version.sequence + 1};
  object.round_used = true;
  object.version = op.version;
  object.writes.push_back(id);
  object.receipts.on_sent(context_, op.origin);
  op.waiting_for = object.acting;
  op.sent = context_.now;
  op.repeats = 0;
  if (object.redundancy.coded()) note_unsettled(op);
  for (const NodeId member : object.acting) send(object, id, op, member);
}

bool Writes::needs_fragments(const Object& object, const Op& op) const {
  return op.coded && (context_.state.level < layers_level || !frees_stripes(object, op));
}

void Writes::note_unsettled(const Op& op) {
  std::size_t most = 0;
  if (op.coded)
    for (const CodedIo::Fragment& fragment : op.coded->fragments) most = std::max(most, fragment.bytes.size());
  settling_.on_sent(limits::block_size + most);
}

void Writes::send(const Object& object, std::uint64_t id, const Op& op, NodeId member) {
  Request request = context_.make(op.kind == Op::Kind::zero ? Request::Op::zero : Request::Op::write, id, object.oid);
  request.version = op.version;
  request.previous = op.previous;
  request.offset = op.offset;
  request.length = op.length;
  request.origin = op.origin;
  request.trims = op.trims;
  request.fua = op.fua;
  request.note = op.note;
  if (object.redundancy.coded())
    fill_fragment(object, op, member, request);
  else
    request.payload = op.payload;
  if (op.loses) {
    request.op = Request::Op::write;
    request.length = 0;
    request.damaged = true;
  }
  context_.send(member, std::move(request));
}

void Writes::fill_fragment(const Object& object, const Op& op, NodeId member, Request& request) const {
  request.strip = object.strip_of(member);
  request.settled = object.settled;
  if (!needs_fragments(object, op)) {
    const ec::Geometry geometry(object.redundancy);
    request.offset = op.offset / object.redundancy.data;
    request.length = (op.length + geometry.stripe() - 1) / geometry.stripe() * geometry.unit();
    return;
  }
  const CodedIo::Fragment& fragment = op.coded->fragments[request.strip - 1u];
  request.op = Request::Op::write;
  request.offset = fragment.offset;
  request.length = fragment.length;
  request.delta = fragment.delta;
  if (!fragment.bytes.empty()) request.payload.push_back(fragment.bytes);
}

void Writes::on_reply(std::uint64_t id, Op& op, NodeId from, const Reply& reply) {
  Object& object = *op.object;
  // While the object is being peered the answer may concern what peering is about to redo; it asks again for what it
  // needs.
  if (!object.ready || reply.generation != context_.generation) return;
  switch (reply.status) {
    case Status::ok:
      backoff_.on_reply(context_.now, op, from);
      on_acknowledged(object, id, from);
      return;
    case Status::behind: on_gap(object, id, from); return;
    case Status::damaged:
    case Status::invalid:
    case Status::no_space: on_refused_write(object, id, op, reply); return;
    case Status::busy:
      if (object.redundancy.coded()) on_no_room(object);
      return;
    default: return;  // sent again, or redone in the next generation
  }
}

void Writes::on_acknowledged(Object& object, std::uint64_t id, NodeId from) {
  if (!context_.ops.find(id)->fua) add_sorted(context_.dirty, from);
  // A member holds a prefix of the object's history, so this answer is one to all writes before as well.
  for (const std::uint64_t earlier : object.writes) {
    take(context_.ops.find(earlier)->waiting_for, from);
    if (earlier == id) break;
  }
  if (SD_BUG(ack_before_all_members)) context_.ops.find(object.writes.front())->waiting_for.clear();
  while (!object.writes.empty() && context_.ops.find(object.writes.front())->waiting_for.empty()) {
    const std::uint64_t done = object.writes.front();
    object.writes.pop_front();
    context_.unflushed.add(object.oid);
    if (object.redundancy.coded()) {
      settling_.add(object.oid);
      window_.on_acknowledged(window_bytes(object, *context_.ops.find(done)));
      object.refused_since = never;
    }
    context_.finish(done, Status::ok);
  }
  if (!object.redundancy.coded()) return queues_.pump(object);
  // Others have waited longer for the window.
  const Oid oid = object.oid;
  fill_window();
  if (Object* same = queues_.find(oid)) queues_.pump(*same);
}

// A member has no room for more that is not settled: the write is sent again, when some is. But the room may be full of
// writes that wait, like this one, for room at another member. Peering settles or drops them.
void Writes::on_no_room(Object& object) {
  settling_.on_refused(object.oid);
  window_.on_refused();
  object.refused_since = std::min(object.refused_since, context_.now);
  const bool takes_room = context_.ops.find(object.writes.front())->waiting_for.size() < object.acting.size();
  if (!takes_room || context_.now - object.refused_since < room_patience || SD_BUG(keep_pending_room)) return;
  // The room is left to the others for a while; each for another, so that one comes back first.
  paused_until_ = context_.now + static_cast<Time>(Random(context_.vid ^ context_.now).below(room_patience));
  queues_.demote(object);
}

// The member lacks a write before this one. If that is still under way its message was lost with a connection: send it
// again, and what follows it. If not, the two have parted.
void Writes::on_gap(Object& object, std::uint64_t id, NodeId from) {
  const auto lost = std::ranges::find_if(
      object.writes, [&](std::uint64_t w) { return contains(context_.ops.find(w)->waiting_for, from); });
  if (lost == object.writes.end() || *lost == id) {
    queues_.demote(object);
    return;
  }
  if (context_.now - object.resent_at < resend_interval) return;
  object.resent_at = context_.now;
  for (auto at = lost; at != object.writes.end(); ++at)
    if (const Op& again = *context_.ops.find(*at); contains(again.waiting_for, from)) send(object, *at, again, from);
}

void Writes::on_refused_write(Object& object, std::uint64_t id, Op& op, const Reply& reply) {
  const Status status = reply.status;
  // It needs no new block, so it must not fail. Peering excludes that replica if the others have taken the write.
  if (reply.journal_full && context_.state.level >= reserve_level && object.acting.size() > object.redundancy.data &&
      !std::exchange(op.met_full_journal, true)) {
    queues_.demote(object);
    return;
  }
  if (status == Status::damaged && !op.failures.repaired) {
    op.failures.repaired = true;
    op.failures.replaces_parity = !SD_BUG(delta_needs_bad_drive);
    // Peering repairs and resends only once, and the write's other end may be damaged on another replica.
    object.damaged = object.acting;
    queues_.demote(object);
    return;
  }
  erase_id(object.writes, id);
  // The write's end can start further requests at once. They must wait until peering has decided what remains of it.
  if (!SD_BUG(read_after_refusal)) queues_.demote(object);
  context_.finish(id, status == Status::no_space ? Status::no_space : Status::io_error);
  if (SD_BUG(read_after_refusal)) queues_.demote(object);
}

void Writes::repeat(const Object& object) {
  for (const std::uint64_t id : object.writes) {
    Op& op = *context_.ops.find(id);
    if (!backoff_.take_turn(context_.now, op)) continue;
    for (const NodeId member : op.waiting_for) send(object, id, op, member);
  }
}

// --- The window

std::uint64_t Writes::window_bytes(const Object& object, const Op& op) {
  if (op.kind == Op::Kind::verify) return 0;
  return limits::block_size +
         (frees_stripes(object, op) ? 0 : std::max(op.length / object.redundancy.data, limits::block_size));
}

std::uint64_t Writes::window_bytes(const Object& object) const {
  std::uint64_t bytes = 0;
  if (!object.redundancy.coded()) return bytes;
  for (const auto* ids : {&object.preparing, &object.writes})
    for (const std::uint64_t id : *ids) bytes += window_bytes(object, *context_.ops.find(id));
  return bytes;
}

bool Writes::waits_for_window(const Object& object, const Op& op) {
  if (op.kind == Op::Kind::verify || (!window_.is_full() && context_.now >= paused_until_)) return false;
  window_.wait(object.oid);
  return true;
}

void Writes::fill_window() {
  if (context_.now < paused_until_) return;
  while (const auto oid = window_.take_next())
    if (Object* object = queues_.find(*oid)) queues_.pump(*object);
}

void Writes::tick(std::uint64_t under_way) {
  window_.recount(under_way);
  send_refused();
  fill_window();
}

// --- Settling

bool Writes::too_much_unsettled(const Object& object) {
  const std::uint64_t next = object.version.sequence + object.preparing.size() + 1;
  if (next - object.settled.sequence < most_unsettled) return false;
  settling_.hurry();
  return true;
}

void Writes::begin_settling(std::uint64_t flush) {
  settling_.begin(flush, [&](Oid oid) {
    const Object* object = queues_.find(oid);
    return object && object->ready ? std::optional(acknowledged_version(*object)) : std::nullopt;
  });
}

void Writes::end_settling(std::uint64_t flush) {
  for (const auto& [oid, version] : settling_.end(flush)) {
    Object* object = queues_.find(oid);
    if (!object || !object->ready) continue;
    // The object may have begun anew meanwhile.
    if (object->settled < version && version <= acknowledged_version(*object)) {
      object->settled = version;
      start_settling(*object);
    }
    if (object->settled < acknowledged_version(*object)) settling_.add(oid);
    queues_.pump(*object);
  }
}

void Writes::start_settling(Object& object) {
  context_.ops.erase(object.settling);
  Op op;
  op.kind = Op::Kind::settle;
  op.object = &object;
  op.sent = context_.now;
  op.waiting_for = object.acting;
  object.settling = context_.ops.insert(std::move(op));
  for (const NodeId member : object.acting) send_settling(object, member);
}

void Writes::on_settle_reply(std::uint64_t id, Op& op, NodeId from, const Reply& reply) {
  if (reply.generation != context_.generation || (reply.status != Status::ok && reply.status != Status::behind)) return;
  take(op.waiting_for, from);
  if (!op.waiting_for.empty()) return;
  op.object->settling = 0;
  context_.ops.erase(id);
  send_refused();
}

void Writes::send_refused() {
  for (const Oid oid : settling_.take_refused()) {
    const Object* object = queues_.find(oid);
    if (!object || !object->ready) continue;
    for (const std::uint64_t id : object->writes) {
      Op& op = *context_.ops.find(id);
      op.sent = context_.now;
      for (const NodeId member : op.waiting_for) send(*object, id, op, member);
    }
  }
}

void Writes::repeat_settling(Op& op) {
  op.sent = context_.now;
  for (const NodeId member : op.waiting_for) send_settling(*op.object, member);
}

void Writes::send_settling(const Object& object, NodeId member) {
  Request request = context_.make(Request::Op::settle, object.settling, object.oid);
  request.strip = object.strip_of(member);
  request.version = object.settled;
  context_.send(member, std::move(request));
}

}  // namespace sd::replication
