#include "sim/cluster_log/mirror_agent.hpp"

#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/target.hpp"

namespace sd::sim::cluster_log {

using namespace cluster;

constexpr const char* mirror_name = "m";

static SetMirror settings_with(std::uint64_t new_id, Group vdis) {
  return {{mirror_name}, new_id, std::move(vdis), {.every_s = 4}, {"remote", {{"peer:7000"}}}};
}

void MirrorAgent::create() {
  for (const auto& [name, vid] : own_.state().live_disks())
    return own_.apply_now(settings_with(context_.random.next() | 1, {{}, {{name}}}));
}

void MirrorAgent::step() {
  const Mirror *mirror = find_mirror(own_.state(), mirror_name), *other = find_mirror(peer_.state(), mirror_name);
  if (!mirror) return;
  // A new mirror has the name of one that was deleted on one side only.
  if (other && other->id != mirror->id)
    return peer_.propose(ControlMirror{{mirror_name}, ControlMirror::Action::remove, true});
  if (other) context_.fail(compare(*mirror, *other));
  if (context_.one_in(12)) operate(*mirror);
  if (!mirror->sends() || context_.one_in(4)) return;
  if (other && !other->cuts.empty() && context_.one_in(25)) return fail_over_with_new_member(*mirror);
  if (!other || context_.one_in(4)) {
    const GreetMirror greet{view_of(own_.state(), *mirror)};
    if (!other || has_effect(peer_.state(), greet)) return peer_.propose(greet);
    return own_.propose(ReportMirror{
        {mirror_name}, mirror->id, mirror->term, view_of(peer_.state(), *other), context_.one_in(6) ? "failed" : ""});
  }
  const MirrorCut* cut = next_to_send(*mirror);
  if (!cut || find_cut(*other, cut->serial)) return;
  const MirrorTransfer& transfer = other->transfer;
  const bool is_ours = transfer.ticket == ticket_ && transfer.manifest.serial == cut->serial;
  is_ours && !context_.one_in(8) ? send_object(transfer) : begin_transfer(*mirror, *cut);
}

void MirrorAgent::operate(const Mirror& mirror) {
  using enum ControlMirror::Action;
  const VdiName name{mirror_name};
  if (mirror.remote.name.empty()) return own_.propose(settings_with(0, {}));
  if (context_.one_in(40)) return own_.propose(ControlMirror{name, remove, true});
  if (mirror.promotable) return own_.propose(ControlMirror{name, promote, mirror.is_damaged()});
  if (mirror.split()) return own_.propose(ControlMirror{name, demote, true});
  const auto& vdis = own_.state().live_disks();
  if (vdis.empty()) return;
  const auto& [vdi, vid] = *std::next(vdis.begin(), context_.below(vdis.size()));
  if (mirror.role != MirrorRole::primary) {
    if (context_.one_in(12)) return own_.propose(ControlMirror{name, promote, true});
    return context_.one_in(2) ? own_.propose(NoteDamage{Oid::data(vid, 0).value}) : void();
  }
  if (context_.plan.pools && context_.one_in(3)) return discard_changes(mirror);
  if (context_.one_in(3)) return own_.propose(ControlMirror{name, demote});
  if (context_.one_in(2)) return own_.propose(ControlMirror{name, sync, context_.one_in(2)});
  Group members{{}, {{vdi}}};
  if (own_.state().groups.contains("g") && context_.one_in(2)) return own_.propose(settings_with(0, {"g"}));
  if (mirror.peer.cluster != 0 && !find_mirror(peer_.state(), mirror_name)) {
    SetMirror forget = settings_with(0, {});
    forget.forget_peer = true;
    return own_.propose(forget);
  }
  if (!has_member(mirror, vdi)) members.members.push_back(mirror.vdis.members.front());
  if (context_.one_in(2)) own_.propose(settings_with(0, members));
}

// The peer takes over before it has received a new member, and then sends its VDIs back.
void MirrorAgent::fail_over_with_new_member(const Mirror& mirror) {
  Group members{{}, mirror.vdis.members};
  for (const auto& [name, vid] : own_.state().live_disks()) {
    if (has_member(mirror, name)) continue;
    members.members.push_back({name});
    own_.apply_now(settings_with(0, members));
    peer_.apply_now(ControlMirror{{mirror_name}, ControlMirror::Action::promote, true});
    return own_.propose(ControlMirror{{mirror_name}, ControlMirror::Action::demote, true});
  }
}

// A forced demotion goes back to the last cut, and so undoes a change of size.
void MirrorAgent::discard_changes(const Mirror& mirror) {
  const Vdi* vdi = own_.state().find(mirror.vdis.members.front().text);
  if (vdi == nullptr) return;
  const PoolId pool = vdi->pool;
  if (!context_.one_in(4)) own_.apply_now(ShrinkVdi{target_of(own_.state(), *vdi), limits::object_size});
  if (!context_.one_in(4)) own_.apply_now(exact_quota(own_.state(), pool));
  own_.propose(ControlMirror{{mirror_name}, ControlMirror::Action::demote, true});
}

void MirrorAgent::begin_transfer(const Mirror& mirror, const MirrorCut& cut) {
  MirrorManifest manifest{{mirror.name}, {mirror.vdis.name}, mirror.id,    mirror.term,
                          cut.serial,    mirror.current,     cut.at.wall_s};
  manifest.is_final = mirror.role == MirrorRole::demoting && &cut == &mirror.cuts.back();
  for (const auto& [name] : mirror.vdis.members)
    if (const Vdi* snapshot = snapshot_in_cut(own_.state(), name, cut.serial))
      manifest.vdis.push_back({name, snapshot->size, snapshot->copies, snapshot->policy,
                               snapshot_in_cut(own_.state(), name, mirror.current) != nullptr});
  ticket_ = context_.random.next();
  peer_.propose(BeginTransfer{manifest, ticket_});
  peer_.propose(BeginRepairs{{mirror.name}, ticket_});
}

void MirrorAgent::send_object(const MirrorTransfer& transfer) {
  const MirrorManifest& manifest = transfer.manifest;
  std::uint64_t object = transfer.progress.objects;
  std::size_t position = 0;
  while (object >= manifest.vdis.at(position).objects()) object -= manifest.vdis[position++].objects();
  const MirroredVdi& vdi = manifest.vdis[position];
  const Vdi& staging = *peer_.state().find(transfer.staging_name(position));
  const Vdi* source = snapshot_in_cut(own_.state(), vdi.name, manifest.serial);
  const Vdi* base = snapshot_in_cut(own_.state(), vdi.name, manifest.base);
  if (!source || !peer_.state().is_up(staging.owner)) return;
  if (context_.one_in(8)) return peer_.propose(EraseInTransfer{{mirror_name}, ticket_});
  // Another VDI as the seed only saves bytes: this agent sends every object of a VDI without a base.
  const bool is_new =
      std::exchange(sending_, {ticket_, transfer.progress.objects}) != std::pair(ticket_, transfer.progress.objects);
  if (is_new && object == 0 && position > 0 && context_.one_in(2))
    return peer_.apply_now(SeedTransfer{{mirror_name}, ticket_, transfer.progress.objects, {manifest.vdis[0].name}});
  const std::uint64_t value = own_.contents.read(own_.state(), *source).at(object);
  const bool is_unchanged = vdi.incremental && base && own_.contents.read(own_.state(), *base).at(object) == value;
  if (is_unchanged || peer_.contents.write(peer_.state(), staging, object, value))
    peer_.propose(AdvanceTransfer{{mirror_name}, ticket_, {transfer.progress.objects + 1}});
}

std::string MirrorAgent::compare(const Mirror& mirror, const Mirror& other) const {
  const auto differ = [&](const Vdi* own, const Vdi* peer) {
    return own && peer && own_.contents.read(own_.state(), *own) != peer_.contents.read(peer_.state(), *peer);
  };
  const bool is_handed_over = other.promotable && other.peer.term == mirror.term + 1;
  for (const auto& [name] : mirror.vdis.members) {
    for (const MirrorCut& cut : mirror.cuts)
      if (differ(snapshot_in_cut(own_.state(), name, cut.serial), snapshot_in_cut(peer_.state(), name, cut.serial)))
        return "a cut of " + name + " differs between the clusters";
    if (is_handed_over && (!has_member(other, name) || differ(own_.state().find(name), peer_.state().find(name))))
      return name + " is handed over without its last writes";
  }
  return "";
}

}  // namespace sd::sim::cluster_log
