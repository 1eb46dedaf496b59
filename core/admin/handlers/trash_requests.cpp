#include "core/admin/handlers/trash_requests.hpp"

#include "core/admin/handlers/lock_requests.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::client {

std::uint32_t trash_time_s(const cluster::State& state, const cluster::Vdi& vdi, std::uint32_t keep_s) {
  if (keep_s != usual_keep_s) return keep_s;
  return vdi.is_disk() && !is_hidden_name(vdi.name) ? state.trash.keep_s : 0;
}

void TrashRequests::on(const VdiDelete& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  const cluster::State& state = call_.backend.state();
  const cluster::TrashVdi trash{call_.target(*vdi), request.force,
                                trash_time_s(state, *vdi, request.keep_s.value_or(usual_keep_s)),
                                request.leave_snapshots};
  if (call_.refuses(trash.keep_s != 0 ? objection(state, trash)
                                      : cluster::change_objection(state, *vdi, cluster::Change::remove)))
    return;
  if (!request.force && call_.refuses(cluster::lock_objection(*vdi))) return;
  if (request.dry_run) return call_.done(Success{});
  call_.locks().release(vdi->vid);
  Waiting waiting;
  waiting.what = "delete VDI " + quoted(request.name) + (trash.keep_s != 0 ? " into the trash" : "");
  if (trash.keep_s != 0) return call_.propose(trash, std::move(waiting));
  propose_destructive(call_, *vdi, request.force, cluster::DeleteVdi{trash.vdi}, std::move(waiting));
}

void TrashRequests::on(VdiReplace& request) {
  const cluster::Vdi* old = call_.changeable(request.name);
  const cluster::Vdi* replacement = old ? call_.changeable(request.replacement) : nullptr;
  if (!replacement) return;
  const cluster::TrashVdi removal{call_.target(*old), true, trash_time_s(call_.backend.state(), *old, usual_keep_s)};
  call_.propose_checked(cluster::ReplaceVdi{removal, call_.target(*replacement)},
                        "replace VDI " + quoted(request.name));
}

void TrashRequests::on(TrashRetention& request) {
  call_.propose_checked(cluster::SetTrashRetention{request.keep_s},
                        "set the trash retention to " + cluster::duration_text(request.keep_s));
}

void TrashRequests::on(TrashList& request) {
  const cluster::State& state = call_.backend.state();
  call_.done_page(TrashPage{{}, 0, state.trash.keep_s}, state.trash.items, request.first,
                  [&](auto& entries, const cluster::TrashItem& item) {
                    const std::string name = item.vdi_name();
                    entries.push_back({item.id, item.name, item.deleted, state.find(name)->size,
                                       cluster::snapshots_of(state, name).size(), item.since.wall_s,
                                       std::min<std::uint64_t>(item.keep_s, item.remaining_ms(state.clock) / 1000)});
                  });
}

void TrashRequests::on(TrashRestore& request) {
  call_.propose_checked(cluster::RestoreFromTrash{request.id, {request.name}},
                        "restore trash item " + std::to_string(request.id) + " as " + quoted(request.name));
}

void TrashRequests::on(TrashPurge& request) {
  call_.propose_checked(cluster::PurgeFromTrash{request.id}, "purge trash item " + std::to_string(request.id));
}

}  // namespace sd::client
