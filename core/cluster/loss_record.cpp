#include "core/cluster/loss_record.hpp"

#include <algorithm>

#include "core/base/service_names.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/perform.hpp"
#include "core/cluster/state.hpp"

namespace sd::cluster {

// --- Ranges

bool LossRanges::covers(const LossRanges& other) const {
  return lost.covers(other.lost) && older.covers(other.older) && damaged.covers(other.damaged) &&
         suspect.covers(other.suspect);
}

ObjectRanges LossRanges::all() const {
  ObjectRanges objects = lost;
  for (const ObjectRanges* more : {&older, &damaged, &suspect}) objects.add(*more);
  return objects;
}

void LossRanges::add(const LossRanges& other) {
  lost.add(other.lost);
  older.add(other.older);
  damaged.add(other.damaged);
  suspect.add(other.suspect);
}

// --- Questions

const LossRecord* loss_of(const State& state, Vid vid) {
  const auto at = state.losses.find(vid);
  const Vdi* entry = at == state.losses.end() ? nullptr : state.find(vid);
  return entry && !entry->deleting ? &at->second : nullptr;
}

std::vector<const Vdi*> entries_read_by(const State& state, const Vdi& vdi) {
  std::vector<const Vdi*> entries{&vdi};
  if (const Vdi* successor = state.find(vdi.successor)) entries.push_back(successor);
  for (const Vdi* each = state.find(vdi.parent); each; each = state.find(each->parent)) entries.push_back(each);
  return entries;
}

std::vector<const Vdi*> entries_with_loss(const State& state, const Vdi& vdi) {
  if (state.losses.empty()) return {};
  std::vector<const Vdi*> entries = entries_read_by(state, vdi);
  std::erase_if(entries, [&](const Vdi* entry) { return !loss_of(state, entry->vid); });
  return entries;
}

bool is_audit_due(const State& state, const Vdi& entry, const LossRecord& record) {
  return record.audited_at < std::max({record.noted_at, record.acknowledged_at, state.generation_of(entry)});
}

bool is_all_assessed(const State& state) {
  return state.epochs.empty() || state.epochs.front().log_index >= state.declared_at;
}

bool is_unassessed(const State& state, const Vdi& entry, ObjectRange objects) {
  return !is_all_assessed(state) && predates(entry, state.declared_at) &&
         clean_period(state, entry.pool, objects) < state.declared_at;
}

bool is_of_lost_changes(const State& state, Version version) {
  const std::uint64_t kept = state.replaced_log.index;
  return kept != 0 && state.lost_changes != LostChanges::acknowledged && version.log_index() > kept &&
         version.log_index() < kept + LogEnd::index_jump / 2;
}

bool may_lack_changes(const State& state, const Vdi& vdi) {
  if (state.lost_changes != LostChanges::found) return false;
  const std::uint64_t kept = state.replaced_log.index;
  return std::ranges::any_of(entries_read_by(state, vdi), [&](const Vdi* entry) {
    return entry->created_index <= kept && (entry->frozen == 0 || entry->frozen > kept);
  });
}

Doubt doubt_of(const State& state, const Vdi& vdi) {
  if (may_lack_changes(state, vdi)) return Doubt::older;
  Doubt doubt = Doubt::none;
  if (state.losses.empty() && is_all_assessed(state)) return doubt;
  for (const Vdi* entry : entries_read_by(state, vdi)) {
    if (const LossRecord* record = loss_of(state, entry->vid); record && !record->ranges.older.empty())
      return Doubt::older;
    if (is_unassessed(state, *entry, ObjectRange::of(entry->vid))) doubt = Doubt::unassessed;
  }
  return doubt;
}

Doubt inherited_doubt(const State& state, const Vdi& entry, std::uint32_t object) {
  Doubt doubt = Doubt::none;
  if (state.losses.empty() && is_all_assessed(state)) return doubt;
  for (const Vdi* each = state.find(entry.parent); each; each = state.find(each->parent)) {
    if (const LossRecord* record = loss_of(state, each->vid); record && record->ranges.older.covers(object))
      return Doubt::older;
    const Oid index = Oid::index_object(each->vid, object / limits::index_entries_per_object);
    for (const Oid oid : {Oid::data(each->vid, object), index})
      if (is_unassessed(state, *each, ObjectRange::of(oid))) doubt = Doubt::unassessed;
  }
  return doubt;
}

// Below disasters_level nothing says which entries a forced recovery has changed.
std::uint64_t contents_revision(const State& state, const Vdi& vdi) {
  if (SD_BUG(snapshots_never_change)) return 0;
  std::uint64_t revision = state.declared_at == 0 ? state.forced_at : 0;
  if (state.revised_at == 0 && is_all_assessed(state)) return revision;
  for (const Vdi* entry : entries_read_by(state, vdi)) {
    revision = std::max(revision, entry->revised_at);
    if (is_unassessed(state, *entry, ObjectRange::of(entry->vid))) revision = std::max(revision, state.declared_at);
  }
  return revision;
}

bool is_revised(const State& state, const Vdi& snapshot) {
  return snapshot.frozen != 0 && contents_revision(state, snapshot) > snapshot.frozen;
}

bool is_held_catalog(const State& state, const Vdi& vdi) {
  return vdi.frozen == 0 && doubt_of(state, vdi) == Doubt::older && services::is_catalog_vdi(vdi.name);
}

Objection doubt_objection(const State& state, const Vdi& vdi) {
  if (doubt_of(state, vdi) != Doubt::older || SD_BUG(conversion_drops_loss)) return {};
  return {Status::invalid,
          "VDI " + in_quotes(vdi.name) + " may have older data, and a copy would hide where; first see `dog vdi loss`"};
}

// An operator who begins a conversion after the loss gives up the unreadable blocks, which stay unreadable.
bool loss_holds_conversion(const State& state, const Vdi& vdi) {
  const Vdi* successor = state.find(vdi.successor);
  if (!successor || SD_BUG(conversion_drops_loss)) return false;
  const auto may_be_filled = [&](const Vdi* entry) { return loss_of(state, entry->vid)->ranges.has_declared(); };
  return doubt_of(state, vdi) != Doubt::none || (successor->created_index < state.declared_at &&
                                                 std::ranges::any_of(entries_with_loss(state, vdi), may_be_filled));
}

// --- Commands

static void note_revision(State& state, std::uint64_t index, Vdi& entry) {
  state.revised_at = entry.revised_at = index;
  for (auto& [name, mirror] : state.mirrors.by_name)
    if (may_read_from(state, mirror, entry.vid)) mirror.damage.anywhere = true;
}

Result perform(State& state, std::uint64_t index, const NoteLoss& note) {
  if (state.level < disasters_level) return {Status::not_supported};
  Vdi* entry = entry_of(state, note.disk);
  if (!entry || entry->deleting) return {Status::not_found};
  LossRanges ranges;
  ranges.add(note.ranges);
  if (ranges.empty()) return {Status::invalid};
  LossRecord& record = state.losses[entry->vid];
  record.ranges.add(ranges);
  record.noted_at = index;
  if (note.is_news) record.acknowledged_at = 0;
  if (ranges.has_declared() && entry->revised_at < state.declared_at) note_revision(state, index, *entry);
  return {};
}

Result perform(State& state, std::uint64_t index, const ReviseLoss& revise) {
  Vdi* entry = entry_of(state, revise.disk);
  if (!entry || !loss_of(state, entry->vid)) return {Status::not_found};
  LossRecord& record = state.losses.at(entry->vid);
  const bool is_current = revise.as_of >= std::max({record.noted_at, record.audited_at, state.generation_of(*entry)});
  // An owner that has failed since may have filled blocks too.
  const bool differs = revise.bytes != record.bytes || revise.ranges != record.ranges;
  if (revise.changed || (is_current && differs && entry->frozen != 0 && record.ranges.has_declared()))
    note_revision(state, index, *entry);
  if (!is_current) return {};
  record.ranges = {};
  record.ranges.add(revise.ranges);
  record.bytes = revise.bytes;
  if (revise.complete) record.audited_at = revise.as_of;
  if (record.audited_at >= record.acknowledged_at) record.acknowledged_at = 0;
  if (record.ranges.empty()) state.losses.erase(entry->vid);
  return {};
}

Result perform(State& state, std::uint64_t index, const AcknowledgeLoss& acknowledge) {
  if (state.level < disasters_level) return {Status::not_supported};
  if (acknowledge.disk.vid == 0) {
    for (auto& [vid, record] : state.losses) record.acknowledged_at = index;
    if (state.lost_changes == LostChanges::found) state.lost_changes = LostChanges::acknowledged;
    return {};
  }
  const Vdi* vdi = entry_of(state, acknowledge.disk);
  if (!vdi || vdi->deleting) return {Status::not_found};
  for (const Vdi* entry : entries_with_loss(state, *vdi)) state.losses.at(entry->vid).acknowledged_at = index;
  return {};
}

Result perform(State& state, std::uint64_t /*index*/, const NoteLostChanges& note) {
  if (state.level < disasters_level) return {Status::not_supported};
  if (note.kept_index == 0 || note.kept_index != state.replaced_log.index) return {Status::stale};
  if (state.lost_changes == LostChanges::none) state.lost_changes = LostChanges::found;
  return {};
}

}  // namespace sd::cluster
