#include "core/cluster/invitations.hpp"

#include "core/cluster/perform.hpp"

namespace sd::cluster {

Result perform(State& state, std::uint64_t /*index*/, const Invite& invite) {
  if (state.level < operations_level) return {Status::not_supported};
  if (invite.id == 0) return {Status::invalid};
  if (state.invitations.size() >= Invitation::max_count) return {Status::no_space};
  const Clock until{state.clock.wall_s == 0 ? 0 : state.clock.wall_s + invite.span_s,
                    state.clock.uptime_after(invite.span_s)};
  return {state.invitations.try_emplace(invite.id, invite.invitee, until).second ? Status::ok : Status::exists};
}

Result perform(State& state, std::uint64_t /*index*/, const RevokeInvitation& revoke) {
  if (state.level < operations_level) return {Status::not_supported};
  if (revoke.id == 0) state.invitations.clear();
  return {revoke.id == 0 || state.invitations.erase(revoke.id) > 0 ? Status::ok : Status::not_found};
}

}  // namespace sd::cluster
