#include "sim/io_path/replica_checker.hpp"

#include <algorithm>

namespace sd::sim::io_path {

static bool may_lower_version(const peer::ObjectRequest& request) {
  const ObjectOp op = request.op;
  return op == ObjectOp::pull || op == ObjectOp::remove || op == ObjectOp::collect || op == ObjectOp::exclude ||
         op == ObjectOp::set_aside || request.drop || (is_change(request) && request.previous == Version{});
}

void ReplicaChecker::fail(const Host& at, const Arrival& arrival, const std::string& what) {
  context_.fail(at.name() + " " + what + ": " + describe(Packet{arrival.from, at.id, arrival.request}));
}

void ReplicaChecker::on_arrived(const Host& at, const Arrival& arrival) {
  arrivals_ = arrival.number;
  if (!at.member.store().missing_since() && lack_drives_.erase(at.id) > 0)
    for (auto& [oid, copy] : copies_[at.id]) copy = {{}, {}, 0, arrivals_, copy.replacing};
  // From then on, earlier writes are acknowledged as repeated ones.
  Fence& fence = fences_[at.id][arrival.request.oid];
  if (arrival.request.op == ObjectOp::pull ||
      (is_change(arrival.request) && arrival.request.version.generation >= fence.generation))
    fence.reported = std::max(fence.reported, arrival.request.version);
  // A request that is in flight together with a pull may change what the pull finds.
  if (may_lower_version(arrival.request) || is_change(arrival.request)) pulls_[at.id].erase(arrival.request.oid);
  if (arrival.request.op == ObjectOp::pull) note_pull(at, arrival.request);
  if (!may_lower_version(arrival.request)) return;
  Copy& copy = copies_[at.id][arrival.request.oid];
  copy = {{}, {}, 0, arrivals_, copy.replacing + 1};
  // After a failed pull or another exclusion in this generation, the marker is there already.
  if (arrival.request.op == ObjectOp::exclude &&
      exclusions_.emplace(at.id, arrival.request.oid, arrival.request.generation).second)
    copy.began_at = at.member.journal_ends();
}

void ReplicaChecker::on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const peer::ObjectRequest& request = arrival.request;
  Copy& copy = copies_[at.id][request.oid];
  if (may_lower_version(request) && copy.replacing > 0) --copy.replacing;
  if (request.op == ObjectOp::pull) pulls_[at.id].erase(request.oid);
  if (request.op == ObjectOp::pull && reply.incomplete) exclusions_.emplace(at.id, request.oid, request.generation);
  const auto began_at = arrival.number == copy.voided ? std::exchange(copy.began_at, {}) : StoredMember::JournalEnds{};
  if (reply.status != Status::ok) return;
  if (!began_at.empty() && !lack_drives_.contains(at.id) && !at.member.has_synced_past(began_at))
    fail(at, arrival, "replies before it has synced");
  check_fences(at, arrival, reply);
  if (request.op == ObjectOp::flush) return note_flush(at, arrival.number);
  if (copy.replacing > 0 || arrival.number < copy.voided) return;
  if (is_change(request) || request.op == ObjectOp::pull) copy.acknowledged[arrivals_] = request.version;
  if (is_change(request) && request.fua) copy.durable = std::max(copy.durable, request.version);
  if (request.op == ObjectOp::exclude) {
    copy.excluded_in = request.generation;
    copy.voided = arrivals_ + 1;
  }
  if (request.op == ObjectOp::query && !request.blocks) check_query(at, arrival, reply);
}

void ReplicaChecker::check_fences(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const peer::ObjectRequest& request = arrival.request;
  if (arrival.superseded) fail(at, arrival, "serves a superseded generation");
  Fence& fence = fences_[at.id][request.oid];
  if (request.op == ObjectOp::query && request.version.generation > fence.generation && !reply.incomplete) {
    fence = {request.version.generation, reply.newest(), 0, std::move(fence.earlier)};
    fence.earlier[arrival.number] = reply.newest();
  }
  if (request.op == ObjectOp::collect && request.previous.generation > fence.generation)
    fence = {request.previous.generation, {}, arrival.number};
  const auto reported_it = [&](const auto& query) {
    return query.first > arrival.number && query.second >= request.version;
  };
  if (is_change(request) && request.version.generation < fence.generation && request.version > fence.reported &&
      arrival.number > fence.since && std::ranges::none_of(fence.earlier, reported_it))
    fail(at, arrival, "takes a write that a later round has fenced");
}

void ReplicaChecker::check_query(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) {
  const Copy& copy = copies_[at.id][arrival.request.oid];
  const cluster::Vdi* vdi = at.state.find(reply.vid);
  // Without one of its drives, it must only not deny an object before that has been recovered.
  const bool lacks_drive = at.member.store().missing_since().has_value();
  if (lacks_drive
          ? reply.exists || cluster::is_clean(at.state, cluster::default_pool, ObjectRange::of(arrival.request.oid))
          : lack_drives_.contains(at.id))
    return;
  Version least = copy.durable;
  for (const auto& [when, version] : copy.acknowledged)
    if (when < arrival.number) least = std::max(least, version);
  if (vdi && least.log_index() >= vdi->created_index && reply.newest() < least)
    fail(at, arrival, "has lost version " + describe(least));
  if (vdi && copy.excluded_in >= vdi->created_index && !reply.incomplete)
    fail(at, arrival, "has forgotten its exclusion");
  if (vdi && copy.excluded_in >= vdi->created_index && reply.cause == peer::ObjectReply::Cause::interrupted)
    fail(at, arrival, "reports its exclusion as an interrupted copy");
  if (vdi && copy.excluded_in >= vdi->created_index && reply.version.log_index() < copy.excluded_in)
    fail(at, arrival, "has a marker that an older copy would outrank");
}

void ReplicaChecker::note_pull(const Host& at, const peer::ObjectRequest& request) {
  const Copy& copy = copies_[at.id][request.oid];
  const cluster::Vdi* vdi = at.state.find(request.vid);
  if (!vdi || copy.replacing > 0 || request.strip != 0 || lack_drives_.contains(at.id)) return;
  Fetches& fetches = pulls_[at.id][request.oid];
  fetches.have_no_space = request.keep_reserve && at.member.is_tight() && !at.member.store().holds(request.oid);
  if (copy.acknowledged.empty() || copy.excluded_in != 0 || context_.plan.damage) return;
  const auto history = at.placement.of(at.state, request.vid).history(at.state, request.oid);
  fetches.need_durable_source =
      copy.acknowledged.rbegin()->second.log_index() >= vdi->created_index &&
      std::ranges::all_of(history, [&](const auto& period) { return period.took_writes(at.id); });
}

void ReplicaChecker::check_fetch(const Host& from, const Packet& packet, const peer::ObjectRequest& request) {
  // Only the search for a damaged block takes any version, because a checksum identifies the right one.
  if (request.op == ObjectOp::fetch && request.strip != 0 && request.version == Version{} && !context_.plan.damage)
    context_.fail(from.name() + " rebuilds a strip from whatever version it gets: " + describe(packet));
  const auto pull = pulls_[from.id].find(request.oid);
  if (pull == pulls_[from.id].end()) return;
  const bool is_current = request.generation == from.state.generation(request.vid);  // else it stores nothing
  if (request.op == ObjectOp::fetch_info && pull->second.need_durable_source && is_current && !request.fua)
    context_.fail(from.name() + " replaces a current copy with data that may be volatile: " + describe(packet));
  if (request.op == ObjectOp::fetch_info && pull->second.need_durable_source && is_current)
    copies_[from.id][request.oid].began_at = from.member.journal_ends();
  if (request.op == ObjectOp::fetch && pull->second.have_no_space && from.member.is_tight())
    context_.fail(from.name() + " takes its reserve for a new copy: " + describe(packet));
}

void ReplicaChecker::note_flush(const Host& at, std::uint64_t arrived) {
  for (auto& [oid, copy] : copies_[at.id])
    for (const auto& [when, version] : copy.acknowledged)
      if (when < arrived) copy.durable = std::max(copy.durable, version);
}

void ReplicaChecker::on_sent(const Host& from, const Packet& packet) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message)) check_fetch(from, packet, *request);
  if (const auto* request = std::get_if<peer::DigestRequest>(&packet.message))
    surveys_.try_emplace({from.id, request->id}, arrivals_);
  if (const auto* reply = std::get_if<peer::DigestReply>(&packet.message))
    note_flush(from, surveys_[{packet.to, reply->id}]);
}

// What a lost drive held is recovered then, or was named by no index. A later epoch does not renew the promise.
void ReplicaChecker::on_committed(const cluster::CommandBody& command) {
  const auto* mark = command.get_if<cluster::MarkRangesClean>();
  if (!mark) return;
  for (const NodeId id : lack_drives_)
    for (auto& [oid, copy] : copies_[id])
      if (std::ranges::any_of(mark->ranges, [&](ObjectRange range) { return range.contains(oid); }))
        copy = {{}, {}, 0, arrivals_, copy.replacing};
}

void ReplicaChecker::on_stopped(const Host& at, bool power) {
  fences_.erase(at.id);
  pulls_.erase(at.id);
  // At the next start, damage to an unflushed direct write cannot be told from a torn write.
  const bool may_look_torn = context_.plan.damage && at.id == damaged_node;
  for (auto& [oid, copy] : copies_[at.id]) {
    copy.replacing = 0;
    if (power || may_look_torn) copy.acknowledged.clear();
  }
}

}  // namespace sd::sim::io_path
