// Commands by which members come and go, and the epochs that they begin.
#include <algorithm>
#include <set>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/copy_limit.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/drain.hpp"
#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace {

// choice: an operator's, which can wait; join: somebody wants in, or a share goes to others; loss: somebody is gone.
enum class EpochReason : std::uint8_t { choice, join, loss };

// While history stays open every epoch is kept, and what is kept must fit into a snapshot. So changes that can wait are
// refused first, then those who want to join; those who are gone are taken out for as long as there is any room.
bool has_room_for_epoch(const State& state, EpochReason reason) {
  constexpr std::size_t kept_back[] = {limits::max_epochs / 2, limits::max_epochs / 4, 1};
  const std::size_t back = kept_back[static_cast<std::size_t>(reason)];
  constexpr std::size_t layouts_per_member = 8;  // so many take less space than the list of members
  const std::size_t each = std::max<std::size_t>(state.members.size(), 1) *
                           (layouts_per_member + state.pools.size() - 1) / layouts_per_member;
  const std::size_t most = std::min(limits::max_epochs, limits::max_epoch_members / each);
  return !state.formatted || state.epochs.size() + back * most / limits::max_epochs < most;
}

// The member keeps its strikes. The caller begins an epoch.
void return_to_write_path(Member& member) {
  if (std::exchange(member.sidelined, false)) member.placed = true;
  member.probation.cause = Probation::Cause::none;
  member.probation.drive.clear();
}

bool is_needed_back(const State& state, const Member& member) {
  return member.sidelined && !may_stay_out(state, member);
}

// Null unless a command about this member that was decided in `epoch` still applies.
Member* member_as_of(State& state, NodeId id, Epoch epoch) {
  const auto found = state.members.find(id);
  return state.level >= sideline_level && epoch == state.epoch() && found != state.members.end() ? &found->second
                                                                                                 : nullptr;
}

// A member that was slow or has flapped joins out of the write path, unless begin_epoch finds that it is needed.
void carry_probation(const State& state, Member before, Member& joined) {
  if (!state.may_sideline() || !state.formatted || joined.vnodes == 0) return;
  if (!before.up && !before.left && !is_in_maintenance(state, before.id)) count_flap(before, joined.incarnation);
  joined.probation = before.probation;
  joined.sidelined = joined.probation.cause != Probation::Cause::none;
  if (joined.sidelined) joined.placed = before.placed;
}

void note_change(const State& state, Member& member, std::uint64_t index) {
  if (state.level >= ranges_level) member.changed_at = index;
}

void note_lost_volatile(const State& state, Member& member, std::uint64_t index) {
  if (state.level >= keepers_level) member.lost_volatile_at = index;
}

EpochRecord next_epoch(const State& state, std::uint64_t index) {
  EpochRecord record;
  record.epoch = state.epoch() + 1;
  record.log_index = index;
  for (const auto& [id, member] : state.members)
    if (member.has_share())
      record.members.push_back({id, member.incarnation, member.zone, member.vnodes, member.takes_writes(), false});
  if (state.level >= pools_level) record.layouts = layouts_of(state, record);
  return record;
}

void begin_epoch(State& state, std::uint64_t index, bool concerns_all = false) {
  raise_copy_limits(state);
  // A member whose zone is needed gets its share back, and may still stay out of the write path. Each return to the
  // ring changes what the others are needed for.
  for (auto at = state.members.begin(); at != state.members.end();) {
    Member& member = at++->second;
    if (!is_needed_back(state, member)) continue;
    if (std::exchange(member.placed, true)) return_to_write_path(member);
    at = state.members.begin();
  }
  append_epoch(state, next_epoch(state, index), concerns_all);
  const auto has_just_lost = [&](const auto& each) { return each.second.lost_volatile_at == index; };
  if (std::ranges::any_of(state.members, has_just_lost)) alarm_keepers(state, index);
  end_locks_of_absent(state, index);
}

}  // namespace

Result perform(State& state, std::uint64_t index, const Join& join) {
  if (join.labels) return join_with_labels(state, index, join);
  const Member& wanted = join.member;
  if (wanted.id == 0) return {Status::invalid};
  const auto found = state.members.find(wanted.id);
  if (found == state.members.end()) {
    if (state.members.size() >= limits::max_members) return {Status::busy};
  } else {
    // Its disk must have been there in the incarnation that it had last, or it is an old one.
    if (wanted.incarnation != found->second.incarnation && join.follows != found->second.incarnation)
      return {Status::stale};
  }
  if (wanted.newest < state.level) return {Status::not_supported};
  if (!has_room_for_epoch(state, EpochReason::join)) return {Status::busy};
  Member joined = wanted;
  joined.up = joined.placed = true;
  joined.left = false;
  joined.changed_at = found != state.members.end() ? found->second.changed_at : 0;
  joined.lost_volatile_at = found != state.members.end() ? found->second.lost_volatile_at : 0;
  joined.lacks_drives = found != state.members.end() && found->second.lacks_drives;
  // A removed node stays out. One that starts for the first time only has the same id, from its certificate.
  const bool was_removed = std::erase(state.former_members, wanted.id) > 0 && starts_of(wanted.incarnation) > 1;
  joined.draining = found != state.members.end() ? found->second.draining : was_removed;
  if (found != state.members.end() && found->second.weighed && wanted.vnodes > 0) {
    joined.vnodes = found->second.vnodes;
    joined.weighed = true;
  }
  if (found != state.members.end()) {
    joined.labels = found->second.labels;
    joined.outside_default = found->second.outside_default;
    carry_probation(state, found->second, joined);
  }
  if (found != state.members.end() && found->second == joined) return {};
  note_change(state, joined, index);
  if (found != state.members.end() && found->second.incarnation != joined.incarnation) {
    evict_keepers_at(state, index, joined.id);
    end_reservation(state, joined.id, Reservation::Kind::stop);
    if (!of_one_boot(found->second.incarnation, joined.incarnation)) note_lost_volatile(state, joined, index);
  }
  note_event(state, node_text(joined) + (found != state.members.end() ? " is up"
                                         : was_removed                ? " was removed, and joins without a share"
                                                                      : " has joined"));
  state.members[wanted.id] = joined;
  // A new node at the address of one that is down: that one's disk is gone, so nobody waits for it. A known one may
  // only have moved.
  if (found == state.members.end())
    for (auto& [id, member] : state.members)
      if (state.is_replaced(member)) member.placed = false;
  state.shut_down = false;  // whoever joins after a shutdown means to serve again
  begin_epoch(state, index);
  return {};
}

Result perform(State& state, std::uint64_t index, const Remove& remove) {
  if (!has_room_for_epoch(state, EpochReason::loss)) return {Status::busy};
  const auto take_down = [&](NodeId id, Incarnation incarnation, bool leave) {
    const auto found = state.members.find(id);
    if (found == state.members.end()) return Status::not_found;
    if (!found->second.up || found->second.incarnation != incarnation) return Status::stale;
    found->second.up = found->second.sidelined = false;
    if (leave) return_to_write_path(found->second);  // an orderly restart is not delayed
    found->second.left = leave;
    note_change(state, found->second, index);
    if (!state.formatted || (state.grace_ms == 0 && !is_in_maintenance(state, id))) found->second.placed = false;
    note_event(state, node_text(found->second) + (leave ? " has stopped" : " is down"));
    return Status::ok;
  };
  Status status = take_down(remove.id, remove.incarnation, remove.leave);
  for (const auto& [id, incarnation] : remove.with)
    if (take_down(id, incarnation, false) == Status::ok) status = Status::ok;
  if (status == Status::ok) begin_epoch(state, index);
  return {status};
}

Result perform(State& state, std::uint64_t index, const Expel& expel) {
  const auto found = state.members.find(expel.id);
  if (found == state.members.end()) return {Status::not_found};
  Member& member = found->second;
  if (member.up || !member.placed || member.incarnation != expel.incarnation) return {Status::stale};
  if (is_in_maintenance(state, expel.id)) return {Status::stale};
  if (!has_room_for_epoch(state, EpochReason::join)) return {Status::busy};
  member.placed = false;
  note_event(state, "the grace time of " + node_text(member) + " has ended");
  if (member.vnodes > 0 && !member.draining) begin_epoch(state, index);
  end_locks_of_absent(state, index);
  return {};
}

Result perform(State& state, std::uint64_t index, const Drain& drain) {
  const auto found = state.members.find(drain.id);
  if (found == state.members.end()) return {Status::not_found};
  Member& member = found->second;
  if (member.draining == drain.on) return {};
  if (!has_room_for_epoch(state, EpochReason::choice)) return {Status::busy};
  if (drain.with_fewer_copies && state.level < operations_level) return {Status::not_supported};
  if (drain.on && shortage_without(state, member, drain.with_fewer_copies).domains > 0)
    return {Status::not_enough_nodes};
  member.draining = drain.on;
  end_reservation(state, drain.id, Reservation::Kind::drain);
  for (auto& [id, pool] : state.pools)
    if (drain.on && drain.with_fewer_copies && is_in_pool(pool, member)) limit_copies_to_domains(state, pool);
  if (member.vnodes > 0 && member.placed) begin_epoch(state, index);
  return {};
}

Result perform(State& state, std::uint64_t index, const ReportDrives& report) {
  if (state.level < operations_level) return {Status::not_supported};
  if (!state.is_up(report.id, report.incarnation)) return {Status::stale};
  Member& member = state.members.at(report.id);
  if (member.lacks_drives == report.has_none) return {};
  if (report.has_none && !has_successors(state, member)) return {Status::not_enough_nodes};
  if (!has_room_for_epoch(state, EpochReason::join)) return {Status::busy};
  member.lacks_drives = report.has_none;
  note_event(state, node_text(member) + (report.has_none ? " has no data drive left" : " has a data drive again"));
  if (member.vnodes > 0 && member.placed && !member.draining) begin_epoch(state, index);
  return {};
}

Result perform(State& state, std::uint64_t, const MarkJournals& mark) {
  if (state.level < journal_marks_level) return {Status::not_supported};
  if (!state.is_up(mark.id, mark.incarnation)) return {Status::stale};
  state.journal_marks[mark.id] = mark.marks;
  return {};
}

Result perform(State& state, std::uint64_t index, const Forget& forget) {
  const auto found = state.members.find(forget.id);
  if (found == state.members.end()) return {Status::not_found};
  if (found->second.incarnation != forget.incarnation || !state.is_forgettable(found->second)) return {Status::stale};
  note_event(state, node_text(found->second) + " is removed from the cluster");
  state.members.erase(found);
  state.reservations.erase(forget.id);
  if (state.level >= disasters_level) {
    if (state.former_members.size() == limits::max_members) state.former_members.erase(state.former_members.begin());
    state.former_members.push_back(forget.id);
  }
  evict_keepers_at(state, index, forget.id);
  state.journal_marks.erase(forget.id);
  state.scrubs.erase(forget.id);
  state.storage_losses.erase(forget.id);
  state.declared_drives.erase(forget.id);
  state.drive_lost_at.erase(forget.id);
  state.storage_lost_at.erase(forget.id);
  state.drives_missed_at.erase(forget.id);
  remove_attachments_at(state, forget.id);
  state.outcomes.forget(forget.id);
  end_locks_of_absent(state, index);
  return {};
}

static Result declare_loss(State& state, std::uint64_t index, const DeclareLoss& loss) {
  if (!has_room_for_epoch(state, EpochReason::loss)) return {Status::busy};
  const std::set<NodeId> nodes(loss.nodes.begin(), loss.nodes.end());
  for (EpochRecord& record : state.epochs)
    for (RingMember& m : record.members) m.given_up = m.given_up || nodes.contains(m.id);
  for (auto& [id, member] : state.members) {
    if (!nodes.contains(id)) continue;
    member.placed = false;
    note_lost_volatile(state, member, index);
  }
  for (const auto& [node, drives] : loss.drives) state.declared_drives[node] = drives;
  if (loss.damaged) state.forced_at = index;
  if (state.level >= disasters_level) state.declared_at = index;
  if (state.level >= repairs_level)
    for (auto& [name, mirror] : state.mirrors.by_name) mirror.damage.anywhere = true;
  begin_epoch(state, index, true);
  return {};
}

Result perform(State& state, std::uint64_t index, const DeclareLoss& loss) {
  if (state.level < disasters_level) return {Status::not_supported};
  if (state.epochs.empty() || std::ranges::any_of(loss.drives, [&](const auto& of) { return !state.member(of.first); }))
    return {Status::not_found};
  if (std::ranges::any_of(loss.nodes, [&](NodeId id) { return state.is_up(id); })) return {Status::stale};
  return declare_loss(state, index, loss);
}

Result perform(State& state, std::uint64_t index, const GiveUp&) {
  DeclareLoss all{.damaged = true};
  for (const auto& [id, member] : state.members)
    if (!member.up) all.nodes.push_back(id);
  for (const EpochRecord& record : state.epochs)
    for (const RingMember& m : record.members)
      if (!state.member(m.id)) all.nodes.push_back(m.id);
  return declare_loss(state, index, all);
}

Result perform(State& state, std::uint64_t index, const SetWeights& set) {
  for (const auto& [id, vnodes] : set.weights) {
    const Member* known = state.member(id);
    if (!known) return {Status::not_found};
    if (vnodes == 0 || known->vnodes == 0) return {Status::invalid};  // a gateway stays one
  }
  if (!has_room_for_epoch(state, EpochReason::choice)) return {Status::busy};
  bool moves = false;
  for (const auto& [id, vnodes] : set.weights) {
    Member& each = state.members.at(id);
    moves = moves || (each.vnodes != vnodes && each.placed && !each.draining);
    each.vnodes = vnodes;
    each.weighed = true;
  }
  if (moves) begin_epoch(state, index);
  return {};
}

Result perform(State& state, std::uint64_t index, const LoseDisk& lost) {
  if (!state.is_up(lost.id, lost.incarnation)) return {Status::not_found};
  if (lost.report) {
    if (state.level < storage_loss_level) return {Status::not_supported};
    const StorageLoss before = std::exchange(state.storage_losses[lost.id], *lost.report);
    if (lost.report->empty()) state.storage_losses.erase(lost.id);
    if (!lost.report->drive_since) state.declared_drives.erase(lost.id);
    const auto is_news = [&](const MissingDrive& each) { return std::ranges::count(before.missing.drives, each) == 0; };
    if (std::ranges::any_of(lost.report->missing.drives, is_news)) state.drives_missed_at[lost.id] = index;
    // A restart makes the node report the same drives again.
    if (before.missing.drives.empty() || before.missing != lost.report->missing ||
        before.writes_through != lost.report->writes_through)
      state.storage_lost_at[lost.id] = index;
    if (!lost.report->is_taken_back) return {};
    state.storage_lost_at.erase(lost.id);
    for (auto& [vid, record] : state.losses) record.noted_at = index;  // for another audit
    return {};
  }
  if (!has_room_for_epoch(state, EpochReason::loss)) return {Status::busy};
  if (state.level >= disasters_level) state.drive_lost_at[lost.id] = index;
  end_reservation(state, lost.id, Reservation::Kind::drive);
  note_event(state, node_text(state.members.at(lost.id)) + " has lost a drive or writes");
  note_change(state, state.members.at(lost.id), index);
  note_lost_volatile(state, state.members.at(lost.id), index);
  begin_epoch(state, index);
  return {};
}

// Owners start afresh in a new epoch: what they remember may be among the lost writes.
Result perform(State& state, std::uint64_t index, const OutwaitAbsent& outwait) {
  if (outwait.epoch != state.epoch() || !needs_outwait(state)) return {Status::stale};
  if (!has_room_for_epoch(state, EpochReason::loss)) return {Status::busy};
  count_absent_as_lost(state, index);
  state.outwaited_at = index;
  begin_epoch(state, index, true);
  return {};
}

Result perform(State& state, std::uint64_t, const MarkClean& clean) {
  if (state.epochs.empty() || clean.epoch != state.epoch()) return {Status::stale};
  state.epochs.erase(state.epochs.begin(), state.epochs.end() - 1);
  state.clean.clear();
  return {};
}

Objection layout_change_objection(const State& state) {
  if (has_room_for_epoch(state, EpochReason::choice)) return {};
  return {Status::busy, "too many changes are waiting for recovery; retry when it has finished"};
}

void begin_epoch_if_layout_changed(State& state, std::uint64_t index) {
  if (layouts_of(state, state.epochs.back()) == state.epochs.back().layouts) return;
  if (SD_BUG(pool_forgets_old_layout))
    for (EpochRecord& epoch : state.epochs) epoch.layouts = layouts_of(state, epoch);
  begin_epoch(state, index);
}

// --- Sidelining

Result perform(State& state, std::uint64_t index, const Sideline& command) {
  Member* member = member_as_of(state, command.id, command.epoch);
  if (!member || !member->up || state.sidelining_off) return {Status::stale};
  if (command.cause == Probation::Cause::none || command.cause == Probation::Cause::flapping) return {Status::invalid};
  Probation& probation = member->probation;
  if (member->sidelined) {
    if (probation.cause != Probation::Cause::slow) return {Status::stale};
  } else {
    if (!member->has_share() || !can_spare(state, *member)) return {Status::not_enough_nodes};
    if (!has_room_for_epoch(state, EpochReason::choice)) return {Status::busy};
    if (probation.slowdowns < UINT8_MAX) ++probation.slowdowns;
    probation.reporter = command.reporter;
  }
  probation.cause = command.cause;
  probation.drive = command.drive;
  if (!std::exchange(member->sidelined, true)) begin_epoch(state, index);
  return {};
}

Result perform(State& state, std::uint64_t index, const EndSideline& command) {
  Member* member = member_as_of(state, command.id, command.epoch);
  if (!member || !member->sidelined) return {Status::stale};
  if (!has_room_for_epoch(state, EpochReason::join)) return {Status::busy};
  return_to_write_path(*member);
  begin_epoch(state, index);
  return {};
}

Result perform(State& state, std::uint64_t index, const ReassignShare& command) {
  Member* member = member_as_of(state, command.id, command.epoch);
  if (!member || !member->sidelined || !member->has_share()) return {Status::stale};
  if (!has_room_for_epoch(state, EpochReason::choice)) return {Status::busy};
  Member without_share = *member;
  without_share.placed = false;
  if (!may_stay_out(state, without_share)) return {Status::not_enough_nodes};
  member->placed = false;
  begin_epoch(state, index);
  return {};
}

// Within an epoch the history only shrinks, and no member joins, goes down or is readmitted.
bool may_commit(const State& state, const Evacuate& command) {
  const Member *from = state.member(command.id), *to = state.member(command.to);
  return command.epoch == state.epoch() && from && from->sidelined && to && to->takes_writes() && !to->witness &&
         has_room_for_epoch(state, EpochReason::choice);
}

Result perform(State& state, std::uint64_t index, const Evacuate& command) {
  if (!may_commit(state, command)) return {Status::stale};
  for (auto& [vid, vdi] : state.vdis) {
    if (vdi.owner != command.id) continue;
    vdi.owner = command.to;
    vdi.owner_index = vdi.owner_since = index;
  }
  begin_epoch(state, index, true);
  return {};
}

Result perform(State& state, std::uint64_t index, const EndProbation& command) {
  Member* member = member_as_of(state, command.id, command.epoch == 0 ? state.epoch() : command.epoch);
  if (!member) return {Status::stale};
  if (member->sidelined)
    if (const Result result = perform(state, index, EndSideline{command.id, state.epoch()});
        result.status != Status::ok)
      return result;
  member->probation = {};
  return {};
}

Result perform(State& state, std::uint64_t index, const SwitchSidelining& command) {
  if (state.level < sideline_level) return {Status::not_supported};
  if (!has_room_for_epoch(state, EpochReason::join)) return {Status::busy};
  state.sidelining_off = !command.enabled;
  if (command.enabled) return {};
  bool returned = false;
  for (auto& [id, member] : state.members) {
    returned = returned || member.sidelined;
    return_to_write_path(member);
    member.probation = {};
  }
  if (returned) begin_epoch(state, index);
  return {};
}

// A command that began an epoch has seen to them already.
void recall_needed_members(State& state, std::uint64_t index) {
  if (state.epochs.empty() || state.epochs.back().log_index == index) return;
  const auto needed = [&](const auto& each) { return is_needed_back(state, each.second); };
  if (std::ranges::any_of(state.members, needed) && has_room_for_epoch(state, EpochReason::loss))
    begin_epoch(state, index);
}

// Two epochs stand for the time in which the lost nodes may have served alone, so peering doubts what they could write.
// In the second one they have also taken over the survivors' share. A node that rejoins took no part in that time,
// so it is a witness only if the others could not have served without it.
static void assume_lost_epochs(State& state, std::uint64_t index, const Founding& founding) {
  for (const bool has_taken_over : {false, true}) {
    EpochRecord record = next_epoch(state, has_taken_over ? index - 1 : index - 2);
    for (RingMember& member : record.members) {
      member.up = member.given_up =
          member.id != founding.founder && std::ranges::count(founding.survivors, member.id) == 0;
      if (member.up && std::ranges::count(founding.needed, member.id) == 0 && !SD_BUG(absent_node_vouches))
        member.incarnation = RingMember::assumed;
    }
    if (has_taken_over) std::erase_if(record.members, [](const RingMember& member) { return !member.up; });
    if (!SD_BUG(lost_epoch_keeps_layout)) record.layouts = layouts_of(state, record);
    if (std::ranges::none_of(record.members, &RingMember::up) || !has_room_for_epoch(state, EpochReason::loss)) return;
    append_epoch(state, std::move(record), true);
    state.declared_at = index;
    for (auto& [name, mirror] : state.mirrors.by_name) mirror.damage.anywhere = true;
  }
}

void State::found_anew(std::uint64_t index, const Founding& founding) {
  SD_ASSERT(index > applied + 1, "a log that replaces another goes on behind it");
  applied = index;
  replaced_group = founding.old_group;
  if (level >= disasters_level) {
    replaced_log = founding.old_end;
    for (auto& [vid, vdi] : vdis) {
      vdi.kept_footprint = possible_objects(vdi);
      vdi.footprint_is = std::min(vdi.footprint_is, FootprintIs::outdated);
    }
    if (lost_changes == LostChanges::acknowledged) lost_changes = LostChanges::none;
    if (founding.others_may_have_served && formatted && !SD_BUG(old_log_is_current))
      assume_lost_epochs(*this, index, founding);
  }
  // The other cluster may have cuts that only the lost end of the log knew, and equal serials mean equal contents.
  static_assert(LogEnd::index_jump % 2 == 0, "each side keeps its parity");
  for (auto& [name, mirror] : mirrors.by_name) {
    mirror.next_serial += LogEnd::index_jump;
    if (mirror.role == MirrorRole::primary) supersede_cuts(mirror);
  }
  for (auto& [id, member] : members) {
    if (id == founding.founder) continue;
    member.up = member.sidelined = false;
    member.placed = member.placed && std::ranges::count(founding.survivors, id) > 0;
    if (SD_BUG(survivors_are_dropped))
      for (EpochRecord& record : epochs)
        for (RingMember& then : record.members) then.given_up = then.given_up || then.id == id;
    note_change(*this, member, index);
  }
  if (!has_room_for_epoch(*this, EpochReason::loss)) epochs.erase(epochs.begin());
  begin_epoch(*this, index, true);
}

}  // namespace sd::cluster
