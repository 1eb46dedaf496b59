#include "sim/checkers/checkers.hpp"

#include <algorithm>

#include "core/base/sim_probe.hpp"
#include "core/cluster/placement.hpp"
#include "core/node/node_invariants.hpp"
#include "core/raft/raft.hpp"
#include "sim/checkers/clean_marks.hpp"
#include "sim/checkers/pool_checker.hpp"
#include "sim/faults/evil.hpp"
#include "sim/faults/faults.hpp"
#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/operators/pool_operator.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {
constexpr std::uint32_t status_every = 8;  // steps
}

void Checkers::check_state(const NodeMachine& machine, Seen& seen) {
  const cluster::State& state = machine.node()->state();
  if (state.applied == seen.applied) return;
  if (state.applied < seen.applied)
    world_.fail(Violation::Class::safety, machine.name() + " goes back in the cluster log");
  seen.applied = state.applied;
  if (world_.tracing()) {
    std::string text = "applied " + std::to_string(state.applied) + ": epoch " + std::to_string(state.epoch()) +
                       " since " + std::to_string(state.epochs.empty() ? 0 : state.epochs.front().epoch);
    for (const auto& [vid, vdi] : state.vdis) {
      const cluster::Member* owner = state.member(vdi.owner);
      text += ", " + vdi.name + " owned by " + (owner ? to_string(owner->address) : "nobody") + " since " +
              std::to_string(vdi.owner_index);
    }
    world_.trace(machine.name(), text);
  }
  for (const auto& [vid, vdi] : state.vdis) {
    if (!vdi.is_disk()) continue;
    std::uint64_t& newest = owner_indices_[vdi.name];
    newest = std::max(newest, vdi.owner_since);
    if (const std::uint64_t lost = cluster::keeper_of(state, vdi.known_as).lost_through; lost > lost_through(vdi.name))
      lost_through_[vdi.name] = lost;
  }
  scratch_.clear();
  state.encode(scratch_);
  const std::uint64_t digest = std::hash<std::string>{}(scratch_);
  // A forced recovery that a crash has undone is repeated at the same index, as another log.
  const std::uint64_t log =
      state.replaced_log.index == 0 ? 0 : machine.node()->status(machine.local_time()).group << 32;
  const auto [at, first] = states_.try_emplace(state.applied ^ log, AtIndex{digest, machine.id()});
  if (!first && at->second.digest != digest)
    world_.fail(Violation::Class::safety, machine.name() + " and node" + std::to_string(at->second.node) +
                                              " hold different cluster states at log index " +
                                              std::to_string(state.applied));
  if (first && cluster::DiskLookup::of(state.vdis) != state.lookup)
    world_.fail(Violation::Class::safety, "the lookup of " + machine.name() + " does not fit its VDI table");
  if (first && !world_.pools) check_write_path(state);
  if (world_.evil) world_.evil->check(machine);
  if (world_.faults) world_.faults->on_state(machine);
  if (state.applied > newest_.applied && !world_.config.scripted && !world_.evil) on_newest_state(machine);
}

void Checkers::on_newest_state(const NodeMachine& machine) {
  const cluster::State& after = machine.node()->state();
  const cluster::State before = std::exchange(newest_, after);
  expect(Violation::Class::safety, check_members(before, after));
  for (const auto& other : world_.nodes)
    if (other->running()) expect(Violation::Class::safety, check_lease(*other, after));
  Faults& faults = *world_.faults;
  if (after.epoch() != before.epoch()) faults.on_moment(Moment::epoch, machine.id());
  for (const auto& [vid, vdi] : after.vdis)
    if (const cluster::Vdi* old = before.find(vid); !old || *old != vdi)
      faults.on_moment(old && old->owner != vdi.owner ? Moment::owner : Moment::snapshot, machine.id());
  if (!has_clean_mark(before, after)) return;
  faults.on_moment(Moment::clean, machine.id());
  if (world_.config.break_plan || world_.guests.empty()) return;
  expect(Violation::Class::durability, check_clean_marks(world_, before, after));
}

void Checkers::follow_leader(const NodeMachine& machine, Seen& seen) {
  const raft::Raft* log = NodeInvariants::log_of(*machine.node());
  if (!log || !log->is_leader()) return;
  if (std::exchange(seen.led_term, log->term()) == log->term())
    expect(Violation::Class::safety, check_leader(machine, seen.led_commit));
  seen.led_commit = log->commit_index();
  if (log->last_index() <= appended_) return;
  if (!world_.evil) {
    expect(Violation::Class::safety, check_admissions(machine, appended_, world_.config.lease, world_.nodes));
    removals_.follow(machine, appended_);
  }
  appended_ = log->last_index();
  world_.faults->on_moment(Moment::proposal, machine.id());
  world_.stir_guests();
}

// Peers tell by the incarnation whether a node has lost its page cache.
void Checkers::check_boot(const NodeMachine& machine) {
  const NodeStatus status = machine.node()->status(machine.local_time());
  const std::pair now(std::uint64_t{machine.options().boot}, status.incarnation);
  const auto [boot, incarnation] = std::exchange(boots_.try_emplace(machine.standing().id, now).first->second, now);
  if (boot != now.first && of_one_boot(incarnation, now.second))
    world_.fail(Violation::Class::durability, machine.name() + " hides a power loss behind its incarnation");
}

void Checkers::expect(Violation::Class kind, const std::string& broken) {
  if (!broken.empty()) world_.fail(kind, broken);
}

void Checkers::check_write_path(const cluster::State& state) {
  if (world_.config.min_copies > 0) floor.on_state(state, world_.pools ? &world_.pools->model() : nullptr);
  check_sidelined(state);
}

// Looks at the acting sets of real objects, where the rule that it checks counts zones.
void Checkers::check_sidelined(const cluster::State& state) {
  if (std::ranges::none_of(state.members, [](const auto& each) { return each.second.sidelined; })) return;
  const PoolModel* model = world_.pools ? &world_.pools->model() : nullptr;
  const cluster::Placement placement(state);
  for (const auto& [vid, vdi] : state.vdis) {
    bool affected = false, taken_out = false;
    for (const auto& [id, member] : state.members) {
      if (vdi.deleting || !member.sidelined) continue;
      if (model && model->domain(model->entries.at(vid).pool, model->machine_of(member)).empty()) continue;
      affected = true;
      // A flapping member was never taken out: it went down, and has not been readmitted.
      taken_out = taken_out || member.probation.cause != cluster::Probation::Cause::flapping;
    }
    for (std::uint32_t index = 0; affected && index < std::min<std::uint64_t>(vdi.objects(), 64); ++index) {
      const Oid oid = Oid::data(vid, index);
      const Redundancy wanted = vdi.redundancy(oid);
      const std::size_t left = placement.acting(vdi, oid).size();
      if (left < wanted.data || (taken_out && left == wanted.data && left < wanted.size()))
        return world_.fail(Violation::Class::safety,
                           "a node is sidelined although object " + to_string(oid) + " is not redundant without it");
    }
  }
}

std::uint64_t Checkers::owner_index(const std::string& disk) const {
  const auto at = owner_indices_.find(disk);
  return at == owner_indices_.end() ? 0 : at->second;
}

std::uint64_t Checkers::lost_through(const std::string& disk) const {
  const auto at = lost_through_.find(disk);
  return at == lost_through_.end() ? 0 : at->second;
}

std::uint64_t Checkers::oldest_index() const {
  std::uint64_t oldest = UINT64_MAX;
  for (const auto& machine : world_.nodes)
    if (machine->running()) oldest = std::min(oldest, machine->node()->state().applied);
  return oldest == UINT64_MAX ? 0 : oldest;
}

void Checkers::check_one_server(const NodeMachine& machine, const Node::Standing& status) {
  // Nothing can stop a liar from announcing that it has left, and serving on.
  const auto has_left = [&](const NodeMachine& liar, const cluster::State& observed) {
    return world_.evil && world_.evil->lies() && liar.id() == world_.evil->node() && !observed.is_up(world_.evil->id());
  };
  const auto compare = [&](const NodeMachine::Serving& mine, const cluster::Vdi& vdi, const NodeMachine& other) {
    for (const auto& [shard, state] : other.serving_shards()) {
      const cluster::Vdi* theirs = state.find(vdi.vid);
      if (!theirs || theirs->owner == vdi.owner || theirs->created_index != vdi.created_index) continue;
      if (has_left(other, mine.state) || has_left(machine, state)) continue;
      // An owner that has handed the VDI over may not have heard yet that the log has applied that.
      if (NodeInvariants::serves(mine.shard, vdi.vid) && NodeInvariants::serves(shard, vdi.vid))
        world_.fail(Violation::Class::safety, "two nodes serve volume " + std::to_string(vdi.vid) +
                                                  " at one time: " + machine.name() + ", owner since log index " +
                                                  std::to_string(vdi.owner_index) + ", and " + other.name() +
                                                  ", owner since " + std::to_string(theirs->owner_index));
    }
  };
  for (const NodeMachine::Serving& mine : machine.serving_shards())
    for (const auto& [vid, vdi] : mine.state.vdis) {
      if (vdi.owner != status.id || vdi.deleting) continue;
      if (vdi.is_disk())
        for (const auto& guest : world_.guests) guest->served(vdi.name, vdi.owner_since);
      for (const auto& other : world_.nodes)
        if (other->id() != machine.id() && other->running() && other->may_differ_from(mine.state))
          compare(mine, vdi, *other);
    }
}

void Checkers::after_step(const NodeMachine& machine, std::uint32_t step) {
  if (world_.evil && world_.evil->about_log()) return;
  if (seen_.size() <= machine.id()) seen_.resize(machine.id() + 1);
  Seen& seen = seen_[machine.id()];
  if (seen.incarnation != machine.incarnations()) {
    seen = {};
    seen.incarnation = machine.incarnations();
  }
  follow_leader(machine, seen);
  expect(Violation::Class::safety, removals_.check(machine));
  const std::uint64_t applied = seen.applied;
  check_state(machine, seen);
  if (step % status_every != 0 && seen.applied == applied) return;
  const Node::Standing status = machine.standing();
  if (status.term < seen.term || status.commit_index < seen.commit)
    world_.fail(Violation::Class::safety, machine.name() + "'s term or commit index goes back");
  // No fault of the run damages what is stored: then nothing may count as damaged, and nothing be replaced.
  if ((world_.config.faults & (damaging_faults | bit(FaultClass::evil))) == 0 && !world_.config.scripted &&
      status.damaged_blocks > 0 &&
      std::ranges::none_of(world_.nodes, [](const auto& each) { return each->disk.stats().flipped_bits > 0; }))
    world_.fail(Violation::Class::safety, machine.name() + " took blocks for damaged that nobody has damaged");
#ifdef SD_SIM_BUGS
  // Nor does any fault change a strip together with its checksums.
  if (!world_.config.scripted && !world_.evil && probes_reached[static_cast<std::size_t>(Probe::strips_do_not_fit)])
    world_.fail(Violation::Class::safety, "strips of an object do not fit each other");
#endif
  seen.term = status.term;
  seen.commit = status.commit_index;
  if (status.serving && !std::exchange(seen.has_served, true) && !world_.config.scripted) check_boot(machine);
  check_one_server(machine, status);
  if (seen.applied < newest_.applied) expect(Violation::Class::safety, check_lease(machine, newest_));
  if (!status.leader) return;
  const auto [at, first] = leaders_.try_emplace(status.term, machine.id());
  if (!first && at->second != machine.id())
    world_.fail(Violation::Class::safety, "two leaders in term " + std::to_string(status.term) + ": node" +
                                              std::to_string(at->second) + " and " + machine.name());
}

void Checkers::on_fatal(const NodeMachine& machine) {
  world_.trace(machine.name(), "gives up: " + machine.node()->fatal());
  if (world_.pool_operator && world_.pool_operator->renames_refused(machine.id())) return;
  // A liar may say so much of itself that nobody listens to it any more. And it may tell a node that has no lease, and
  // so cannot know better, that its disk is old.
  if (world_.evil && (world_.evil->about_log() || world_.evil->node() == machine.id() ||
                      (world_.evil->lies() && !machine.node()->status(machine.local_time()).has_lease)))
    return;
  // Neither a full drive nor a damaged block of a VDI stops a node. Below level 5 any failed drive may.
  const DiskStats& stats = machine.disk.stats();
  const bool at_old_level = machine.node()->state().level < ranges_level && world_.config.starts_below(ranges_level);
  const bool hangs = machine.disk.oldest(world_.now) >= machine.options().disk_patience * 9 / 10;  // by its own clock
  if (stats.metadata_damage == 0 && !hangs && !(at_old_level && stats.injected_errors > 0))
    world_.fail(Violation::Class::safety,
                machine.name() + " exits although its own metadata are intact: " + machine.node()->fatal());
}

}  // namespace sd::sim
