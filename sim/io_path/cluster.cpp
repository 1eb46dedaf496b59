#include "sim/io_path/cluster.hpp"

#include <algorithm>
#include <boost/container/small_vector.hpp>

namespace sd::sim::io_path {

Cluster::Cluster(Context& context) : network(context), lies(context, *this), options(context), context_(context) {
  for (NodeId id = 1; id <= context.plan.members + context.plan.gateways; ++id)
    hosts.emplace_back(context, id, options).start();
}

bool Cluster::advance() {
  const Time now = context_.now;
  boost::container::small_vector<Host*, 16> busy, behind;
  for (Host& at : hosts) {
    if (!at.alive()) continue;
    if (at.member.busy() && now >= at.drives_stall_until) busy.push_back(&at);
    if (at.state.applied < log_.size() && !at.is_cut() && now >= at.lags_until) behind.push_back(&at);
  }
  const std::size_t ready = network.count_ready();
  const bool can_commit = !proposals_.empty() && proposals_.begin()->first <= now;
  const std::size_t choices = ready + busy.size() + behind.size() + can_commit;
  if (choices == 0) return false;
  std::size_t choice = context_.below(choices);
  context_.hash.fold(choices << 32 | choice);
  if (choice < ready) {
    Packet packet = network.take(choice);
    Host& to = host(packet.to);
    deliver(std::move(packet));
    settle(to);
  } else if (choice -= ready; choice < busy.size()) {
    do busy[choice]->member.step(now);
    while (busy[choice]->member.busy() && context_.one_in(2));
    settle(*busy[choice]);
  } else if (choice -= busy.size(); choice < behind.size()) {
    follow_log(*behind[choice]);
  } else {
    commit(std::move(proposals_.extract(proposals_.begin()).mapped()));
  }
  return true;
}

void Cluster::tick() {
  bool has_leader = false;
  for (Host& at : hosts) {
    if (!at.alive()) continue;
    at.tick(at.serving && !std::exchange(has_leader, true));
    settle(at);
  }
}

// --- Effects

void Cluster::settle(Host& at) {
  while (take_effects(at) && !context_.violation)
    for (; !local_.empty(); local_.pop_front()) deliver(std::move(local_.front()));
  context_.fail(at.gateway->check_state());
  context_.fail(at.collector->check_state());
  context_.fail(at.member.check_state());
  if (at.member.failed()) context_.fail("the store of " + at.name() + " has failed without a cause");
}

// True if more may follow.
bool Cluster::take_effects(Host& at) {
  const bool more = at.member.settle(context_.now);
  const auto send_all = [&](auto& messages) {
    for (auto& [to, message] : messages) {
      const std::string kind = kind_of(at.state, message);
      send(at, {at.id, to, std::move(message)}, kind);
    }
    messages.clear();
  };
  send_all(at.fx.volume.requests);
  send_all(at.chores);
  send_all(at.member.fx.requests);
  for (auto& [to, reply] : at.member.fx.replies) send_reply(at, to, std::move(reply));
  at.member.fx.replies.clear();
  send_all(at.member.fx.digests);
  send_all(at.fx.messages);
  send_all(at.recovery_fx.messages);
  const auto propose_all = [&](auto& commands) {
    for (auto& each : std::exchange(commands, {})) {
      cluster::CommandBody command(std::move(each));
      announce("proposal " + std::to_string(command.index()), at.id, at.id);
      if (!at.is_cut()) propose(at.state, std::move(command));
    }
  };
  propose_all(at.recovery_fx.marks);
  propose_all(at.fx.proposals);
  propose_all(at.fx.volume.proposals);
  for (const std::string& notice : std::exchange(at.fx.volume.notices, {})) {
    last_notice_ = at.name() + ": " + notice;
    context_.trace(at.name(), [&] { return notice; });
  }
  for (const IoDone& done : std::exchange(at.fx.done, {})) {
    context_.hash.fold(done.ticket << 8 | static_cast<std::uint8_t>(done.status));
    for (Observer* observer : observers_) observer->on_answered(at, done);
    if (const auto request = requests_.extract(done.ticket))
      request.mapped()(done);
    else
      context_.fail("a request gets a second reply");
  }
  at.fx.volume.unreadable.clear();
  return more || !local_.empty();
}

void Cluster::send_reply(Host& from, NodeId to, peer::ObjectReply&& reply) {
  if (to == inspector) {
    if (reply.id == inspections_) inspected_ = std::move(reply);
    return;
  }
  if (reply.id == 0) return;  // to a repair that the replica has begun by itself
  const Arrival& arrival = arrivals_[reply.id - 1];
  reply.id = arrival.request.id;
  for (Observer* observer : observers_) observer->on_replied(from, arrival, reply);
  const std::string kind = std::string(to_string(reply.status)) + " to " + kind_of(from.state, arrival.request);
  send(from, {from.id, to, std::move(reply), 0, arrival.number}, kind);
}

void Cluster::send(Host& from, Packet&& packet, const std::string& kind) {
  const NodeId to = packet.to;
  context_.trace(from.name(), [&] { return "sends " + describe(packet); });
  for (Observer* observer : observers_) observer->on_sent(from, packet);
  announce(kind, from.id, to);
  if (to == from.id)
    local_.push_back(std::move(packet));
  else if (host(to).alive())
    network.send(std::move(packet), kind, [this](const Packet& held) {
      for (Observer* observer : observers_) observer->on_snag(held);
    });
}

void Cluster::deliver(Packet&& packet) {
  Host& to = host(packet.to);
  lies.alter(packet);
  if (packet.from != to.id) context_.trace(to.name(), [&] { return "gets " + describe(packet); });
  for (Observer* observer : observers_) observer->on_delivered(to, packet);
  auto* request = std::get_if<peer::ObjectRequest>(&packet.message);
  if (request && request->op != ObjectOp::lost && !request->is_for_gateway()) {
    arrivals_.push_back(
        {arrivals_.size() + 1, packet.from, *request, request->generation < to.state.generation(request->vid)});
    arrivals_.back().request.payload.clear();
    request->id = arrivals_.size();
    for (Observer* observer : observers_) observer->on_arrived(to, arrivals_.back());
    if (const Status refusal = lies.refusal(to.id, *request); refusal != Status::ok) {
      peer::ObjectReply reply = peer::addressed_reply(*request);
      reply.status = refusal;
      reply.generation = request->generation;
      to.member.fx.replies.emplace_back(packet.from, std::move(reply));
      return;
    }
  }
  to.receive(packet.from, std::move(packet.message));
}

void Cluster::announce(const std::string& kind, NodeId at, NodeId other) {
  for (Observer* observer : observers_) observer->on_event(kind, at, other);
}

// --- The log

void Cluster::propose(const cluster::State& of_proposer, cluster::CommandBody&& command) {
  for (Observer* observer : observers_) observer->on_proposed(of_proposer, command);
  const auto strikes = [&](bool planned) { return planned && !context_.calm && context_.one_in(6); };
  if (strikes(context_.plan.losses)) return;
  const Time delay = strikes(context_.plan.delays) ? context_.some_time(seconds(6)) : 0;
  proposals_.emplace(context_.now + delay, std::move(command));
}

bool Cluster::commit(cluster::CommandBody&& command) {
  log_.push_back({0, 1, 0, std::move(command)});
  const Status status = state_.apply(log_.size(), log_.back()).status;
  placement_.follow(state_);
  const std::string kind = "command " + std::to_string(log_.back().body.index());
  context_.trace("log",
                 [&] { return std::to_string(log_.size()) + ": " + kind + " " + std::string(to_string(status)); });
  if (status != Status::ok) return false;
  for (Observer* observer : observers_) observer->on_committed(log_.back().body);
  const NodeId any = context_.pick(hosts).id;
  announce(kind, any, any);
  return true;
}

void Cluster::follow_log(Host& at) {
  const std::uint64_t end = log_.size() - (context_.one_in(2) ? 0 : context_.below(log_.size() - at.state.applied));
  const bool was_member = at.in_cluster();
  while (at.state.applied < end) at.state.apply(at.state.applied + 1, log_[at.state.applied]);
  at.placement.follow(at.state);
  context_.trace(at.name(), [&] { return "has applied " + std::to_string(end); });
  at.refresh_serving();
  at.gateway->on_state(context_.now, at.fx);
  at.member.on_state(context_.now, at.in_cluster());
  if (was_member && !at.in_cluster())
    for (Observer* observer : observers_) observer->on_removed(at);
  settle(at);
}

// --- Calls from outside

void Cluster::submit(Host& at, IoRequest&& request, Done done) {
  for (Observer* observer : observers_) observer->on_submitted(at, next_ticket_, request);
  requests_.emplace(next_ticket_, std::move(done));
  at.gateway->submit(context_.now, next_ticket_++, std::move(request), at.fx);
  settle(at);
}

void Cluster::stop(Host& at, bool power) {
  at.stop(power);
  ++context_.report.restarts;
  network.drop(
      [&](const Packet& packet) { return packet.to == at.id || (packet.from == at.id && context_.one_in(2)); });
  for (Observer* observer : observers_) observer->on_stopped(at, power);
}

bool Cluster::lose_drive(Host& at) {
  if (!at.member.lose_disk(context_.now, at.state.applied)) return false;
  at.drive_lost_at = at.state.applied;
  for (Observer* observer : observers_) observer->on_lost_drive(at);
  return true;
}

void Cluster::hand_over(Host& owner, Vid vid, NodeId to) {
  if (owner.gateway->hand_over(context_.now, vid, to, seconds(1), owner.fx))
    for (Observer* observer : observers_) observer->on_handover(owner);
  settle(owner);
}

void Cluster::note_hang_up(const Host& at) {
  for (Observer* observer : observers_) observer->on_hung_up(at);
}

std::optional<peer::ObjectReply> Cluster::inspect(Host& at, peer::ObjectRequest&& request) {
  inspected_.reset();
  request.id = ++inspections_;
  at.member.on_request(context_.now, inspector, std::move(request), true);
  for (settle(at); !inspected_ && at.member.busy(); settle(at)) at.member.step(context_.now);
  return inspected_;
}

Host* Cluster::some_host(const std::function<bool(const Host&)>& wanted) {
  std::vector<Host*> found;
  for (Host& at : hosts)
    if (at.alive() && wanted(at)) found.push_back(&at);
  return found.empty() ? nullptr : context_.pick(found);
}

ActingSet Cluster::acting(Oid oid) const {
  return placement_.of(cluster::default_pool).acting(oid, state_.find(oid.vid())->redundancy(oid).size());
}

bool Cluster::is_idle() const {
  return network.is_idle() && proposals_.empty() &&
         std::ranges::all_of(hosts, [](const Host& at) { return !at.alive() || at.gateway->under_way() == 0; });
}

bool Cluster::is_whole() const {
  return state_.epochs.size() == 1 && std::ranges::all_of(hosts, [&](const Host& at) {
           return at.serving && !at.is_cut() && at.state.applied == log_.size() && at.drive_lost_at == 0 &&
                  !state_.member(at.id)->sidelined;
         });
}

}  // namespace sd::sim::io_path
