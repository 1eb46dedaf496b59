#include "sim/disasters/stage.hpp"

#include <algorithm>

#include "core/compat/frames.hpp"

namespace sd::sim::disasters {

Datacenter::Datacenter(Scheduler& scheduler, std::uint64_t seed, const Config& config)
    : decisions(seed), world(decisions, config, scheduler.sink, false), caller(scheduler, world) {
  world.restarts_after_exits = false;
}

bool Datacenter::is_current(const NodeMachine& machine) const {
  return machine.running() && machine.node()->state().applied >= founded_at;
}

std::vector<NodeMachine*> Datacenter::serving() const {
  std::vector<NodeMachine*> all;
  for (const auto& machine : world.nodes)
    if (is_current(*machine) && machine->standing().serving) all.push_back(machine.get());
  return all;
}

void Datacenter::send(const NodeMachine& machine, const client::SdRequest& request, protection::OnReply done,
                      std::string_view data) {
  caller.send(machine.id(), client::encode_request({.tagged = true}, request, data), std::move(done));
}

Stage::Stage(std::uint64_t seed, const Words& words, TraceSink* trace_sink)
    : Scheduler(trace_sink), decisions(seed), plan(draw_plan(decisions, words)) {
  add_sites();
}

Stage::Stage(Plan given) : Scheduler(nullptr), decisions(1), plan(std::move(given)) { add_sites(); }

void Stage::add_sites() {
  sites.emplace_back(*this, decisions.bits(Site::node_seed), plan.cluster);
  if (plan.mirror) {
    Config second;
    second.scripted = second.measures = true;
    second.nodes = second.zones = second.copies = 1;
    second.vdis = 0;
    sites.emplace_back(*this, decisions.bits(Site::node_seed), second);
  }
  for (Datacenter& site : sites) worlds_.push_back(&site.world);
}

bool Stage::failed() const { return violation || std::ranges::any_of(worlds_, &World::failed); }

void Stage::pass(Time length) {
  const auto is_over = std::make_shared<bool>(false);
  after(length, [is_over] { *is_over = true; });
  wait_for([&] { return *is_over; });
}

void Stage::wait_for(const std::function<bool()>& event) {
  while (!event() && !failed()) step(worlds_);
}

bool Stage::until(const std::function<bool()>& condition, Time limit, Time every) {
  for (const Time end = now + limit; !failed(); pass(every)) {
    if (condition()) return true;
    if (now >= end) break;
  }
  return false;
}

void Stage::await(const std::function<std::string()>& obstacle, Time limit) {
  std::string what;
  if (!until([&] { return (what = obstacle()).empty(); }, limit))
    fail(what + main().world.troubles(), Violation::Class::liveness);
}

Reply Stage::call(Datacenter& site, const NodeMachine& machine, const std::string& encoded) {
  const auto result = std::make_shared<std::optional<Reply>>();
  site.caller.send(machine.id(), encoded, [result](const Reply& reply) { result->emplace(reply); });
  wait_for([&] { return result->has_value(); });
  return result->value_or(Reply{});
}

Reply Stage::call(Datacenter& site, const NodeMachine& machine, const client::SdRequest& request) {
  return call(site, machine, client::encode_request({.tagged = true}, request));
}

Reply Stage::call(Datacenter& site, const client::SdRequest& request) {
  const std::vector<NodeMachine*> serving = site.serving();
  return serving.empty() ? Reply{} : call(site, *any_of(serving), request);
}

}  // namespace sd::sim::disasters
