#include "core/admin/handlers/safety_requests.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/name_list.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/lineage.hpp"
#include "core/health/safety.hpp"

namespace sd::client {

namespace safety_requests {

using Kind = cluster::Reservation::Kind;

bool names_members(Call& call, const std::vector<NodeId>& nodes) {
  const auto is_member = [&](NodeId id) { return call.backend.state().member(id) != nullptr; };
  if (!nodes.empty() && nodes.size() <= limits::max_members && std::ranges::all_of(nodes, is_member)) return true;
  call.fail(SdError::not_found, "no node has this id; see `dog node list`");
  return false;
}

std::string names_of(const Call& call, const std::vector<NodeId>& nodes) {
  NameList names;
  for (const NodeId id : nodes) names.add(call.backend.name_of_member(id));
  return names.text();
}

SafetyReport judge(const Call& call, const SafetyQuery& query, std::uint64_t reserved_before = UINT64_MAX) {
  const cluster::State& state = call.backend.state();
  const NodeStatus status = call.backend.status();
  if (status.leader_id == 0 || !status.has_lease)
    return {{{"unknown", "the contacted node cannot reach a majority, so it does not know the state of the cluster"}}};
  if (call.is_stale) return {{{"unknown", "the contacted node lags behind the cluster's log; ask another node"}}};
  if (!std::ranges::all_of(query.nodes, [&](NodeId id) { return state.member(id); }))
    return {{{"unknown", "a node has just been removed"}}};
  if (!state.formatted || state.shut_down) return {};
  const std::vector<NodeId> gone = call.backend.gone_members();
  return judge_safety({state, status.voters, gone, reserved_before}, query);
}

// The reservation is in the log. Those that follow it are judged with this one, so they can be left out here.
void confirm(Call& call, const ReserveNodes& request, std::uint64_t ticket, const std::string& what) {
  const auto& reservations = call.backend.state().reservations;
  std::uint64_t since = 0;
  for (const NodeId id : request.query.nodes)
    since = std::max(since, reservations.contains(id) ? reservations.at(id).since : UINT64_MAX);
  SafetyReport report = SD_BUG(reservation_is_not_judged) ? SafetyReport{} : judge(call, request.query, since);
  report.is_reserved = report.risks.empty() || request.force;
  if (report.is_reserved) return call.report(report);
  Waiting waiting;
  waiting.what = "take back the refused request to " + what;
  waiting.then = [report](Call& next, const Payload&) { next.report(report); };
  call.propose(cluster::Unreserve{request.query.nodes, ticket}, std::move(waiting));
}

}  // namespace safety_requests

void SafetyRequests::on(SafetyQuery& query) {
  if (safety_requests::names_members(call_, query.nodes)) call_.report(safety_requests::judge(call_, query));
}

void SafetyRequests::on(ReserveNodes& request) {
  using namespace safety_requests;
  const SafetyQuery& query = request.query;
  if (!names_members(call_, query.nodes)) return;
  if (request.span_s == 0 || request.span_s > cluster::max_duration_s) return call_.unsupported("this reservation");
  const cluster::State& state = call_.backend.state();
  if (query.intent == Intent::maintain && call_.refuses(cluster::level_objection(state, operations_level))) return;
  constexpr std::array kinds{Kind::drive, Kind::stop, Kind::maintenance, Kind::drain};
  constexpr std::array verbs{"prepare to drop a drive of ", "prepare to stop ", "begin maintenance of ",
                             "prepare to drain "};
  const auto intent = static_cast<std::size_t>(query.intent);
  const std::string what = verbs.at(intent) + names_of(call_, query.nodes) + (request.force ? ", forced" : "");
  const SafetyReport first = judge(call_, query);
  const bool is_refused = !first.risks.empty() && !request.force;
  if (is_refused) call_.record(what, first.risks.front().text);
  if (is_refused || state.level < operations_level) return call_.report(first);
  const std::uint64_t ticket = call_.backend.random().next() | 1;
  Waiting waiting;
  waiting.what = what;
  waiting.then = [request, ticket, what](Call& call, const Payload&) { confirm(call, request, ticket, what); };
  call_.propose(cluster::Reserve{query.nodes, kinds.at(intent), request.span_s, ticket}, std::move(waiting));
}

void SafetyRequests::on(ReleaseNodes& request) {
  if (!safety_requests::names_members(call_, request.nodes)) return;
  if (call_.refuses(cluster::level_objection(call_.backend.state(), operations_level))) return;
  Waiting waiting;
  waiting.what = "end maintenance of " + safety_requests::names_of(call_, request.nodes);
  call_.propose(cluster::Unreserve{request.nodes}, std::move(waiting));
}

}  // namespace sd::client
