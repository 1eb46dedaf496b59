#include "core/control/joining.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::control {

namespace {
constexpr Time join_interval = milliseconds(300);
constexpr std::size_t at_once = 8;  // nodes that are asked by one that does not know who leads
// A member that has heard no leader for so long may be one no more, and out of the log's configuration: then nobody
// would tell it.
constexpr Time forgotten_after = seconds(10);
}  // namespace

peer::JoinRequest Joining::request() const {
  const Options& o = context_.options;
  // A rebuilt node asks only to find the leader. What an earlier start has stored of the log does not count yet.
  const bool has_log = !context_.identity.has_lost_log() || SD_BUG(admit_without_log);
  return {context_.self(),
          context_.identity.incarnation(),
          o.address,
          o.zone,
          o.vnodes,
          o.witness,
          false,
          has_log ? context_.raft->durable_index() : 0,
          context_.identity.shown(),
          o.has_keys,
          o.levels.newest,
          true,
          o.labels};
}

std::optional<peer::JoinRequest> Joining::ask(Time now) {
  if (context_.stage != Stage::running || now - asked_ < join_interval) return {};
  // A member can be promoted, so it must first be certain to vote again, also after a restart.
  // Without a leader it asks nevertheless, because it may have been removed from the log's configuration.
  const bool is_catching_up =
      context_.identity.has_lost_log() ? context_.raft->leader() != 0 : context_.identity.noting();
  if (context_.written_off_at != 0 && is_catching_up) return {};
  if (context_.raft->leader() != 0 || led_at_ == 0) led_at_ = now;
  watch_leader(now);
  // After a forced recovery, a survivor's state is still that of the old log.
  if (context_.is_member() && context_.raft->config().contains(context_.self())) {
    greet_seeds(now);
    if (now - led_at_ < forgotten_after) return {};
    led_at_ = now;
  }
  asked_ = now;
  peer::JoinRequest wanted = request();
  if (context_.raft->is_leader()) return wanted;
  if (context_.raft->leader() != 0)
    context_.send(context_.raft->leader(), std::move(wanted));
  else
    ask_around(wanted);
  return {};
}

// A leader removes a silent member after one lease and its margin.
void Joining::watch_leader(Time now) {
  const Time patience = 4 * (context_.options.lease + context_.options.lease_margin);
  if (context_.raft->leader() == 0 || !context_.is_member()) {
    trust_state_at_ = now + patience;
  } else if (now >= trust_state_at_) {
    trust_state_at_ = now + patience;
    context_.book.trust_state();
  }
}

// Whoever votes knows who leads, if this log knows who votes. All others in turn, so that hundreds that start at one
// time do not each call hundreds.
void Joining::ask_around(const peer::JoinRequest& request) {
  const NodeId self = context_.self();
  const raft::Config& config = context_.raft->config();
  for (const NodeId voter : config.voters)
    if (voter != self) context_.send(voter, request);
  std::vector<Endpoint> others;
  for (const auto* known : {&context_.options.seeds, &std::as_const(context_.former_members)})
    for (const Endpoint& seed : *known)
      if (seed != context_.options.address) others.push_back({seed.address, static_cast<std::uint16_t>(seed.port + 1)});
  // Somebody may be where this node was, with its identity: then one of the two disks is a copy.
  const auto earlier = context_.book.address_of(context_.state, self);
  if (earlier && *earlier != Endpoint{context_.options.address.address,
                                      static_cast<std::uint16_t>(context_.options.address.port + 1)})
    others.push_back(*earlier);
  const auto add = [&](NodeId node) {
    if (const auto address = context_.book.address_of(context_.state, node); node != self && address)
      others.push_back(*address);
  };
  for (const auto& [node, member] : context_.state.members) add(node);
  // After a forced recovery or a rebuild, the log does not name the leader, and a relayed request admits no member.
  const bool is_left_out = !config.voters.empty() && !config.contains(self) && !SD_BUG(rejoin_asks_only_seeds);
  for (const auto& [node, heard] : context_.book.heard())
    if ((config.contains(node) || is_left_out || context_.awaits_write_off()) && !context_.state.member(node))
      add(node);
  for (std::size_t i = 0; i < std::min(others.size(), at_once); ++i)
    context_.outbox.by_address.emplace_back(others[next_++ % others.size()], request);
}

// Voters at new addresses may know only a seed that cannot be elected. It passes their requests on to the other voters,
// which call the sender. Only the handshake of that call changes an address.
void Joining::connect_voters(peer::JoinRequest request) {
  const raft::Config& config = context_.raft->config();
  if (!config.is_voter(request.id) || request.id == context_.self() || SD_BUG(seed_must_vote)) return;
  if (std::exchange(request.relayed, true)) {
    const Endpoint there{request.address.address, static_cast<std::uint16_t>(request.address.port + 1)};
    if (context_.book.address_of(context_.state, request.id) != there)
      context_.outbox.by_address.emplace_back(there, peer::LeaseGrant{});
  } else {
    for (const NodeId voter : config.voters)
      if (voter != request.id && voter != context_.self()) context_.send(voter, request);
  }
}

// A member needs no seeds. But they may be of another cluster, if this node once began one of its own by mistake: then
// both sides say so in their logs (see Peers::introduce).
void Joining::greet_seeds(Time now) {
  if (now < greet_at_) return;
  greet_at_ = now + seconds(60);
  for (const Endpoint& seed : context_.options.seeds)
    if (seed != context_.options.address)
      context_.outbox.by_address.emplace_back(Endpoint{seed.address, static_cast<std::uint16_t>(seed.port + 1)},
                                              peer::LeaseGrant{});
}

void Joining::ask_to_leave(Time now) {
  if (context_.stage != Stage::leaving || !context_.is_member() || context_.raft->is_leader() ||
      context_.raft->leader() == 0 || now - asked_ < join_interval || !context_.others_can_go_on())
    return;
  asked_ = now;
  context_.propose(now, cluster::Remove{context_.self(), context_.identity.incarnation(), true});
}

}  // namespace sd::control
