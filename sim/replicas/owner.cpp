#include "sim/replicas/owner.hpp"

#include "sim/replicas/describe.hpp"

namespace sd::sim::replicas {

// --- Requests and replies

Request Owner::request(Op op, NodeId to) const {
  Request made;
  made.op = op;
  made.vid = vid_;
  made.generation = context_.state.generation(vid_);
  made.oid = object_of(vid_);
  if (op != Op::query && op != Op::collect) made.strip = context_.strip_at(to);
  return made;
}

void Owner::send(NodeId to, Request request) {
  request.id = ++requests_;
  cluster_.send(to, request, true);
  waiting_[requests_] = {to, std::move(request), context_.now};
}

void Owner::give_up() {
  waiting_.clear();
  phase_ = Phase::unpeered;
}

void Owner::follow_generation() {
  const std::uint64_t generation = context_.state.generation(vid_);
  if (std::exchange(generation_, generation) == generation) return;
  give_up();
  rounds_ = 0;
  copied_ = {};
}

void Owner::tick() {
  constexpr unsigned most_retries = 60;
  follow_generation();
  for (auto& [id, waiting] : waiting_) {
    if (context_.now < waiting.sent + milliseconds(500)) continue;
    waiting.sent = context_.now;
    cluster_.send(waiting.to, waiting.request, false);
    // A move that waits for space holds requests back.
    if ((context_.calm || !context_.plan.tight) && ++waiting.retries > most_retries)
      context_.fail("node" + std::to_string(waiting.to) + " never replies to " + text_of(waiting.request),
                    Outcome::liveness);
  }
}

void Owner::on_reply(NodeId from, const Reply& reply) {
  const auto found = waiting_.find(reply.id);
  if (found == waiting_.end()) return;
  const Op op = found->second.request.op;
  const bool is_ok = reply.status == Status::ok;
  if (op == Op::query && !is_ok) return;
  Peer& peer = peers_[from - 1];
  if (op == Op::query) {
    peer.reported = reply.newest();
    peer.is_complete = reply.exists && !reply.incomplete;
    peer.can_move = !reply.incomplete && reply.pending.empty();
  }
  if (op == Op::write || op == Op::zero || op == Op::settle) peer.is_current = peer.is_current && is_ok;
  if (op == Op::pull && is_ok) {
    peer.is_current = true;
    peer.is_pulled = peer.is_removed = false;
    pulled_ = from;
  }
  has_seen_damage_ = has_seen_damage_ || reply.damaged != 0;
  waiting_.erase(found);
}

void Owner::on_asked(NodeId source) {
  follow_generation();
  if (context_.plan.removals && !context_.calm && phase_ == Phase::peered && context_.one_in(16)) remove(source);
}

void Owner::glance() {
  const NodeId to = context_.some_node();
  Request sent = request(context_.one_in(2) ? Op::query : Op::read, to);
  if (sent.op == Op::read) {
    const std::uint32_t first = context_.below(4);
    sent.offset = first * limits::block_size;
    sent.length = (1 + context_.below(context_.one_in(4) ? used_blocks - first : 2)) * limits::block_size;
  } else if (context_.one_in(8)) {  // a faulty node names a generation that has not begun
    sent.version.generation = Version::generation_of(sent.generation + 1 + context_.below(1000), 1);
  }
  cluster_.send(to, sent, true);
}

// --- Peering

Version Owner::next_round() { return round_ = {Version::generation_of(generation_, rounds_++), 0}; }

void Owner::peer() {
  follow_generation();
  next_round();
  phase_ = Phase::peering;
  has_written_ = false;
  for (NodeId node = 1; node <= context_.nodes(); ++node) {
    Request query = request(Op::query, node);
    query.version = round_;
    send(node, std::move(query));
  }
}

std::vector<NodeId> Owner::current() const {
  std::vector<NodeId> nodes;
  for (NodeId node = 1; node <= context_.nodes(); ++node)
    if (peers_[node - 1].is_current) nodes.push_back(node);
  return nodes;
}

void Owner::decide() {
  const std::span peers(peers_.data(), context_.nodes());
  phase_ = Phase::peered;
  head_ = committed_ = {};
  for (const Peer& peer : peers)
    if (!peer.reported.is_marker()) head_ = std::max(head_, peer.reported);
  for (Peer& peer : peers) peer.is_current = peer.is_complete && peer.reported == head_;
  if (current().size() < context_.plan.redundancy.data) head_ = {};
  // No pull of a version that is given up may be in flight.
  if (head_ < copied_) return cluster_.begin_generation(vid_);
  if (head_ != Version{}) return;
  for (Peer& peer : peers) peer.is_current = true;
  write();
}

// --- What it does next

void Owner::step() {
  follow_generation();
  if (is_waiting() && phase_ == Phase::peered && context_.one_in(context_.plan.impatient ? 24 : 400)) give_up();
  if (is_waiting()) return;
  if (phase_ == Phase::peering)
    decide();
  else if (phase_ == Phase::unpeered || current().size() < context_.plan.redundancy.data)
    return peer();
  else
    act();
  if (is_waiting() && context_.one_in(head_.sequence <= 2 ? 2 : context_.plan.impatient ? 8 : 32)) peer_at_once();
}

void Owner::peer_at_once() {
  give_up();
  peer();
}

void Owner::act() {
  if (const NodeId last = std::exchange(inspected_, 0); last != 0 && has_seen_damage_) return repair(last);
  if (const NodeId last = std::exchange(pulled_, 0); last != 0 && context_.plan.rot) return inspect(inspected_ = last);
  const NodeId node = context_.some_node();
  const std::uint32_t choice = context_.below(16);
  if (!peers_[node - 1].is_current && choice < 12) return catch_up(node);
  if (choice < 7) return write();
  if (choice < 9) return inspect(inspected_ = node);
  if (choice < 11 && context_.plan.rot) return repair(node);
  if (choice == 11 && context_.plan.removals) return remove(node);
  if (choice == 12) return send(node, request(Op::flush, node));
  if (choice == 13) return commit();
}

void Owner::write() {
  has_written_ = true;
  const std::vector<NodeId> nodes = current();
  // Where space is tight, one node has to copy all objects.
  if (context_.plan.tight && head_ == Version{})
    peers_.front().is_current = false;
  else if (nodes.size() > context_.plan.redundancy.data && context_.one_in(3))
    peers_[nodes[context_.below(nodes.size())] - 1].is_current = false;
  const Version known = head_;
  do write_once(known);
  while (context_.one_in(3));
}

void Owner::write_once(Version known) {
  Contents::Change change{.vid = vid_, .version = {round_.generation, head_.sequence + 1}, .previous = head_};
  change.first = (context_.one_in(4) ? limits::blocks_per_chunk - 1 : 0) + context_.below(3);
  change.count = 1 + context_.below(context_.plan.wide && context_.one_in(3) ? limits::blocks_per_chunk - 1 : 2);
  change.zeros = context_.one_in(8);
  if (context_.plan.coded && !change.zeros) change.spared = context_.below(3);
  cluster_.contents.add(change);
  head_ = change.version;
  const bool fua = context_.one_in(8), commits = context_.plan.coded && context_.one_in(2);
  for (const NodeId node : current()) {
    Request sent = request(change.zeros ? Op::zero : Op::write, node);
    sent.version = change.version;
    sent.previous = change.previous;
    sent.settled = commits ? known : Version{};
    sent.fua = fua;
    sent.offset = change.first * limits::block_size;
    sent.length = node == change.spared ? 0 : change.count * limits::block_size;
    if (!change.zeros && sent.length > 0) sent.payload.push_back(cluster_.contents.payload(change, node));
    send(node, std::move(sent));
  }
}

void Owner::commit() {
  if (!context_.plan.coded) return;
  committed_ = head_;
  for (const NodeId node : current()) {
    Request settle = request(Op::settle, node);
    settle.version = head_;
    send(node, std::move(settle));
  }
}

void Owner::catch_up(NodeId node) {
  Peer& peer = peers_[node - 1];
  // At old levels a strip may only pose as incomplete, and take later writes while it is rebuilt.
  const bool may_pose = context_.plan.coded && context_.plan.level < lost_disk_level && peer.reported == head_;
  if (head_ <= peer.excluded || may_pose) return write();
  // Only a new round keeps a late first write from replacing an incomplete copy.
  if (has_written_) return this->peer();
  if (context_.plan.coded && committed_ != head_) return commit();
  if (context_.plan.removals && context_.one_in(5)) return remove(node);
  const bool has_tried = peer.is_pulled || peer.is_removed;
  if (context_.plan.level < reserve_level || !context_.one_in(has_tried ? 2 : 6)) return pull(node);
  if (context_.one_in(2)) pull(node);  // and it does not wait for that
  copied_ = head_;
  peer.excluded = head_;
  Request exclusion = request(Op::exclude, node);
  exclusion.version = head_;
  exclusion.previous = peer.reported;
  send(node, std::move(exclusion));
}

void Owner::pull(NodeId node) {
  Peer& peer = peers_[node - 1];
  std::vector<NodeId> sources = current();
  std::erase(sources, node);
  if (sources.empty()) return;
  std::ranges::rotate(sources, sources.begin() + context_.below(sources.size()));
  copied_ = head_;
  peer.is_pulled = !peer.is_current;
  Request pull = request(Op::pull, node);
  pull.version = head_;
  pull.previous = peer.reported;
  pull.damaged = peer.is_current;
  pull.background = context_.one_in(4);
  pull.keep_reserve = context_.plan.level >= reserve_level;
  if (context_.plan.coded) {
    for (const NodeId source : sources) pull.strips.push_back({source, context_.strip_at(source)});
  } else {
    pull.source = sources.front();
    for (NodeId helper = 1; helper <= context_.nodes(); ++helper)
      if (helper != pull.source) pull.helpers.push_back(helper);
  }
  send(node, std::move(pull));
}

void Owner::repair(NodeId node) {
  if (peers_[node - 1].is_current && context_.one_in(2))
    return context_.plan.coded && committed_ != head_ ? commit() : pull(node);
  Request repair = request(Op::repair, node);
  repair.length = used_blocks * limits::block_size;
  for (NodeId helper = 1; helper <= context_.nodes(); ++helper) repair.helpers.push_back(helper);
  send(node, std::move(repair));
}

void Owner::inspect(NodeId node) {
  has_seen_damage_ = false;
  for (std::uint32_t chunk = 0; chunk < used_chunks; ++chunk) {
    Request fetch = request(Op::fetch, node);
    fetch.offset = chunk * limits::chunk_size;
    fetch.length = limits::chunk_size;
    send(node, std::move(fetch));
  }
}

void Owner::remove(NodeId node) {
  const bool is_everywhere = context_.one_in(3);
  Request removal = request(Op::collect, node);
  removal.version = head_;
  removal.previous = next_round();
  peers_[node - 1].is_removed = true;
  for (NodeId each = 1; each <= context_.nodes(); ++each)
    if (each == node || is_everywhere) send(each, removal);
  phase_ = Phase::unpeered;
}

}  // namespace sd::sim::replicas
