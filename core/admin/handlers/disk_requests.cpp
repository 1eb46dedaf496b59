#include "core/admin/handlers/disk_requests.hpp"

#include <algorithm>
#include <utility>

#include "core/admin/cluster_view.hpp"
#include "core/admin/handlers/lock_requests.hpp"
#include "core/admin/handlers/pool_requests.hpp"
#include "core/admin/handlers/snapshot_requests.hpp"
#include "core/admin/handlers/trash_requests.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/cluster/copy_limit.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/placement.hpp"
#include "core/cluster/quota.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::client {

namespace {

// Members that are away leave their strips vacant. With too many of them nothing could be written.
std::string too_few_up(const cluster::State& state, const cluster::Pool& pool, std::uint8_t policy) {
  const std::size_t zones = storing_zones(state, pool, false);
  if (policy == 0 || zones >= Redundancy::of_policy(policy).data) return {};
  return "cannot write with " + to_string(Redundancy::of_policy(policy)) + " while nodes are up in only " +
         domains_text(pool, zones) + in_pool_text(state, pool) + "; start the missing nodes first";
}

// Below shared_redundancy_level such a command would succeed and change nothing.
std::string cannot_raise(const cluster::State& state, const cluster::Vdi& vdi, Redundancy wanted) {
  const Redundancy effective = cluster::effective_redundancy(state, vdi);
  if (state.level >= shared_redundancy_level || wanted != cluster::requested_redundancy(vdi) || wanted == effective)
    return {};
  return "VDI " + quoted(vdi.name) + " shares data that has only " + to_string(effective) +
         "; raising that needs format level " + std::to_string(shared_redundancy_level) +
         ": run `dog upgrade finalize` first";
}

}  // namespace

void DiskRequests::on(NewVdi& request) {
  if (!live_version(request.snap_id)) return;
  if (request.base_vid == 0) return create(request.name, request.vdi_size, request.copies, request.copy_policy);
  if (!call_.usable()) return;
  const cluster::Vdi* base = call_.backend.state().find(Vid{request.base_vid});
  if (!base || (!base->is_disk() && !base->is_snapshot()))
    return call_.fail(SdError::no_base_vdi, "no VDI has number " + std::to_string(request.base_vid));
  if (request.vdi_size != base->size)
    return call_.fail(SdError::invalid_parms, "a clone has the size of its base; resize it afterwards");
  VdiClone clone{base->full_name(), request.name};
  SnapshotRequests(call_).on(clone);
}

void DiskRequests::on(VdiCreate& request) {
  const cluster::Pool* pool = request.pool ? requested_pool(call_, *request.pool) : nullptr;
  if (request.pool && !pool) return;
  create(request.name, request.size, request.copies, request.policy, pool);
}

void DiskRequests::on(DelVdi& request) {
  // A request that names a snapshot must not delete the disk.
  if (live_version(request.snap_id)) TrashRequests(call_).on(VdiDelete{request.name});
}

void DiskRequests::on(VdiResize& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi || !sized_well(request.size)) return;
  if (call_.refuses(cluster::change_objection(call_.backend.state(), *vdi, cluster::Change::grow))) return;
  if (call_.refuses(growth_objection(call_.backend.state(), *vdi, request.size))) return;
  if (request.size < vdi->size)
    return call_.fail(SdError::invalid_parms,
                      "VDI " + quoted(request.name) + " has " + std::to_string(vdi->size) +
                          " bytes; to discard the data past the new end, use `dog vdi resize --allow-shrink`");
  Waiting waiting;
  waiting.what = "resize VDI " + quoted(request.name);
  call_.propose(cluster::ResizeVdi{call_.target(*vdi), request.size}, std::move(waiting));
}

void DiskRequests::on(AlterVdiCopy& request) {
  if (const cluster::Vdi* vdi = call_.live(request.vid)) alter(*vdi, request.copies, request.copy_policy);
}

void DiskRequests::on(VdiAlterCopy& request) {
  if (const cluster::Vdi* named = call_.backend.state().find(request.name);
      request.pool && named && named->is_snapshot())
    return call_.fail(SdError::read_only,
                      "a snapshot stays in its pool; to copy it, use `dog vdi clone --pool` and `dog vdi flatten`");
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi) return;
  if (request.cancel) return cancel_conversion(*vdi);
  if (!request.pool) return alter(*vdi, request.copies, request.policy);
  if (is_s3_data_vdi(vdi->name))
    return call_.fail(SdError::invalid_parms,
                      "a bucket stays in its pool; copy its objects to a bucket in the other pool");
  if (const cluster::Pool* pool = requested_pool(call_, *request.pool))
    alter(*vdi, request.copies, request.policy, pool);
}

void DiskRequests::alter(const cluster::Vdi& vdi, std::uint8_t copies, std::uint8_t policy,
                         const cluster::Pool* named_pool) {
  const cluster::State& state = call_.backend.state();
  const cluster::Vdi* next = vdi.successor != 0 ? state.find(vdi.successor) : nullptr;
  const bool names_redundancy = copies != 0 || policy != 0;
  const cluster::Vdi target = conversion_target(state, vdi, {{}, copies, policy}, named_pool);
  if (next && target.pool == vdi.pool &&
      (names_redundancy ? is_stored_alike(target, vdi) && (vdi.returning || !is_stored_alike(target, *next))
                        : named_pool && (vdi.returning || next->pool != vdi.pool)))
    return cancel_conversion(vdi);  // it asks for what the VDI is leaving
  const cluster::Pool& pool = state.pools.at(target.pool);
  if (named_pool) {
    copies = target.copies;
    policy = target.policy;
  }
  const std::string problem = redundancy_problem(copies, policy, state, pool);
  if (!problem.empty()) return call_.fail(SdError::invalid_parms, problem);
  if (vdi.returning)
    return call_.fail(SdError::again, "VDI " + quoted(vdi.name) +
                                          " is returning from a cancelled conversion; wait until that has finished "
                                          "(`dog vdi list` shows the progress)");
  if (next) {
    if (!is_stored_alike(target, *next))
      return call_.fail(SdError::again, "VDI " + quoted(vdi.name) + " is being converted to " +
                                            to_string(requested_redundancy(*next)) +
                                            in_pool_text(state, state.pools.at(next->pool)) +
                                            "; wait until that has finished (`dog vdi list` shows the progress), or "
                                            "cancel it with `dog vdi move NAME --cancel`");
  } else if (const std::string away = too_few_up(state, pool, policy); !away.empty()) {
    return call_.fail(SdError::halt, away);
  } else if (const std::string why = cannot_raise(state, vdi, redundancy_of(copies, policy)); !why.empty()) {
    return call_.fail(SdError::no_support, why);
  } else if (call_.refuses(move_objection(state, vdi, target)) || call_.refuses(doubt_objection(state, vdi))) {
    return;
  }
  Waiting waiting;
  waiting.what = (named_pool ? "move VDI " : "change the redundancy of VDI ") + quoted(vdi.name);
  propose_in_pool(call_, named_pool, cluster::AlterVdi{call_.target(vdi), copies, policy}, std::move(waiting));
}

void DiskRequests::cancel_conversion(const cluster::Vdi& vdi) {
  if (vdi.successor == 0)
    return call_.fail(SdError::invalid_parms, "VDI " + quoted(vdi.name) + " has no move or conversion to cancel");
  if (call_.backend.state().level < cancel_level)
    return call_.fail(SdError::no_support,
                      "cancelling a conversion needs format level 5: upgrade all nodes, then run `dog upgrade "
                      "finalize`");
  Waiting waiting;
  waiting.what = "cancel the conversion of VDI " + quoted(vdi.name);
  call_.propose(cluster::AlterVdi{.disk = call_.target(vdi), .cancel = true}, std::move(waiting));
}

void DiskRequests::on(LockVdi& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  if (vdi->lock.held() || !call_.locks().take(vdi->vid, request.lock_type, call_.backend.state()))
    return call_.fail(SdError::vdi_locked, "VDI " + quoted(request.name) + " is locked");
  call_.done(VdiId{vdi->vid, 0, vdi->copies});
}

void DiskRequests::on(ReleaseVdi& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  call_.locks().release(vdi->vid);
  call_.done(Success{});
}

void DiskRequests::on(VdiTrack& request) {
  if (const cluster::Vdi* vdi = call_.live(request.name)) track(*vdi, request.object);
}

void DiskRequests::on(EntryTrack& request) {
  if (const cluster::Vdi* vdi = call_.entry(request.vid)) track(*vdi, request.object);
}

void DiskRequests::track(const cluster::Vdi& vdi, std::uint64_t object) {
  if (object >= vdi.objects())
    return call_.fail(SdError::invalid_parms,
                      "the VDI has only " + std::to_string(vdi.objects()) + " objects, numbered from 0");
  const Oid oid = Oid::data(vdi.vid, static_cast<std::uint32_t>(object));
  const cluster::Placement placement(call_.backend.state());
  ObjectPlaces places;
  places.oid = to_string(oid);
  for (const auto& period : placement.of(vdi.pool).history(call_.backend.state(), oid)) {
    EpochPlaces& here = places.epochs.emplace_back();
    here.epoch = period.record.epoch;
    const ActingSet up = period.acting(oid, vdi.copies);
    for (const NodeId id : period.ring.locate(oid, vdi.copies)) {
      here.nodes.push_back(call_.backend.name_of(id));
      if (std::ranges::find(up, id) == up.end()) here.away.push_back(here.nodes.back());
    }
  }
  call_.report(places);
}

void DiskRequests::on(GetVdiInfo& request) {
  if (!call_.usable() || !live_version(request.snap_id)) return;
  const std::string name = request.tag.empty() ? request.name : request.name + "@" + request.tag;
  if (const cluster::Vdi* vdi = call_.live(name)) call_.done(VdiId{vdi->vid, 0, vdi->copies});
}

void DiskRequests::on(ReadVdis&) {
  if (!call_.usable()) return;
  std::vector<Vid> in_use;
  for (const auto& [vid, vdi] : call_.backend.state().vdis)
    if (vdi.is_disk() || vdi.is_snapshot()) in_use.push_back(vid);
  call_.done_data({call_.pool().copy_of(vdi_bitmap(in_use))});
}

void DiskRequests::on(VdiSetAttribute& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi) return;
  if (request.key.empty() || request.key.size() > limits::max_attribute_key ||
      request.value.size() > limits::max_attribute_value)
    return call_.fail(SdError::invalid_parms, "a key has 1 to " + std::to_string(limits::max_attribute_key) +
                                                  " bytes, and a value at most " +
                                                  std::to_string(limits::max_attribute_value));
  if (request.remove && !call_.backend.state().attributes.contains({vdi->known_as, request.key}))
    return call_.fail(SdError::not_found, "VDI " + quoted(request.name) + " has no attribute " + quoted(request.key));
  Waiting waiting;
  waiting.what = (request.remove ? "remove attribute " : "set attribute ") + quoted(request.key) + " of VDI " +
                 quoted(request.name);
  call_.propose(cluster::SetAttribute{call_.target(*vdi), request.key, request.value, request.remove, request.fresh},
                std::move(waiting));
}

void DiskRequests::on(VdiAttributes& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  AttributeList list;
  const auto& all = call_.backend.state().attributes;
  for (auto at = all.lower_bound({vdi->known_as, {}}); at != all.end() && at->first.known_as == vdi->known_as; ++at)
    list.attributes.push_back({at->first.key, at->second.text});
  call_.report(list);
}

void DiskRequests::create(const std::string& name, std::uint64_t size, std::uint8_t copies, std::uint8_t policy,
                          const cluster::Pool* named_pool) {
  if (!call_.usable() || !named_well(name) || !sized_well(size)) return;
  if (copies > limits::max_copies)
    return call_.fail(SdError::invalid_parms, "at most " + std::to_string(limits::max_copies) + " copies are possible");
  if (call_.backend.state().find(std::string_view(name)))
    return call_.fail(SdError::vdi_exist, "a VDI named " + quoted(name) + " already exists");
  const cluster::State& state = call_.backend.state();
  const cluster::Pool& pool = named_pool ? *named_pool : state.pools.at(cluster::default_pool);
  const std::size_t zones = most_replicas(state, pool, policy);
  if (policy != 0) {
    const std::string problem = policy_problem(policy, state, pool, zones);
    if (!problem.empty()) return call_.fail(SdError::invalid_parms, problem);
    if (const std::string away = too_few_up(state, pool, policy); !away.empty()) return call_.fail(SdError::halt, away);
    copies = 0;
  } else if (copies > zones) {
    if (call_.own()) return call_.fail(SdError::halt, redundancy_problem(copies, 0, state, pool));
    copies = 0;  // the reference's `dog` asks for three on any cluster; the answer tells what it got
  }
  if (call_.refuses(new_vdi_objection(state, name, size, pool.id))) return;
  Waiting waiting;
  waiting.answer = Waiting::Answer::vdi;
  waiting.copies = copies;
  waiting.what = "create VDI " + quoted(name);
  if (const Redundancy usual = default_redundancy(state, pool); copies == 0 && policy == 0)
    waiting.without_nodes = redundancy_problem(usual.size(), usual.policy(), state, pool);
  propose_in_pool(call_, named_pool, cluster::CreateVdi{name, size, copies, policy}, std::move(waiting));
}

bool DiskRequests::named_well(const std::string& name) {
  const std::string problem = cluster::name_problem(name);
  if (!problem.empty()) call_.fail(SdError::invalid_parms, problem);
  return problem.empty();
}

bool DiskRequests::sized_well(std::uint64_t size) {
  if (size > 0 && size <= limits::max_vdi_size && size % limits::sector_size == 0) return true;
  call_.fail(SdError::invalid_parms, "the size must be a multiple of 512, above 0 and at most 16 PiB");
  return false;
}

bool DiskRequests::live_version(std::uint32_t snap_id) {
  if (snap_id <= live_snap_id) return true;
  call_.fail(SdError::no_tag, "snapshots are identified by tag, not by number");
  return false;
}

}  // namespace sd::client
