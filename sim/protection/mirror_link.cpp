#include "sim/protection/mirror_link.hpp"

#include <algorithm>
#include <cstring>

#include "core/api/mirror_wire.hpp"
#include "core/compat/frames.hpp"

namespace sd::sim::protection {

static std::uint32_t number_of(const std::string& request) {
  std::uint32_t number = 0;
  std::memcpy(&number, &request[client::header_size], sizeof number);
  return number;
}

MirrorLink::MirrorLink(Context& context, Clusters sites, std::size_t source, MirrorChecker& checker)
    : context_(context),
      source_(*sites[source]),
      target_(*sites[1 - source]),
      target_number_(1 - source),
      checker_(checker),
      processes_(source_.world.nodes.size()) {
  options_.poll = milliseconds(context.plan.dense ? 100 : 300);
  options_.heartbeat = options_.max_backoff = milliseconds(context.plan.dense ? 300 : 1000);
  options_.timeout = seconds(context.plan.dense ? 1 : 2);
  options_.min_backoff = milliseconds(100);
  options_.batch_objects = 1u << context.below(3);
}

void MirrorLink::begin() {
  start_agents();
  target_.log.observers.emplace_back([this](const Transition& change) {
    // Progress that was just recorded must survive a power loss.
    const bool may_lose_power =
        context_.plan.target_outages || (target_.world.config.faults & bit(FaultClass::power_all)) != 0;
    if (may_lose_power && change.did<cluster::AdvanceTransfer>() && context_.one_in(context_.plan.dense ? 2 : 6))
      context_.after(0, [this] { target_.cut_power(milliseconds(300)); });
  });
  // An outage until the next cut makes the transfer that has to follow a conversion a retry.
  target_.log.observers.emplace_back([this](const Transition& change) {
    if (!change.did<cluster::AlterVdi>() || context_.now < fault_until_ || context_.one_in(6)) return;
    fault_ = Fault::drops_requests;
    fault_until_ = context_.now + seconds(context_.plan.mirror_every_s);
  });
  if (!context_.plan.link_faults) return;
  context_.repeat(seconds(2), [this] {
    fault_ = static_cast<Fault>(context_.below(static_cast<std::uint64_t>(Fault::count)));
    fault_until_ = context_.now + context_.below(milliseconds(context_.plan.dense ? 400 : 4000));
    source_.world.trace("link",
                        "fault " + std::to_string(static_cast<int>(fault_)) + " until " + ms_text(fault_until_));
  });
}

void MirrorLink::start_agents() {
  context_.after(milliseconds(100), [this] { start_agents(); });
  for (const auto& node : source_.world.nodes) {
    Process& process = processes_[node->id()];
    if (!node->running() || process.incarnation == node->incarnations()) continue;
    process = {};
    process.agent = std::make_unique<mirror::Agent>(options_);
    process.incarnation = node->incarnations();
    feed(node->id(), &mirror::Agent::on_time);
  }
}

void MirrorLink::feed(MachineId node, const Input& input) {
  Process& process = processes_[node];
  const NodeMachine& machine = *source_.world.nodes[node];
  if (!machine.running() || machine.incarnations() != process.incarnation) return;
  if (!machine.responds()) return context_.after(milliseconds(50), [=, this] { feed(node, input); });

  mirror::Effects effects;
  input(*process.agent, context_.now, effects);
  process.agent->check_invariants();
  for (const LogLine& line : effects.log) source_.world.trace("agent" + std::to_string(node), line.text);
  for (const mirror::Destination& to : effects.close) process.connections.erase(to);
  for (const mirror::Request& request : effects.requests) {
    const auto connection = process.connections.try_emplace(request.to, ++last_connection_).first;
    send({node, request.to, connection->second}, request.frame.substr(4));
  }

  const Time deadline = std::max(process.agent->next_deadline(), context_.now + microseconds(20));
  if (deadline >= process.wake_at) return;
  process.wake_at = deadline;
  context_.after(deadline - context_.now, [this, node] {
    if (processes_[node].wake_at != context_.now) return;
    processes_[node].wake_at = never;
    feed(node, &mirror::Agent::on_time);
  });
}

Time MirrorLink::latency() {
  if (fault() == Fault::stragglers && context_.one_in(6)) {
    context_.count(Count::link_messages_late);
    return context_.below(seconds(6));
  }
  return milliseconds(1) + context_.below(milliseconds(fault() == Fault::slow ? 300 : 10));
}

void MirrorLink::send_locally(MachineId node, const std::string& body, const OnReply& done) {
  if (number_of(body) != client::MirrorRefill::number || context_.healed || context_.one_in(4))
    return source_.caller.send(node, body, done);
  const Time length = milliseconds(100 + context_.below(300));
  source_.snagged_until = context_.now + length;
  source_.world.trace("link", "a refill is held until " + ms_text(source_.snagged_until));
  for (const auto& observer : source_.snag_observers) observer();
  context_.after(length, [=, this] { source_.caller.send(node, body, done); });
}

// Besides the faults that last for a while, single resets prefer the kinds of request that have been rare.
bool MirrorLink::resets(std::uint32_t number) {
  if (fault() == Fault::resets) return context_.one_in(context_.plan.dense ? 2 : 6);
  const std::uint64_t count = ++sent_[number];
  return context_.plan.link_faults && !context_.healed && context_.one_in(4 * count * count);
}

void MirrorLink::check_reply(std::uint32_t number, bool corrupted, const Reply& reply) {
  if (corrupted && error_of(reply).empty()) target_.fail("a write is accepted although it was damaged on the way");
  if (number == client::MirrorErase::number && is_io_error(reply))
    target_.fail("the mirror cannot erase an object: " + error_of(reply));
  const auto* failure = reply ? std::get_if<client::Failure>(&*reply) : nullptr;
  if (failure && failure->error == client::SdError::no_space) context_.count(Count::refusals_by_full_target);
}

void MirrorLink::send(const Route& route, std::string body) {
  const std::uint32_t id = client::decode_header(std::as_bytes(std::span(body))).id;
  const OnReply to_agent = [=, this](const Reply& reply) { deliver(route, id, reply); };
  if (route.to.is_local()) return send_locally(route.node, body, to_agent);
  const std::uint32_t number = number_of(body);
  const bool corrupted = inspect(processes_[route.node], body);
  if (fault() == Fault::drops_requests) return context_.count(Count::link_messages_lost);
  if (resets(number)) context_.after(latency(), [=] { to_agent({}); });
  const OnReply across = [=, this](const Reply& reply) {
    check_reply(number, corrupted, reply);
    if (fault() == Fault::drops_replies) return context_.count(Count::link_messages_lost);
    context_.after(latency(), [=] { to_agent(reply); });
  };
  const auto node = static_cast<MachineId>(std::stoul(route.to.address));
  context_.after(latency(), [=, this] { target_.caller.send(node, body, across); });
}

// A flush names the first object of the batch in its VDI.
void MirrorLink::check_flushes(Process& process, std::uint32_t number, const std::string& body) {
  using namespace client;
  if (number != MirrorCheckedWrite::number && number != MirrorFlush::number && number != MirrorAdvance::number) return;
  std::array<std::uint64_t, 2> fields{};
  std::memcpy(fields.data(), &body[min_body], sizeof fields);
  const auto [ticket, object] = fields;
  std::set<std::uint64_t>& unflushed = process.unflushed[ticket];
  if (number == MirrorCheckedWrite::number)
    unflushed.insert(object);
  else if (number == MirrorFlush::number)
    unflushed.erase(unflushed.lower_bound(object), unflushed.end());
  else if (!unflushed.empty() && *unflushed.begin() < object)
    source_.fail("the mirror reports progress over object " + std::to_string(*unflushed.begin()) + " without a flush");
}

bool MirrorLink::inspect(Process& process, std::string& body) {
  const std::uint32_t number = number_of(body);
  std::uint64_t ticket = 0;
  if (context_.sink)
    source_.world.trace("link", "request " + std::to_string(number) + ", " + std::to_string(body.size()) + " bytes");
  check_flushes(process, number, body);
  const bool is_write = number == client::MirrorCheckedWrite::number;
  if (!is_write && number != client::MirrorBlockDigests::number) return false;
  std::memcpy(&ticket, &body[client::min_body], sizeof ticket);
  if (!is_write) {
    checker_.on_mismatch(ticket);
    return false;
  }
  checker_.on_write_sent(ticket, body.size());

  if (const std::uint64_t rate = context_.plan.mirror_rate; rate != 0) {
    constexpr Time burst = milliseconds(250);
    if (process.paid_until > context_.now + burst)
      source_.fail("the mirror is " + ms_text(process.paid_until - context_.now) + " ahead of its rate limit");
    process.paid_until = std::max(process.paid_until, context_.now) + seconds(body.size()) / rate;
    context_.count(Count::throttled_requests);
  }
  if (context_.plan.corruption && !context_.healed && body.size() > limits::block_size &&
      context_.one_in(context_.plan.dense ? 3 : 10)) {
    // A write ends with its data and the table of their places.
    const std::uint64_t span = context_.one_in(4) ? limits::block_size : client::MirrorExtent::packed_size;
    char& byte = body[body.size() - 1 - context_.below(span)];
    byte = static_cast<char>(byte ^ 1 << context_.below(8));
    source_.world.trace("link", "a bit flips");
    checker_.on_corruption(target_number_);
    context_.count(Count::link_messages_corrupted);
    return true;
  }
  return false;
}

void MirrorLink::deliver(const Route& route, std::uint32_t id, const Reply& reply) {
  feed(route.node, [=, this](mirror::Agent& agent, Time now, mirror::Effects& effects) {
    auto& connections = processes_[route.node].connections;
    const auto at = connections.find(route.to);
    if (at == connections.end() || at->second != route.connection) return;
    if (reply) return agent.on_reply(now, route.to, {.id = id, .result = *reply}, effects);
    connections.erase(at);
    agent.on_failure(now, route.to, "the connection was lost", effects);
  });
}

}  // namespace sd::sim::protection
