// The fault `safe_stop`: two operators ask at once whether they may stop a node, and each does so after a yes.
#include <algorithm>
#include <array>

#include "core/cluster/min_copies.hpp"
#include "core/cluster/placement.hpp"
#include "core/compat/report.hpp"
#include "sim/faults/families.hpp"
#include "sim/operators/admin.hpp"

namespace sd::sim::faults {

namespace {

struct StopRequests {
  std::array<MachineId, 2> victims{};
  cluster::State state;  // when they were made
  std::vector<NodeId> voters;
  Time expires = 0;  // the reservations
};

bool is_yes(const Admin& admin) {
  const auto* data = admin.reply() ? std::get_if<client::Data>(&admin.reply()->result) : nullptr;
  const auto report = data ? client::report_from<client::SafetyReport>(*data) : std::nullopt;
  return report && report->risks.empty();
}

// Looks at real objects, where the product reasons about the worst placement. Empty if guests can go on.
std::string what_would_wait(const StopRequests& requests, const std::set<NodeId>& stopped) {
  const auto left_of = [&](const auto& nodes) {
    return static_cast<std::size_t>(std::ranges::count_if(nodes, [&](NodeId id) { return !stopped.contains(id); }));
  };
  if (left_of(requests.voters) <= requests.voters.size() / 2) return "the cluster log";
  const cluster::Placement placement(requests.state);
  for (const auto& [vid, vdi] : requests.state.vdis)
    for (std::uint32_t index = 0; vdi.is_disk() && index < std::min<std::uint64_t>(vdi.objects(), 16); ++index) {
      const cluster::Vdi& entry = vdi.successor != 0 && index < vdi.moved ? *requests.state.find(vdi.successor) : vdi;
      if (const ActingSet acting = placement.acting(entry, Oid::data(entry.vid, index));
          left_of(acting) < std::min<std::size_t>(acting.size(), cluster::min_replicas(requests.state, entry)))
        return "writes to " + vdi.name;
    }
  return "";
}

void stop_after_replies(Injector& in, const std::shared_ptr<const StopRequests>& requests) {
  if (!std::ranges::all_of(in.admins, &Admin::done))
    return in.later(milliseconds(10), [&in, requests] { stop_after_replies(in, requests); });
  in.admins_await_replies = false;
  // A yes holds only if nothing else has happened meanwhile.
  const cluster::State& state = in.world.newest_state();
  if (in.world.healed() || in.world.now >= requests->expires || in.any_active(node_losses) ||
      !std::ranges::all_of(in.world.nodes, &NodeMachine::running) || state.epoch() != requests->state.epoch() ||
      state.vdis != requests->state.vdis || status_of(in.node(0)).voters != requests->voters)
    return;
  NodeSet nodes = 0;
  for (std::size_t i = 0; i < requests->victims.size(); ++i)
    if (is_yes(*in.admins[i])) nodes |= 1u << requests->victims[i];
  if (nodes == 0) return;
  std::set<NodeId> stopped;
  for (NodeMachine* machine : in.each(nodes)) {
    stopped.insert(machine->standing().id);
    machine->stop();
  }
  if (const std::string waits = what_would_wait(*requests, stopped); !waits.empty())
    in.world.fail(Violation::Class::safety,
                  "stopping nodes " + list_of(nodes) + " is called safe, and blocks " + waits);
  in.struck |= bit(FaultClass::safe_stop);
  in.restart_after(FaultClass::stop, nodes, milliseconds(60) + in.any_length());
}

}  // namespace

bool stop_safely(Injector& in, FaultClass) {
  if (in.any_active(node_losses) || !in.world.redundant() || in.admins_await_replies || !in.admins[0]->done())
    return false;
  const auto requests = std::make_shared<StopRequests>();
  constexpr std::uint32_t reserved_s = 20;
  requests->expires = in.world.now + seconds(reserved_s / 2);
  requests->state = in.world.newest_state();
  requests->voters = status_of(in.node(0)).voters;
  for (std::size_t i = 0; i < requests->victims.size(); ++i) {
    const NodeId victim = in.node(requests->victims[i] = in.any_node()).standing().id;
    in.admins[i]->order(client::ReserveNodes{{client::Intent::stop, {victim}}, reserved_s}, std::nullopt);
  }
  in.admins_await_replies = true;
  stop_after_replies(in, requests);
  return true;
}

}  // namespace sd::sim::faults
