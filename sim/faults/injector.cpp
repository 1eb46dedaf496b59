#include "sim/faults/injector.hpp"

#include <algorithm>
#include <ranges>

#include "core/cluster/placement.hpp"
#include "sim/operators/admin.hpp"

namespace sd::sim {

std::string list_of(NodeSet nodes) {
  std::string text;
  for (std::uint32_t i = 0; i < max_nodes; ++i)
    if (nodes >> i & 1) text += (text.empty() ? "" : ",") + std::to_string(i);
  return text;
}

NodeStatus status_of(const NodeMachine& running) { return running.node()->status(running.local_time()); }

Injector::Injector(World& of_world)
    : world(of_world), config(world.config), bad_node(static_cast<MachineId>(choose(config.nodes))) {
  while ((config.faults & bits(FaultClass::plug, FaultClass::safe_stop)) != 0 && admins.size() < 2)
    admins.push_back(std::make_unique<Admin>(world, world.network.add_machine()));
}

Injector::~Injector() = default;

// --- Choices

std::uint64_t Injector::choose(std::uint64_t bound) { return world.decisions.choose(Site::fault_plan, bound); }

MachineId Injector::any_node() {
  if (aimed_at && choose(2) == 0) return *aimed_at;
  if (const auto serving = aimed_at ? owner() : std::nullopt; serving && choose(3) == 0) return *serving;
  return static_cast<MachineId>(world.decisions.choose(Site::fault_target, config.nodes));
}

MachineId Injector::other_than(MachineId node, std::uint32_t among) {
  return static_cast<MachineId>((node + 1 + choose(among - 1)) % among);
}

Time Injector::any_length() {
  const Time longest = config.fault_length;
  // Around the moment when a silent node is removed.
  if (longest > config.lease && choose(4) == 0)
    return config.lease * 3 / 4 + choose(config.lease / 2 + config.lease_margin);
  return milliseconds(10) + (choose(2) == 0 ? choose(longest) : choose(longest / 8 + 1));
}

Time Injector::past_lease() { return config.lease + config.lease_margin + seconds(1) + any_length(); }

// --- Active faults

void Injector::keep(FaultClass kind, NodeSet nodes, Time length, Action end) {
  active_[++last_id_] = {kind, nodes, std::move(end)};
  world.events.push({world.now + length, last_id_, 0, 0, EventKind::fault, 0});
}

void Injector::restart_after(FaultClass kind, NodeSet nodes, Time length) {
  keep(kind, nodes, length, [=, this] {
    for (NodeMachine* machine : each(nodes)) {
      machine->disk.config.write_error_per_million = 0;
      machine->crash_if_armed();
      if (kind == FaultClass::stop) machine->die(false);  // it has had its time
      machine->start();
    }
  });
}

void Injector::end(std::uint32_t id) {
  const auto ended = active_.extract(id);
  if (!ended) return;
  const Active& fault = ended.mapped();
  if (fault.kind != FaultClass::count) {
    active_at = world.now;
    trace("end of " + std::string(fault_names[static_cast<std::size_t>(fault.kind)]));
  }
  if (fault.end) fault.end();
}

bool Injector::end_one_of(FaultSet classes) {
  const auto found =
      std::ranges::find_if(active_, [&](const auto& each) { return (classes & bit(each.second.kind)) != 0; });
  if (found == active_.end()) return false;
  end(found->first);
  return true;
}

void Injector::end_all() {
  for (const std::uint32_t last = last_id_; !active_.empty() && active_.begin()->first <= last;)
    end(active_.begin()->first);
}

bool Injector::any_active(FaultSet classes) const {
  return std::ranges::any_of(active_, [&](const auto& each) {
    return each.second.kind != FaultClass::count && (classes & bit(each.second.kind)) != 0;
  });
}

NodeSet Injector::nodes_hit_by(FaultSet classes) const {
  NodeSet nodes = 0;
  for (const auto& [id, fault] : active_)
    if ((classes & bit(fault.kind)) != 0) nodes |= fault.nodes;
  return nodes;
}

// --- Rules

bool Injector::permits(bool survivable) {
  if (!survivable && config.break_plan) exceeded_plan = true;
  return survivable || config.break_plan;
}

bool Injector::may_lose() { return permits(!any_active(node_losses) && world.redundant()); }

// While a young cluster still gives out its votes, two nodes may be all that vote. Either may be away only for a while.
bool Injector::may_forget() {
  const auto votes = [](const auto& machine) { return machine->running() && status_of(*machine).voter; };
  return may_lose() && permits(std::ranges::count_if(world.nodes, votes) >= 3);
}

bool Injector::can_spare_a_copy() const {
  // The log does not show which copies these have cost.
  constexpr FaultSet unlogged = damaging_faults | bits(FaultClass::full, FaultClass::tight);
  const cluster::State& state = world.newest_state();
  if (state.level < ranges_level || ((config.faults | world.faults_of_caller) & unlogged) != 0 ||
      any_active(bits(FaultClass::disk_loss, FaultClass::lose_majority, FaultClass::old_image, FaultClass::relay)))
    return false;
  auto up = std::ranges::count_if(state.members, [](const auto& each) { return each.second.up; });
  for (const auto& machine : world.nodes) {
    if (!machine->running()) continue;
    const NodeStatus status = status_of(*machine);
    if (status.misses_disk || status.lost_writes || machine->stopping()) return false;
    if ((nodes_hit_by(node_losses) >> machine->id() & 1) != 0) return false;
    if (status.recovery.objects_without_space > 0) return false;  // its last drive may be a crowded one
    up -= state.is_up(status.id, status.incarnation);
  }
  const cluster::Placement placement(state);
  return up == 0 && std::ranges::all_of(state.kinds(), [&](const cluster::Vdi* kind) {
           return std::ranges::all_of(std::array{Oid::data(0, 0), Oid::inode(0)}, [&](Oid oid) {
             const Redundancy redundancy = kind->redundancy(oid);
             return cluster::fewest_intact(state, placement.of(kind->pool).periods(), redundancy) > redundancy.data;
           });
         });
}

void Injector::lose_unflushed() {
  world.members_lost_power();
  for (const auto& machine : world.nodes) {
    if (!machine->running()) continue;
    const cluster::State& state = machine->node()->state();
    const NodeId self = status_of(*machine).id;
    const cluster::Placement placement(state);
    const auto may_serve_lost_write = [&](const cluster::Vdi& vdi) {
      if (vdi.redundancy(Oid::data(vdi.vid, 0)).coded()) return true;
      const Oid index = Oid::index_object(vdi.vid, 0);
      return vdi.owner == self &&
             std::ranges::count(placement.of(vdi.pool).acting(index, vdi.redundancy(index).size()), self) == 0;
    };
    if (std::ranges::any_of(std::views::values(state.vdis), may_serve_lost_write))
      unaware_through_[machine->id()] = state.epoch();
  }
}

void Injector::on_state(const NodeMachine& machine) {
  const auto unaware = unaware_through_.find(machine.id());
  if (unaware == unaware_through_.end() || machine.node()->state().epoch() <= unaware->second) return;
  unaware_through_.erase(unaware);
  for (auto& model : world.models) model->members_lost_power();
}

bool Injector::misses_a_drive() const {
  const auto misses = [](const auto& machine) { return machine->running() && status_of(*machine).misses_disk; };
  return any_active(bit(FaultClass::disk_loss)) || std::ranges::any_of(world.nodes, misses);
}

// --- The cluster

std::vector<NodeMachine*> Injector::each(NodeSet nodes) const {
  std::vector<NodeMachine*> machines;
  for (const auto& machine : world.nodes)
    if ((nodes >> machine->id() & 1) != 0) machines.push_back(machine.get());
  return machines;
}

std::optional<MachineId> Injector::owner() const {
  for (const auto& machine : world.nodes) {
    if (!machine->running() || !machine->standing().serving) continue;
    for (const auto& [vid, vdi] : machine->node()->state().vdis)
      for (const auto& other : world.nodes)
        if (vdi.is_disk() && vdi.owner != 0 && other->running() && other->standing().id == vdi.owner)
          return other->id();
  }
  return std::nullopt;
}

bool Injector::order(cluster::CommandBody command) {
  for (const auto& machine : world.nodes)
    if (machine->running() && machine->standing().serving) return machine->order(std::move(command));
  return false;
}

void Injector::block(NodeSet from, NodeSet to, bool blocked) {
  for (const NodeMachine* sender : each(from))
    for (const NodeMachine* receiver : each(to))
      if (sender != receiver) world.network.set_blocked(sender->id(), receiver->id(), blocked);
}

void Injector::separate(FaultClass kind, NodeSet one, NodeSet other, Time length) {
  const auto set = [=, this](bool blocked) {
    block(one, other, blocked);
    block(other, one, blocked);
  };
  trace("partition " + list_of(one) + " | " + list_of(other));
  set(true);
  keep(kind, one, length, [set] { set(false); });
}

}  // namespace sd::sim
