#include "sim/replicas/cluster.hpp"

#include "sim/replicas/describe.hpp"

namespace sd::sim::replicas {

Cluster::Cluster(Context& context)
    : contents(context), model(context), blocks(context, model, contents), context_(context) {
  context.state.level = context.plan.level;
  context.state.members[owner_id].up = true;
  for (NodeId id = 1; id <= context.nodes(); ++id) {
    context.state.members[id].up = true;
    context.state.members[id].incarnation = 1ULL << 32;
    model.losses(id).started_at = 1;
    hosts.emplace_back(context, id).start();
  }
  begin_epoch();
  for (Vid vid = 1; vid <= context.plan.objects; ++vid) create_vdi(vid);
}

// --- Messages

void Cluster::send(NodeId to, const Request& request, bool is_new) {
  if (is_new) {
    ++context_.report.operations;
    model.on_sent(to, request);
    blocks.on_sent(to, request);
    if (request.op == Op::pull) {
      const bool has_spare_source = request.strips.size() > context_.plan.redundancy.data;
      may_be_refused_[to - 1] = has_spare_source || context_.one_in(16);
      before_pull(request);
    }
    if (request.op == Op::exclude || request.op == Op::collect) repeat_after(to, request);
  }
  post({owner_id, to, request});
}

void Cluster::post(Packet&& packet) {
  constexpr std::size_t remembered = 24;
  if (!context_.plan.late || context_.calm) return in_flight_.push_back(std::move(packet));
  const auto* request = std::get_if<Request>(&packet.message);
  const bool has_effect = packet.from == owner_id && request->op != Op::read && request->op != Op::fetch &&
                          request->op != Op::query && request->op != Op::flush;
  if (has_effect && old_.size() == remembered) old_.erase(old_.begin() + context_.below(remembered));
  if (has_effect) old_.push_back(packet);
  // Most of these are about chunks that nobody writes.
  const bool is_bulk = std::visit([](const auto& message) { return message.offset; }, packet.message) >=
                       used_blocks * limits::block_size;
  const std::uint32_t fate = context_.below(is_bulk ? 600 : has_effect ? 24 : 48);
  if (fate == 0) return;
  if (fate == 1 || fate == 2 || (fate < 8 && packet.to != owner_id && request == nullptr)) in_flight_.push_back(packet);
  if (fate < 8) packet.due = context_.hash.steps() + context_.below(2U << context_.below(8));
  in_flight_.push_back(std::move(packet));
}

void Cluster::repeat_old_message() {
  if (old_.empty()) return;
  // Recent ones are more likely to be of the present generation.
  in_flight_.push_back(old_[old_.size() - 1 - context_.below(1 + context_.below(old_.size()))]);
}

// Earlier requests of other kinds for the same copy follow this one.
void Cluster::repeat_after(NodeId to, const Request& request) {
  for (const Packet& packet : old_)
    if (const auto& old = std::get<Request>(packet.message);
        packet.to == to && old.vid == request.vid && old.op != request.op && old.generation == request.generation &&
        context_.one_in(is_change(old) ? 4 : 2))
      in_flight_.emplace_back(packet).due = context_.hash.steps() + context_.below(80);
}

bool Cluster::advance() {
  const std::uint64_t step = context_.hash.steps();
  const auto is_due = [&](const Packet& packet) { return packet.due <= step; };
  auto next = std::ranges::find_if(in_flight_, is_due);
  std::array<Host*, max_nodes> busy{};
  std::size_t count = 0;
  for (Host& at : hosts)
    if (at.is_busy() && at.stalls_until <= step) busy[count++] = &at;
  if (next == in_flight_.end() && count == 0) return false;
  const std::size_t choice = context_.below(count + (next == in_flight_.end() ? 0 : 2));
  context_.hash.fold(count << 32 | choice);
  if (choice >= count) {
    deliver_next(next - in_flight_.begin());
    return true;
  }
  do {
    busy[choice]->work();
    settle(*busy[choice]);
  } while (busy[choice]->is_busy() && context_.one_in(2));
  return true;
}

bool Cluster::is_idle() const {
  return std::ranges::none_of(hosts, &Host::is_busy) &&
         std::ranges::all_of(in_flight_, [&](const Packet& packet) { return packet.due > context_.hash.steps(); });
}

// A node may get several messages in one step.
void Cluster::deliver_next(std::size_t position) {
  const NodeId to = in_flight_[position].to;
  const auto is_next = [&](const Packet& packet) { return packet.to == to && packet.due <= context_.hash.steps(); };
  auto next = in_flight_.begin() + static_cast<std::ptrdiff_t>(position);
  do {
    Packet packet = std::move(*next);
    in_flight_.erase(next);
    deliver(std::move(packet));
    next = std::ranges::find_if(in_flight_, is_next);
  } while (next != in_flight_.end() && !context_.one_in(3));
  if (to != owner_id) settle(host(to));
}

void Cluster::deliver(Packet&& packet) {
  if (auto* reply = std::get_if<Reply>(&packet.message)) {
    if (packet.to == owner_id) return to_owner(packet.from, *reply);
    blocks.on_fetched(packet.to, *reply);
    // As if the source's store were overloaded.
    if (context_.one_in(2) && std::exchange(may_be_refused_[packet.to - 1], false)) {
      reply->status = Status::busy;
      reply->same = 0;
    }
    return host(packet.to).receive(packet.from, std::move(*reply));
  }
  Host& at = host(packet.to);
  auto& request = std::get<Request>(packet.message);
  const Arrival& arrival = model.on_arrived(packet.from, packet.to, request);
  blocks.on_arrived(arrival);
  if (request.op == Op::pull)
    space_[packet.to - 1].on_pull(context_.plan, request, at.disks(), at.replica().pulling() > 0);
  context_.trace(at.name(), [&] {
    return "gets #" + std::to_string(arrival.number) + " from " + std::to_string(packet.from) + ": " + text_of(request);
  });
  request.id = arrival.number;
  at.receive(packet.from, std::move(request));
}

void Cluster::settle(Host& at) {
  at.settle();
  Reports reports{.sent = {}, .was_copying = at.take_was_copying()};
  for (auto& [to, request] : at.fx.requests) {
    if (request.op == Op::lost) {
      reports.sent.push_back(std::move(request));
      continue;
    }
    blocks.on_fetch(at.id(), request);
    context_.fail(space_[at.id() - 1].check_fetch(request));
    context_.fail(check_fetch(model.copy(request.vid, at.id()), request));
    post({at.id(), to, request});
    if (request.op == Op::fetch_info) after_fetch_info(to, request);
  }
  at.fx.requests.clear();
  for (auto& [to, reply] : at.fx.replies) on_reply(at, to, std::move(reply), reports);
  at.fx.replies.clear();
}

void Cluster::on_reply(Host& at, NodeId to, Reply&& reply, const Reports& reports) {
  context_.trace(at.name(), [&] { return "replies to #" + std::to_string(reply.id) + ": " + text_of(reply); });
  if (reply.id == 0) return;  // to a repair that the replica has begun by itself
  const Arrival& arrival = model.arrival(reply.id);
  context_.hash.fold(reply.id << 8 | static_cast<std::uint8_t>(reply.status));
  context_.report.errors += to == owner_id && reply.status != Status::ok ? 1 : 0;
  for (const std::string_view broken :
       {check_versions(context_, model, arrival, reply), check_losses(context_, model, arrival, reply),
        check_reports(context_, model, arrival, reply, reports), blocks.check(arrival, reply)})
    if (!broken.empty())
      context_.fail(std::string(broken) + ": " + at.name() + " replies " + text_of(reply) + " to " +
                    text_of(arrival.request));
  model.on_replied(arrival, reply);
  if (arrival.request.op == Op::pull) space_[at.id() - 1].on_pull_ended(reply.vid);
  // An exclusion must hold against late requests, and a refused removal must not open the way for others.
  if (arrival.request.op == (reply.status == Status::ok ? Op::exclude : Op::collect) && !context_.calm)
    repeat_after(at.id(), arrival.request);
  reply.id = arrival.request.id;
  post({at.id(), to, std::move(reply)});
}

void Cluster::tick(Time passed) {
  context_.now += passed;
  for (Host& at : hosts) {
    at.tick();
    settle(at);
  }
}

void Cluster::set_free_space(Host& at, std::uint64_t bytes) {
  at.set_free_space(bytes);
  space_[at.id() - 1] = SpaceRule(bytes - std::min(bytes, Host::kept_free));
}

// --- The cluster state

void Cluster::publish_state() {
  context_.placement.follow(context_.state);
  for (Host& at : hosts) {
    at.on_state();
    settle(at);
  }
}

void Cluster::begin_generation(Vid vid) {
  context_.state.vdis.at(vid).owner_index = ++context_.state.applied;
  publish_state();
}

void Cluster::begin_epoch(NodeId alone) {
  cluster::State& state = context_.state;
  cluster::EpochRecord record{static_cast<Epoch>(state.applied + 1), ++state.applied, {}};
  for (NodeId id = 1; id <= context_.nodes(); ++id)
    record.members.push_back(
        {id, state.members.at(id).incarnation, static_cast<std::uint32_t>(id), 4, alone == 0 || id == alone});
  if (state.epochs.size() == 1) state.clean[cluster::default_pool].starts[0] = state.epochs.front().log_index;
  state.epochs.push_back(std::move(record));
  context_.trace("log", [&] { return "an epoch begins at " + std::to_string(state.applied); });
  publish_state();
}

void Cluster::mark_clean(NodeId alone) {
  cluster::State& state = context_.state;
  state.epochs.erase(state.epochs.begin(), state.epochs.end() - 1);
  state.clean.clear();
  model.on_clean(alone);
  context_.trace("log", [] { return "all is clean"; });
  publish_state();
}

void Cluster::create_vdi(Vid vid) {
  cluster::Vdi& vdi = context_.state.vdis[vid];
  vdi.vid = vid;
  vdi.size = limits::object_size;
  vdi.copies = context_.plan.redundancy.size();
  vdi.policy = context_.plan.redundancy.policy();
  vdi.owner = owner_id;
  vdi.created_index = ++context_.state.applied;
  model.on_deleted(vid);
  context_.trace("log",
                 [&] { return "vdi " + std::to_string(vid) + " is new at " + std::to_string(vdi.created_index); });
  begin_generation(vid);
}

}  // namespace sd::sim::replicas
