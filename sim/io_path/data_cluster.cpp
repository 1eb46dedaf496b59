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
    : DataWiring(pool), random_(seed), observer_(observer) {
  StoredMember::Options options;
  options.store.journal_bytes = 4u << 20;
  options.store.preallocate_journal = false;
  options.store.reserve_bytes = 1u << 20;
  while (nodes_.size() < nodes) start(add_node(random_.next(), options).id);
}

// --- Events

void DataCluster::follow_log(DataNode& at) {
  apply_log(at, at.state.applied + 1 + random_.below(3));
  at.serving = at.in_cluster();
  at.gateway->on_state(now_, at.fx);
  at.gateway->set_serving(now_, at.serving, at.fx);
  at.member->on_state(now_, at.serving);
  settle(at);
}

void DataCluster::submit(NodeId id, std::uint64_t ticket, IoRequest&& request) {
  node(id).gateway->submit(now_, ticket, std::move(request), node(id).fx);
  settle(node(id));
}

bool DataCluster::step() {
  std::vector<std::size_t> ready;
  for (std::size_t i = 0; i < packets_.size(); ++i)
    if (now_ >= std::max(packets_[i].not_before, stalled_until_[packets_[i].to])) ready.push_back(i);
  const auto busy = nodes_where(&DataNode::busy);
  const auto behind = nodes_where([&](const DataNode& at) { return at.alive() && at.state.applied < log_.size(); });
  if (ready.empty() && busy.empty() && behind.empty()) return false;
  std::size_t choice = random_.below(ready.size() + busy.size() + behind.size());
  if (choice < ready.size()) {
    DataPacket packet = std::move(packets_[ready[choice]]);
    packets_.erase(packets_.begin() + static_cast<std::ptrdiff_t>(ready[choice]));
    DataNode& to = node(packet.to);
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
  for (DataNode* at : nodes_where(&DataNode::alive)) {
    if (tick(*at, 4, adopts)) adopts = false;
    settle(*at);
    if (error_.empty()) error_ = at->gateway->check_state();
    if (error_.empty()) error_ = at->collector->check_state();
    if (error_.empty() && at->member->failed()) error_ = "a store has failed without a cause";
  }
  if (!may_mark_clean()) return;
  const cluster::MarkClean clean{state_.epoch()};
  durability_.on_proposed(state_, clean);
  append(clean);
}

// --- Messages

void DataCluster::settle(DataNode& at) {
  for (bool more = true; more;) {
    more = at.member->settle(now_);
    take_effects(at);
    for (; !local_.empty(); more = true) {
      DataPacket packet = std::move(local_.front());
      local_.pop_front();
      deliver(std::move(packet));
    }
  }
}

void DataCluster::on_proposal(const DataNode& from, cluster::CommandBody&& command) {
  durability_.on_proposed(from.state, command);
  if (const std::string stage = stage_of(command); !stage.empty()) observer_.on_stage(stage, from.id, from.id);
  const Time delay = random_.below(8) == 0 ? random_.below(seconds(2)) : 0;
  proposals_.emplace_back(now_ + delay, std::move(command));
}

void DataCluster::note_request(const DataNode& from, NodeId to, const peer::ObjectRequest& request) {
  const std::string stage = stage_of(from.state, request);
  tell([&] {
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
void DataCluster::check_removal(const DataNode& from, const peer::ObjectRequest& request) {
  const cluster::Vdi* vdi = state_.find(request.vid);
  if (!vdi || !from.state.find(request.vid)) return;
  if (!cluster::is_clean(from.state, vdi->pool, ObjectRange::of(request.oid)))
    error_ = "a collector removes a copy while its recovery is in progress";
  if (vdi->deleting || vdi->hidden || vdi->predecessor != 0 || vdi->successor != 0) return;
  const std::size_t wanted = vdi->redundancy(request.oid).size();
  const ActingSet acting = from.placement.of(cluster::default_pool).acting(request.oid, wanted);
  if (request.oid.is_data() || std::ranges::find(acting, from.id) != acting.end()) return;
  const auto may_hold = [&](NodeId member) { return !runs(member) || node(member).member->store().holds(request.oid); };
  if (acting.size() < wanted || !std::ranges::all_of(acting, may_hold))
    error_ = "a collector removes its copy of " + to_string(request.oid) + " before all acting members have one";
}

void DataCluster::send(DataNode& from, NodeId to, peer::Message&& message) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&message)) note_request(from, to, *request);
  if (std::holds_alternative<peer::DigestReply>(message)) durability_.on_digest(from.state, from.id);
  if (to == from.id) return local_.push_back({from.id, to, std::move(message)});
  if (!runs(to)) return;
  const Time delay = random_.below(150) == 0 ? random_.below(milliseconds(2500)) : 0;
  packets_.push_back({from.id, to, std::move(message), now_ + delay});
}

void DataCluster::deliver(DataPacket&& packet) {
  if (const auto* request = std::get_if<peer::ObjectRequest>(&packet.message))
    durability_.on_arrived(packet.to, *request);
  dispatch(std::move(packet));
}

// --- Processes

void DataCluster::stop(NodeId id, bool power) {
  stop_process(node(id), power);
  boots_[id] += power;
  durability_.on_stopped(id);
  std::erase_if(packets_, [&](const DataPacket& p) { return p.from == id && random_.below(2) == 0; });
}

void DataCluster::remove(NodeId id) {
  if (!runs(id) && state_.member(id)->up) append(cluster::Remove{id, node(id).incarnation});
}

void DataCluster::start(NodeId id) {
  if (runs(id)) return;
  DataNode& at = node(id);
  start_process(at, drawn_since_boot(random_.next(), boots_[id]));
  at.collector = std::make_unique<Collector>(id, at.member->store(), at.state, at.placement);
  append(join_of(at));
}

}  // namespace sd::sim
