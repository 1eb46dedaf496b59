#include "core/compat/released_requests.hpp"

namespace sd::client::released {

std::optional<Request> form_of(const SdRequest& request) {
  if (const auto* r = request.get_if<VdiCreate>(); r && r->pool) return VdiCreateInPool{*r, *r->pool};
  if (const auto* r = request.get_if<VdiClone>(); r && r->pool) return VdiCloneToPool{*r, *r->pool};
  if (const auto* r = request.get_if<VdiAlterCopy>(); r && r->pool) return VdiMoveToPool{*r, *r->pool};
  if (const auto* r = request.get_if<VdiRollback>(); r && r->force) return VdiForceRollback{*r};
  if (const auto* r = request.get_if<VdiShrink>(); r && r->force) return VdiForceShrink{*r};
  if (const auto* r = request.get_if<VdiDelete>(); r && r->keep_s) return VdiRemove{*r, *r->keep_s};
  if (const auto* r = request.get_if<NodeDiskChange>(); r && r->setup != DriveSetup{})
    return PlugDrive{r->path, r->setup};
  const auto* set = request.get_if<VdiSet>();
  if (set && set->to.is_protected) return VdiProtect{set->name, *set->to.is_protected};
  if (set && set->to.pin) return VdiPin{set->name, *set->to.pin};
  if (set && set->to.limits) return VdiLimit{set->name, *set->to.limits};
  if (set && set->to.charge) return VdiCharge{set->name, *set->to.charge};
  return std::nullopt;
}

}  // namespace sd::client::released
