#include "sim/checkers/log_follower.hpp"

#include <algorithm>

#include "core/compat/commands.hpp"
#include "core/node/node_invariants.hpp"
#include "core/raft/raft.hpp"

namespace sd::sim {

Identities identities_of(const cluster::State& state) {
  Identities found;
  for (const auto& [vid, vdi] : state.vdis)
    if (vdi.is_disk() || vdi.is_snapshot()) found[vdi.known_as] = &vdi;
  return found;
}

void LogFollower::on_step(Time now, const NodeMachine& machine) {
  const raft::Raft* log = NodeInvariants::log_of(*machine.node());
  if (!log || log->last_index() <= after_.applied) return;
  for (std::uint64_t index = log->last_index(); index > std::max(after_.applied, log->snapshot_index()); --index) {
    const raft::Entry& entry = log->entry(index);
    const auto [at, fresh] = appended_.try_emplace({index, entry.term});
    if (!fresh) break;
    at->second = {{}, now, machine.wall_clock() / seconds(1), log->term_at(index - 1)};
    if (entry.kind == raft::Entry::Kind::command) at->second.command = compat::decode_command(entry.data);
    if (const auto& command = at->second.command; command && on_append) on_append(machine.id(), command->body);
  }
  while (after_.applied < machine.node()->state().applied) {
    // The node may have compacted its log in this step. The terms then lead back from that of the snapshot.
    const std::uint64_t index = after_.applied + 1;
    std::uint64_t term = log->term_at(std::max(index, log->snapshot_index()));
    for (std::uint64_t later = log->snapshot_index(); later > index; --later)
      if (const auto at = appended_.find({later, term}); at != appended_.end()) term = at->second.previous_term;
    const auto next = appended_.upper_bound({index, term});
    const bool known = next != appended_.begin() && std::prev(next)->first.first == index;
    apply(index, known ? std::prev(next)->second : Appended{});
    appended_.erase(appended_.begin(), next);
  }
}

void LogFollower::apply(std::uint64_t index, const Appended& entry) {
  if (!entry.command) {
    before_.skip(index);
    return after_.skip(index);
  }
  const cluster::Command& command = *entry.command;
  const bool repeated = before_.outcome(command.proposer, command.proposer_incarnation, command.number).has_value();
  const Status status = after_.apply(index, command).status;
  Transition change{before_, after_, command.body, status == Status::ok && !repeated, entry.at, entry.wall_s};
  if (!repeated) change.refusal = status;
  Identities old = identities_of(before_);
  for (const auto& [identity, vdi] : identities_of(after_))
    if (old.erase(identity) == 0) change.made.push_back(vdi);
  for (const auto& [identity, vdi] : old) change.gone.push_back(vdi);
  for (const auto& observer : observers) observer(change);
  before_.apply(index, command);
}

}  // namespace sd::sim
