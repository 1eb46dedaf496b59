#include "sim/protection/cluster.hpp"

#include <algorithm>
#include <tuple>

#include "core/compat/frames.hpp"
#include "core/health/cluster_check.hpp"
#include "sim/faults/faults.hpp"
#include "sim/operators/vdi_mover.hpp"

namespace sd::sim::protection {

namespace {
constexpr Time a_full_hour = seconds(1'800'000'000);  // since 1970
}

const cluster::Mirror* mirror_in(const cluster::State& state) {
  return state.mirrors.empty() ? nullptr : &state.mirrors.by_name.at(mirror_name);
}

bool is_io_error(const Reply& reply) {
  const auto* failure = reply ? std::get_if<client::Failure>(&*reply) : nullptr;
  return failure && failure->error == client::SdError::eio;
}

Cluster::Cluster(Context& context, std::size_t number)
    : name(number == 0 ? "a" : "b"),
      context_(context),
      decisions_(context.decisions.bits(Site::node_seed)),
      world(decisions_, context.plan.clusters[number], context.sink ? static_cast<TraceSink*>(this) : nullptr, false),
      caller(context, world),
      epoch_(a_full_hour - seconds(context.decisions.seed() % 30)) {
  world.watcher = this;
  log.observers.emplace_back([this](const Transition& change) { on_transition(change); });
  log.on_append = [this](MachineId leader, const cluster::CommandBody& command) { on_append(leader, command); };
  for (const auto& node : world.nodes)
    node->set_wall_clock(epoch_ + context.below(context.plan.skewed_clocks ? seconds(8) : milliseconds(5)));
  world.begin(true);
}

Cluster::~Cluster() = default;

void Cluster::line(Time, std::string_view lane, std::string_view text) {
  context_.trace(name + "/" + std::string(lane), text);
}

void Cluster::on_transition(const Transition& change) {
  if (context_.sink) trace_entries(change);
  if (context_.plan.damage) losses.on_transition(change, context_.now);
  const auto stage_of = [](const cluster::Mirror& mirror) {
    const cluster::MirrorTransfer& transfer = mirror.transfer;
    return std::tuple(mirror.role, mirror.next_serial, mirror.current, mirror.vdis.members.size(), transfer.index,
                      transfer.progress.objects, transfer.seeded_until, transfer.erased);
  };
  const cluster::Mirror *before = mirror_in(change.before), *after = mirror_in(change.after);
  if (before && after && stage_of(*before) != stage_of(*after)) context_.on_event();
}

void Cluster::trace_entries(const Transition& change) {
  for (const auto& [vid, vdi] : change.after.vdis) {
    if (const cluster::Vdi* old = change.before.find(vid); old && *old == vdi) continue;
    const cluster::Member* owner = change.after.member(vdi.owner);
    world.trace("log", std::to_string(change.after.applied) + ": entry " + std::to_string(vid) + " is " +
                           vdi.full_name() + ", parent " + std::to_string(vdi.parent) + ", owner " +
                           (owner ? to_string(owner->address) : "nobody") +
                           (vdi.frozen != 0 && !vdi.sealed ? ", unsealed" : "") + (vdi.hidden ? ", hidden" : "") +
                           (vdi.deleting ? ", deleting" : ""));
  }
}

void Cluster::call(const client::SdRequest& request, OnReply done) {
  caller.send(any_node(), client::encode_request({.tagged = true}, request), std::move(done));
}

void Cluster::order(const std::string& what, const client::SdRequest& request) {
  world.trace("operator", what);
  call(request, [this, what](const Reply& reply) {
    const std::string error = error_of(reply);
    world.trace("operator", what + ": " + (error.empty() ? "done" : error));
    if (error.contains("is protected")) context_.count(Count::protected_deletions_refused);
  });
}

bool Cluster::has_finding(std::string_view code) const {
  const auto node = std::ranges::find_if(world.nodes, [](const auto& each) { return each->running(); });
  if (node == world.nodes.end()) return false;
  const NodeStatus status = (*node)->node()->status((*node)->local_time());
  return std::ranges::count(client::check_cluster(state(), status).findings, code, &client::Finding::code) > 0;
}

void Cluster::on_all_lost_power() {
  context_.count(Count::power_losses_of_a_cluster);
  for (const auto& observer : power_observers) observer();
}

void Cluster::begin_faults() {
  faulty_ = true;
  world.faults->begin(context_.now + context_.plan.chaos);
  if (context_.plan.jumping_clocks) context_.repeat(seconds(3), [this] { jump_clocks(); });
  if (context_.plan.full_target) context_.repeat(seconds(3), [this] { fill_drives(); });
  if (world.mover) context_.during_faults(milliseconds(500), [this] { world.mover->poll(); });
}

void Cluster::end_faults() {
  faulty_ = false;
  world.crowds_drives = false;
  set_free_space({});
  world.faults->heal_all();
  for (const auto& node : world.nodes) node->set_wall_clock(epoch_ + context_.now);
}

void Cluster::cut_power(Time longest_outage) {
  if (faulty_ && std::ranges::all_of(world.nodes, &NodeMachine::running)) world.faults->all_lose_power(longest_outage);
}

Report Cluster::finish(bool compare) {
  caller.drop_all();
  world.watcher = nullptr;
  return world.finish(compare);
}

void Cluster::on_append(MachineId leader, const cluster::CommandBody& command) {
  if (std::exchange(leader_, leader) != leader) context_.count(Count::leader_changes);
  const bool may_cut = command.is<cluster::Tick, cluster::SnapshotGroup, cluster::RunSchedule, cluster::ControlMirror,
                                  cluster::TrashVdi, cluster::RollbackGroup>();
  if (faulty_ && context_.plan.lagging_logs && may_cut && !context_.one_in(context_.plan.dense ? 4 : 2))
    context_.after(0, [this, leader] {
      delay_log(leader);
      delay_shard();
    });
}

// Shard 0 passes the log on to the others.
void Cluster::delay_shard() {
  NodeMachine& machine = *world.nodes[any_node()];
  const ShardIndex shards = machine.options().shards;
  if (shards < 2 || !machine.running()) return;
  const auto shard = static_cast<ShardIndex>(1 + context_.below(shards - 1));
  world.trace("faults", "the log of shard " + std::to_string(shard) + " of " + machine.name() + " lags");
  machine.hold_messages(0, shard, context_.now + milliseconds(20 + context_.below(100)));
}

// Of an owner, and too briefly for it to lose its lease.
void Cluster::delay_log(MachineId leader) {
  MachineId node = any_node();
  for (const std::string& each : context_.plan.mirrored)
    if (const cluster::Vdi* vdi = state().find(each))
      for (const auto& machine : world.nodes)
        if (machine->id() != leader && machine->running() && machine->standing().id == vdi->owner) node = machine->id();
  if (node == leader || world.network.blocked(leader, node)) return;
  world.trace("faults", "the log of node " + std::to_string(node) + " lags");
  world.network.set_blocked(leader, node, true);
  context_.after(milliseconds(20 + context_.below(250)),
                 [this, leader, node] { world.network.set_blocked(leader, node, false); });
}

void Cluster::jump_clocks() {
  static constexpr std::uint64_t distances_s[] = {0, 2, 5, 20, 7200, 40'000'000};
  const Time distance = seconds(context_.any_of(distances_s));
  const Time wall = epoch_ + context_.now + context_.below(2 * distance + 1) - distance;
  world.trace("faults", "wall clocks jump to " + std::to_string(wall / seconds(1)));
  for (const auto& node : world.nodes)
    if (context_.one_in(2)) node->set_wall_clock(wall);
  context_.count(Count::clock_jumps);
}

void Cluster::fill_drives() {
  const cluster::Vdi* vdi = state().find(context_.plan.mirrored.front());
  if (full_ || (vdi && !vdi->read_only)) return;
  world.trace("faults", "all drives are full");
  world.faults_of_caller |= bit(FaultClass::full);
  set_free_space(world.nodes.front()->options().reserve_bytes - context_.below(256u << 10));
  context_.after(seconds(1) + context_.below(seconds(4)), [this] { set_free_space({}); });
}

void Cluster::set_free_space(std::optional<std::uint64_t> bytes) {
  full_ = bytes.has_value();
  for (const auto& node : world.nodes) {
    node->disk.config.capacity = bytes ? node->disk.used() + *bytes : world.config.disk.capacity;
    if (node->responds()) node->tell_space();
  }
}

}  // namespace sd::sim::protection
