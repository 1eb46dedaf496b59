#include "core/admin/handlers/snapshot_requests.hpp"

#include <algorithm>
#include <utility>

#include "core/admin/handlers/group_requests.hpp"
#include "core/admin/handlers/lock_requests.hpp"
#include "core/admin/handlers/pool_requests.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/quota.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::client {

void SnapshotRequests::on(Snapshot& request) { take(request.name, request.tag, Waiting::Answer::success); }

void SnapshotRequests::on(VdiSnapshot& request) { take(request.name, request.tag, Waiting::Answer::vdi); }

void SnapshotRequests::take(const std::string& name, const std::string& tag, Waiting::Answer answer) {
  const cluster::Vdi* vdi = call_.changeable(name);
  if (!vdi || is_changing(*vdi)) return;
  if (const std::string problem = cluster::name_problem(tag); !problem.empty())
    return call_.fail(SdError::invalid_parms, "the tag " + quoted(tag) + " is invalid: " + problem);
  if (call_.backend.state().find(name + "@" + tag))
    return call_.fail(SdError::vdi_exist, "snapshot " + quoted(name + "@" + tag) + " already exists");
  Waiting waiting;
  waiting.answer = answer;
  waiting.what = "take a snapshot of VDI " + quoted(name);
  call_.propose(cluster::SnapshotVdi{call_.target(*vdi), tag}, std::move(waiting));
}

bool SnapshotRequests::is_changing(const cluster::Vdi& vdi) { return call_.refuses(cluster::freeze_objection(vdi)); }

bool SnapshotRequests::name_is_free(const std::string& name) {
  return !call_.refuses(cluster::new_name_objection(call_.backend.state(), name));
}

void SnapshotRequests::on(VdiClone& request) {
  const cluster::Pool* pool = request.pool ? requested_pool(call_, *request.pool) : nullptr;
  if (request.pool && !pool) return;
  const cluster::Vdi* source = call_.live(request.source);
  if (!source || !name_is_free(request.name) || is_changing(*source)) return;
  if (call_.refuses(
          new_vdi_objection(call_.backend.state(), request.name, source->size, pool ? pool->id : source->pool)))
    return;
  Waiting waiting;
  waiting.answer = Waiting::Answer::vdi;
  waiting.what = "clone VDI " + quoted(request.source);
  propose_in_pool(call_, pool, cluster::CloneVdi{call_.target(*source), request.name}, std::move(waiting));
}

void SnapshotRequests::on(VdiRollback& request) {
  GroupRequests(call_).roll_back({{request.name}, request.tag, request.force, usual_keep_s}, Waiting::Answer::vdi);
}

void SnapshotRequests::on(VdiRename& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi || (request.new_name != request.name && !name_is_free(request.new_name))) return;
  if (call_.refuses(cluster::change_objection(call_.backend.state(), *vdi, cluster::Change::rename))) return;
  if (call_.refuses(rename_quota_objection(call_.backend.state(), *vdi, request.new_name))) return;
  Waiting waiting;
  waiting.what = "rename VDI " + quoted(request.name);
  call_.propose(cluster::RenameVdi{call_.target(*vdi), request.new_name}, std::move(waiting));
}

void SnapshotRequests::on(VdiShrink& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi || is_changing(*vdi)) return;
  if (call_.refuses(cluster::change_objection(call_.backend.state(), *vdi, cluster::Change::shrink))) return;
  if (request.size == 0 || request.size % limits::sector_size != 0 || request.size > vdi->size)
    return call_.fail(SdError::invalid_parms, "the size must be a multiple of 512, above 0 and at most the current " +
                                                  std::to_string(vdi->size) + " bytes");
  Waiting waiting;
  waiting.what = "shrink VDI " + quoted(request.name);
  propose_destructive(call_, *vdi, request.force, cluster::ShrinkVdi{call_.target(*vdi), request.size},
                      std::move(waiting));
}

// The shared range shrinks from its end, so the cluster log holds the progress and any client can continue.
void SnapshotRequests::on(VdiFlatten& request) {
  const cluster::Vdi* vdi = call_.changeable(request.name);
  if (!vdi) return;
  const std::uint64_t end = (vdi->inherited + limits::object_size - 1) / limits::object_size;
  if (vdi->parent != 0 && call_.backend.state().level < layers_level)
    return call_.fail(SdError::no_support, "flattening a VDI needs format level " + std::to_string(layers_level) +
                                               ": run `dog upgrade finalize` first");
  if (vdi->parent != 0 && is_changing(*vdi)) return;
  if (vdi->parent != 0 && call_.refuses(doubt_objection(call_.backend.state(), *vdi))) return;
  if (request.objects > max_flattened_objects)
    return call_.fail(SdError::invalid_parms,
                      "one request flattens at most " + std::to_string(max_flattened_objects) + " objects");
  if (request.objects == 0) return call_.report(FlattenReport{vdi->parent, end});
  if (vdi->parent == 0) return call_.done(Success{});
  const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(request.objects, end));
  const cluster::UnshareVdi unshare{vdi->disk(), vdi->inherited, (end - count) * limits::object_size};
  Waiting waiting;
  waiting.what = "flatten VDI " + quoted(request.name);
  if (count == 0) return call_.propose(unshare, std::move(waiting));
  waiting.then = [unshare, waiting](Call& call, const Payload&) { call.propose(unshare, waiting); };
  call_.io({IoRequest::Kind::adopt, vdi->vid, unshare.to, count, true, {}}, std::move(waiting));
}

}  // namespace sd::client
