#include "sim/io_path/retry_checker.hpp"

#include <algorithm>

namespace sd::sim::io_path {

bool RetryChecker::needs_record(const cluster::State& state, Oid oid, Origin origin) {
  Host& at = cluster_.host(origin.gateway);
  if (!state.is_up(at.id, at.incarnation) || !cluster_.state().is_up(at.id, at.incarnation)) return false;
  const peer::ReceiptFlags flags = at.receipt_for(oid, origin.number);
  return flags.unanswered != 0 && flags.kept == 0;
}

void RetryChecker::on_hung_up(const Host& at) {
  for (auto& [origin, is_gone] : forwarded_) is_gone = is_gone || origin.gateway == at.id;
}

// An object whose index entry is lost is removed with its data, so a retry must apply its change again. The owner
// learns of that in the next generation or, if the entry was only on the node that is away, when that returns.
void RetryChecker::on_stopped(const Host& at, bool power) {
  std::erase_if(returned_, [&](const auto& each) { return std::get<0>(each) == at.id; });
  if (!power) return;
  forget_changes();
  power_lost_at_ = cluster_.state().applied;
  without_power_.insert(at.id);
}

void RetryChecker::on_committed(const cluster::CommandBody& command) {
  const auto* join = command.get_if<cluster::Join>();
  if (join) joined_at_[join->member.id] = cluster_.state().applied;
  if (join && without_power_.erase(join->member.id) > 0) forget_changes();
}

void RetryChecker::forget_changes() {
  for (auto& [oid, object] : objects_) object.changes.clear();
}

void RetryChecker::on_sent(const Host& from, const Packet& packet) {
  using Asked = peer::GatewayRequest::Op;
  if (const auto* asked = std::get_if<peer::GatewayRequest>(&packet.message);
      asked && asked->origin != 0 && (asked->op == Asked::write || asked->op == Asked::zero) &&
      forwarded_[{from.id, asked->origin}])
    context_.fail(from.name() + " retries for a client that is gone: " + describe(packet));
  if (const auto* reply = std::get_if<peer::GatewayReply>(&packet.message); reply && reply->status == Status::away)
    returned_.emplace(from.id, packet.to, reply->id);
  const auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (!request || request->asker != peer::Asker::owner || !request->oid.is_data() ||
      !cluster_.state().find(request->vid) || context_.plan.level < retries_level ||
      request->generation != cluster_.state().generation(request->vid))
    return;
  if (request->op == ObjectOp::collect && std::ranges::count(cluster_.acting(request->oid), packet.to) > 0) {
    drop_changes_after(request->oid, objects_[request->oid].is_missing ? Version{} : request->version);
    expect_no_retries(from.state, request->oid, "a removal");
  }
  if (request->op == ObjectOp::query) {
    objects_[request->oid].changed_in = 0;
    objects_[request->oid].to_look_up.clear();
  }
  if (is_change(*request) || request->op == ObjectOp::pull) objects_[request->oid].is_missing = false;
  if (!is_change(*request) || request->version <= objects_[request->oid].newest) return;
  drop_changes_after(request->oid, request->previous);
  if (request->origin != Origin{}) {
    Object& object = objects_[request->oid];
    if (std::exchange(object.changed_in, request->generation) == request->generation &&
        object.to_look_up.contains(request->origin))
      context_.fail("a returned change is not looked up at the replicas: " + describe(packet));
  }
  if (request->origin != Origin{} && request->generation > power_lost_at_) on_change(from.state, *request);
}

void RetryChecker::on_delivered(const Host& to, const Packet& packet) {
  const auto* retry = std::get_if<peer::GatewayRequest>(&packet.message);
  if (!retry || returned_.erase({to.id, packet.from, retry->id}) == 0) return;
  // A late retry may reach a former owner.
  if (const cluster::Vdi* vdi = to.state.find(retry->vid); !vdi || vdi->owner != to.id) return;
  for (auto& [oid, object] : objects_)
    if (oid.vid() == retry->vid && object.changed_in == to.state.generation(retry->vid))
      object.to_look_up.insert({packet.from, retry->origin});
}

// Peering may choose the empty object without a write that would show its decision.
void RetryChecker::on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const peer::ObjectRequest& request = arrival.request;
  if (request.asker == peer::Asker::owner && request.op == ObjectOp::query && reply.status == Status::ok &&
      !reply.exists && request.oid.is_data() && cluster_.state().find(request.vid) &&
      request.generation > objects_[request.oid].newest.log_index() &&
      std::ranges::count(cluster_.acting(request.oid), at.id) > 0)
    objects_[request.oid].is_missing = true;
}

// Peering has chosen a version without them, so a retry must apply them.
void RetryChecker::drop_changes_after(Oid oid, Version kept) {
  std::erase_if(objects_[oid].changes, [&](const Change& each) { return each.version > kept; });
}

void RetryChecker::on_change(const cluster::State& state, const peer::ObjectRequest& request) {
  const Oid oid = request.oid;
  Object& object = objects_[oid];
  if (std::exchange(object.newest, request.version).generation != request.version.generation) object.recorded.clear();
  std::erase_if(object.changes, [&](const Change& each) { return !needs_record(state, oid, each.origin); });
  const bool is_write = request.op == ObjectOp::write && !request.trims && request.length > 0;
  for (const Change& earlier : object.changes)
    if (is_write && earlier.is_trim && earlier.origin != request.origin && earlier.offset <= request.offset &&
        request.offset + request.length <= earlier.offset + earlier.length)
      context_.fail("a write to " + to_string(oid) + " starts while a trim of its range can be retried");
  // The range of a strip is not that of the guest's request.
  object.changes.push_back({request.origin, request.version, request.offset, request.length,
                            request.op == ObjectOp::zero && request.trims && request.strip == 0});
  if (std::ranges::count(object.recorded, request.origin) == 0) object.recorded.push_back(request.origin);
  if (object.recorded.size() <= cluster_.options.limits.remembered_writes) return;
  if (needs_record(state, oid, object.recorded.front()))
    context_.fail("a write to " + to_string(oid) + " displaces a record that a retry needs");
  object.recorded.pop_front();
}

void RetryChecker::on_proposed(const cluster::State& state, const cluster::CommandBody& command) {
  const auto* release = command.get_if<cluster::ReleaseVdi>();
  if (!release) return;
  check_horizon(state, release->snapshot.vid);
  for (const auto& [oid, object] : objects_)
    if (oid.vid() == release->snapshot.vid) expect_no_retries(state, oid, "ReleaseVdi");
}

void RetryChecker::check_horizon(const cluster::State& state, Vid vid) {
  const cluster::Vdi& vdi = *state.find(vid);
  for (const Host& at : cluster_.hosts)
    if (state.level >= retries_level && at.alive() && state.is_up(at.id, at.incarnation) && at.in_cluster() &&
        cluster_.state().is_up(at.id, at.incarnation) && joined_at_[at.id] < vdi.frozen &&
        !at.gateway->has_passed({vid, vdi.frozen}))
      context_.fail("the deleted snapshot " + to_string(Oid::inode(vid)) + " is reclaimed before " + at.name() +
                    " has passed its horizon");
}

void RetryChecker::expect_no_retries(const cluster::State& state, Oid oid, const char* step) {
  // A retry to a deleted VDI fails.
  const cluster::Vdi* entry = state.find(oid.vid());
  if (entry && entry->frozen_from != 0 && !state.known(entry->frozen_from)) return;
  for (const Change& change : objects_[oid].changes)
    if (needs_record(state, oid, change.origin))
      context_.fail(std::string(step) + " discards a record of " + to_string(oid) +
                    " that a retry needs: " + describe(change.origin));
}

}  // namespace sd::sim::io_path
