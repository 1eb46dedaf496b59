#include "core/control/address_book.hpp"

#include <algorithm>

#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/state.hpp"
#include "core/compat/commands.hpp"

namespace sd::control {

void AddressBook::read_log(const raft::Raft& raft) {
  logged_until_ = raft.last_index();
  for (std::uint64_t index = raft.snapshot_index() + 1; index <= logged_until_; ++index) {
    const raft::Entry& entry = raft.entry(index);
    if (entry.kind != raft::Entry::Kind::command) continue;
    const auto command = compat::decode_command(entry.data);
    const auto* join = command ? command->body.get_if<cluster::Join>() : nullptr;
    if (!join) continue;
    logged_[join->member.id] = join->member.incarnation;
    if (!introduced_.contains(join->member.id) && !SD_BUG(call_nobody)) hear(join->member.id, join->member.address);
  }
}

void AddressBook::hear(NodeId node, const Endpoint& client) {
  if (heard_.size() < limits::max_members || heard_.contains(node)) heard_[node] = client;
}

std::optional<Endpoint> AddressBook::address_of(const cluster::State& state, NodeId node) const {
  Endpoint found;
  const auto* member = state.member(node);
  if (member) found = member->address;
  // One that is not up may have come back with another address.
  if (const auto at = heard_.find(node); at != heard_.end() && (!member || !member->up)) found = at->second;
  if (const auto at = introduced_.find(node); at != introduced_.end() && member && member->up) {
    const Introduced& last = at->second;
    if (last.doubts < 2 && !last.over && starts_of(last.incarnation) > starts_of(member->incarnation) &&
        !SD_BUG(keep_old_address))
      found = last.address;
  }
  if (found == Endpoint{}) return {};
  ++found.port;
  return found;
}

Incarnation AddressBook::known_incarnation(const cluster::State& state, NodeId node) const {
  if (state.applied < logged_until_)
    if (const auto at = logged_.find(node); at != logged_.end()) return at->second;
  const auto* member = state.member(node);
  return member ? member->incarnation : 0;
}

void AddressBook::introduced(NodeId node, Incarnation incarnation, const Endpoint& client) {
  if (introduced_.size() < limits::max_members || introduced_.contains(node))
    introduced_[node] = {incarnation, false, client, 0};
  hear(node, client);
}

void AddressBook::trust_state() {
  for (auto& [node, last] : introduced_) last.doubts = std::min(last.doubts + 1, 2u);
}

void AddressBook::ended(NodeId node, Incarnation incarnation) {
  const auto at = introduced_.find(node);
  if (at != introduced_.end() && at->second.incarnation == incarnation) at->second.over = true;
}

std::optional<Incarnation> AddressBook::over(NodeId node) const {
  const auto at = introduced_.find(node);
  return at != introduced_.end() && at->second.over ? std::optional(at->second.incarnation) : std::nullopt;
}

std::string_view AddressBook::check_state() const {
  if (heard_.size() > limits::max_members || introduced_.size() > limits::max_members)
    return "only so many addresses are remembered";
  return {};
}

}  // namespace sd::control
