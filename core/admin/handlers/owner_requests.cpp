#include "core/admin/handlers/owner_requests.hpp"

#include <utility>

namespace sd::client {

void OwnerRequests::on(VdiPin& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  if (call_.backend.state().level < owners_level)
    return call_.fail(SdError::no_support,
                      "moves of VDIs need format level 4: upgrade all nodes, then run `dog upgrade finalize`");
  if (request.node != 0 && !accepts_vdis(request.node)) return;
  if (request.node != 0 && vdi->successor != 0 && vdi->owner != request.node)
    return call_.fail(SdError::again, "VDI " + quoted(request.name) +
                                          " is being converted; wait until that has finished (`dog vdi list` shows "
                                          "the progress)");
  Waiting waiting;
  waiting.what = request.node == 0 ? "unpin VDI " + quoted(request.name)
                                   : "pin VDI " + quoted(request.name) + " to " + call_.backend.name_of(request.node);
  call_.propose(cluster::PinVdi{call_.target(*vdi), request.node}, std::move(waiting));
}

void OwnerRequests::on(VdiPins& request) {
  const cluster::State& state = call_.backend.state();
  PinPage page;
  for (auto at = state.vdis.lower_bound(request.first_vid); at != state.vdis.end() && page.next_vid == 0; ++at) {
    const cluster::Pin* pin = cluster::pin_of(state, at->second);
    if (!pin) continue;
    if (page.pins.size() == max_listed_vdis)
      page.next_vid = at->first;
    else
      page.pins.push_back({at->second.full_name(), to_string(state.member(pin->node)->address)});
  }
  call_.done(Data{bincode::to_bytes(page)});
}

bool OwnerRequests::accepts_vdis(NodeId node) {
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
