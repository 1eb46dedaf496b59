// The world's part in judging the errors of guests (guest_errors.hpp).
#include <algorithm>

#include "core/cluster/placement.hpp"
#include "sim/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

// Whether every object can do without any one of its copies or strips.
bool has_spare_copies(const cluster::State& state) {
  if (state.epochs.size() != 1 || !std::ranges::all_of(state.epochs.back().members, &cluster::RingMember::up))
    return false;
  const cluster::Placement placement(state);
  return std::ranges::all_of(state.vdis, [&](const auto& each) {
    const Oid oid = Oid::data(each.first, 0);
    return each.second.deleting || placement.acting(each.second, oid).size() > each.second.redundancy(oid).data;
  });
}

}  // namespace

void World::watch_circumstances() {
  const cluster::State* state = nullptr;
  for (const auto& machine : nodes)
    if (machine->running() && (!state || machine->node()->state().applied > state->applied))
      state = &machine->node()->state();
  if (!state) return;
  const bool all_there = state->epochs.size() == 1 && std::ranges::all_of(nodes, &NodeMachine::running);
  if (all_there) history_closed_at_ = now;
  if (now - history_closed_at_ >= long_wait) circumstances.long_absence_at = now + seconds(1);
  constexpr FaultSet bad_data = damaging_faults & ~bit(FaultClass::sync_error) & ~bit(FaultClass::journal_rot);
  if ((circumstances.struck & bad_data) != 0 && std::exchange(spares_seen_at_, state->applied) != state->applied)
    circumstances.damage_without_spare = circumstances.damage_without_spare || !has_spare_copies(*state);
}

void World::judge(const std::string& guest, const GuestError& error) {
  watch_circumstances();
  if (const auto excuse = excuse_for(error, config, circumstances)) {
    ++excuses_[static_cast<std::size_t>(*excuse)];
    return;
  }
  // virtio has a single error, so the guest has only guessed.
  if (config.vhost && error.status == Status::no_space)
    return judge(guest, {error.kind, Status::io_error, error.began, error.ended});
  fail(Violation::Class::safety, guest + " got \"" + std::string(to_string(error.status)) + "\" for a " +
                                     std::string(op_names[static_cast<std::size_t>(error.kind)]) + " after " +
                                     std::to_string((error.ended - error.began) / milliseconds(1)) +
                                     " ms, and nothing excuses that");
}

}  // namespace sd::sim
