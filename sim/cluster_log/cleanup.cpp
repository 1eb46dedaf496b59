#include "sim/cluster_log/cleanup.hpp"

namespace sd::sim::cluster_log {

std::string delete_everything(Log& log) {
  using namespace cluster;
  const State& state = log.state();
  for (const auto& [name, mirror] : std::map(state.mirrors.by_name))
    log.apply_now(ControlMirror{{name}, ControlMirror::Action::remove, true});
  for (const auto& [id, item] : std::map(state.trash.items)) log.apply_now(PurgeFromTrash{id});
  for (const auto& [vid, vdi] : std::map(state.vdis)) {
    if ((!vdi.is_disk() && !vdi.is_snapshot()) || vdi.name.starts_with('.')) continue;
    if (vdi.is_protected) log.apply_now(SetVdi{vdi.disk(), {.is_protected = false}});
    log.apply_now(DeleteVdi{vdi.disk()});
  }
  for (const auto& [vid, vdi] : state.vdis)
    if (!vdi.deleting) return "all VDIs are deleted, and the log keeps " + vdi.full_name();
  return "";
}

}  // namespace sd::sim::cluster_log
