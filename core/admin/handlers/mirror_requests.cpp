// The requests of operators and of this cluster's agent.
#include "core/admin/handlers/mirror_requests.hpp"

#include <utility>

#include "core/admin/change_walk.hpp"
#include "core/api/mirror_wire.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/sources.hpp"
#include "core/health/mirror_findings.hpp"
#include "core/volume/substitute.hpp"

namespace sd::client {

namespace {

using MirrorAction = cluster::ControlMirror::Action;

const cluster::MirrorCut* sendable_cut(const cluster::State& state, const cluster::Mirror& mirror) {
  const cluster::MirrorCut* cut = next_to_send(mirror);
  if (!cut || mirror.paused || mirror.split() || holds_mirror(state, mirror)) return nullptr;
  for (const auto& [name] : mirror.vdis.members)
    if (const cluster::Vdi* snapshot = snapshot_in_cut(state, name, cut->serial); snapshot && !snapshot->sealed)
      return nullptr;
  return waits_for_seed(state, mirror, cut->serial) ? nullptr : cut;
}

cluster::MirroredVdi describe_for_mirror(const cluster::State& state, const cluster::Vdi& snapshot, bool incremental) {
  cluster::MirroredVdi vdi{snapshot.name, snapshot.size, snapshot.copies, snapshot.policy, incremental};
  vdi.pool = {state.pools.at(snapshot.pool).name};
  if (const access::DiskList* list = state.list_of(snapshot)) {
    vdi.has_acl = true;
    vdi.acl = *list;
  }
  const std::uint64_t identity = state.find(snapshot.name)->known_as;
  for (auto at = state.attributes.lower_bound({identity, {}});
       at != state.attributes.end() && at->first.known_as == identity; ++at)
    vdi.attributes.emplace_back(cluster::VdiName{at->first.key}, at->second);
  return vdi;
}

void plan_verification(const cluster::Mirror& mirror, const cluster::MirrorCut& cut, MirrorPlan& plan) {
  constexpr std::uint64_t verified_by_final_cut = 1024;  // objects; the guest is stopped meanwhile
  const std::uint64_t objects = plan.manifest.objects();
  plan.damage = mirror.checking;
  if (plan.manifest.is_final && !cut.verifies.is_whole()) {
    plan.verify_to = objects;
    plan.max_verified = verified_by_final_cut;
  } else if (cut.verifies.of != 0) {
    plan.verify_from = objects * cut.verifies.from / cut.verifies.of;
    plan.verify_to = objects * cut.verifies.to / cut.verifies.of;
  }
}

void reply_with_plan(Call& call, const cluster::Mirror& mirror) {
  const cluster::State& state = call.backend.state();
  MirrorPlan plan;
  if (const cluster::MirrorCut* cut = sendable_cut(state, mirror)) {
    plan.manifest = {{mirror.name}, {mirror.vdis.name}, mirror.id, mirror.term, cut->serial, mirror.current};
    plan.manifest.taken_s = cut->at.wall_s;
    plan.manifest.is_final = mirror.role == cluster::MirrorRole::demoting && cut == &mirror.cuts.back();
    for (const auto& [name] : mirror.vdis.members) {
      const cluster::Vdi* snapshot = snapshot_in_cut(state, name, cut->serial);
      const cluster::Vdi* base = snapshot_in_cut(state, name, mirror.current);
      if (!snapshot) continue;  // it joined after the cut
      plan.manifest.vdis.push_back(describe_for_mirror(state, *snapshot, base != nullptr));
      plan.sources.push_back({snapshot->known_as, base ? base->known_as : 0, base ? base->size : 0});
      if (!base) plan.sources.back().like = {similar_vdi(state, mirror, name, cut->serial)};
    }
    plan_verification(mirror, *cut, plan);
  }
  call.done(Data{pack(plan)});
}

// The damage may be in an earlier snapshot and hidden by a repair. `then` is called if the VDIs can read these objects.
void read_damaged(Call& call, cluster::MirrorDamage damage, const std::function<void(Call&)>& then) {
  while (!damage.objects.empty()) {
    const auto [name, index] = damage.objects.back();
    damage.objects.pop_back();
    const cluster::Vdi* vdi = call.backend.state().find(name.text);
    if (!vdi || index >= vdi->objects()) continue;
    Waiting waiting;
    waiting.what =
        "this cluster has lost blocks since the demotion; promote the other cluster with --force and demote "
        "it again, or use --force here and accept the loss. VDI " +
        quoted(name.text);
    waiting.then = [damage, then](Call& next, const Payload&) { read_damaged(next, damage, then); };
    const auto length = static_cast<std::uint32_t>(cluster::bytes_in_object(vdi->size, index));
    return call.io({IoRequest::Kind::read, vdi->vid, std::uint64_t{index} * limits::object_size, length, false, {}},
                   std::move(waiting));
  }
  then(call);
}

}  // namespace

void MirrorRequests::reply_after(std::optional<cluster::CommandBody> command, const std::string& action,
                                 const std::string& name, Reply reply) {
  Waiting waiting;
  waiting.what = action + " mirror " + quoted(name);
  waiting.then = [name, send = std::move(reply)](Call& call, const Payload&) {
    if (const cluster::Mirror* mirror = find_mirror(call.backend.state(), name)) return send(call, *mirror);
    call.refuses(cluster::no_such_mirror(name));
  };
  if (!command) return waiting.then(call_, {});
  call_.propose(std::move(*command), std::move(waiting));
}

void MirrorRequests::on(const MirrorSet& request) {
  const cluster::Mirror defaults;
  const cluster::Mirror* known = find_mirror(state(), request.name);
  const cluster::Mirror& before = known ? *known : defaults;
  cluster::SetMirror set{{request.name}, request.create ? call_.backend.random().next() | 1 : 0, {request.group}};
  for (const std::string& name : request.vdis) set.vdis.members.push_back({name});
  set.policy = {request.every_s.value_or(before.policy.every_s), request.max_lag_s.value_or(before.policy.max_lag_s),
                request.rate.value_or(before.policy.rate)};
  set.remote.name = request.remote.empty() ? before.remote.name : request.remote;
  for (const std::string& address : request.addresses) set.remote.addresses.push_back({address});
  if (request.addresses.empty()) set.remote.addresses = before.remote.addresses;
  set.paused = request.paused.value_or(before.paused);
  set.forget_peer = request.forget_peer;
  set.recheck_peer = request.recheck_peer;
  if (request.verify_every_s == 0u)
    return call_.fail(SdError::invalid_parms, "the period of the verification must be at least 1s");
  set.verify_every_s = request.verify_every_s.value_or(0);
  call_.propose_checked(std::move(set), (request.create ? "create mirror " : "change mirror ") + quoted(request.name));
}

void MirrorRequests::on(const MirrorSync& request) {
  call_.propose_checked(cluster::ControlMirror{{request.name}, MirrorAction::sync, request.restart, request.verify},
                        "sync mirror " + quoted(request.name));
}

void MirrorRequests::on(const MirrorPromote& request) {
  const cluster::Mirror* known = find_mirror(state(), request.name);
  const bool verifies = known && known->promotable && known->is_damaged() && !request.force;
  const cluster::ControlMirror promote{{request.name}, MirrorAction::promote, request.force, verifies};
  if (!call_.usable() || call_.refuses(objection(state(), promote))) return;
  read_damaged(call_, verifies ? known->damage : cluster::MirrorDamage(), [promote](Call& next) {
    MirrorRequests(next).reply_after(promote, promote.force ? "force the promotion of" : "promote", promote.name.text,
                                     [](Call& call, const cluster::Mirror& mirror) {
                                       call.report(mirror_status(call.backend.state(), mirror, call.backend.wall_s()));
                                     });
  });
}

void MirrorRequests::on(const MirrorDemote& request) {
  call_.propose_checked(cluster::ControlMirror{{request.name}, MirrorAction::demote, request.discard, request.verify},
                        "demote mirror " + quoted(request.name) + (request.discard ? " and discard its changes" : ""));
}

void MirrorRequests::on(const MirrorDelete& request) {
  call_.propose_checked(cluster::ControlMirror{{request.name}, MirrorAction::remove, request.force},
                        "delete mirror " + quoted(request.name));
}

void MirrorRequests::on(const MirrorList& request) {
  if (!state().formatted && !call_.usable()) return;
  MirrorPage page;
  for (const auto& [name, mirror] : state().mirrors.by_name)
    if (request.name.empty() || request.name == name)
      page.mirrors.push_back(mirror_status(state(), mirror, call_.backend.wall_s()));
  if (page.mirrors.empty() && !request.name.empty())
    call_.refuses(cluster::no_such_mirror(request.name));
  else
    call_.report(page);
}

void MirrorRequests::on(const MirrorJobs&) {
  MirrorJobList list;
  for (const auto& [name, mirror] : state().mirrors.by_name) {
    if (!call_.backend.runs_jobs() || !mirror.sends() || mirror.remote.name.empty()) continue;
    const cluster::MirrorCut* cut = sendable_cut(state(), mirror);
    list.jobs.push_back({view_of(state(), mirror), mirror.remote, cut ? cut->serial : 0});
  }
  call_.done(Data{pack(list)});
}

void MirrorRequests::on(const MirrorReport& request) {
  const auto report = unpack<cluster::ReportMirror>(request.report.value);
  if (!report) return malformed();
  if (!call_.usable() || call_.refuses(objection(state(), *report))) return;
  reply_after(has_effect(state(), *report) ? report : std::nullopt, "update", report->name.text, reply_with_plan);
}

void MirrorRequests::on(const MirrorConfirm& request) {
  const cluster::Mirror* mirror = find_mirror(state(), request.name);
  if (mirror && holds_mirror(state(), *mirror))
    return call_.fail(SdError::invalid_parms, "data was declared lost during the transfer");
  call_.done(Success{});
}

void MirrorRequests::on(const MirrorChanges& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  const cluster::Vdi* base = request.base.empty() ? nullptr : call_.live(request.base);
  if (!base && !request.base.empty()) return;
  if (!vdi->is_snapshot() || (base && !base->is_snapshot()) || request.first >= request.end ||
      request.end > vdi->objects())
    return malformed();
  find_changes(call_, *vdi, base, request.first, request.end, reply_with_page);
}

// The VDI may read a block from a later snapshot by now, and that one may be the damaged one.
void MirrorRequests::on(const MirrorRefill& request) {
  const cluster::Vdi* snapshot = call_.live(request.snapshot);
  const cluster::Vdi* vdi = snapshot ? call_.live(snapshot->name) : nullptr;
  if (!vdi || call_.refuses(cluster::level_objection(state(), repairs_level))) return;
  if (!snapshot->is_snapshot() || total_size(request.data) != limits::piece_size ||
      request.offset % limits::piece_size != 0)
    return malformed();
  if (request.offset >= vdi->size) return call_.done(Success{});
  const auto offer = [offset = request.offset, vid = vdi->vid, what = "repair VDI " + quoted(vdi->name),
                      substitute = Substitute{vdi->created_index, request.blocks, joined(request.data, call_.pool())}](
                         Call& call, const ChangePage& page) {
    Substitute unchanged = substitute;
    for (const ChangedObject& object : page.objects) {
      const Blocks changed = (unpack_blocks(object.in_cut) | unpack_blocks(object.in_base)) >>
                             offset % limits::object_size / limits::block_size;
      if (!SD_BUG(refill_past_snapshot))
        unchanged.blocks &= ~static_cast<std::uint32_t>((changed & Blocks(UINT32_MAX)).to_ulong());
    }
    Waiting waiting;
    waiting.what = what;
    call.io({IoRequest::Kind::refill, vid, offset, 1, false, unchanged.encode(call.pool())}, std::move(waiting));
  };
  const std::uint64_t index = request.offset / limits::object_size;
  find_changes(call_, *vdi, snapshot, index, index + 1, offer);
}

}  // namespace sd::client
