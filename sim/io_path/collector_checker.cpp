#include "sim/io_path/collector_checker.hpp"

#include <algorithm>

namespace sd::sim::io_path {

void CollectorChecker::step() {
  for (const auto& [vid, vdi] : cluster_.state().vdis)
    for (const Host& at : cluster_.hosts) {
      if (!vdi.deleting || !at.alive() || !at.purge.done(vid) || at.purge.as_of() < vdi.created_index) continue;
      for (const Oid oid : at.member.store().objects())
        if (oid.vid() == vid)
          context_.fail(at.name() + " reports a VDI as purged, and holds " + to_string(oid), Violation::Class::leak);
    }
}

void CollectorChecker::on_sent(const Host& from, const Packet& packet) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
      request && request->asker == peer::Asker::collector) {
    if (request->op == ObjectOp::unnamed) questions_[{from.id, request->id}] = *request;
    if (request->op == ObjectOp::repair) asked_for_repair_.emplace(from.id, request->oid);
    if (request->op == ObjectOp::collect) check_collection(from, *request);
  }
  const auto* reply = std::get_if<peer::ObjectReply>(&packet.message);
  if (!reply || reply->asker != peer::Asker::collector || reply->status != Status::ok || packet.arrival != 0) return;
  if (const auto question = questions_.find({packet.to, reply->id}); question != questions_.end()) {
    std::uint64_t& confirmed = confirmed_[{packet.to, question->second.vid}];
    confirmed = std::max(confirmed, question->second.generation);
  }
}

void CollectorChecker::on_delivered(const Host& to, const Packet& packet) {
  lossy_ = {};
  const peer::ObjectRequest* request = cluster_.request_of(packet);
  if (request && request->asker == peer::Asker::collector && request->op == ObjectOp::query && packet.from != to.id &&
      std::get<peer::ObjectReply>(packet.message).lossy && !asked_for_repair_.contains({to.id, request->oid}))
    lossy_ = {to.id, request->oid, context_.input};
}

void CollectorChecker::check_collection(const Host& from, const peer::ObjectRequest& request) {
  if (lossy_ == std::tuple(from.id, request.oid, context_.input))
    context_.fail("a collector removes its copy of " + to_string(request.oid) + ", whose blocks another copy may lack");
  const cluster::Vdi* vdi = cluster_.state().find(request.vid);
  if (!vdi || !from.state.find(request.vid)) return;
  if (request.version.log_index() < vdi->created_index) return;  // of an earlier VDI with this number
  if (!cluster::is_clean(from.state, vdi->pool, ObjectRange::of(request.oid)))
    context_.fail("a collector removes a copy while its recovery is in progress");
  if (vdi->deleting || vdi->hidden || vdi->predecessor != 0 || vdi->successor != 0) return;
  const std::size_t wanted = vdi->redundancy(request.oid).size();
  const ActingSet acting = from.placement.of(cluster::default_pool).acting(request.oid, wanted);
  if (std::ranges::count(acting, from.id) > 0) {
    const bool keeps_a_strip = request.strip != 0;
    if (request.oid.is_data() && !keeps_a_strip && from.state.level >= ranges_level &&
        request.version.log_index() >= confirmed_[{from.id, request.vid}])
      context_.fail("a collector removes " + to_string(request.oid) + ", which its owner may be about to name");
    return;
  }
  const auto may_hold = [&](NodeId id) {
    const Host& at = cluster_.host(id);
    return !at.alive() || at.member.store().missing_since() || at.member.store().holds(request.oid);
  };
  if (!request.oid.is_data() && (acting.size() < wanted || !std::ranges::all_of(acting, may_hold)))
    context_.fail("a collector removes its copy of " + to_string(request.oid) + " before all acting members have one");
}

}  // namespace sd::sim::io_path
