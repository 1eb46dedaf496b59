#include "sim/io_path/data_durability.hpp"

#include <algorithm>

#include "core/cluster/placement.hpp"
#include "core/ec/geometry.hpp"

namespace sd::sim {

using ObjectOp = peer::ObjectRequest::Op;

namespace {

// The object's blocks to which the write gives something other than zeros.
Blocks data_in_strip(Redundancy redundancy, const peer::ObjectRequest& write) {
  Blocks blocks;
  if (write.strip > redundancy.data) return blocks;
  const auto add = [&](std::uint32_t place, std::uint32_t at, std::uint32_t length) {
    if (place >= limits::object_size) return;
    const Slice data = write.payload.front().part(at - write.offset, length);
    blocks |= blocks_touched(place, length) & ~blocks_of_zeros(place, data);
  };
  ec::Geometry(redundancy).pieces({write.strip, write.offset, write.length}, add);
  return blocks;
}

}  // namespace

void DurabilityChecker::fail(std::string what) {
  if (violation_.empty()) violation_ = std::move(what);
}

void DurabilityChecker::on_sent(const cluster::State& state, NodeId member, const peer::ObjectRequest& request) {
  if (request.op == ObjectOp::write && request.strip != 0) {
    Rows& rows = rows_[request.oid][request.version];
    rows.sent |= 1U << request.strip;
    if (request.length > rows.length) rows = {request.offset, request.length, rows.sent};
  }
  if ((request.op != ObjectOp::write && request.op != ObjectOp::zero) || request.length == 0) return;
  if (!sent_.emplace(member, request.oid, request.version).second) return;  // a retry
  if (!request.oid.is_data() && request.length == limits::index_entry_size &&
      entries_seen_.emplace(request.oid, request.version).second)
    on_entry(state, request);
  const auto [covers, first] = covers_.try_emplace({request.oid, request.version});
  if (first || (request.strip != 0 && request.op == ObjectOp::write)) covers->second |= note_coverage(state, request);
  for (Write& write : volatile_)
    if (write.oid == request.oid && write.version == request.version) write.covers = covers->second;
  const cluster::Member* known = state.member(member);
  const bool of_guest = request.origin != Origin{};
  if (known && known->up)
    volatile_.push_back({{member, request.vid, request.id, request.generation},
                         member,
                         request.oid,
                         request.version,
                         request.offset,
                         request.length,
                         request.generation,
                         of_guest,
                         0,
                         false,
                         covers->second,
                         request.fua});
}

// Returns Write::covers. The range of a strip's trim stands for whole rows of the object.
Blocks DurabilityChecker::note_coverage(const cluster::State& state, const peer::ObjectRequest& request) {
  const cluster::Vdi& vdi = *state.find(request.vid);
  if (!request.oid.is_data()) {
    if (request.length != limits::index_entry_size) return {};
    const ObjectMap::Object entry = ObjectMap::entries_of(request.payload, vdi.vid).front();
    if (entry.owner == 0) return {};
    const auto [covered, first] = covered_.try_emplace(Oid::data(vdi.vid, request.offset / limits::index_entry_size));
    const Blocks before = std::exchange(covered->second, covered->second | blocks_of(~entry.missing));
    return first ? ~Blocks{} : covered->second & ~before & ~written_[covered->first];
  }
  const std::uint32_t strips = vdi.redundancy(request.oid).data;
  const std::uint32_t end = std::min(limits::object_size, (request.offset + request.length) * strips);
  const Blocks blocks =
      blocks_between(request.offset * strips / limits::block_size, (end + limits::block_size - 1) / limits::block_size);
  if (request.op == ObjectOp::zero) {
    if (vdi.hidden) check_children(state, vdi.vid, request.oid.index(), blocks, "a trim");
    return {};
  }
  const Blocks stored = request.strip == 0 ? blocks : data_in_strip(vdi.redundancy(request.oid), request);
  const Blocks before = std::exchange(written_[request.oid], written_[request.oid] | stored);
  const auto present = covered_.find(request.oid);
  return stored & ~before & ~(present == covered_.end() ? Blocks{} : present->second);
}

void DurabilityChecker::on_arrived(NodeId member, const peer::ObjectRequest& request) {
  if (request.asker == peer::Asker::owner && (request.op == ObjectOp::flush || request.op == ObjectOp::query))
    arrivals_.try_emplace({member, request.vid, request.id, request.generation},
                          Arrival{request.op, request.oid, ++clock_});
}

// A member holds a prefix of an object's writes, so a reply covers the earlier ones too.
void DurabilityChecker::acknowledge(NodeId member, Oid oid, Version up_to) {
  for (Write& write : volatile_)
    if (write.member == member && write.oid == oid && write.version <= up_to && write.acknowledged == 0)
      write.acknowledged = ++clock_;
}

void DurabilityChecker::on_reply(NodeId member, const peer::ObjectReply& reply) {
  if (reply.asker != peer::Asker::owner) return;
  const Exchange exchange{member, reply.vid, reply.id, reply.generation};
  const auto answered = std::ranges::find_if(
      volatile_, [&](const Write& write) { return write.exchange == exchange && write.acknowledged == 0; });
  if (answered != volatile_.end() && reply.status == Status::ok) {
    const Write done = *answered;
    acknowledge(member, done.oid, done.version);
    std::erase_if(volatile_, [&](const Write& write) {
      return done.fua && write.member == member && write.oid == done.oid && write.version <= done.version;
    });
  } else if (answered != volatile_.end()) {
    sent_.erase({member, answered->oid, answered->version});
    const Write refused = *answered;
    volatile_.erase(answered);
    // The copy has failed, so nothing relies on this part of it at the other replicas either.
    if (reply.status == Status::no_space && !refused.of_guest && refused.oid.is_data())
      std::erase_if(volatile_, [&](const Write& write) {
        return write.oid == refused.oid && write.version == refused.version && write.acknowledged == 0;
      });
  }
  const auto arrived = arrivals_.extract(exchange);
  if (arrived.empty() || reply.status != Status::ok) return;
  const Arrival& asked = arrived.mapped();
  if (asked.op == ObjectOp::query) {  // peering decides the fate of what was in flight
    acknowledge(member, asked.oid, reply.newest());
    std::erase_if(volatile_, [&](const Write& write) {
      return write.member == member && write.oid == asked.oid && write.acknowledged == 0;
    });
  }
  std::erase_if(volatile_, [&](const Write& write) {
    const bool earlier = write.generation < reply.generation;
    if (asked.op == ObjectOp::query) return write.member_stopped && write.oid == asked.oid && earlier;
    return !write.member_stopped && write.member == member && write.oid.vid() == asked.oid.vid() &&
           (earlier || (write.acknowledged != 0 && write.acknowledged < asked.at));
  });
}

void DurabilityChecker::on_digest(const cluster::State& state, NodeId member) {
  std::erase_if(volatile_, [&](const Write& write) {
    return !write.member_stopped && write.member == member && write.generation < state.epochs.back().log_index;
  });
}

void DurabilityChecker::on_stopped(NodeId member) {
  for (Write& write : volatile_) write.member_stopped = write.member_stopped || write.member == member;
}

bool DurabilityChecker::is_entry(const Write& write, Vid vid, std::uint64_t first, std::uint64_t end) {
  const std::uint64_t object = write.offset / limits::index_entry_size;
  return write.oid == Oid::index_object(vid, 0) && object >= first && object < end;
}

void DurabilityChecker::on_entry(const cluster::State& state, const peer::ObjectRequest& request) {
  const cluster::Vdi& vdi = *state.find(request.vid);
  const std::uint32_t object = request.offset / limits::index_entry_size;
  const Oid oid = Oid::data(vdi.vid, object);
  const ObjectMap::Object entry = ObjectMap::entries_of(request.payload, vdi.vid).front();
  if (entry == ObjectMap::tombstone_of(vdi.vid)) {
    missing_[oid] = 0;
    return;
  }
  if (entry.owner == 0) {
    dropped_.insert(oid);
    return check_children(state, vdi.vid, object, ~Blocks{}, "a drop");
  }
  Pieces& missing = missing_.try_emplace(oid, ~Pieces{0}).first->second;
  const Pieces completed = std::exchange(missing, entry.missing) & ~entry.missing & ~trimmed_[object];
  // A conversion trims the whole of each object that has moved.
  if (vdi.parent == 0 || (vdi.successor != 0 && object < vdi.moved)) return;
  const std::uint32_t strips = vdi.redundancy(oid).data;
  expect_durable(state, "an index entry", [&](const Write& write) {
    return write.oid == oid && (pieces_touched(write.offset * strips, write.length * strips) & completed) != 0;
  });
}

// The blocks that may have been written while their strip was away.
Blocks DurabilityChecker::in_parity_only(Oid oid, Redundancy redundancy) {
  Blocks blocks;
  const auto add = [&](std::uint32_t place, std::uint32_t, std::uint32_t length) {
    if (place < limits::object_size) blocks |= blocks_touched(place, length);
  };
  for (const auto& [version, rows] : rows_[oid])
    for (std::uint8_t strip = 1; strip <= redundancy.data; ++strip)
      if ((rows.sent >> strip & 1) == 0) ec::Geometry(redundancy).pieces({strip, rows.offset, rows.length}, add);
  return blocks;
}

void DurabilityChecker::check_children(const cluster::State& state, Vid hidden, std::uint32_t object,
                                       const Blocks& freed, const char* step) {
  const Blocks lost = freed & written_[Oid::data(hidden, object)];
  for (const Vid child : state.children(hidden)) {
    const Oid oid = Oid::data(child, object);
    const auto entry = covered_.find(oid);
    const Blocks covered = entry == covered_.end() ? Blocks{}
                                                   : entry->second | written_[oid] |
                                                         in_parity_only(oid, state.find(child)->redundancy(oid));
    if (!state.find(child)->hidden && (lost & ~covered).any())
      fail(std::string(step) + " takes blocks of object " + std::to_string(object) +
           " from a child that still shares them");
    expect_durable(state, step, [&](const Write& write) {
      return (write.oid == oid || is_entry(write, child, object, object + 1)) && (write.covers & lost).any();
    });
  }
}

void DurabilityChecker::on_proposed(const cluster::State& state, const cluster::CommandBody& command) {
  if (const auto* move = command.get_if<cluster::MoveOn>()) {
    const Vid successor = state.find(move->disk.vid)->successor;
    if (!moves_.emplace(successor, move->from, move->to).second) return;  // a retry
    expect_durable(state, "MoveOn", [&](const Write& write) {
      const bool moves = write.oid.is_data() && write.oid.index() >= move->from && write.oid.index() < move->to;
      return (write.oid.vid() == successor && moves) || is_entry(write, successor, move->from, move->to);
    });
  } else if (const auto* seal = command.get_if<cluster::SealVdi>()) {
    const cluster::Vdi* parent = state.find(state.find(seal->snapshot.vid)->parent);
    if (parent && !parent->sealed) fail("SealVdi relies on a parent that is not sealed");
    expect_durable(state, "SealVdi", [&](const Write& write) {
      return !seal->unflushed && write.oid.vid() == seal->snapshot.vid && !write.member_stopped;
    });
  } else if (const auto* release = command.get_if<cluster::ReleaseVdi>()) {
    for (const Oid oid : dropped_)
      if (oid.vid() == release->snapshot.vid) check_children(state, oid.vid(), oid.index(), ~Blocks{}, "ReleaseVdi");
  } else if (command.is<cluster::MarkClean>()) {
    std::erase_if(volatile_, [](const Write& write) { return write.member_stopped; });
    const auto is_old = [&](const Write& write) { return write.generation < state.epochs.back().log_index; };
    expect_durable(state, "MarkClean",
                   [&](const Write& write) { return is_old(write) && !state.find(write.oid.vid())->deleting; });
    std::erase_if(volatile_, is_old);
  } else if (const auto* mark = command.get_if<cluster::MarkRangesClean>()) {
    const auto is_old = [&](const Write& write) {
      return write.generation < cluster::current_period(state, mark->pool) &&
             std::ranges::any_of(mark->ranges, [&](ObjectRange range) { return range.contains(write.oid); });
    };
    std::erase_if(volatile_, [&](const Write& write) { return write.member_stopped && is_old(write); });
    expect_durable(state, "MarkRangesClean", [&](const Write& write) {
      const cluster::Vdi* vdi = state.find(write.oid.vid());
      return is_old(write) && vdi && !vdi->deleting;
    });
    std::erase_if(volatile_, is_old);
  }
}

void DurabilityChecker::expect_durable(const cluster::State& state, const char* step, const Filter& relied_on) {
  for (const Write& write : volatile_) {
    // The owner has given up what was in flight in an earlier generation, or sends it again.
    if (write.acknowledged == 0 && write.generation != state.generation(write.oid.vid())) continue;
    if (!relied_on(write)) continue;
    const std::size_t width = state.find(write.oid.vid())->redundancy(write.oid).size();
    const ActingSet acting = cluster::Placement(state).of(cluster::default_pool).acting(write.oid, width);
    if (!write.member_stopped && std::ranges::find(acting, write.member) == acting.end()) continue;
    fail(std::string(step) + " relies on " + (write.of_guest ? "a guest's" : "the owner's") + " write to object " +
         to_string(write.oid) + " at " + std::to_string(write.offset) + "+" + std::to_string(write.length) +
         ", which is " + (write.acknowledged == 0 ? "in flight" : "not flushed") + " at " +
         (write.member_stopped ? "stopped " : "") + "node " + std::to_string(write.member));
  }
}

}  // namespace sd::sim
