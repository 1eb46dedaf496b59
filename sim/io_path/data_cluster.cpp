#include "sim/io_path/data_cluster.hpp"

#include <algorithm>

namespace sd::sim {

namespace {

std::string role_of(const cluster::Vdi& vdi) {
  return vdi.predecessor != 0 ? "successor" : vdi.hidden ? "deleted snapshot" : vdi.frozen != 0 ? "snapshot" : "VDI";
}

// Empty for a guest's own write, and for what is only a part of another stage.
std::string stage_of(const cluster::State& state, const peer::ObjectRequest& request) {
  using Op = peer::ObjectRequest::Op;
  const cluster::Vdi* vdi = state.find(request.vid);
  if (!vdi || request.origin != Origin{}) return {};
  const std::string object = request.oid.is_data() ? "data" : "index";
  if (request.asker == peer::Asker::collector)
    return request.op == Op::collect ? "collector removes"
           : request.op == Op::read  ? "collector reads index"
                                     : "collector queries";
  switch (request.op) {
    case Op::flush: return "flush " + role_of(*vdi);
    case Op::write: return "write " + object + " of " + role_of(*vdi);
    case Op::zero: return "trim " + role_of(*vdi);
    case Op::read: return (request.blocks ? "read blocks" : "read " + object) + " of " + role_of(*vdi);
    case Op::query: return "query " + object + " of " + role_of(*vdi);
    case Op::collect: return "remove from " + role_of(*vdi);
    case Op::pull: return "pull";
    default: return {};
  }
}

std::string stage_of(const cluster::CommandBody& command) {
  if (const auto* move = command.get_if<cluster::MoveOn>()) return move->finish ? "last MoveOn" : "MoveOn";
  return command.is<cluster::SealVdi>() ? "SealVdi" : command.is<cluster::ReleaseVdi>() ? "ReleaseVdi" : "";
}

}  // namespace

DataCluster::DataCluster(std::uint64_t seed, BufferPool& pool, Observer& observer)
    : random_(seed), pool_(pool), observer_(observer) {
  StoredMember::Options options;
  options.store.journal_bytes = 4u << 20;
  options.store.preallocate_journal = false;
  options.store.reserve_bytes = 1u << 20;
  for (NodeId id = 1; id <= nodes; ++id) {
    Node& node = *nodes_.emplace_back(std::make_unique<Node>());
    node.id = id;
    node.member = std::make_unique<StoredMember>(id, pool_, node.state, node.placement, random_.next(), options);
    start(id);
  }
}

// --- The cluster log

void DataCluster::append(cluster::CommandBody command) {
  log_.push_back({0, 1, 0, std::move(command)});
  const Status status = state_.apply(log_.size(), log_.back()).status;
  observer_.on_trace([&] {
    return "log " + std::to_string(log_.size()) + ": command " + std::to_string(log_.back().body.index()) + " " +
           std::string(to_string(status));
  });
}

void DataCluster::follow_log(Node& node) {
  const std::uint64_t until = std::min<std::uint64_t>(node.state.applied + 1 + random_.below(3), log_.size());
  while (node.state.applied < until) node.state.apply(node.state.applied + 1, log_[node.state.applied]);
  node.placement.follow(node.state);
  node.gateway->on_state(now_, node.fx);
  node.gateway->set_serving(now_, node.serves(), node.fx);
  node.member->on_state(now_, node.serves());
  settle(node);
}

void DataCluster::mark_clean() {
  if (state_.epochs.size() < 2) return;
  for (const auto& [vid, vdi] : state_.vdis)
    if (!vdi.deleting && vdi.owner != 0 &&
        (!state_.member(vdi.owner)->up || at(vdi.owner).clean < state_.generation(vid)))
      return;
  const cluster::MarkClean clean{state_.epoch()};
  durability_.on_proposed(state_, clean);
  append(clean);
}

// --- Events

void DataCluster::submit(NodeId node, std::uint64_t ticket, IoRequest&& request) {
  at(node).gateway->submit(now_, ticket, std::move(request), at(node).fx);
  settle(at(node));
}

bool DataCluster::step() {
  std::vector<std::size_t> ready;
  for (std::size_t i = 0; i < packets_.size(); ++i)
    if (now_ >= std::max(packets_[i].not_before, at(packets_[i].to).stalled_until)) ready.push_back(i);
  std::vector<Node*> busy, behind;
  for (const auto& node : nodes_) {
    if (node->gateway && node->member->busy()) busy.push_back(node.get());
    if (node->gateway && node->state.applied < log_.size()) behind.push_back(node.get());
  }
  if (ready.empty() && busy.empty() && behind.empty()) return false;
  std::size_t choice = random_.below(ready.size() + busy.size() + behind.size());
  if (choice < ready.size()) {
    Packet packet = std::move(packets_[ready[choice]]);
    packets_.erase(packets_.begin() + static_cast<std::ptrdiff_t>(ready[choice]));
    Node& to = at(packet.to);
    deliver(std::move(packet));
    settle(to);
  } else if (choice -= ready.size(); choice < busy.size()) {
    busy[choice]->member->step(now_);
    settle(*busy[choice]);
  } else {
    follow_log(*behind[choice - busy.size()]);
  }
  return true;
}

void DataCluster::pass(Time time) {
  now_ += time;
  for (auto& [committed_at, command] : std::exchange(proposals_, {}))
    if (now_ >= committed_at)
      append(std::move(command));
    else
      proposals_.emplace_back(committed_at, std::move(command));
  bool adopts = true;
  for (const auto& node : nodes_) {
    if (!node->gateway) continue;
    node->gateway->tick(now_, node->fx);
    node->member->tick(now_);
    node->collector->tick(now_, node->serves(), node->collecting);
    if (node->serves() && node->state.epochs.size() > 1 &&
        node->gateway->recover(now_, 4, std::exchange(adopts, false), node->fx))
      node->clean = node->state.applied;
    settle(*node);
    if (error_.empty()) error_ = node->gateway->check_state();
    if (error_.empty()) error_ = node->collector->check_state();
    if (error_.empty() && node->member->failed()) error_ = "a store has failed without a cause";
  }
  mark_clean();
}

// --- Messages

void DataCluster::settle(Node& node) {
  for (bool more = true; more;) {
    more = node.member->settle(now_);
    take_effects(node);
    for (; !local_.empty(); more = true) {
      Packet packet = std::move(local_.front());
      local_.pop_front();
      deliver(std::move(packet));
    }
  }
}

void DataCluster::take_effects(Node& node) {
  for (auto* requests : {&node.fx.volume.requests, &node.collecting, &node.member->requests})
    for (auto& [to, request] : std::exchange(*requests, {})) {
      note_request(node, to, request);
      send(node, to, std::move(request));
    }
  for (auto& [to, reply] : std::exchange(node.member->replies, {})) {
    durability_.on_reply(node.id, reply);
    send(node, to, std::move(reply));
  }
  for (auto& [to, message] : std::exchange(node.fx.messages, {})) send(node, to, std::move(message));
  for (auto& command : std::exchange(node.fx.proposals, {})) {
    durability_.on_proposed(node.state, command);
    if (const std::string stage = stage_of(command); !stage.empty()) observer_.on_stage(stage, node.id, node.id);
    const Time delay = random_.below(8) == 0 ? random_.below(seconds(2)) : 0;
    proposals_.emplace_back(now_ + delay, std::move(command));
  }
  for (const std::string& notice : std::exchange(node.fx.volume.notices, {}))
    observer_.on_trace([&] { return "node " + std::to_string(node.id) + ": " + notice; });
  for (const IoDone& done : std::exchange(node.fx.done, {})) observer_.on_done(done);
}

void DataCluster::note_request(const Node& from, NodeId to, const peer::ObjectRequest& request) {
  const std::string stage = stage_of(from.state, request);
  observer_.on_trace([&] {
    return "  " + std::to_string(from.id) + "->" + std::to_string(to) + " op " +
           std::to_string(static_cast<int>(request.op)) + " " + to_string(request.oid) + " " +
           std::to_string(request.offset) + "+" + std::to_string(request.length) + " in " +
           std::to_string(request.generation) + " " + stage;
  });
  durability_.on_sent(from.state, to, request);
  if (request.asker == peer::Asker::collector && request.op == peer::ObjectRequest::Op::collect)
    check_removal(from, request);
  if (!stage.empty()) observer_.on_stage(stage, from.id, to);
}

// Only a copy that belongs elsewhere is judged here. If a collector takes a needed object for an orphan, reads show it.
void DataCluster::check_removal(const Node& from, const peer::ObjectRequest& request) {
  if (from.state.epochs.size() > 1) error_ = "a collector removes a copy while recovery is in progress";
  const cluster::Vdi* vdi = state_.find(request.vid);
  if (vdi->deleting || vdi->hidden || vdi->predecessor != 0 || vdi->successor != 0) return;
  const std::size_t wanted = vdi->redundancy(request.oid).size();
  const ActingSet acting = from.placement.of(cluster::default_pool).acting(request.oid, wanted);
  if (request.oid.is_data() || std::ranges::find(acting, from.id) != acting.end()) return;
  const auto may_hold = [&](NodeId member) { return !runs(member) || at(member).member->store().holds(request.oid); };
  if (acting.size() < wanted || !std::ranges::all_of(acting, may_hold))
    error_ = "a collector removes its copy of " + to_string(request.oid) + " before all acting members have one";
}

void DataCluster::send(Node& from, NodeId to, peer::Message&& message) {
  if (to == from.id) return local_.push_back({from.id, to, 0, std::move(message)});
  if (!runs(to)) return;
  const Time delay = random_.below(150) == 0 ? random_.below(milliseconds(2500)) : 0;
  packets_.push_back({from.id, to, now_ + delay, std::move(message)});
}

void DataCluster::deliver(Packet&& packet) {
  Node& to = at(packet.to);
  const NodeId from = packet.from;
  if (auto* request = std::get_if<peer::ObjectRequest>(&packet.message)) {
    durability_.on_arrived(to.id, *request);
    if (request->op == peer::ObjectRequest::Op::lost)
      to.gateway->on_lost_copy(now_, *request, to.fx);
    else if (request->is_for_gateway())
      to.fx.messages.emplace_back(from, to.gateway->reply_to(*request));
    else
      to.member->on_request(now_, from, std::move(*request), to.serves());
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
  } else {
    to.gateway->on_retry_message(now_, from, packet.message, to.fx);
  }
}

// --- Processes

void DataCluster::stop(NodeId id, bool power) {
  Node& node = at(id);
  node.collector.reset();
  node.gateway.reset();
  node.fx = {};
  node.member->stop(power);
  node.boots += power;
  durability_.on_stopped(id);
  std::erase_if(packets_, [&](const Packet& p) { return p.to == id || (p.from == id && random_.below(2) == 0); });
}

void DataCluster::remove(NodeId id) {
  if (!runs(id) && state_.member(id)->up) append(cluster::Remove{id, at(id).incarnation});
}

void DataCluster::start(NodeId id) {
  if (runs(id)) return;
  Node& node = at(id);
  cluster::Join join;
  join.follows = node.incarnation;
  node.incarnation = incarnation_of(++node.starts, drawn_since_boot(random_.next(), node.boots));
  node.member->start(now_);
  node.gateway = std::make_unique<Gateway>(id, node.incarnation, pool_, node.state, node.placement);
  node.collector = std::make_unique<Collector>(id, node.member->store(), node.state, node.placement);
  join.member.id = id;
  join.member.incarnation = node.incarnation;
  join.member.address = Endpoint::v4(10, 0, 0, static_cast<std::uint8_t>(id), 7000);
  join.member.zone = static_cast<std::uint32_t>(id);
  join.member.vnodes = 8;
  join.member.newest = newest_level;
  append(join);
}

}  // namespace sd::sim
