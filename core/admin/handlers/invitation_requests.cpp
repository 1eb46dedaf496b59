#include "core/admin/handlers/invitation_requests.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "core/cluster/lineage.hpp"

namespace sd::client {

namespace invitation_requests {

static_assert(std::to_underlying(JoinRole::count_) == std::to_underlying(cluster::JoinAs::count_));

// A node and a witness both vote, so both need the cluster key.
access::Role key_role_of(cluster::JoinAs role) {
  constexpr std::array roles{access::Role::cluster, access::Role::cluster, access::Role::monitor, access::Role::client};
  return roles.at(std::to_underlying(role));
}

std::string text_of(const cluster::Invitee& invitee) {
  constexpr std::array names{"a node", "a witness", "monitor ", "client "};
  return names.at(std::to_underlying(invitee.role)) + invitee.name;
}

InvitationEntry entry_of(const cluster::State& state, std::uint64_t id, const cluster::Invitation& invitation) {
  return {id, static_cast<JoinRole>(invitation.invitee.role), invitation.invitee.name,
          state.clock.seconds_until(invitation.until.uptime_ms)};
}

}  // namespace invitation_requests

bool InvitationRequests::is_supported() {
  return call_.usable() && !call_.refuses(cluster::level_objection(call_.backend.state(), operations_level));
}

void InvitationRequests::on(CreateInvitation& request) {
  if (!is_supported()) return;
  const InvitationEntry& wanted = request.invitation;
  const cluster::Invitee invitee{static_cast<cluster::JoinAs>(wanted.role), wanted.name};
  const bool has_name = invitation_requests::key_role_of(invitee.role) != access::Role::cluster;
  if (wanted.span_s == 0 || (has_name ? !access::valid_name(wanted.name) : !wanted.name.empty()))
    return call_.unsupported("such a token");
  Waiting waiting;
  waiting.what = "create token " + id_text(wanted.id) + " for " + invitation_requests::text_of(invitee);
  call_.propose(cluster::Invite{wanted.id, invitee, wanted.span_s}, std::move(waiting));
}

void InvitationRequests::on(DeleteInvitation& request) {
  if (!is_supported()) return;
  Waiting waiting;
  waiting.what = request.id == 0 ? "revoke all tokens" : "revoke token " + id_text(request.id);
  call_.propose(cluster::RevokeInvitation{request.id}, std::move(waiting));
}

void InvitationRequests::on(InvitationList& /*request*/) {
  if (!is_supported()) return;
  const cluster::State& state = call_.backend.state();
  InvitationReport report;
  for (const auto& [id, invitation] : state.invitations)
    report.invitations.push_back(invitation_requests::entry_of(state, id, invitation));
  call_.report(report);
}

std::optional<InvitationEntry> InvitationRequests::own_invitation() {
  if (!is_supported()) return std::nullopt;
  const cluster::State& state = call_.backend.state();
  for (const auto& [id, invitation] : state.invitations)
    if (call_.who.role == access::Role::token && id_text(id) == call_.who.name &&
        !invitation.has_expired({call_.backend.wall_s(), state.clock.uptime_ms}))
      return invitation_requests::entry_of(state, id, invitation);
  call_.fail(SdError::not_found,
             "the token has expired or was revoked; create another with `dog cluster token` on a node");
  return std::nullopt;
}

void InvitationRequests::on(ConnectBack& request) {
  const auto invitation = own_invitation();
  if (!invitation) return;
  if (invitation->role != JoinRole::node && invitation->role != JoinRole::witness)
    return call_.unsupported("connecting to a machine that is no node or witness");
  call_.backend.probe_port({request.address, request.port});
  call_.backend.probe_port({request.address, static_cast<std::uint16_t>(request.port + 1)});
  call_.done(Success{});
}

void InvitationRequests::on(RedeemInvitation& request) {
  const auto invitation = own_invitation();
  if (!invitation) return;
  const cluster::State& state = call_.backend.state();
  const cluster::Invitee& invitee = state.invitations.at(invitation->id).invitee;
  Admission admission{state.uuid, *invitation};
  for (const auto& [id, member] : state.members) {
    if (member.up && !member.witness) admission.nodes.push_back(to_string(member.address));
    if (member.up) admission.names.push_back(member.labels.name);
  }
  if (!request.dry_run) {
    admission.key_file = call_.backend.key_file_for(invitation_requests::key_role_of(invitee.role), invitee.name);
    call_.record("fetch the key of " + invitation_requests::text_of(invitee) + " from " +
                 call_.backend.origin_of(call_.stream));
  }
  call_.report(admission);
}

}  // namespace sd::client
