#include "sim/io_path/owner_checker.hpp"

#include <algorithm>

#include "core/cluster/min_copies.hpp"

namespace sd::sim::io_path {

void OwnerChecker::on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) {
  if (request.kind == IoRequest::Kind::read)
    client_reads_[ticket] = {at.id, request.vid, request.created_index, request.offset, request.length};
  if (request.is_change()) note_first_change(request);
  if (request.kind == IoRequest::Kind::write) client_writes_[ticket] = {at.id, at.gateway->next_origin()};
  if (request.lock != 0 && request.kind <= IoRequest::Kind::zero) exclusive_[ticket] = {request.vid, request.lock};
}

void OwnerChecker::note_first_change(const IoRequest& request) {
  std::uint64_t oldest = cluster_.state().applied;
  for (const Host& at : cluster_.hosts)
    if (at.alive()) oldest = std::min(oldest, at.state.applied);
  for (const std::uint32_t object : context_.plan.objects)
    if (object >= request.offset / limits::object_size &&
        object <= (request.offset + request.length) / limits::object_size)
      first_change_.try_emplace(object, oldest);
}

void OwnerChecker::on_answered(const Host& at, const IoDone& done) {
  if (const auto held = exclusive_.extract(done.ticket); held && done.status == Status::ok)
    check_lock(held.mapped().first, held.mapped().second);
  if (const auto write = client_writes_.extract(done.ticket); write && done.status == Status::ok)
    check_acknowledged(write.mapped());
  const auto read = client_reads_.extract(done.ticket);
  if (!read || done.status != Status::ok) return;
  const auto [gateway, vid, known_as, offset, length] = read.mapped();
  check_answer(at, vid, offset, length);
  if (const cluster::Vdi* vdi = at.state.find(vid); vdi && vdi->hidden && vdi->known_as == known_as)
    context_.fail(at.name() + " lets a client read a deleted snapshot");
}

// The reply of an owner that knows of no deletion may arrive after the gateway has learned of one.
void OwnerChecker::on_forwarded_reply(const Host& owner, NodeId gateway, const peer::GatewayReply& reply) {
  const auto read = forwarded_reads_.find({gateway, reply.id});
  if (read == forwarded_reads_.end() || reply.status != Status::ok) return;
  check_answer(owner, read->second.vid, read->second.offset, read->second.length);
  if (owner.state.hidden().contains(read->second.vid)) return;
  std::erase_if(client_reads_, [&](const auto& each) { return each.second == read->second; });
}

void OwnerChecker::on_sent(const Host& from, const Packet& packet) {
  if (const auto* read = std::get_if<peer::GatewayRequest>(&packet.message))
    if (read->op == peer::GatewayRequest::Op::read)
      forwarded_reads_[{from.id, read->id}] = {from.id, read->vid, read->created_index, read->offset, read->length};
  if (const auto* reply = std::get_if<peer::GatewayReply>(&packet.message)) on_forwarded_reply(from, packet.to, *reply);
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (!request) return;
  if (request->asker != peer::Asker::owner) return;
  if (is_change(*request)) check_write(from, packet.to, *request);
  // An object whose index entry was lost with the power is collected with its writes.
  if (request->op == ObjectOp::collect && (context_.plan.power || context_.plan.all_power))
    std::erase_if(attempts_, [&](const auto& each) { return each.first.second == request->oid.index(); });
  if (request->op == ObjectOp::query || request->op == ObjectOp::collect) examined_.emplace(from.id, request->oid);
  if (request->op == ObjectOp::read) check_read(from, packet.to, *request);
  if (request->op == ObjectOp::query)
    for (auto& [version, write] : writes_[request->oid]) write.ended = true;
}

void OwnerChecker::on_committed(const cluster::CommandBody&) {
  for (const auto& [vid, vdi] : cluster_.state().vdis)
    for (const Host& at : cluster_.hosts)
      if (at.alive() && at.id != vdi.owner && !vdi.deleting && at.gateway->serves(vid) &&
          at.state.find(vid)->known_as == vdi.known_as && at.state.find(vid)->created_index == vdi.created_index)
        context_.fail(at.name() + " still serves " + vdi.full_name() + ", which has another owner");
}

void OwnerChecker::check_read(const Host& from, NodeId to, const peer::ObjectRequest& request) {
  if (!request.oid.is_data() || request.blocks || !reads_.emplace(request.oid, request.generation, request.id).second)
    return;
  const auto fail = [&](const std::string& what) {
    context_.fail(what + ": " + describe(Packet{from.id, to, request}));
  };
  if (!from.serving && request.strip == 0) fail("a read begins without a lease");
  for (const auto& [version, write] : writes_[request.oid]) {
    if (!is_open(write) || version.log_index() != request.generation || !write.ranges.contains(request.strip)) continue;
    const auto [offset, length] = write.ranges.at(request.strip);
    if (offset < request.offset + request.length && request.offset < offset + length)
      fail("a read passes the write of version " + describe(version));
  }
}

void OwnerChecker::on_delivered(const Host& to, const Packet& packet) {
  early_ = {};
  const peer::ObjectRequest* read = cluster_.request_of(packet);
  if (!read || read->op != ObjectOp::read || read->asker != peer::Asker::owner || !read->oid.is_data() || read->blocks)
    return;
  const auto& reply = std::get<peer::ObjectReply>(packet.message);
  for (const auto& [version, write] : writes_[read->oid]) {
    if (reply.status != Status::ok || version > reply.version || version.log_index() != read->generation ||
        !is_open(write) || !write.ranges.contains(0))
      continue;
    const auto [offset, length] = write.ranges.at(0);
    const std::uint64_t first = std::max(offset, read->offset);
    if (first < std::min(offset + length, read->offset + read->length))
      early_ = {to.id, read->vid, read->oid.index() * std::uint64_t{limits::object_size} + first,
                context_.hash.steps()};
  }
}

void OwnerChecker::check_acknowledged(Origin origin) {
  for (auto at = attempts_.lower_bound({origin, 0}); at != attempts_.end() && at->first.first == origin; ++at) {
    const Write& write = *at->second;
    if (!arrived_.contains(at->first))
      context_.fail("the write " + describe(write.version) + " is acknowledged, and has reached no replica");
    const auto has_had_it = [&](const auto& each) { return each.second >= write.version; };
    if (std::cmp_less(std::ranges::count_if(reached_[write.oid], has_had_it), write.minimum))
      context_.fail("the write " + describe(write.version) + " is acknowledged with fewer replicas than the minimum");
  }
}

void OwnerChecker::on_proposed(const cluster::State& state, const cluster::CommandBody& command) {
  const auto* move = command.get_if<cluster::MoveOn>();
  if (!move) return;
  for (std::uint64_t object = move->from; object < std::min<std::uint64_t>(move->to, context_.plan.objects.size());
       ++object)
    for (const auto& [version, write] : writes_[Oid::data(move->disk.vid, static_cast<std::uint32_t>(object))])
      if (write.origin != Origin{} && is_open(write) && version.log_index() == state.generation(move->disk.vid))
        context_.fail("an object moves while the write " + describe(version) + " to it is in flight");
}

void OwnerChecker::check_answer(const Host& owner, Vid vid, std::uint64_t offset, std::uint64_t length) {
  if (early_.owner == owner.id && early_.step == context_.hash.steps() && early_.vid == vid &&
      early_.offset - offset < length)
    context_.fail(owner.name() + " returns a write that is still in flight, at " + std::to_string(early_.offset));
}

void OwnerChecker::check_lock(Vid vid, std::uint64_t lock) {
  const cluster::Vdi* vdi = cluster_.state().find(vid);
  if (!vdi || vdi->lock.index != lock) return;
  for (const std::uint32_t object : context_.plan.objects)
    for (const auto& [version, write] : writes_[Oid::data(vid, object)])
      if (write.origin != Origin{} && write.lock < lock && is_open(write) &&
          version.log_index() == cluster_.state().generation(vid))
        context_.fail("the holder of a lock is served while the earlier write " + describe(version) + " is in flight");
}

void OwnerChecker::check_entry(const Host& from, const cluster::Vdi& vdi, const peer::ObjectRequest& request) {
  const Oid oid = Oid::data(vdi.vid, request.offset / limits::index_entry_size);
  const Redundancy redundancy = vdi.redundancy(oid);
  // The owner may have decided in an earlier generation.
  const auto first = first_change_.find(oid.index());
  if (!redundancy.coded() || first == first_change_.end() || first->second < request.generation ||
      !writes_[oid].empty() || ObjectMap::entries_of(request.payload, vdi.vid).front().owner != vdi.vid)
    return;
  for (const auto& period : from.placement.of(vdi.pool).history(from.state, oid))
    for (const NodeId id : period.acting(oid, redundancy.size()))
      if (!from.state.is_up(id))
        context_.fail("the index names " + to_string(oid) + " before anything outranks what node" + std::to_string(id) +
                      " may hold");
}

void OwnerChecker::check_write(const Host& from, NodeId to, const peer::ObjectRequest& request) {
  const auto fail = [&](const std::string& what) {
    context_.fail(what + ": " + describe(Packet{from.id, to, request}));
  };
  const auto [at, is_new] = writes_[request.oid].try_emplace(request.version);
  Write& write = at->second;
  if (is_new) write.origin = request.origin;
  write.sent_to.insert(to);
  const std::pair range{request.offset, request.length};
  if (write.ranges.try_emplace(request.strip, range).first->second != range || write.origin != request.origin)
    fail("two writes have one version");
  const cluster::Vdi* vdi = from.state.find(request.vid);
  if (is_new && vdi && !request.oid.is_data() && request.length == limits::index_entry_size)
    check_entry(from, *vdi, request);
  if (!is_new || request.origin == Origin{} || !vdi) return;
  write.oid = request.oid;
  write.version = request.version;
  write.lock = (vdi->predecessor != 0 ? from.state.find(vdi->predecessor) : vdi)->lock.index;
  write.minimum = cluster::min_replicas(from.state, *vdi);
  // Its index entry may have been lost with the power, and then replicas still hold the earlier object.
  if (request.previous == Version{} && request.oid.is_data() && !examined_.contains({from.id, request.oid}) &&
      vdi->parent == 0 && vdi->created_index < request.generation &&
      first_change_[request.oid.index()] >= request.generation && !cluster::is_clean(from.state, *vdi))
    fail("an object begins during recovery, and its replicas were not asked for an earlier one");
  if (vdi->successor != 0 && request.oid.is_data() && request.oid.index() < vdi->moved)
    fail("a guest writes to an object that has moved");
  if (vdi->sealed && !vdi->unflushed) fail("a guest writes to a sealed snapshot");
  check_attempt(request, write);
}

void OwnerChecker::check_attempt(const peer::ObjectRequest& request, const Write& write) {
  if (request.generation != cluster_.state().generation(request.vid)) {
    // This attempt may yet succeed where the earlier one has not.
    const auto earlier = attempts_.find({request.origin, request.oid.index()});
    if (earlier != attempts_.end() && earlier->second->taken_by != earlier->second->sent_to) attempts_.erase(earlier);
    return;
  }
  if (context_.plan.level < retries_level && (context_.plan.discards_records() || request.op == ObjectOp::zero)) return;
  const Write* earlier = std::exchange(attempts_[{request.origin, request.oid.index()}], &write);
  if (earlier && earlier->taken_by == earlier->sent_to)
    context_.fail("a change is applied again: " + describe(request));
}

void OwnerChecker::on_arrived(const Host&, const Arrival& arrival) {
  if (arrival.request.origin != Origin{} && !arrival.superseded)
    arrived_.emplace(arrival.request.origin, arrival.request.oid.index());
}

void OwnerChecker::on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const ObjectOp op = arrival.request.op;
  if (reply.status == Status::ok && (is_change(arrival.request) || op == ObjectOp::pull || op == ObjectOp::query)) {
    Version& reached = reached_[arrival.request.oid][at.id];
    reached = std::max(reached, op == ObjectOp::query ? reply.newest() : arrival.request.version);
  }
  if (!is_change(arrival.request)) return;
  if (reply.status != Status::ok) {
    if (reply.status != Status::stale) writes_[arrival.request.oid][arrival.request.version].ended = true;
    return;
  }
  // A replica holds a prefix of the writes.
  const Version taken = arrival.request.version;
  for (auto& [version, write] : writes_[arrival.request.oid]) {
    if (version.generation != taken.generation || version > taken) continue;
    write.taken_by.insert(at.id);
    if (write.sent_to.size() < write.minimum) context_.fail("a write has fewer replicas than the minimum");
  }
}

void OwnerChecker::on_stopped(const Host&, bool power) {
  if (power) attempts_.clear();
}

}  // namespace sd::sim::io_path
