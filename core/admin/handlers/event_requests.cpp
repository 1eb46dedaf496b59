#include "core/admin/handlers/event_requests.hpp"

#include <algorithm>
#include <utility>

#include "core/api/printable_text.hpp"
#include "core/cluster/lineage.hpp"
#include "core/health/muting.hpp"

namespace sd::client {

void EventRequests::on(EventList& request) {
  const cluster::State& state = call_.backend.state();
  if (!state.formatted && !call_.usable()) return;
  if (call_.refuses(cluster::level_objection(state, operations_level))) return;
  const auto& all = state.events.all;
  auto first = std::ranges::upper_bound(all, request.after, {}, &cluster::Event::index);
  if (request.most != 0 && std::cmp_greater(all.end() - first, request.most)) first = all.end() - request.most;
  EventReport report;
  // The bounds of an event may have cut a character.
  for (const cluster::Event& event : std::ranges::subrange(first, all.end()))
    report.events.push_back({event.index, event.origin.wall_s, printable(event.origin.actor),
                             printable(event.origin.text), printable(event.refusal)});
  call_.report(report);
}

void EventRequests::on(MuteFindings& request) {
  const cluster::State& state = call_.backend.state();
  if (!call_.usable() || call_.refuses(cluster::level_objection(state, operations_level))) return;
  if (std::max(request.code.size(), request.subject.size()) > cluster::MutedFindings::max_text)
    return call_.unsupported("such a long name");
  if (!can_be_muted(request.code))
    return call_.fail(SdError::invalid_parms,
                      request.code + " cannot be muted: it means that guests are not served, or that data is lost");
  Waiting waiting;
  waiting.what = (request.span_s == 0 ? "unmute " : "mute ") + request.code;
  if (request.node != 0) waiting.what += " of " + call_.backend.name_of_member(request.node);
  if (!request.subject.empty()) waiting.what += " of " + quoted(request.subject);
  call_.propose(cluster::SetMute{{request.code, request.node, request.subject}, request.span_s}, std::move(waiting));
}

}  // namespace sd::client
