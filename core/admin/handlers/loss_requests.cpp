#include "core/admin/handlers/loss_requests.hpp"

#include "core/admin/exposure_walk.hpp"
#include "core/admin/loss_walk.hpp"
#include "core/cluster/lineage.hpp"

namespace sd::client {

void LossRequests::on(const VdiLoss& request) {
  if (call_.is_stale)
    return call_.fail(SdError::again, "this node may not know of recent losses; retry, or use another node");
  if (const cluster::Vdi* vdi = call_.live(request.name)) reply_with_loss(call_, *vdi, request.first);
}

void LossRequests::on(const AcknowledgeLoss& request) {
  const cluster::Vdi* vdi = request.name.empty() ? nullptr : call_.live(request.name);
  if ((!vdi && !request.name.empty()) || !call_.usable() ||
      call_.refuses(cluster::level_objection(call_.backend.state(), disasters_level)))
    return;
  Waiting waiting;
  waiting.what = vdi ? "acknowledge the loss of VDI " + quoted(request.name) : "acknowledge every loss";
  call_.propose(cluster::AcknowledgeLoss{vdi ? call_.target(*vdi) : cluster::DiskId{}}, std::move(waiting));
}

void LossRequests::on(const LossPreview& request) {
  if (request.nodes.size() > limits::max_members) return call_.fail(SdError::invalid_parms, "too many nodes");
  if (call_.usable()) reply_with_exposure(call_, request);
}

}  // namespace sd::client
