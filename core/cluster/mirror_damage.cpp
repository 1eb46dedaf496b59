// What a mirror knows about lost blocks on its own cluster, and how far it has verified the copy.
#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/cluster/mirror_cuts.hpp"

namespace sd::cluster {

namespace {

bool vdi_may_read_from(const State& state, const std::string& name, Vid entry) {
  for (const Vdi* each = state.find(name); each; each = state.find(each->parent))
    if (each->vid == entry || each->successor == entry) return true;
  return false;
}

// What `oid` adds to the damage of the mirror.
MirrorDamage new_damage(const State& state, const Mirror& mirror, Oid oid) {
  MirrorDamage found;
  if (state.level < repairs_level || SD_BUG(mirror_ignores_damage)) return found;
  // A final transfer that is confirmed has replaced these objects. Readers of the old copy must not stop it.
  const MirrorTransfer& transfer = mirror.transfer;
  const Vdi* entry = state.find(oid.vid());
  const auto note = [&](const std::string& vdi, const std::string& reader) {
    const bool of_old_copy = entry && (entry->frozen != 0 || (reader == vdi && state.level >= operations_level));
    const bool is_replaced = transfer.manifest.is_final && transfer.repairs && of_old_copy;
    const MirrorDamage::Object object{{vdi}, oid.is_data() ? oid.index() : MirrorDamage::index};
    if (is_replaced && std::ranges::count(mirror.checking.objects, object) > 0) return;
    if (!mirror.damage.covers(object) && vdi_may_read_from(state, reader, oid.vid())) found.add(object);
  };
  for (const auto& [name] : mirror.vdis.members)
    if (mirror.sends() || !mirror.checking.covers({{name}, MirrorDamage::index}))
      note(name, name);  // else it is replaced
  for (std::size_t i = 0; i < mirror.transfer.manifest.vdis.size(); ++i)
    note(mirror.transfer.manifest.vdis[i].name, mirror.transfer.staging_name(i));
  return found;
}

MirrorTransfer* transfer_with_ticket(State& state, const VdiName& name, std::uint64_t ticket) {
  const auto at = state.mirrors.by_name.find(name.text);
  if (at == state.mirrors.by_name.end() || ticket == 0 || at->second.transfer.ticket != ticket) return nullptr;
  return state.level >= repairs_level ? &at->second.transfer : nullptr;
}

}  // namespace

bool MirrorDamage::covers(const Object& object) const {
  return (anywhere && object.second != index) || std::ranges::count(objects, object) > 0;
}

bool MirrorDamage::has_index() const { return std::ranges::count(objects, index, &Object::second) > 0; }

void MirrorDamage::add(const Object& object) {
  if (covers(object)) return;
  if (objects.size() == max_objects) {
    anywhere = true;
    std::erase_if(objects, [](const Object& each) { return each.second != index; });
  }
  if (!covers(object) && objects.size() < max_objects) objects.push_back(object);
}

void MirrorDamage::add(const MirrorDamage& other) {
  for (const Object& object : other.objects) add(object);
  anywhere = anywhere || other.anywhere;
}

std::vector<std::string> damaged_members(const Mirror& mirror) {
  MirrorDamage all = mirror.damage;
  all.add(mirror.checking);
  std::vector<std::string> names;
  for (const VdiName& member : mirror.vdis.members)
    if (all.anywhere || std::ranges::count(all.objects, member, &MirrorDamage::Object::first) > 0)
      names.push_back(member.text);
  return names;
}

bool may_read_from(const State& state, const Mirror& mirror, Vid entry) {
  for (std::size_t i = 0; i < mirror.transfer.manifest.vdis.size(); ++i)
    if (vdi_may_read_from(state, mirror.transfer.staging_name(i), entry)) return true;
  return std::ranges::any_of(mirror.vdis.members,
                             [&](const VdiName& member) { return vdi_may_read_from(state, member.text, entry); });
}

const Vdi* holds_mirror(const State& state, const Mirror& mirror) {
  if (!mirror.sends() || mirror.current == 0 || SD_BUG(mirror_sends_older)) return nullptr;
  for (const auto& [name] : mirror.vdis.members) {
    const Vdi* vdi = state.find(name);
    if (vdi && doubt_of(state, *vdi) != Doubt::none) return vdi;
    for (const MirrorCut& cut : mirror.cuts)
      if (const Vdi* snapshot = cut.unsent ? state.find(name + "@" + mirror_tag(cut.serial)) : nullptr;
          snapshot && doubt_of(state, *snapshot) != Doubt::none)
        return snapshot;
  }
  return nullptr;
}

bool has_effect(const State& state, const NoteDamage& note) {
  return std::ranges::any_of(state.mirrors.by_name,
                             [&](const auto& each) { return !new_damage(state, each.second, {note.oid}).empty(); });
}

Result perform(State& state, std::uint64_t, const NoteDamage& note) {
  for (auto& [name, mirror] : state.mirrors.by_name) mirror.damage.add(new_damage(state, mirror, {note.oid}));
  return {};
}

Result perform(State& state, std::uint64_t, const BeginRepairs& begin) {
  MirrorTransfer* transfer = transfer_with_ticket(state, begin.name, begin.ticket);
  if (!transfer) return {Status::stale};
  if (transfer->progress.objects > 0) return {};
  Mirror& mirror = state.mirrors.by_name.at(begin.name.text);
  if (mirror.damage.has_index()) return {};  // only the next BeginTransfer can take that on
  mirror.checking.add(std::exchange(mirror.damage, {}));
  transfer->repairs = true;
  return {};
}

Result perform(State& state, std::uint64_t, const EraseInTransfer& erase) {
  MirrorTransfer* transfer = transfer_with_ticket(state, erase.name, erase.ticket);
  if (!transfer) return {Status::stale};
  transfer->erased = true;
  return {};
}

MirrorSpan begin_verification(const State& state, Mirror& mirror) {
  // After an outage, catching up comes first.
  constexpr std::uint64_t max_intervals = 4;
  if (state.level < repairs_level) return {};
  mirror.checking.add(std::exchange(mirror.damage, {}));
  const std::uint32_t period_s = mirror.verify_period_s();
  if (std::exchange(mirror.verify_wanted, false)) return {0, period_s, period_s};
  if (mirror.cuts.empty() || mirror.role != MirrorRole::primary || SD_BUG(mirror_never_verifies)) return {};
  const std::uint64_t elapsed_s = std::clamp<std::uint64_t>(state.clock.ms_since(mirror.cuts.back().at) / 1000, 1,
                                                            max_intervals * std::max(mirror.policy.every_s, 1u));
  const std::uint32_t from = std::min(mirror.verify_at_s, period_s);
  return {from, static_cast<std::uint32_t>(std::min<std::uint64_t>(from + elapsed_s, period_s)), period_s};
}

void end_verification(const State& state, Mirror& mirror, const MirrorCut& cut) {
  if (!next_to_send(mirror)) mirror.checking = {};
  const MirrorSpan& span = cut.verifies;
  if (span.of == 0) return;
  if (span.to == span.of) mirror.verified_s = state.clock.wall_s;
  mirror.verify_at_s =
      static_cast<std::uint32_t>(std::uint64_t{span.to % span.of} * mirror.verify_period_s() / span.of);
}

}  // namespace sd::cluster
