#include "sim/checkers/control_rules.hpp"

#include <algorithm>
#include <utility>

#include "core/compat/commands.hpp"
#include "core/raft/raft.hpp"
#include "sim/machines/node_machine.hpp"

namespace sd::sim {

namespace {

bool may_hold_unrecovered_writes(const cluster::State& state, NodeId node) {
  for (const auto& [pool, settings] : state.pools)
    for (const cluster::EpochRecord& period : cluster::history_of(state, pool))
      for (const cluster::RingMember& member : period.members)
        if (member.id == node && member.up && !member.given_up) return true;
  return false;
}

// Those that the leader has appended after that index.
std::vector<cluster::Command> own_commands(const raft::Raft& log, std::uint64_t after) {
  std::vector<cluster::Command> commands;
  for (std::uint64_t index = std::max(after, log.snapshot_index()) + 1; index <= log.last_index(); ++index) {
    const raft::Entry& entry = log.entry(index);
    if (entry.term != log.term() || entry.kind != raft::Entry::Kind::command) continue;
    if (auto command = compat::decode_command(entry.data)) commands.push_back(std::move(*command));
  }
  return commands;
}

}  // namespace

std::string check_leader(const NodeMachine& leader, std::uint64_t committed) {
  const raft::Raft& log = *NodeInvariants::log_of(*leader.node());
  const bool has_committed = log.term_at(log.commit_index()) == log.term();
  if (log.commit_index() > committed && !has_committed) return leader.name() + " commits an entry of an earlier term";
  if (log.commit_index() > committed && log.config_index() <= log.commit_index()) {
    const auto& voters = log.config().voters;
    const auto holders = std::ranges::count_if(voters, [&](NodeId id) { return log.match(id) >= log.commit_index(); });
    if (std::cmp_less_equal(2 * holders, voters.size()))
      return leader.name() + " commits an entry that no majority of the voters holds";
  }
  if (log.config_index() <= log.commit_index() || log.term_at(log.config_index()) != log.term()) return "";
  bool is_early = !has_committed;
  for (std::uint64_t index = log.commit_index() + 1; index < log.config_index(); ++index)
    is_early = is_early || log.entry(index).kind == raft::Entry::Kind::config;
  return is_early ? leader.name() + " changes the voters while an earlier change may be in flight" : "";
}

std::string check_admissions(const NodeMachine& leader, std::uint64_t appended, Time lease,
                             std::span<const std::unique_ptr<NodeMachine>> nodes) {
  const raft::Raft& log = *NodeInvariants::log_of(*leader.node());
  const auto lacks_log = [&](NodeId id, Incarnation incarnation) {
    return std::ranges::any_of(nodes, [&](const auto& machine) {
      const raft::Raft* own = machine->running() ? NodeInvariants::log_of(*machine->node()) : nullptr;
      if (!own || machine->standing().id != id) return false;
      const NodeStatus status = machine->node()->status(machine->local_time());
      // While a snapshot replaces the log, only committed entries count as durable, and a restart forgets which are.
      const bool replaces_log = own->snapshot_index() > 0 && NodeInvariants::has_stored_log(*machine->node());
      return status.incarnation == incarnation && (status.has_lost_log || (own->durable_index() == 0 && !replaces_log));
    });
  };
  for (const cluster::Command& command : own_commands(log, appended)) {
    const auto* join = command.body.get_if<cluster::Join>();
    if (join && lacks_log(join->member.id, join->member.incarnation))
      return leader.name() + " admits a node that holds no log";
    if (const Time now = leader.local_time(); join && log.contact(join->member.id, now) + lease <= now)
      return leader.name() + " admits a node that does not reply";
  }
  return "";
}

std::string check_lease(const NodeMachine& machine, const cluster::State& newest) {
  const NodeId id = machine.standing().id;
  const cluster::Member* member = newest.member(id);
  if (!member || member->up) return "";
  for (const auto& [shard, state] : machine.serving_shards())
    if (state.applied < newest.applied && state.replaced_log.index == newest.replaced_log.index)
      return machine.name() + " still serves after its removal at log index " + std::to_string(newest.applied);
  return "";
}

void ProposedRemovals::follow(const NodeMachine& leader, std::uint64_t appended) {
  const raft::Raft& log = *NodeInvariants::log_of(*leader.node());
  if (log.term() != term_) members_.clear();
  term_ = log.term();
  for (const cluster::Command& command : own_commands(log, appended)) {
    if (const auto* join = command.body.get_if<cluster::Join>()) members_.erase(join->member.id);
    if (const auto* remove = command.body.get_if<cluster::Remove>(); remove && !remove->leave) {
      members_[remove->id] = remove->incarnation;
      for (const auto& [id, incarnation] : remove->with) members_[id] = incarnation;
    }
  }
}

std::string ProposedRemovals::check(const NodeMachine& machine) {
  if (members_.empty()) return "";
  const auto removal = members_.find(machine.standing().id);
  if (removal == members_.end()) return "";
  const NodeStatus status = machine.node()->status(machine.local_time());
  if (status.term > term_ || status.incarnation != removal->second)
    members_.erase(removal);
  else if (status.term == term_ && status.has_lease)
    return machine.name() + " holds a lease although its removal was proposed";
  return "";
}

std::string check_members(const cluster::State& before, const cluster::State& after) {
  if (!before.formatted || before.replaced_log.index != after.replaced_log.index) return "";
  for (const auto& [id, was] : before.members) {
    const cluster::Member* member = after.member(id);
    const std::string name = "the member at " + to_string(was.address);
    if (member && after.level > before.level && member->newest < after.level)
      return "the level is raised beyond " + name;
    // A node that was forgotten may begin again with the id of its certificate.
    if (member && member->incarnation != was.incarnation && starts_of(member->incarnation) > 1 &&
        starts_of(member->incarnation) <= starts_of(was.incarnation))
      return name + " is admitted with a drive from before its last start";
    if ((!member || after.is_drained(id)) && may_hold_unrecovered_writes(after, id))
      return name + " counts as emptied before its writes are recovered";
  }
  for (const auto& [vid, vdi] : before.vdis)
    if (after.applied == before.applied + 1 && !vdi.deleting && before.is_up(vdi.owner) && !after.is_up(vdi.owner) &&
        current_period(after, vdi.pool) <= before.applied)
      return "the owner of " + vdi.full_name() + " is down, and its pool has no new period";
  return "";
}

}  // namespace sd::sim
