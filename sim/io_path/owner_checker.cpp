#include "sim/io_path/owner_checker.hpp"

#include <algorithm>

#include "core/cluster/min_copies.hpp"

namespace sd::sim::io_path {

void OwnerChecker::on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) {
  if (request.kind == IoRequest::Kind::read)
    client_reads_[ticket] = {at.id, request.vid, request.created_index, request.offset};
}

void OwnerChecker::on_answered(const Host& at, const IoDone& done) {
  const auto read = client_reads_.extract(done.ticket);
  if (!read || done.status != Status::ok) return;
  const auto [gateway, vid, known_as, offset] = read.mapped();
  if (const cluster::Vdi* vdi = at.state.find(vid); vdi && vdi->hidden && vdi->known_as == known_as)
    context_.fail(at.name() + " lets a client read a deleted snapshot");
}

// The reply of an owner that knows of no deletion may arrive after the gateway has learned of one.
void OwnerChecker::on_forwarded_reply(const Host& owner, NodeId gateway, const peer::GatewayReply& reply) {
  const auto read = forwarded_reads_.find({gateway, reply.id});
  if (read == forwarded_reads_.end() || reply.status != Status::ok || owner.state.hidden().contains(read->second.vid))
    return;
  std::erase_if(client_reads_, [&](const auto& each) { return each.second == read->second; });
}

void OwnerChecker::on_sent(const Host& from, const Packet& packet) {
  if (const auto* read = std::get_if<peer::GatewayRequest>(&packet.message))
    if (read->op == peer::GatewayRequest::Op::read)
      forwarded_reads_[{from.id, read->id}] = {from.id, read->vid, read->created_index, read->offset};
  if (const auto* reply = std::get_if<peer::GatewayReply>(&packet.message)) on_forwarded_reply(from, packet.to, *reply);
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (!request) return;
  if (request->asker == peer::Asker::collector && request->op == ObjectOp::collect) check_collection(from, *request);
  if (request->asker != peer::Asker::owner) return;
  if (is_change(*request)) check_write(from, packet.to, *request);
  // An object whose index entry was lost with the power is collected with its writes.
  if (request->op == ObjectOp::collect && (context_.plan.power || context_.plan.all_power))
    std::erase_if(attempts_, [&](const auto& each) { return each.first.second == request->oid.index(); });
  if (request->op == ObjectOp::read) check_read(from, packet.to, *request);
  if (request->op == ObjectOp::query)
    for (auto& [version, write] : writes_[request->oid]) write.peered = true;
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
    if (write.peered || version.log_index() != request.generation || write.taken_by == write.sent_to ||
        !write.ranges.contains(request.strip))
      continue;
    const auto [offset, length] = write.ranges.at(request.strip);
    if (offset < request.offset + request.length && request.offset < offset + length)
      fail("a read passes the write of version " + describe(version));
  }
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
  if (!is_new || request.origin == Origin{} || !vdi) return;
  write.minimum = cluster::min_replicas(from.state, *vdi);
  if (vdi->sealed && !vdi->unflushed) fail("a guest writes to a sealed snapshot");
  if (request.op != ObjectOp::write || request.generation != cluster_.state().generation(request.vid)) return;
  if (context_.plan.level < retries_level && context_.plan.discards_records()) return;
  const Write* earlier = std::exchange(attempts_[{request.origin, request.oid.index()}], &write);
  if (earlier && earlier->taken_by == earlier->sent_to) fail("a write is applied again");
}

void OwnerChecker::on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  if (!is_change(arrival.request) || reply.status != Status::ok) return;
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

// Only a copy that belongs elsewhere is judged here. If a collector takes a needed object for an orphan, reads show it.
void OwnerChecker::check_collection(const Host& from, const peer::ObjectRequest& request) {
  const cluster::Vdi* vdi = cluster_.state().find(request.vid);
  if (!vdi || !from.state.find(request.vid)) return;
  if (request.version.log_index() < vdi->created_index) return;  // of an earlier VDI with this number
  if (!cluster::is_clean(from.state, vdi->pool, ObjectRange::of(request.oid)))
    context_.fail("a collector removes a copy while its recovery is in progress");
  if (vdi->deleting || vdi->hidden || vdi->predecessor != 0 || vdi->successor != 0) return;
  const std::size_t wanted = vdi->redundancy(request.oid).size();
  const ActingSet acting = from.placement.of(cluster::default_pool).acting(request.oid, wanted);
  if (request.oid.is_data() || std::ranges::count(acting, from.id) > 0) return;
  const auto may_hold = [&](NodeId id) {
    const Host& at = cluster_.host(id);
    return !at.alive() || at.member.store().missing_since() || at.member.store().holds(request.oid);
  };
  if (acting.size() < wanted || !std::ranges::all_of(acting, may_hold))
    context_.fail("a collector removes its copy of " + to_string(request.oid) + " before all acting members have one");
}

}  // namespace sd::sim::io_path
