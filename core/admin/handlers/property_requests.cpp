#include "core/admin/handlers/property_requests.hpp"

#include "core/api/internal_vdis.hpp"
#include "core/cluster/lineage.hpp"

namespace sd::client {

// For the audit log and for errors.
static std::string describe_changes(const VdiSet& request, const Backend& backend) {
  const cluster::VdiProperties& to = request.to;
  std::string text;
  const auto add = [&](const std::string& verb) { text += (text.empty() ? "" : " and ") + verb; };
  if (to.is_protected) add(*to.is_protected ? "protect" : "unprotect");
  if (to.limits) add("set the limits of");
  if (to.charge) add("set the quota charge of");
  if (to.token) add("set the creation token of");
  if (to.durable_writes) add(*to.durable_writes ? "turn on durable writes for" : "turn off durable writes for");
  if (to.pin) add(*to.pin != 0 ? "pin" : "unpin");
  if (text.empty()) add("change");
  return text + " VDI " + quoted(request.name) + (to.pin.value_or(0) != 0 ? " to " + backend.name_of(*to.pin) : "");
}

void PropertyRequests::on(VdiSet& request) {
  const cluster::VdiProperties& to = request.to;
  const cluster::Vdi* vdi =
      to.limits || to.charge || to.durable_writes ? call_.changeable(request.name) : call_.live(request.name);
  if (!vdi || call_.refuses(cluster::level_objection(call_.backend.state()))) return;
  const NodeId pin = to.pin.value_or(0);
  if (pin != 0 && !accepts_vdis(pin)) return;
  if (pin != 0 && vdi->successor != 0 && vdi->owner != pin)
    return call_.fail(SdError::again, "VDI " + quoted(request.name) +
                                          " is being converted; wait until that has finished (`dog vdi list` shows "
                                          "the progress)");
  const bool is_catalog =
      catalog_of_vdi(services::s3_prefix, vdi->name) || catalog_of_vdi(services::nfs_prefix, vdi->name);
  if (is_catalog && to.limits && *to.limits != cluster::IoLimits{})
    return call_.fail(
        SdError::invalid_parms,
        "a limit on a catalog would stall its whole service; limit a data VDI instead, such as .fs..data.NAME");
  call_.propose_checked(cluster::SetVdi{call_.target(*vdi), to}, describe_changes(request, call_.backend));
}

bool PropertyRequests::accepts_vdis(NodeId node) {
  const cluster::State& state = call_.backend.state();
  if (cluster::accepts_vdis(state, node)) return true;
  const cluster::Member* member = state.member(node);
  if (!member) {
    call_.fail(SdError::not_found, "no node has this id; see `dog node list`");
    return false;
  }
  const char* const why = member->witness    ? "a witness"
                          : member->draining ? "drained"
                          : member->up       ? "out of the write path"
                                             : "down";
  call_.fail(member->witness || member->draining ? SdError::invalid_parms : SdError::again,
             "node " + node_text(*member) + " cannot serve VDIs because it is " + why +
                 "; choose another from `dog node list`");
  return false;
}

}  // namespace sd::client
