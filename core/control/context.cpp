#include "core/control/context.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/compat/commands.hpp"

namespace sd::control {

void Context::propose(Time now, cluster::CommandBody body, cluster::Origin origin) {
  origin.wall_s = wall_s;
  auto bytes = compat::encode_command({identity.id(), identity.incarnation(), 0, std::move(body), std::move(origin)},
                                      state.level);
  if (bytes) propose(now, std::move(*bytes));
}

void Context::propose(Time now, std::string command) {
  if (raft->is_leader())
    raft->propose(now, std::move(command), fx.raft);
  else if (raft->leader() != 0)
    send(raft->leader(), peer::Propose{std::move(command)});
}

bool Context::others_can_go_on() const {
  const auto& voters = raft->config().voters;
  const auto others = std::ranges::count_if(voters, [this](NodeId voter) {
    const auto* member = state.member(voter);
    return voter != self() && member && member->up;
  });
  return static_cast<std::size_t>(others) > voters.size() / 2 || SD_BUG(leave_alone);
}

std::string Context::name_of(NodeId node) const {
  auto address = book.address_of(state, node);
  if (!address) return "node " + id_text(node);
  --address->port;
  return to_string(*address);
}

}  // namespace sd::control
