#include "core/replication/object_log.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/notes.hpp"
#include "core/replication/vdi_end.hpp"
#include "core/replication/write_floor.hpp"

namespace sd::replication {

namespace {

constexpr std::size_t trimmed_at_once = 64;
constexpr Time retry_after = milliseconds(200);

// Each by its place in the object's share, so that one that is down keeps its own.
std::vector<std::uint8_t> strips_of_new(const Context& context, const Object& object) {
  Question question;
  question.acting = object.acting;
  question.places = context.placement.current().ring.locate(object.oid, object.redundancy.size());
  question.redundancy = object.redundancy;
  return assign_strips(question, {});
}

bool has_row_work(const Object& object) {
  return !object.writes.empty() || !object.preparing.empty() || !object.row_reads.empty();
}

}  // namespace

// An object of an earlier generation with a later round is not kept, so that each generation has all rounds.
bool ObjectLog::has_its_replicas(const Object& object) const {
  return object.round == 0 && (object.acting == context_.acting(object.oid) || SD_BUG(keep_moved_objects));
}

std::unique_ptr<Object> ObjectLog::take_idle(Oid oid) {
  auto idle = idle_.take(oid, context_.data_redundancy);
  if (!idle || !idle_may_be_older_ || has_its_replicas(*idle)) return idle;
  return nullptr;
}

Object* ObjectLog::find(Oid oid) {
  const auto at = objects_.lower_bound(oid);
  if (at != objects_.end() && at->first == oid) return at->second.get();
  auto idle = take_idle(oid);
  return idle ? objects_.emplace_hint(at, oid, std::move(idle))->second.get() : nullptr;
}

Object& ObjectLog::get(Oid oid) {
  auto& slot = objects_[oid];
  if (!slot) slot = take_idle(oid);
  if (!slot) {
    slot = std::make_unique<Object>();
    slot->oid = oid;
    slot->redundancy = context_.redundancy(oid);
    slot->round = forgotten_round_;
  }
  return *slot;
}

void ObjectLog::trim(const std::function<bool(Oid)>& is_needed) {
  if (objects_.size() <= context_.limits.objects) return;
  auto at = objects_.upper_bound(trimmed_to_);
  for (std::size_t i = 0; i < trimmed_at_once && objects_.size() > context_.limits.objects; ++i) {
    if (at == objects_.end()) at = objects_.begin();
    trimmed_to_ = at->first;
    Object& object = *at->second;
    // The watermark soon passes this owner's own writes, and waiting for that saves a peering.
    const bool open = object.receipts.any_open(context_);
    if (!object.forgettable() || is_needed(at->first) ||
        (open && object.round_used && objects_.size() <= 2 * context_.limits.objects)) {
      ++at;
      continue;
    }
    SD_SOMETIMES(true, object_forgotten);
    object.records_dropped = object.records_dropped || open;
    forgotten_round_ = std::max(forgotten_round_, object.round);
    round_after_dropped_ = std::max(round_after_dropped_, object.round + 1);
    idle_.put(object);
    at = objects_.erase(at);
  }
}

void ObjectLog::abandon(Oid oid) {
  Object* object = find(oid);
  if (!object) return;
  for (const std::uint64_t id : std::exchange(object->writes, {})) context_.finish(id, Status::not_found);
  for (const std::uint64_t id : std::exchange(object->parked, {})) context_.finish(id, Status::not_found);
  fail_waiting(*object, Status::not_found);
  forget(oid);
}

void ObjectLog::begin(Oid oid) {
  if (find(oid)) return;
  Object& object = get(oid);
  object.acting = context_.acting(oid);
  object.ready = object.acting.size() >= object.redundancy.data;
  if (object.redundancy.coded()) object.strips = strips_of_new(context_, object);
}

// The next one's versions are above all that were given out.
bool ObjectLog::forget(Oid oid) {
  Object* known = find(oid);
  if (!known) {
    context_.shortfall.set(context_.now, oid, {});
    return true;
  }
  Object& object = *known;
  if (object.has_operations()) return false;
  context_.shortfall.set(context_.now, oid, {});
  end_peering(object);
  reads_.unprepare(object);
  begin_no_earlier_than(object.round + 1);
  objects_.erase(oid);
  return true;
}

bool ObjectLog::forget_named(Oid oid) {
  if (!find(oid)) begin_no_earlier_than(round_after_dropped_);
  return forget(oid);
}

void ObjectLog::begin_no_earlier_than(std::uint32_t round) {
  forgotten_round_ = std::max(forgotten_round_, std::min(round, (1u << Version::round_bits) - 1));
}

std::uint32_t ObjectLog::last_round() const {
  std::uint32_t round = forgotten_round_;
  for (const auto& [oid, object] : objects_)
    round = std::max(round, object->round + (object->round_used && !object->ready));
  return std::min(round, (1u << Version::round_bits) - 1);
}

bool ObjectLog::rests() const {
  return std::ranges::all_of(
      objects_, [](const auto& each) { return !each.second->has_work() && each.second->doubts.retry_at == never; });
}

bool ObjectLog::give_up_on(Oid oid) {
  Object* object = find(oid);
  if (!object || !object->unpeered()) return false;
  if (!object->doubts.waits && !object->doubts.told_lost && object->acting.size() >= object->redundancy.data)
    return false;
  if (!object->has_work() && !object->round_used) object->doubts.retry_at = never;
  return true;
}

// --- The queue

void ObjectLog::enqueue(Object& object, std::uint64_t id) {
  Op& op = *context_.ops.find(id);
  op.object = &object;
  if (object.ready && needs_dropped_records(object, op)) peer_again(object);
  object.waiting.push_back(id);
  if (object.peering) object.peering->hurry();
  pump(object);
}

bool ObjectLog::is_exact(const Op& op) const {
  return op.exactly_once || (op.origin == Origin{} && context_.state.level >= retries_level);
}

bool ObjectLog::needs_dropped_records(const Object& object, const Op& op) const {
  if (op.kind == Op::Kind::read || op.kind == Op::Kind::verify || op.kind == Op::Kind::peer) return false;
  if (SD_BUG(retry_at_idle_object)) return false;
  if (object.records_dropped && op.origin != Origin{}) return true;
  // A change that was returned for an absent object may have reached this one since its last peering.
  if (object.round_used && op.origin != Origin{} && op.attempt == Attempt::any && !SD_BUG(repeat_returned_write))
    return true;
  if (!object.held_dropped) return false;
  if (is_exact(op)) return op.origin != Origin{} && op.attempt != Attempt::first;
  return earlier_.needs_held(context_.now, object.oid, op.origin, op.attempt);
}

// Sends what may go, in order of arrival.
void ObjectLog::pump(Object& object) {
  if (!object.ready) pump_reads(object);
  if (object.unpeered()) {
    if ((!object.waiting.empty() || !object.parked.empty()) && object.may_be_peered(context_.now)) peer(object);
    return;
  }
  pump_ready(object);
}

void ObjectLog::pump_ready(Object& object) {
  write_floor::release(context_, object);
  while (object.ready && !object.waiting.empty()) {
    if (write_floor::park_next(context_, object)) continue;
    const std::uint64_t id = object.waiting.front();
    Op& op = *context_.ops.find(id);
    if (op.kind == Op::Kind::read) {
      if (!context_.serving && !SD_BUG(serve_without_lease)) return;
      if (overlaps_write(object, op) && !SD_BUG(read_past_write)) return;
      // A replica that the first write has yet to reach would reply that it lacks the object, which starts a peering.
      const bool empty = writes_.acknowledged_version(object) == Version{};
      if (!empty && conflicts(object, op)) return;
      object.waiting.pop_front();
      if (empty)
        context_.finish(id, Status::ok, context_.zeros(op.length));
      else
        reads_.start(object, id);
      continue;
    }
    if (op.kind == Op::Kind::peer) {
      if (notes::is_changing(context_, object)) return;
      object.waiting.pop_front();
      context_.finish(id, Status::ok);
      continue;
    }
    if (op.kind == Op::Kind::recall) {
      // The VDI may have moved without its snapshot. This owner's own writes then count too, and `held` lacks them.
      const bool frozen = context_.state.find(context_.vid)->frozen != 0;
      if (frozen && op.origin != Origin{} && object.round_used && op.repeats++ == 0) return demote(object);
      object.waiting.pop_front();
      if (!answered_without_members(object, id, op)) context_.finish(id, Status::not_found);
      continue;
    }
    // The object was removed during its check. No replica could answer a read, however often it is peered.
    if (op.kind == Op::Kind::verify && writes_.acknowledged_version(object) == Version{} &&
        !SD_BUG(verify_removed_object)) {
      object.waiting.pop_front();
      context_.finish(id, Status::ok);
      continue;
    }
    if (object.writes.size() + object.preparing.size() >= context_.limits.writes_per_object) return;
    if (object.receipts.holds(context_, object, op)) return;
    pad_at_vdi_end(context_, object, op);
    const std::optional<Status> by_note = notes::admit_write(context_, object, op);
    if (!by_note) return;
    if (object.redundancy.coded() &&
        (writes_.too_much_unsettled(object) || writes_.waits_for_window(object, op) || conflicts(object, op)))
      return;
    const Room::Verdict room = object.room.judge(context_, object, op);
    if (room == Room::Verdict::wait) return;
    object.waiting.pop_front();
    if (op.kind != Op::Kind::verify && answered_without_members(object, id, op)) continue;
    if (*by_note != Status::ok) {
      context_.finish(id, *by_note);
    } else if (room == Room::Verdict::refuse) {
      context_.finish(id, Status::no_space);
    } else if (object.redundancy.coded()) {
      writes_.enter_window(object, op);
      reads_.prepare_write(object, id);
    } else {
      writes_.start(object, id);
    }
  }
}

// Of an object that is not ready, in order of arrival; a write would have to be taken by all.
void ObjectLog::pump_reads(Object& object) {
  while (!object.doubts.readable.empty() && !object.waiting.empty()) {
    const std::uint64_t id = object.waiting.front();
    const bool read = context_.ops.find(id)->kind == Op::Kind::read;
    if (read && !context_.serving && !SD_BUG(serve_without_lease)) return;
    object.waiting.pop_front();
    if (read)
      reads_.start(object, id);
    else
      context_.finish(id, Status::no_space);
  }
}

bool ObjectLog::overlaps_write(const Object& object, const Op& op) const {
  return std::ranges::any_of(object.writes, [&](std::uint64_t id) { return overlap(op, *context_.ops.find(id)); });
}

// Writes that nothing is to be done for, or that nobody can judge any more.
bool ObjectLog::answered_without_members(Object& object, std::uint64_t id, const Op& op) {
  if (op.loses && object.version != Version{}) {
    context_.finish(id, Status::not_found);
    return true;
  }
  auto done = EarlierWrites::Done::no;
  if (!is_exact(op))
    done = earlier_.judge(context_.now, object.oid, object.held, op.origin, op.attempt);
  else if (object.held.contains(op.origin) && !SD_BUG(repeat_writes))
    done = EarlierWrites::Done::yes;
  if (done == EarlierWrites::Done::yes) {
    SD_SOMETIMES(true, repeated_write_known);
    context_.note_unflushed(object.oid, object.acting);
    // An earlier owner carried it out, and others may have seen that: doing it again could undo what was written since.
    context_.finish(id, Status::ok);
    return true;
  }
  if (done == EarlierWrites::Done::perhaps) {
    // So late that nobody can say whether it was. An error leaves that open, as it is; carrying it out could undo what
    // was written since.
    context_.notice("object " + to_string(object.oid) +
                    ": a retried write arrived too late to tell whether it was already applied; the write fails");
    context_.finish(id, Status::io_error);
    return true;
  }
  if (op.kind != Op::Kind::zero || object.version != Version{} || op.change ||
      op.cause.purpose == Op::Cause::Purpose::copy_up)
    return false;
  context_.finish(id, Status::ok);
  return true;
}

void ObjectLog::on_reply(std::uint64_t id, Op& op, NodeId from, Reply&& reply) {
  if (op.kind == Op::Kind::space) {
    context_.shortfall.on_reply(context_, from, reply);
    retry_shortfall();
    return;
  }
  Object& object = *op.object;
  switch (op.kind) {
    case Op::Kind::read: reads_.on_reply(id, op, from, std::move(reply)); return;
    case Op::Kind::write:
    case Op::Kind::zero:
    case Op::Kind::verify:
      if (member_set::contains(object.preparing, id))
        reads_.on_reply(id, op, from, std::move(reply));
      else
        writes_.on_reply(id, op, from, reply);
      return;
    case Op::Kind::settle: writes_.on_settle_reply(id, op, from, reply); return;
    case Op::Kind::room:
      if (object.room.on_reply(context_, op, from, reply)) pump(object);
      return;
    case Op::Kind::receipts:
      object.receipts.on_reply(context_, object, from, reply);
      pump(object);
      return;
    default: act(object, object.peering->on_reply(op, from, std::move(reply))); retry_shortfall();
  }
}

// Plans what it needs of which strips. True: it has to wait for something that is under way.
bool ObjectLog::conflicts(Object& object, Op& op) {
  if (!object.redundancy.coded()) return false;
  op.coded.reset();
  if (is_whole_zero(op)) return has_row_work(object);
  op.coded = reads_.plan(object, op, writes_.acknowledged_version(object) == Version{});
  if (!op.coded) return false;  // it fails
  const auto in_the_way = [&](std::uint64_t id) {
    const Op& other = *context_.ops.find(id);
    return !other.coded || coded::conflict(op, other);
  };
  return std::ranges::any_of(object.writes, in_the_way) || std::ranges::any_of(object.preparing, in_the_way) ||
         (op.kind != Op::Kind::read && std::ranges::any_of(object.row_reads, in_the_way));
}

void ObjectLog::clear() {
  objects_.clear();
  idle_.clear();
  context_.shortfall.on_generation(context_);
  writes_.settling() = {};
}

// --- Which copy counts

void ObjectLog::end_peering(Object& object) { object.peering.reset(); }

void ObjectLog::demote(Object& object) {
  end_peering(object);
  reads_.unprepare(object);
  object.ready = false;
  object.doubts.retry_at = never;
  peer(object);
}

void ObjectLog::touch(Object& object) {
  if (object.unpeered() && object.doubts.retry_at == never) peer(object);
}

// Of an object that is not ready the members are asked anyway.
void ObjectLog::on_lost_copy(Oid oid) {
  Object& object = get(oid);
  if (object.ready)
    demote(object);
  else
    touch(object);
}

void ObjectLog::on_in_the_way(Object& object) {
  if (object.ready && object.has_surplus)
    demote(object);
  else
    touch(object);
}

void ObjectLog::retry_shortfall() {
  if (context_.shortfall.empty()) return;
  const auto peering = [&](Oid oid) {
    const Object* object = find(oid);
    return object && object->peering;
  };
  for (const Oid oid : context_.shortfall.advance(context_, peering)) {
    Object& object = get(oid);
    if (!object.peering) peer_again(object);
  }
}

void ObjectLog::peer_again(Object& object) {
  // As if it had been forgotten: no write is in flight, and every new round costs the replicas a fence.
  if (object.ready && object.forgettable()) object.round_used = false;
  demote(object);
}

void ObjectLog::postpone(Object& object) {
  end_peering(object);
  reads_.unprepare(object);
  object.ready = false;
  object.doubts.retry_at = context_.now + retry_after;
  next_retry_ = std::min(next_retry_, object.doubts.retry_at);
  awaits_retry_ = true;
}

// Nothing can be promised while a member cannot take its copy; better an error that the client sees than a disk that
// hangs.
void ObjectLog::fail_waiting(Object& object, Status status) {
  for (const std::uint64_t id : std::exchange(object.waiting, {})) context_.finish(id, status);
}

void ObjectLog::peer(Object& object) {
  end_peering(object);
  object.doubts.retry_at = never;
  if (std::exchange(object.doubts.waits_for_space, false)) object.doubts.readable.clear();
  // Peering cannot roll it back on the strips that have it, so its sender starts again.
  if (!object.writes.empty() && context_.ops.find(object.writes.front())->loses) {
    const std::uint64_t id = object.writes.front();
    object.writes.pop_front();
    context_.finish(id, Status::not_found);
  }
  object.acting = context_.acting(object.oid);
  if (object.acting.size() < object.redundancy.data) {
    // Too many of its members are down, and others have yet to take their place.
    postpone(object);
    if (context_.has_waited()) fail_waiting(object, Status::away);
    return;
  }
  if (object.round_used && object.round + 1 >= 1u << Version::round_bits) {
    context_.notice("object " + to_string(object.oid) +
                    ": its nodes failed too often; requests for it fail until the next epoch");
    postpone(object);
    fail_waiting(object, Status::io_error);
    return;
  }
  SD_SOMETIMES(object.round_used, peering_asks_again);
  if (std::exchange(object.round_used, false)) {
    ++object.round;
    object.fences = true;
  }
  object.ready = false;
  object.peering = std::make_unique<Peering>(context_, object);
}

void ObjectLog::act(Object& object, Peering::Next next) {
  switch (next.kind) {
    case Peering::Next::Kind::go_on: return;
    case Peering::Next::Kind::ready:
      context_.owner.peered(object.oid);
      ready(object);
      return;
    case Peering::Next::Kind::again: postpone(object); return;
    case Peering::Next::Kind::fail:
      postpone(object);
      fail_waiting(object, next.status);
      return;
    case Peering::Next::Kind::reads_only:
      context_.owner.peered(object.oid);
      notes::set(object, object.peering->note());
      postpone(object);
      pump_reads(object);
      return;
  }
}

void ObjectLog::ready(Object& object) {
  const Version winner = object.peering->winner(), adopted = object.peering->adopted();
  object.version = winner;
  object.blank = object.peering->blank() ? winner : Version{};
  if (object.redundancy.coded()) {
    object.strips = object.peering->strips();
    object.settled = object.peering->settled();
    if (object.settled < winner) writes_.settling().add(object.oid);
  }
  object.held = object.peering->held_writes();
  notes::set(object, object.peering->note());
  object.receipts.inherit(context_, object.peering->records());
  object.held_dropped = object.records_dropped = false;
  object.has_surplus = object.peering->leaves_surplus();
  if (object.peering->may_be_empty() && !object.note) context_.owner.found_empty(object.oid);
  if (winner.log_index() == context_.generation) object.round = std::max(object.round, winner.round());
  end_peering(object);
  object.doubts = {};
  // Those that were not repaired are no longer replicas.
  if (!SD_BUG(keep_former_damage)) object.damaged.clear();
  object.refused_since = never;
  object.ready = true;
  // Writes that were under way: the members hold them, or they are sent again as writes of this generation.
  const OpIds under_way = std::exchange(object.writes, {});
  std::vector<std::uint64_t> done;
  OpIds again;
  const bool too_few = write_floor::is_unmet(context_, object) && !SD_BUG(ack_in_flight_below_floor);
  for (const std::uint64_t id : under_way) {
    Op& op = *context_.ops.find(id);
    const bool held = op.version <= adopted;
    SD_SOMETIMES(held, write_found_done);
    SD_SOMETIMES(!held, write_sent_again);
    // Below the floor it waits even if it was applied. Later it is recognized, as a retried write is.
    if (held && too_few) op.attempt = Attempt::any;
    if (held && !too_few)
      done.push_back(id);
    else if (object.redundancy.coded() || too_few || object.note || op.change || op.failures.repaired || !again.empty())
      again.push_back(id);
    else
      writes_.start(object, id);
  }
  // Their old contents are another matter now.
  reads_.put_in_front(object, again);
  if (!done.empty()) context_.note_unflushed(object.oid, object.acting);
  for (const std::uint64_t id : done) {
    context_.ops.find(id)->waiting_for.clear();  // late answers have nothing more to say
    context_.finish(id, Status::ok);
  }
  pump(object);
}

// --- The cluster changed; time passed

void ObjectLog::on_generation(std::uint64_t unchanged_since) {
  // Reads go back in line: the member that was asked may be gone. In the order they came, in front of what waits. Who
  // was late or failed in the generation before may be needed in this one; that holds for what waits in line, too.
  std::vector<std::uint64_t> reads;
  context_.ops.each([&](std::uint64_t id, Op& op) {
    op.failures.tried.clear();
    op.failures.late = 0;
    if (op.kind == Op::Kind::read && !op.waiting_for.empty()) reads.push_back(id);
  });
  for (const std::uint64_t id : reads) reads_.put_back(id, *context_.ops.find(id));
  forgotten_round_ = round_after_dropped_ = 0;
  const auto has_changed = [&](NodeId node) {
    const cluster::Member* member = context_.state.member(node);
    return !member || member->changed_at > unchanged_since;
  };
  idle_may_be_older_ = unchanged_since != 0;
  if (idle_may_be_older_)
    idle_.forget_nodes(has_changed);
  else
    idle_.clear();
  context_.shortfall.on_generation(context_);
  writes_.settling() = {};
  std::vector<Object*> busy;
  for (auto at = objects_.begin(); at != objects_.end();) {
    Object& object = *at->second;
    if (unchanged_since != 0 && object.ready && object.forgettable() && has_its_replicas(object) &&
        std::ranges::none_of(object.acting, has_changed)) {
      SD_SOMETIMES(true, object_stays_ready);
      ++at;
      continue;
    }
    end_peering(object);
    reads_.unprepare(object);
    object.ready = false;
    object.doubts.retry_at = never;
    object.doubts.readable.clear();
    object.round = 0;
    object.round_used = object.fences = false;
    if (object.has_work()) {
      busy.push_back(&object);
      ++at;
    } else {
      at = objects_.erase(at);
    }
  }
  for (Object* object : busy) peer(*object);
}

void ObjectLog::on_serving() {
  std::vector<Oid> oids;
  for (const auto& [oid, object] : objects_)
    if (!object->waiting.empty() || !object->parked.empty()) oids.push_back(oid);
  for (const Oid oid : oids)
    if (Object* object = find(oid)) pump(*object);
}

void ObjectLog::on_recorded(Oid oid) {
  Object* object = find(oid);
  if (object && object->peering)
    act(*object, object->peering->on_recorded());
  else if (object)
    pump(*object);
}

void ObjectLog::repeat_receipts(Object& object) {
  object.receipts.repeat(context_, object);
  pump(object);
}

void ObjectLog::tick() {
  std::vector<Oid> oids;
  std::uint64_t under_way = 0;
  awaits_retry_ = false;
  for (const auto& [oid, object] : objects_) {
    if (object->ready) {
      writes_.repeat(*object);
      under_way += writes_.window_bytes(*object);
    } else if (object->peering ? object->peering->stalled()
                               : object->doubts.retry_at != never && context_.now >= object->doubts.retry_at) {
      oids.push_back(oid);
    } else if (object->doubts.retry_at != never) {
      awaits_retry_ = true;
    }
  }
  writes_.tick(under_way);
  for (const Oid oid : oids) {
    Object* object = find(oid);
    if (object && object->doubts.waits_for_space && !object->has_work()) {
      object->doubts.retry_at = never;
      object->doubts.readable.clear();  // the next request tries a copy again
    } else if (object) {
      peer(*object);
    }
  }
  retry_shortfall();
}

std::string_view ObjectLog::check_state() const {
  for (const auto& [oid, object] : objects_) {
    if (object->ready && object->peering) return "an object that is ready is not being peered";
    if (object->peering && !context_.ops.find(object->peering->op()))
      return "an attempt at peering has a question under way";
    for (const std::uint64_t id : object->waiting) {
      const Op* op = context_.ops.find(id);
      if (!op || op->object != object.get()) return "what waits is an operation of its object";
      if (!op->waiting_for.empty()) return "what waits has been sent to nobody";
    }
    if (object->writes.size() > context_.limits.writes_per_object)
      return "only so many writes of an object are under way";
    Version last;
    for (const std::uint64_t id : object->writes) {
      const Op* op = context_.ops.find(id);
      if (!op || op->object != object.get()) return "a write under way is known";
      // not so between a write that was refused and the peering that follows
      if (object->ready && last != Version{} && op->previous != last)
        return "writes under way are a run of consecutive versions";
      last = op->version;
    }
    if (!object->ready) continue;
    if (object->acting.empty()) return "a ready object has members";
    if (last != Version{} && last != object->version) return "the last write under way is the newest version";
  }
  return {};
}

}  // namespace sd::replication
