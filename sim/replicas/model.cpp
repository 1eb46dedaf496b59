#include "sim/replicas/model.hpp"

namespace sd::sim::replicas {

static void raise_to(Version& version, Version least) { version = std::max(version, least); }

static Version after(Version version) { return {version.generation, version.sequence + 1}; }

bool Model::binds(const Arrival& arrival) {
  const Copy& now = copy(arrival.request.vid, arrival.at);
  return !now.is_void && arrival.number >= now.since;
}

void Model::release(Copy& copy) {
  copy.floor = copy.durable = copy.excluded = {};
  copy.fenced_round = 0;
  copy.on_lost_drive = false;
  copy.since = arrivals_.size() + 1;
}

void Model::on_sent(NodeId to, const Request& request) {
  Copy& sent_to = copy(request.vid, to);
  if (is_change(request) || request.op == Op::pull) raise_to(sent_to.offered, request.version);
  if (request.op == Op::pull || request.op == Op::exclude) raise_to(sent_to.replaced, request.version);
  raise_to(sent_to.committed, request.op == Op::settle ? request.version : request.settled);
  if (request.op == Op::collect || (is_change(request) && request.previous == Version{})) {
    release(sent_to);
    sent_to.is_void = true;
    sent_to.void_round = std::max(request.version, request.previous).generation;
  }
}

const Arrival& Model::on_arrived(NodeId from, NodeId at, const Request& request) {
  Copy& here = copy(request.vid, at);
  // A late pull may complete an incomplete copy at an older version.
  if (request.op == Op::pull && request.version < here.floor && here.may_be_incomplete()) {
    here.floor = request.version;
    here.durable = std::min(here.durable, here.floor);
    here.since = arrivals_.size() + 1;
  }
  Arrival& arrival = arrivals_.emplace_back(arrivals_.size() + 1, from, at, request, here);
  arrival.request.payload.clear();
  if (request.op == Op::flush)
    for (const auto& copies : copies_) arrival.floors.push_back(copies[at - 1].floor);
  return arrival;
}

void Model::on_replied(const Arrival& arrival, const Reply& reply) {
  const Request& request = arrival.request;
  if (reply.status != Status::ok) return;
  if (request.op == Op::flush) return on_flushed(arrival);
  Copy& here = copy(request.vid, arrival.at);
  const bool is_round = request.version.log_index() == request.generation;
  const bool ends_void = is_change(request) ? request.version.generation == here.void_round
                                            : request.op == Op::query && request.version.generation > here.void_round;
  if (here.is_void && is_round && ends_void && arrival.number >= here.since) {
    here.is_void = false;
    here.since = arrival.number;
  }
  if (!binds(arrival)) return;
  if (request.op == Op::query) on_query_reply(arrival, reply);
  if (request.op == Op::exclude) raise_to(here.excluded, request.version);
  if (is_change(request) || request.op == Op::pull) raise_to(here.floor, request.version);
  if (is_change(request) && request.fua) raise_to(here.durable, request.version);
  if (here.floor > here.excluded) here.excluded = {};
}

void Model::on_query_reply(const Arrival& arrival, const Reply& reply) {
  if (reply.incomplete) return;
  const Request& query = arrival.request;
  Copy& here = copy(query.vid, arrival.at);
  raise_to(here.floor, reply.newest());
  if (query.version.log_index() != query.generation || query.version.generation <= here.fenced_round) return;
  here.fenced_round = query.version.generation;
  here.fenced_at = reply.newest();
}

void Model::on_flushed(const Arrival& arrival) {
  for (Vid vid = 1; vid <= copies_.size(); ++vid)
    if (Copy& here = copy(vid, arrival.at); arrival.number >= here.since)
      raise_to(here.durable, arrival.floors[vid - 1]);
}

void Model::on_power_loss(NodeId node) {
  for (auto& copies : copies_) copies[node - 1].floor = copies[node - 1].durable;
}

void Model::on_lost_drive(NodeId node) {
  losses(node).drive = true;
  losses(node).was_clean_alone = false;
  for (auto& copies : copies_) {
    Copy& here = copies[node - 1];
    const bool was_stored = here.is_stored() || here.on_lost_drive;
    release(here);
    here.on_lost_drive = was_stored;
    raise_to(here.replaced, after(here.offered));  // a move from that drive leaves an incomplete copy
  }
}

void Model::on_deleted(Vid vid) {
  for (Copy& each : copies_[vid - 1]) release(each);
}

void Model::on_clean(NodeId alone) {
  for (NodeId node = 1; node <= context_.nodes(); ++node) {
    Losses& lost = losses(node);
    lost.writes_through = 0;
    lost.was_clean_alone = node == alone;
    lost.drive = lost.drive && alone != 0 && node != alone;
    for (auto& copies : copies_) copies[node - 1].on_lost_drive = false;
  }
}

}  // namespace sd::sim::replicas
