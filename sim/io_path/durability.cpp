#include "sim/io_path/durability.hpp"

#include <algorithm>

#include "core/cluster/placement.hpp"
#include "core/ec/geometry.hpp"

namespace sd::sim::io_path {

namespace {

// The object's blocks that the write touches, and those to which it gives something other than zeros.
std::pair<Blocks, Blocks> blocks_of_write(Redundancy redundancy, const peer::ObjectRequest& write, BufferPool& pool) {
  Blocks touched, data;
  if (write.strip > redundancy.data) return {};
  const Slice payload = joined(write.payload, pool);
  const auto add = [&](std::uint32_t place, std::uint32_t at, std::uint32_t length) {
    if (place >= limits::object_size) return;
    touched |= blocks_touched(place, length);
    data |= blocks_touched(place, length) & ~blocks_of_zeros(place, payload.part(at - write.offset, length));
  };
  if (write.strip == 0)
    add(write.offset, write.offset, write.length);
  else
    ec::Geometry(redundancy).pieces({write.strip, write.offset, write.length}, add);
  return {touched, data};
}

// Peering then copies the member's writes to others, which make them durable.
bool has_left(const cluster::State& state, NodeId id) {
  const cluster::Member* member = state.member(id);
  return !member || !member->up || member->sidelined || member->draining;
}

bool is_acting(const cluster::State& state, const cluster::Vdi& vdi, Oid oid, NodeId id) {
  const std::size_t width = vdi.redundancy(oid).size();
  return std::ranges::count(cluster::Placement(state).of(cluster::default_pool).acting(oid, width), id) != 0;
}

}  // namespace

// False for an entry whose number is in use again.
bool DurabilityChecker::is_current(const cluster::State& state, Vid vid) {
  const cluster::Vdi* vdi = state.find(vid);
  if (!vdi || vdi->created_index < created_[vid]) return false;
  if (std::exchange(created_[vid], vdi->created_index) == vdi->created_index) return true;
  std::erase_if(volatile_, [&](const Write& write) { return write.oid.vid() == vid; });
  std::erase_if(objects_, [&](const auto& each) { return each.first.vid() == vid; });
  return true;
}

void DurabilityChecker::on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) {
  abandoned_below_[at.id] = std::min(abandoned_below_[at.id], at.gateway->next_origin());
  requests_[last_ticket_ = ticket] = {request.kind, request.vid, request.offset, request.offset + request.length};
  constexpr std::uint64_t size = limits::piece_size, pieces = limits::object_size / size;
  if (request.kind != IoRequest::Kind::zero) return;
  for (std::uint64_t piece = (request.offset + size - 1) / size; piece < (request.offset + request.length) / size;
       ++piece)
    trimmed_[piece / pieces] |= Pieces{1} << piece % pieces;
}

void DurabilityChecker::on_answered(const Host& at, const IoDone& done) {
  const auto request = requests_.extract(done.ticket);
  if (!request || done.status != Status::ok) return;
  const auto [kind, vid, begin, end] = request.mapped();
  if (kind == IoRequest::Kind::flush) return on_flushed(state_, vid, done.ticket);
  if (kind != IoRequest::Kind::write && kind != IoRequest::Kind::zero) return;
  // A guest's request does not show its origin. Other requests to that range are unanswered, or were abandoned. Those
  // count only if they are complete.
  const auto is_in_flight = [&](const Change& change) {
    return std::ranges::any_of(volatile_, [&](const Write& write) {
      return write.change == &change && write.acknowledged == 0 && !write.member_left;
    });
  };
  for (const Write& write : volatile_) {
    Change& change = *write.change;
    const std::uint64_t object = std::uint64_t{write.oid.index()} * limits::object_size;
    if (change.promised_at == 0 && write.acknowledged != 0 && change.origin.gateway == at.id &&
        change.origin.number >= abandoned_below_[at.id] && change.sent_at >= done.ticket &&
        begin < object + limits::object_size && object < end &&
        at.receipt_for(write.oid, change.origin.number).unanswered == 0 && !is_in_flight(change))
      change.promised_at = last_ticket_;
  }
}

void DurabilityChecker::on_flushed(const cluster::State& state, Vid vid, std::uint64_t ticket) {
  // The entry has become a snapshot meanwhile, and a flatten has given the VDI its own durable copy.
  if (const cluster::Vdi* entry = state.find(vid); entry && entry->frozen != 0 && state.children(vid).empty()) return;
  const auto is_promised = [&](const Write& write) {
    return write.oid.vid() == vid && write.acknowledged != 0 && write.change->promised_at != 0 &&
           write.change->promised_at < ticket;
  };
  expect_durable(state, "a flush",
                 [&](const Write& write) { return is_promised(write) && !write.member_left && !write.displaced; });
  if (context_.plan.long_absences || context_.plan.level < keepers_level) return;
  std::map<const Change*, std::size_t> absent;
  for (const Write& write : volatile_)
    if (is_promised(write) && write.member_stopped && !write.member_returned && !write.change->failed &&
        !is_superseded(write) && ++absent[write.change] == write.change->replicas)
      fail("a flush succeeds although a write to " + to_string(write.oid) + " is only on replicas that have stopped");
}

// A later owner cannot know of an exclusion, so its flush would count on that replica.
void DurabilityChecker::on_forwarded_reply(const Host& owner, NodeId gateway, const peer::GatewayReply& reply) {
  const auto origin = forwarded_.extract({gateway, reply.id});
  if (!origin || reply.status != Status::ok) return;
  expect_durable(owner.state, "a reply beside an excluded replica", [&](const Write& write) {
    const auto excludes = [&](const auto& each) {
      return each.first.first == write.oid && each.first.second != write.member && each.second == write.generation;
    };
    return write.of_guest && write.change->origin == origin.mapped() && !write.member_left &&
           write.generation == owner.state.generation(write.oid.vid()) && std::ranges::any_of(excluded_, excludes);
  });
}

void DurabilityChecker::on_sent(const Host& from, const Packet& packet) {
  const cluster::State& state = from.state;
  if (const auto* forwarded = std::get_if<peer::GatewayRequest>(&packet.message))
    if (forwarded->op == peer::GatewayRequest::Op::write)
      forwarded_[{from.id, forwarded->id}] = {from.id, forwarded->origin};
  if (const auto* reply = std::get_if<peer::GatewayReply>(&packet.message)) on_forwarded_reply(from, packet.to, *reply);
  if (std::holds_alternative<peer::DigestReply>(packet.message))  // it has flushed the writes of earlier epochs
    std::erase_if(volatile_, [&](const Write& write) {
      return note_synced(
          write, !write.member_stopped && write.member == from.id && write.generation < state.epochs.back().log_index);
    });
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (!request || !is_current(state, request->vid)) return;
  const Oid oid = request->oid;
  if (request->asker != peer::Asker::owner) {
    // A replica collects its own object only if no index names it, as after a power loss has undone the entry.
    if (request->op == ObjectOp::collect && is_acting(state, *state.find(request->vid), oid, packet.to))
      objects_[oid].held.reset();
    return;
  }
  if (request->op == ObjectOp::flush)
    for (Write& write : volatile_)
      if (write.oid.vid() == request->vid && write.generation < request->generation)
        write.displaced = write.displaced || !is_acting(state, *state.find(request->vid), write.oid, write.member);
  const Version settled = request->op == ObjectOp::settle ? request->version : request->settled;
  if (settled != Version{} && !request->drop)
    expect_durable(state, "a commit", [&](const Write& write) {
      return write.oid == oid && write.version == settled && write.generation == request->generation;
    });
  const bool removes_all_copies = request->op == ObjectOp::collect && request->previous != Version{};
  if (removes_all_copies && oid.is_data() && !state.find(oid.vid())->hidden)
    expect_durable(state, "a removal", [&](const Write& write) {
      return !write.member_left && is_entry(write, oid.vid(), oid.index(), oid.index() + 1ull);
    });
  const bool drops_writes = request->op == ObjectOp::settle && request->drop && settled < objects_[oid].newest;
  if (drops_writes || (request->op == ObjectOp::collect && oid.is_data())) objects_[oid].held.reset();
  if (request->op == ObjectOp::exclude) excluded_[{oid, packet.to}] = request->generation;
  if (is_change(*request) || request->op == ObjectOp::pull) excluded_.erase({oid, packet.to});
  if (is_change(*request)) on_write(state, packet.to, *request);
}

void DurabilityChecker::on_write(const cluster::State& state, NodeId member, const peer::ObjectRequest& request) {
  const bool of_strip = request.op == ObjectOp::write && request.strip != 0;
  if (of_strip) {
    Rows& rows = objects_[request.oid].rows[request.version];
    rows.sent |= 1U << request.strip;
    if (request.length > rows.length) rows = {request.offset, request.length, rows.sent};
  }
  if (Object& object = objects_[request.oid]; request.version > object.newest) {
    if (request.previous == Version{}) object.by_guests.reset();
    if (request.previous < std::exchange(object.newest, request.version))
      object.held.reset();  // peering dropped writes
  }
  if (request.length == 0 || !sent_.emplace(member, request.oid, request.version).second) return;
  const auto [at, first] = changes_.try_emplace({request.oid, request.version});
  Change& change = at->second;
  ++change.replicas;
  if (first) {
    change.origin = request.origin;
    change.sent_at = last_ticket_;
  }
  if (request.oid.is_data() && (first || of_strip))
    note_coverage(state, request, change);
  else if (first && request.length == limits::index_entry_size)
    on_entry(state, request, change);
  if (state.is_up(member))
    volatile_.push_back({member, request.oid, request.version, request.offset, request.length, request.generation,
                         request.origin != Origin{}, 0, false, has_left(state_, member), &change});
}

// The range of a strip's trim stands for whole rows of the object.
void DurabilityChecker::note_coverage(const cluster::State& state, const peer::ObjectRequest& request, Change& change) {
  const cluster::Vdi& vdi = *state.find(request.vid);
  const std::uint32_t strips = vdi.redundancy(request.oid).data, index = request.oid.index();
  const std::uint32_t begin = request.offset * strips,
                      end = std::min(limits::object_size, begin + request.length * strips);
  const Blocks blocks = blocks_touched(begin, end - begin);
  Object& object = objects_[request.oid];
  if (request.op == ObjectOp::zero) {
    if (vdi.hidden && request.origin == Origin{}) check_children(state, vdi.vid, index, blocks, "a trim");
    if (request.origin != Origin{} && vdi.parent != 0)
      expect_durable(state, "a guest's trim", [&](const Write& write) {
        return is_entry(write, vdi.vid, index, index + 1ull) && !write.member_left &&
               (blocks_of(write.change->completes) & blocks & object.held & object.by_guests).any();
      });
    object.held &= ~blocks;
    change.touches = blocks;
    return;
  }
  const auto [touched, data] = blocks_of_write(vdi.redundancy(request.oid), request, context_.pool);
  const Blocks stored = request.strip == 0 ? touched : data;
  change.covers |= stored & ~object.written & ~object.covered.value_or(Blocks{});
  object.written |= stored;
  const bool is_outdated = request.generation != state_.generation(request.vid);  // so it may never be stored
  object.held = (object.held & ~touched) | (is_outdated ? Blocks{} : data);
  change.touches |= touched;
  if (request.origin == Origin{}) return;
  object.by_guests |= data;
  object.may_lack_entry = false;
}

// A member holds a prefix of an object's writes, so a reply covers the earlier ones too.
void DurabilityChecker::acknowledge(NodeId member, Oid oid, Version up_to) {
  for (Write& write : volatile_)
    if (write.member == member && write.oid == oid && write.version.generation == up_to.generation &&
        write.version <= up_to && write.acknowledged == 0)
      write.acknowledged = arrivals_;
}

// Its own, or the one that its index entry is for.
DurabilityChecker::Object& DurabilityChecker::object_of(const Write& write) {
  return objects_[write.oid.is_data() ? write.oid
                                      : Oid::data(write.oid.vid(), write.offset / limits::index_entry_size)];
}

// Returns `synced`.
bool DurabilityChecker::note_synced(const Write& write, bool synced) {
  if (synced && write.acknowledged != 0) write.change->has_durable_copy = true;
  return synced;
}

// The write may be lost.
void DurabilityChecker::doubt(const Write& write) {
  Object& object = object_of(write);
  object.held &= write.oid.is_data() ? ~write.change->touches : Blocks{};
  if (!write.oid.is_data()) object.may_lack_entry = true;
}

void DurabilityChecker::on_write_reply(NodeId member, const peer::ObjectRequest& request, Status status) {
  if (status == Status::ok) acknowledge(member, request.oid, request.version);
  const bool refused = status == Status::no_space || status == Status::damaged;
  if (const auto change = changes_.find({request.oid, request.version}); refused && change != changes_.end())
    change->second.failed = true;  // nothing relies on it, at the other replicas either
  std::erase_if(volatile_, [&](const Write& write) {
    if (write.oid != request.oid || write.member != member) return false;
    if (refused && write.version == request.version) doubt(write);
    if (status == Status::stale && write.version == request.version && write.acknowledged == 0) doubt(write);
    return note_synced(write, status == Status::ok && request.fua && write.version <= request.version);
  });
}

void DurabilityChecker::on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const peer::ObjectRequest& request = arrival.request;
  if (request.asker != peer::Asker::owner) return;
  if (is_change(request)) return on_write_reply(at.id, request, reply.status);
  if (reply.status != Status::ok) return;
  const bool peers = request.op == ObjectOp::query && !request.blocks;  // that decides the fate of writes in flight
  if (peers) acknowledge(at.id, request.oid, reply.newest());
  if (peers && !request.oid.is_data() && !reply.incomplete) on_index_found(at.id, request, reply.newest());
  std::erase_if(volatile_, [&](const Write& write) {
    const bool earlier = write.generation < request.generation, here = write.member == at.id;
    const bool flushed = request.op == ObjectOp::flush && here && !write.member_stopped &&
                         write.oid.vid() == request.vid &&
                         (earlier || (write.acknowledged != 0 && write.acknowledged < arrival.number));
    const bool decided = peers && write.oid == request.oid &&
                         ((here && (write.acknowledged == 0 || reply.incomplete)) || (write.member_left && earlier));
    // A drop ends with a flush, so each write of an earlier round is then durable or gone.
    const bool dropped = request.drop && write.version.generation < request.previous.generation;
    const bool replaced = here && write.oid == request.oid && (request.op == ObjectOp::exclude || request.drop) &&
                          (write.version <= request.version || dropped);
    if (write.acknowledged == 0 && (flushed || decided)) doubt(write);
    return note_synced(write, flushed) || decided || replaced;
  });
}

// Nothing relies on the earlier writes of an object whose entry every replica of the index has lost.
void DurabilityChecker::on_index_found(NodeId member, const peer::ObjectRequest& query, Version version) {
  IndexPeering& peering = index_peerings_[query.oid];
  if (peering.generation != query.generation) peering = {query.generation, {}};
  peering.found[member] = version;
  if (!state_.find(query.vid)) return;
  const ActingSet acting = cluster_.acting(query.oid);
  std::erase_if(volatile_, [&](const Write& write) {
    if (!write.oid.is_data() || write.oid.vid() != query.vid || write.generation >= query.generation) return false;
    const auto has_lost_entry = [&](NodeId id) {
      return peering.found.contains(id) && peering.found.at(id) < object_of(write).named_at;
    };
    return !acting.empty() && std::ranges::all_of(acting, has_lost_entry);
  });
}

void DurabilityChecker::on_stopped(const Host& at, bool) {
  abandoned_below_[at.id] = UINT64_MAX;  // until its next request
  for (Write& write : volatile_) {
    if (write.member == at.id || write.acknowledged == 0) doubt(write);
    if (write.member == at.id) write.member_left = write.member_stopped = true;
  }
}

void DurabilityChecker::on_committed(const cluster::CommandBody& command) {
  const auto* join = command.get_if<cluster::Join>();
  for (Write& write : volatile_) {
    write.member_returned = write.member_returned || (write.member_stopped && join && join->member.id == write.member);
    write.member_left = write.member_left || has_left(state_, write.member);
    if (write.acknowledged == 0 && write.generation != state_.generation(write.oid.vid())) doubt(write);
  }
}

bool DurabilityChecker::is_entry(const Write& write, Vid vid, std::uint64_t first, std::uint64_t end) {
  const std::uint64_t object = write.offset / limits::index_entry_size;
  return write.oid == Oid::index_object(vid, 0) && object >= first && object < end;
}

// Nobody reads its object any more: a durable index entry has replaced it.
bool DurabilityChecker::is_superseded(const Write& write) const {
  const Change* removal = write.change->removal;
  return removal && !removal->failed && std::ranges::count(volatile_, removal, &Write::change) == 0;
}

void DurabilityChecker::on_entry(const cluster::State& state, const peer::ObjectRequest& request, Change& change) {
  const cluster::Vdi& vdi = *state.find(request.vid);
  const std::uint32_t object = request.offset / limits::index_entry_size;
  const Oid oid = Oid::data(vdi.vid, object);
  const ObjectMap::Object entry = ObjectMap::entries_of(request.payload, vdi.vid).front();
  Object& known = objects_[oid];
  known.is_named = entry.owner == vdi.vid;
  known.may_lack_entry = false;
  if (vdi.parent == 0 && known.is_named) known.named_at = request.version;
  if (entry == ObjectMap::Object{} || entry == ObjectMap::tombstone_of(vdi.vid))
    for (const Write& write : volatile_)
      if (write.oid == oid && !is_superseded(write)) write.change->removal = &change;
  if (entry == ObjectMap::Object{}) {
    if (!vdi.hidden) return;
    check_children(state, vdi.vid, object, ~Blocks{}, "a drop");
    known.held.reset();
    return;
  }
  const Blocks written = known.written | in_parity_only(oid, vdi.redundancy(oid));
  change.covers = known.covered ? blocks_of(~entry.missing) & ~*known.covered & ~written : ~Blocks{};
  known.covered = known.covered.value_or(Blocks{}) | blocks_of(~entry.missing);
  const Pieces completed = std::exchange(known.missing, entry.missing) & ~entry.missing & ~trimmed_[object];
  if (entry == ObjectMap::tombstone_of(vdi.vid)) {
    // An acknowledged trim has its entry already, and one that is sent to a child changes only that.
    const auto may_be_its_trim = [&](const auto& each) {
      const cluster::Vdi* target = state.find(each.second.vid);
      return each.second.kind == IoRequest::Kind::zero && (!target || target->created_index <= vdi.created_index);
    };
    change.only_tidies =
        (change.covers & blocks_of(trimmed_[object])).none() || std::ranges::none_of(requests_, may_be_its_trim);
    known.held.reset();
    return;
  }
  // A conversion trims the whole of each object that has moved.
  if (vdi.parent == 0 || (vdi.successor != 0 && object < vdi.moved)) return;
  if (entry.missing != 0 && state.level >= coded_blocks_level)
    change.completes = completed & pieces_of(known.by_guests & known.held);
  Blocks inherited;
  for (const cluster::Vdi* above = state.find(vdi.parent); above; above = state.find(above->parent))
    inherited |= objects_[Oid::data(above->vid, object)].held;
  expect_durable(state, "an index entry", [&](const Write& write) {
    return write.oid == oid &&
           (pieces_of(write.of_guest ? write.change->covers & inherited : write.change->touches) & completed) != 0;
  });
}

// The blocks that may have been written while their strip was away.
Blocks DurabilityChecker::in_parity_only(Oid oid, Redundancy redundancy) {
  Blocks blocks;
  const auto add = [&](std::uint32_t place, std::uint32_t, std::uint32_t length) {
    if (place < limits::object_size) blocks |= blocks_touched(place, length);
  };
  for (const auto& [version, rows] : objects_[oid].rows)
    for (std::uint8_t strip = 1; strip <= redundancy.data; ++strip)
      if ((rows.sent >> strip & 1) == 0) ec::Geometry(redundancy).pieces({strip, rows.offset, rows.length}, add);
  return blocks;
}

void DurabilityChecker::check_children(const cluster::State& state, Vid hidden, std::uint32_t object,
                                       const Blocks& freed, const char* step) {
  const Object& source = objects_[Oid::data(hidden, object)];
  if (source.may_lack_entry) return;  // what it holds may be an interrupted copy, which no child reads
  const bool has_own_blocks =
      source.covered && state.level >= (state.find(hidden)->policy != 0 ? coded_blocks_level : own_blocks_level);
  // Parities do not show whether a write has left only zeros.
  const Oid shared = Oid::data(hidden, object);
  const Blocks held = source.held & ~in_parity_only(shared, state.find(hidden)->redundancy(shared));
  const Blocks lost = freed & held & (has_own_blocks ? ~Blocks{} : source.covered.value_or(Blocks{}));
  expect_covered(state, hidden, object, lost, step);
}

void DurabilityChecker::expect_covered(const cluster::State& state, Vid hidden, std::uint32_t object,
                                       const Blocks& lost, const char* step) {
  for (const Vid child : state.children(hidden)) {
    const cluster::Vdi& vdi = *state.find(child);
    if (!is_current(state, child) || vdi.inherited <= std::uint64_t{object} * limits::object_size) continue;
    const Oid oid = Oid::data(child, object);
    const Object& own = objects_[oid];
    const Blocks covered =
        own.covered ? *own.covered | own.written | in_parity_only(oid, vdi.redundancy(oid)) : Blocks{};
    for (std::size_t block = 0; !vdi.hidden && block < lost.size(); ++block)
      if (lost.test(block) && !covered.test(block))
        return fail(std::string(step) + " takes block " + std::to_string(block) + " of object " +
                    std::to_string(object) + " from a child that still shares it");
    if (!own.covered) continue;  // an interrupted copy, which no index names
    // A deleted child's write need not be durable if its own children cover the blocks.
    Blocks left_to_children;
    expect_durable(state, step, [&](const Write& write) {
      if (write.oid != oid && !is_entry(write, child, object, object + 1)) return false;
      if (vdi.hidden && is_volatile(state, write)) left_to_children |= write.change->covers & lost;
      return !vdi.hidden && (write.change->covers & lost).any();
    });
    if (left_to_children.any()) expect_covered(state, child, object, left_to_children, step);
  }
}

void DurabilityChecker::on_proposed(const cluster::State& state, const cluster::CommandBody& command) {
  const auto is_within = [](const Write& write, Vid vid, std::uint64_t first, std::uint64_t end) {
    const bool of_data =
        write.oid.is_data() && write.oid.vid() == vid && write.oid.index() >= first && write.oid.index() < end;
    return of_data || is_entry(write, vid, first, end);
  };
  if (const auto* move = command.get_if<cluster::MoveOn>()) {
    const cluster::Vdi& vdi = *state.find(move->disk.vid);
    if (!moves_.emplace(state.find(vdi.successor)->created_index, move->from, move->to).second) return;  // a retry
    expect_durable(state, "MoveOn", [&](const Write& write) {
      // Nothing reads it, and the entry that names it later relies on a new copy.
      const bool is_interrupted_copy = write.oid.is_data() && !write.of_guest && !object_of(write).is_named &&
                                       write.generation < state.generation(write.oid.vid());
      return !is_interrupted_copy &&
             (is_within(write, vdi.successor, move->from, move->to) || is_within(write, vdi.vid, move->to, move->from));
    });
  } else if (const auto* handover = command.get_if<cluster::HandOver>()) {
    expect_durable(state, "HandOver", [&](const Write& write) {
      return write.oid.vid() == handover->vid && write.of_guest && !write.member_left;
    });
  } else if (const auto* seal = command.get_if<cluster::SealVdi>()) {
    const cluster::Vdi* parent = state.find(state.find(seal->snapshot.vid)->parent);
    if (parent && !parent->sealed) fail("SealVdi relies on a parent that is not sealed");
    // Such copies do not change what the snapshot holds, so the cut does not wait for them.
    expect_durable(state, "SealVdi", [&](const Write& write) {
      // A copy can outlast the parent. Only an object's first entry matters then.
      const bool may_adopt =
          (context_.plan.hides_entries() || context_.plan.flattens) && (parent || !write.change->covers.all());
      const bool matters = write.of_guest || (!may_adopt && !write.change->only_tidies && write.change->covers.any() &&
                                              object_of(write).by_guests.any());
      return !seal->unflushed && write.oid.vid() == seal->snapshot.vid && matters && !write.member_left;
    });
  } else if (const auto* release = command.get_if<cluster::ReleaseVdi>()) {
    for (const auto& [oid, object] : objects_)
      if (oid.vid() == release->snapshot.vid) check_children(state, oid.vid(), oid.index(), ~Blocks{}, "ReleaseVdi");
  } else if (command.is<cluster::MarkClean>()) {
    on_clean_mark(state, [&](const Write& write) { return write.generation < state.epochs.back().log_index; });
  } else if (const auto* mark = command.get_if<cluster::MarkRangesClean>()) {
    on_clean_mark(state, [&](const Write& write) {
      return write.generation < cluster::current_period(state, mark->pool) &&
             std::ranges::any_of(mark->ranges, [&](ObjectRange range) { return range.contains(write.oid); });
    });
  }
}

void DurabilityChecker::on_clean_mark(const cluster::State& state, const Filter& is_old) {
  expect_durable_everywhere(state, "a clean mark",
                            [&](const Write& write) { return !write.member_stopped && is_old(write); });
  std::erase_if(volatile_, is_old);
}

void DurabilityChecker::expect_durable(const cluster::State& state, const char* step, const Filter& relied_on) {
  expect_durable_everywhere(state, step, [&](const Write& write) {
    const bool may_be_skipped = write.displaced || (write.member_stopped && !write.oid.is_data());
    return !(may_be_skipped && write.change->has_durable_copy) && relied_on(write);
  });
}

bool DurabilityChecker::is_volatile(const cluster::State& state, const Write& write) {
  // The owner has given up what was in flight in an earlier generation, or sends it again.
  if (write.acknowledged == 0 && write.generation != state.generation(write.oid.vid())) return false;
  const cluster::Vdi* vdi = state.find(write.oid.vid());
  if (!vdi || vdi->deleting || write.generation < vdi->created_index || write.generation > state.generation_of(*vdi))
    return false;
  return (write.member_stopped || is_acting(state, *vdi, write.oid, write.member)) && !is_superseded(write);
}

void DurabilityChecker::expect_durable_everywhere(const cluster::State& state, const char* step,
                                                  const Filter& relied_on) {
  for (const Write& write : volatile_) {
    if (write.change->failed || !relied_on(write) || !is_volatile(state, write)) continue;
    fail(std::string(step) + " relies on " + (write.of_guest ? "a guest's" : "the owner's") + " write to object " +
         to_string(write.oid) + " at " + std::to_string(write.offset) + "+" + std::to_string(write.length) +
         ", which is " + (write.acknowledged == 0 ? "in flight" : "not flushed") + " at " +
         (write.member_stopped ? "stopped " : "") + "node " + std::to_string(write.member));
  }
}

}  // namespace sd::sim::io_path
