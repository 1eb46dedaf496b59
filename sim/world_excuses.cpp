// The world's part in judging the errors of guests (guest_errors.hpp).
#include <algorithm>
#include <bit>

#include "core/cluster/placement.hpp"
#include "sim/faults/faults.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

std::uint32_t spare_copies_of(const cluster::State& state) {
  const cluster::Placement placement(state);
  std::uint32_t least = limits::max_copies;
  for (const auto& [vid, vdi] : state.vdis) {
    if (vdi.deleting) continue;
    const Oid oid = Oid::data(vid, 0);
    const auto places = static_cast<std::uint32_t>(
        placement.of(state, vid).current().ring.locate(oid, vdi.redundancy(oid).size()).size());
    least = std::min(least, places - std::min<std::uint32_t>(places, vdi.redundancy(oid).data));
  }
  return least;
}

// It has taken all writes of the history, and has kept its power. The log can still list a node as up that has
// restarted and not joined yet.
bool is_current(const cluster::State& state, const NodeMachine& machine) {
  if (!machine.running()) return false;
  const Node::Standing node = machine.standing();
  const cluster::Member* member = state.member(node.id);
  if (!member) return false;
  if (!node.serving && !state.is_up(node.id, machine.node()->status(machine.local_time()).incarnation)) return false;
  return std::ranges::all_of(state.epochs, [&](const cluster::EpochRecord& epoch) {
    const auto at = std::ranges::find(epoch.members, node.id, &cluster::RingMember::id);
    return at != epoch.members.end() && at->up && of_one_boot(at->incarnation, member->incarnation);
  });
}

}  // namespace

const cluster::State& World::newest_state() const {
  static const cluster::State none;
  const cluster::State* newest = &none;
  for (const auto& machine : nodes)
    if (machine->running() && machine->node()->state().applied > newest->applied) newest = &machine->node()->state();
  return *newest;
}

std::uint32_t World::spare_copies() const { return spare_copies_of(nodes.front()->node()->state()); }

void World::watch_circumstances() {
  const cluster::State& state = newest_state();
  if (state.epochs.empty()) return;
  // The history can close without a paused or unreachable node, if that node has no objects yet.
  const bool is_whole =
      state.epochs.size() == 1 && std::ranges::all_of(state.epochs.back().members, &cluster::RingMember::up);
  const bool all_there = is_whole && std::ranges::all_of(nodes, &NodeMachine::running);
  if (all_there) history_closed_at_ = now;
  if (now - history_closed_at_ >= long_wait) circumstances.long_absence_at = now + seconds(1);
  // Each of these can cost a copy on a node that is up.
  constexpr FaultSet costs_a_copy =
      damaging_faults | bit(FaultClass::disk_loss) | bit(FaultClass::full) | bit(FaultClass::tight);
  auto absent = static_cast<std::uint32_t>(std::popcount(circumstances.struck & costs_a_copy));
  for (std::uint32_t node = 0; node < config.nodes; ++node) {
    if (nodes[node]->disk.config.capacity != config.disk.capacity) circumstances.note_shortage(now);
    if (node >= config.nodes - config.gateways || is_current(state, *nodes[node])) continue;
    circumstances.damage.note_absent(node, now, now + milliseconds(100));
    ++absent;
  }
  if (absent > 0 && std::exchange(spares_seen_at_, state.applied) != state.applied) spares_ = spare_copies_of(state);
  if (absent > spares_) circumstances.too_few_until = now + seconds(1);
  constexpr FaultSet bad_data =
      damaging_faults & ~bit(FaultClass::sync_error) & ~state_losses & ~bit(FaultClass::block_rot);
  if ((circumstances.struck & bad_data) != 0 && (spares_ == 0 || !is_whole)) circumstances.damage_without_spare = true;
}

void World::note_unanswered(OpClass kind, std::uint64_t first, std::uint64_t count, Time began) {
  if (!changes_data(kind) || (circumstances.struck & bit(FaultClass::block_rot)) == 0) return;
  watch_circumstances();
  circumstances.damage.note_failed_change(first, count, began, config);
}

// A machine without power sends no reset, so even a patient guest needs TCP keepalives.
bool World::excuses_timeout(Time began, bool gateway_lost_power) {
  const bool by_script = config.scripted || evil || phase_ == Phase::endure;
  if (!gateway_lost_power && (config.patient || (!by_script && !faults->was_active_since(began)))) return false;
  ++excuses_[static_cast<std::size_t>(Excuse::timeout)];
  return true;
}

std::optional<Excuse> World::judge(const std::string& guest, const GuestError& error) {
  watch_circumstances();
  if (const auto excuse = excuse_for(error, config, circumstances)) {
    if (*excuse == Excuse::no_good_copy && changes_data(error.kind))
      circumstances.damage.note_failed_change(error.first, error.count, error.began, config);
    ++excuses_[static_cast<std::size_t>(*excuse)];
    return excuse;
  }
  // virtio has a single error, so the guest has only guessed.
  if (config.vhost && error.status == Status::no_space) {
    GuestError other = error;
    other.status = Status::io_error;
    return judge(guest, other);
  }
  fail(Violation::Class::safety, guest + " got \"" + std::string(to_string(error.status)) + "\" for a " +
                                     std::string(op_names[static_cast<std::size_t>(error.kind)]) + " after " +
                                     std::to_string((error.ended - error.began) / milliseconds(1)) +
                                     " ms, and nothing excuses that");
  return std::nullopt;
}

}  // namespace sd::sim
