#include "sim/io_path/data_wiring.hpp"

#include <algorithm>

namespace sd::sim {

std::string describe(const Version& version) {
  return std::to_string(version.log_index()) + "." + std::to_string(version.round()) + "/" +
         std::to_string(version.sequence);
}

std::string describe(const DataPacket& packet) {
  constexpr std::string_view names[] = {"write",   "zero",       "read",          "query",         "flush",
                                        "pull",    "fetch_info", "fetch",         "remove",        "repair",
                                        "collect", "lost",       "settle",        "list",          "exclude",
                                        "space",   "in_flight",  "show_receipts", "keep_receipts", "unnamed"};
  std::string text = std::to_string(packet.from) + "->" + std::to_string(packet.to) + " ";
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message))
    return text + std::string(names[static_cast<std::size_t>(request->op)]) + " " + std::to_string(request->id) + " " +
           to_string(request->oid) + (request->strip != 0 ? "_" + std::to_string(request->strip) : "") + " " +
           describe(request->version) + " after " + describe(request->previous) + " in " +
           std::to_string(request->generation);
  if (const auto* reply = std::get_if<peer::ObjectReply>(&packet.message))
    return text + "reply " + std::to_string(reply->id) + " " + std::string(to_string(reply->status)) + " " +
           describe(reply->version) + (reply->pending.empty() ? "" : " .. " + describe(reply->pending.back())) +
           (reply->incomplete ? " incomplete" : "") + " in " + std::to_string(reply->generation);
  if (const auto* asked = std::get_if<peer::GatewayRequest>(&packet.message))
    return text + "forwarded " + std::to_string(asked->id) + " op " + std::to_string(static_cast<int>(asked->op)) +
           " origin " + std::to_string(asked->origin);
  if (const auto* answered = std::get_if<peer::GatewayReply>(&packet.message))
    return text + "answer " + std::to_string(answered->id) + " " + std::string(to_string(answered->status));
  if (const auto* scan = std::get_if<peer::ScanRequest>(&packet.message))
    return text + "scan " + std::to_string(scan->id) + " of VDI " + std::to_string(vid_at(scan->range.begin));
  if (const auto* scanned = std::get_if<peer::ScanReply>(&packet.message))
    return text + "scanned " + std::to_string(scanned->id) + (scanned->ended ? "" : " in part") +
           (scanned->left.empty() ? "" : ", objects are left");
  return text + "message " + std::to_string(packet.message.index());
}

bool DataWiring::take_effects(DataNode& at) {
  bool busy = false;
  for (auto* requests : {&at.fx.volume.requests, &at.collecting, &at.member->requests}) {
    busy = busy || !requests->empty();
    for (auto& [to, request] : std::exchange(*requests, {})) send(at, to, std::move(request));
  }
  for (auto& [to, reply] : std::exchange(at.member->replies, {})) {
    busy = true;
    on_member_reply(at, reply);
    send(at, to, std::move(reply));
  }
  for (auto& [to, message] : std::exchange(at.fx.messages, {})) send(at, to, std::move(message));
  for (auto& [to, reply] : std::exchange(at.member->digests, {})) send(at, to, std::move(reply));
  for (auto& [to, message] : std::exchange(at.recovery_fx.messages, {})) send(at, to, std::move(message));
  for (auto& mark : std::exchange(at.recovery_fx.marks, {})) on_proposal(at, std::move(mark));
  busy = busy || !at.fx.done.empty();
  for (const IoDone& done : std::exchange(at.fx.done, {})) on_done(done);
  for (auto& command : std::exchange(at.fx.proposals, {})) on_proposal(at, std::move(command));
  at.fx.volume.unreadable.clear();
  for (auto& command : std::exchange(at.fx.volume.proposals, {})) on_proposal(at, std::move(command));
  for (const std::string& notice : std::exchange(at.fx.volume.notices, {})) {
    last_notice_ = "node " + std::to_string(at.id) + ": " + notice;
    tell([&] { return last_notice_; });
  }
  return busy;
}

void DataWiring::dispatch(DataPacket&& packet) {
  DataNode& to = node(packet.to);
  const NodeId from = packet.from;
  if (auto* request = std::get_if<peer::ObjectRequest>(&packet.message)) {
    if (request->op == peer::ObjectRequest::Op::lost)
      to.gateway->on_lost_copy(now_, *request, to.fx);
    else if (request->is_for_gateway())
      to.fx.messages.emplace_back(from, to.gateway->reply_to(*request));
    else
      to.member->on_request(now_, from, std::move(*request), to.in_cluster());
  } else if (auto* reply = std::get_if<peer::ObjectReply>(&packet.message)) {
    if (reply->asker == peer::Asker::member)
      to.member->on_reply(now_, from, std::move(*reply));
    else if (reply->asker == peer::Asker::collector)
      to.collector->on_reply(now_, from, std::move(*reply), to.collecting);
    else
      to.gateway->on_object_reply(now_, from, std::move(*reply), to.fx);
  } else if (auto* forwarded = std::get_if<peer::GatewayRequest>(&packet.message)) {
    to.gateway->on_request(now_, from, std::move(*forwarded), to.fx);
  } else if (auto* answered = std::get_if<peer::GatewayReply>(&packet.message)) {
    to.gateway->on_reply(now_, from, std::move(*answered), to.fx);
  } else if (auto* digest = std::get_if<peer::DigestRequest>(&packet.message)) {
    to.member->on_digest_request(now_, from, std::move(*digest), to.in_cluster());
  } else if (const auto* scan = std::get_if<peer::ScanRequest>(&packet.message)) {
    to.gateway->on_scan_request(now_, from, *scan, to.fx);
  } else if (const auto* digested = std::get_if<peer::DigestReply>(&packet.message)) {
    if (to.coordinator) to.coordinator->on_digest(now_, from, *digested, to.recovery_fx);
  } else if (const auto* scanned = std::get_if<peer::ScanReply>(&packet.message)) {
    if (to.coordinator) to.coordinator->on_scan(now_, from, *scanned, to.recovery_fx);
  } else {
    to.gateway->on_retry_message(now_, from, packet.message, to.fx);
  }
}

bool DataWiring::tick(DataNode& at, std::size_t budget, bool adopt) {
  at.gateway->tick(now_, at.fx);
  at.member->tick(now_);
  if (at.collector) at.collector->tick(now_, at.serving, at.collecting);
  const bool recovers = at.serving && at.state.epochs.size() > 1;
  if (at.state.level < ranges_level) {
    if (recovers && at.gateway->recover(now_, budget, adopt, at.fx)) at.clean = at.state.applied;
    return recovers;
  }
  at.gateway->drive_scans(now_, at.fx);
  at.gateway->end_idle_volumes(now_, [](Vid) { return false; }, at.fx);
  if (!recovers || !adopt) return recovers;
  if (!at.coordinator)
    at.coordinator =
        std::make_unique<recovery::Coordinator>(at.state, at.placement, recovery_limits_, ++coordinators_ << 40);
  at.coordinator->tick(now_, at.recovery_fx);
  return recovers;
}

DataNode& DataWiring::add_node(std::uint64_t seed, const StoredMember::Options& options) {
  DataNode& made = *nodes_.emplace_back(std::make_unique<DataNode>());
  made.id = nodes_.size();
  made.member = std::make_unique<StoredMember>(made.id, pool_, made.state, made.placement, seed, options);
  return made;
}

void DataWiring::start_process(DataNode& at, std::uint64_t drawn, const replication::Limits& limits) {
  at.incarnation = incarnation_of(++at.starts, drawn);
  at.member->start(now_);
  at.gateway = std::make_unique<Gateway>(at.id, at.incarnation, pool_, at.state, at.placement, limits, at.cache.get());
}

void DataWiring::stop_process(DataNode& at, bool power) {
  at.serving = false;
  at.collector.reset();
  at.gateway.reset();
  at.coordinator.reset();
  at.recovery_fx = {};
  at.fx = {};
  at.member->stop(power);
  std::erase_if(packets_, [&](const DataPacket& p) { return p.to == at.id; });
}

void DataWiring::commit(cluster::CommandBody&& command) {
  log_.push_back({0, 1, 0, std::move(command)});
  const Status status = state_.apply(log_.size(), log_.back()).status;
  tell([&] {
    return "log " + std::to_string(log_.size()) + ": command " + std::to_string(log_.back().body.index()) + " " +
           std::string(to_string(status));
  });
}

bool DataWiring::apply_log(DataNode& at, std::uint64_t index) {
  index = std::min<std::uint64_t>(index, log_.size());
  if (at.state.applied >= index) return false;
  while (at.state.applied < index) at.state.apply(at.state.applied + 1, log_[at.state.applied]);
  at.placement.follow(at.state);
  return true;
}

cluster::Join DataWiring::join_of(const DataNode& at) const {
  const cluster::Member* known = state_.member(at.id);
  cluster::Join join;
  join.member.id = at.id;
  join.member.incarnation = at.incarnation;
  join.member.address = Endpoint::v4(10, 0, 0, static_cast<std::uint8_t>(at.id), 7000);
  join.member.zone = static_cast<std::uint32_t>(at.id);
  join.member.vnodes = at.stores ? 8 : 0;
  join.member.newest = newest_level;
  join.follows = known ? known->incarnation : 0;
  return join;
}

bool DataWiring::may_mark_clean() const {
  if (state_.level >= ranges_level) return false;
  for (const auto& [vid, vdi] : state_.vdis)
    if (!vdi.deleting && vdi.owner != 0 && (!state_.is_up(vdi.owner) || node(vdi.owner).clean < state_.generation(vid)))
      return false;
  return state_.epochs.size() > 1;
}

}  // namespace sd::sim
