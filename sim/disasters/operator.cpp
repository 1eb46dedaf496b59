#include "sim/disasters/operator.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/admin/cluster_view.hpp"
#include "core/health/cluster_check.hpp"
#include "core/node/drive_salvage.hpp"

namespace sd::sim::disasters {

std::vector<client::Finding> Operator::findings() const {
  std::vector<client::Finding> all;
  for (const auto& machine : stage_.main().world.nodes) {
    if (!stage_.main().is_current(*machine)) continue;
    for (client::Finding& finding : client::check_cluster(machine->node()->state(), status_of(*machine)).findings)
      if (finding.severity != client::Severity::note || !finding.remedies.empty()) all.push_back(std::move(finding));
  }
  return all;
}

NodeMachine* Operator::machine_of(NodeId id) {
  return machines_.contains(id) ? stage_.main().world.nodes[machines_.at(id)].get() : nullptr;
}

bool Operator::order(const std::string& what, const client::SdRequest& request, const NodeMachine* at) {
  const std::string error = error_of(at ? stage_.call(stage_.main(), *at, request) : stage_.call(request));
  stage_.trace("operator", what + ": " + (error.empty() ? "done" : error));
  return error.empty();
}

bool Operator::act() {
  for (const auto& machine : stage_.main().world.nodes)
    if (machine->running() && status_of(*machine).open && !machines_.contains(machine->standing().id)) {
      std::erase_if(machines_, [&](const auto& each) { return each.second == machine->id(); });
      machines_[machine->standing().id] = machine->id();
    }
  if (const auto serving = stage_.main().serving();
      !serving.empty() && stage_.main().state().recovery_off != pauses_recovery)
    stage_.any_of(serving)->order(cluster::SwitchRecovery{!pauses_recovery});
  std::vector<client::Remedy> remedies;
  for (const client::Finding& finding : findings()) {
    if (finding.text.contains("`dog node undrain`") && undrain()) return true;
    for (const client::Remedy& remedy : finding.remedies)
      if (std::ranges::count(remedies, remedy) == 0 && !(stage_.plan.mild && remedy.gives_up_data()))
        remedies.push_back(remedy);
  }
  for (std::size_t i = remedies.size(); i > 1; --i) std::swap(remedies[i - 1], remedies[stage_.below(i)]);
  if (!gives_up_early)
    std::ranges::stable_partition(remedies, [](const client::Remedy& each) { return !each.gives_up_data(); });
  const bool machines_first = !gives_up_early || stage_.one_in(3);
  return (machines_first && look_after_machines()) ||
         std::ranges::any_of(remedies, [this](const client::Remedy& each) { return apply(each); }) ||
         look_after_machines();
}

// A node that was taken for dead has returned.
bool Operator::undrain() {
  const auto& members = stage_.main().state().members;
  const auto at =
      std::ranges::find_if(members, [](const auto& each) { return each.second.up && each.second.draining; });
  return at != members.end() && order("dog node undrain", client::NodeDrain{at->first, false});
}

bool Operator::look_after_machines() {
  Datacenter& site = stage_.main();
  std::vector<NodeMachine*> serving = site.serving();
  for (const auto& machine : site.world.nodes) {
    const MachineId node = machine->id();
    if (hardware_.can_start(node)) return hardware_.start(node), true;
    if (site.is_current(*machine) && hardware_.has_newer_log(node))
      stage_.fail(machine->name() + " has given up a log with a VDI that the kept log lacks");
    // One that has missed two forced recoveries is ignored.
    if (!machine->running() || site.is_current(*machine) || serving.empty())
      outside_since_.erase(node);
    else if (stage_.now > outside_since_.try_emplace(node, stage_.now).first->second + seconds(20))
      machine->die(false);
    if (!machine->running() && !hardware_.has_failed(node)) {
      if (site.founded_at == 0) stage_.fail(machine->name() + " has exited");
      hardware_.on_exit(node);
    }
  }
  std::erase_if(serving, [](const NodeMachine* each) { return each->options().vnodes == 0; });
  if (serving.empty()) return false;
  for (const Drive& drive : hardware_.usable_drives_of_dead())
    if (salvage(stage_.plan.salvages ? *serving.front() : *stage_.any_of(serving), drive)) return true;
  // A salvage has to wait for recovery, which needs nodes.
  const auto alive = std::ranges::count_if(
      site.world.nodes, [&](const auto& each) { return each->options().vnodes > 0 && !hardware_.is_dead(each->id()); });
  const bool lacks_nodes =
      std::cmp_less(alive, stage_.plan.cluster.strips()) && !is_all_assessed(site.state()) && stage_.one_in(20);
  for (const auto& machine : site.world.nodes)
    if (hardware_.is_dead(machine->id()) && (lacks_nodes || !hardware_.has_drives_to_salvage(machine->id())) &&
        (!gives_up_early || stage_.one_in(4)))
      return hardware_.replace(machine->id()), true;
  return false;
}

bool Operator::apply(const client::Remedy& remedy) {
  namespace action = client::remedy;
  if (remedy.action == action::replace_log) return replace_log();
  if (remedy.action == action::declare_lost) return declare_lost(remedy.node);
  const cluster::State& state = stage_.main().state();
  if (remedy.action == action::accept_damage) {
    client::DeclareLoss loss{.drives = client::missing_drives(state), .damaged = true};
    std::erase_if(loss.drives, [](const client::MissingDrives& each) { return !each.node_is_damaged; });
    // The finding says to wait for recovery first, and each acceptance makes that begin again.
    if (!state.missing().empty() || stage_.now < accepts_again_at_ || !stage_.one_in(6)) return false;
    accepts_again_at_ = stage_.now + seconds(30);
    return order(remedy.command(), loss);
  }
  NodeMachine* machine = machine_of(remedy.node);
  if (remedy.action == action::drain_node)
    return (!machine || hardware_.is_dead(machine->id())) && stage_.one_in(8) &&
           order(remedy.command(), client::NodeDrain{remedy.node, true});
  if (!machine) return false;
  const MachineId node = machine->id();
  if (remedy.action == action::start_node) return hardware_.can_start(node) && (hardware_.start(node), true);
  if (!machine->running()) return false;
  if (remedy.action == action::take_back_drives) {
    for (std::uint8_t number = 1; number < machine->drives(); ++number)
      if (hardware_.can_use({node, number}) && machine->disk.has_failed(number))
        return stage_.trace("operator", "takes back the drives of " + machine->name()), hardware_.take_back(node), true;
    return false;
  }
  if (remedy.action == action::add_drive) return stage_.one_in(4) && add_drive(*machine);
  const Drive drive{node, remedy.subject.starts_with('/') ? static_cast<std::uint8_t>(remedy.subject.back() - '0') : 0};
  if (remedy.action == action::salvage_drive) return hardware_.can_use(drive) && salvage(*machine, drive);
  const bool may_help =
      hardware_.is_to_salvage(drive) && (!hardware_.can_use(drive) || !state.losses.empty() || state.epochs.size() > 1);
  return remedy.action == action::dismiss_drive && !may_help && dismiss(*machine, remedy);
}

bool Operator::dismiss(NodeMachine& machine, const client::Remedy& remedy) {
  const bool keeps_directory = !stage_.plan.directories && !stage_.plan.rebuilds;  // which has the list of drives
  const auto last = static_cast<std::uint8_t>(machine.drives() - 1);
  if (remedy.subject == NodeMachine::drive_path(last) && machine.disk.has_failed(last) && keeps_directory &&
      stage_.one_in(2)) {
    if (status_of(machine).misses_disk) return false;
    hardware_.restart(machine, true);
    if (machine.running() && status_of(machine).open &&
        std::ranges::none_of(status_of(machine).disks, &DiskStatus::needs_operator))
      stage_.fail(machine.name() + " has forgotten that " + remedy.subject + " has failed");
    hardware_.restart(machine);
  }
  return order(remedy.command(), client::DismissDrive{remedy.subject}, &machine);
}

// The simulator numbers drives in the order of their arrival, and a salvage
// takes a number until the next start.
bool Operator::add_drive(NodeMachine& machine) {
  if (std::ranges::any_of(status_of(machine).disks,
                          [&](const auto& each) { return each.number >= machine.drives(); })) {
    machine.die(false);
    machine.start();
    stage_.until([&] { return !machine.running() || status_of(machine).open; }, seconds(10));
  }
  machine.disk.wipe(machine.drives());
  const client::NodeDiskChange plug{NodeMachine::drive_path(machine.drives()), client::DiskChange::plug};
  return order("adds a drive to " + machine.name(), plug, &machine);
}

bool Operator::declare_lost(NodeId id) {
  const cluster::State& state = stage_.main().state();
  client::DeclareLoss loss;
  for (const client::MissingDrives& missing : client::missing_drives(state))
    if (missing.node == id) loss.drives.push_back(missing);
  if (!state.is_up(id)) loss.nodes.push_back(id);
  // A node that only restarts is not worth it, even for a hasty operator.
  const NodeMachine* machine = machine_of(id);
  if (loss.drives.empty() && (loss.nodes.empty() || (machine && machine->running() && !gives_up_early))) return false;
  return order(client::Remedy{std::string(client::remedy::declare_lost), id}.command(), loss);
}

bool Operator::replace_log() {
  Datacenter& site = stage_.main();
  std::vector<NodeMachine*> survivors;
  client::RecoverForce force{true};
  for (const auto& machine : site.world.nodes) {
    if (!machine->running()) continue;
    const NodeStatus status = status_of(*machine);
    if (status.open && status.last_index < site.founded_at) continue;
    if (!status.open || status.leader_id != 0 || (status.starting && !status.has_lost_log)) return false;
    survivors.push_back(machine.get());
    force.survivors.push_back(status.id);
  }
  // The manual asks for a majority that cannot be started, and for a survivor with the newest group.
  const auto has_log = [](const NodeMachine* machine) { return !status_of(*machine).has_lost_log; };
  if (survivors.empty()) return false;
  NodeMachine& newest = *std::ranges::max(survivors, {}, [](const NodeMachine* machine) {
    const NodeStatus status = status_of(*machine);
    return std::tuple(status.last_term, status.last_index, status.member);
  });
  const NodeStatus before = status_of(newest);
  const auto votes = std::ranges::count_if(survivors, [&](const NodeMachine* each) {
    return has_log(each) && std::ranges::count(before.voters, each->standing().id) > 0;
  });
  if (2 * votes > std::ssize(before.voters) || !order("replaces the log at " + newest.name(), force, &newest))
    return false;
  hardware_.on_log_replaced(before.last_index);
  const auto serves = [&] {
    return newest.running() && status_of(newest).group != before.group && newest.standing().serving;
  };
  // The new log needs space, and the finding says to free some.
  if (!stage_.until(serves, seconds(10)) && std::ranges::count(findings(), "DISK_FULL", &client::Finding::code) > 0)
    hardware_.free_space();
  if (stage_.until(serves, seconds(10)))
    site.founded_at = before.last_index + cluster::LogEnd::index_jump / 2;
  else
    stage_.fail("the founder does not serve" + site.world.troubles(), Violation::Class::liveness);
  return true;
}

bool Operator::salvage(NodeMachine& host, Drive drive) {
  const cluster::State& state = stage_.main().state();
  if (!DriveSalvage::objection(state).empty()) {
    if (state.epochs.size() > 1 || !hardware_.is_dead(drive.first)) return false;
    return hardware_.discard(drive), true;  // nothing is lost
  }
  const std::string path = NodeMachine::drive_path(drive.first, drive.second);
  const std::uint64_t began_at = state.applied, losses_before = state.losses.size();
  const bool host_lags = host.running() && host.node()->state().applied < began_at;
  if (!order("salvages " + path + " at " + host.name(),
             client::NodeDiskChange{path, client::DiskChange::plug, {.salvage = true}}, &host))
    return false;
  const auto state_of_drive = [&] {
    return host.running() ? status_of(host).disks.back().state : DiskStatus::State::refused;
  };
  if (stage_.until([&] { return state_of_drive() != DiskStatus::State::starting; }, seconds(20)) &&
      state_of_drive() == DiskStatus::State::gone) {
    // Only a log that has taken its note is sure to have every loss that this drive could fill.
    const auto& losses = stage_.main().state().losses;
    const auto is_new = [&](const auto& each) { return each.second.noted_at > began_at; };
    // A lagging node may note a loss that has ended, and the audit removes that record at once.
    const bool may_be_gone = host_lags && stage_.main().state().applied > began_at;
    if (losses.size() == losses_before && std::ranges::none_of(losses, is_new) && !may_be_gone)
      stage_.fail("a salvage succeeds without a sign that the log still takes entries");
    hardware_.on_salvaged(drive);
  }
  const std::string why = host.running() ? status_of(host).disks.back().why : "";
  if (why.contains("keep the drive")) return hardware_.keep(drive), true;
  // Such as that of a replacement that never joined. Its data, if it has any, still counts as surviving.
  if (why.contains("nothing on it shows")) return hardware_.on_salvaged(drive), true;
  return state_of_drive() != DiskStatus::State::refused;  // another remedy has to come first, such as a new drive
}

}  // namespace sd::sim::disasters
