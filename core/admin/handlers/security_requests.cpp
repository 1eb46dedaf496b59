#include "core/admin/handlers/security_requests.hpp"

#include <utility>

namespace sd::client {

namespace {

std::vector<std::string> members_without_keys(const cluster::State& state) {
  std::vector<std::string> found;
  for (const auto& [id, member] : state.members)
    if (!member.has_keys) found.push_back(to_string(member.address));
  return found;
}

}  // namespace

// Whoever asks must be able to ask again.
void SecurityRequests::on(ClusterSecure& request) {
  if (request.on && call_.who.role == access::Role::unknown)
    return call_.fail(
        SdError::invalid_parms,
        "this connection is not authenticated and would be locked out; pass --cluster-key or --tls-certificates");
  if (const auto lacking = members_without_keys(call_.backend.state()); request.on && !lacking.empty()) {
    std::string names;
    for (const std::string& address : lacking) names += (names.empty() ? "" : ", ") + address;
    return call_.fail(SdError::invalid_parms, "these nodes have no keys yet and would be locked out: " + names +
                                                  "; start them with --cluster-key or --tls-certificates");
  }
  Waiting waiting;
  waiting.what = request.on ? "require authentication" : "allow unauthenticated connections";
  call_.propose(cluster::Secure{request.on}, std::move(waiting));
}

void SecurityRequests::on(SecurityStatus&) {
  const cluster::State& state = call_.backend.state();
  const SecurityReport report{state.secure, call_.backend.takes_plain(), access::to_string(call_.who),
                              members_without_keys(state)};
  call_.report(report);
}

void SecurityRequests::on(DiskUserKeys&) {
  UserKeyList list;
  for (const DiskUser& user : call_.backend.disk_users()) {
    const access::Principal who = call_.backend.principal_of(user);
    list.users.push_back({user.id, who.role == access::Role::unknown ? std::string() : access::to_string(who)});
  }
  call_.report(list);
}

void SecurityRequests::on(VdiGrant& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  if (request.use > static_cast<std::uint8_t>(access::Use::write) ||
      (!request.client.empty() && !access::valid_name(request.client)))
    return call_.fail(SdError::invalid_parms,
                      "invalid client name " + quoted(request.client) + ": " + std::string(access::name_rule));
  const auto use = static_cast<access::Use>(request.use);
  Waiting waiting;
  waiting.what = request.client.empty()     ? "remove the access list of VDI " + quoted(request.name)
                 : use == access::Use::none ? "deny VDI " + quoted(request.name) + " to client " + request.client
                 : use == access::Use::read ? "allow client " + request.client + " to read VDI " + quoted(request.name)
                                            : "allow client " + request.client + " to use VDI " + quoted(request.name);
  call_.propose(cluster::SetGrant{call_.target(*vdi), {request.client, use}}, std::move(waiting));
}

void SecurityRequests::on(VdiGrants& request) {
  const cluster::Vdi* vdi = call_.live(request.name);
  if (!vdi) return;
  GrantsReport report;
  if (const access::DiskList* list = call_.backend.state().list_of(*vdi)) {
    report.listed = true;
    for (const access::Grant& grant : list->grants)
      report.grants.push_back({grant.client, grant.use == access::Use::read});
  }
  call_.report(report);
}

}  // namespace sd::client
