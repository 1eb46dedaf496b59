#include "core/control/control_plane.hpp"

#include <algorithm>

#include "core/base/rejoin_advice.hpp"
#include "core/base/sim_bug.hpp"
#include "core/cluster/sidelining.hpp"
#include "core/compat/commands.hpp"
#include "core/control/asked_for.hpp"

namespace sd::control {

namespace {
constexpr Time shutdown_grace = milliseconds(1500);  // for the others to learn of it from the leader
constexpr Time between_encoding_steps = microseconds(100);
constexpr Time refusal_wait = seconds(3);  // enough for a peer to replace a dead connection and repeat its refusal
}  // namespace

// --- Life

void ControlPlane::open(Time now, BufferPool& pool, std::uint64_t random_seed) {
  raft::Options r;
  r.id = context_.self();
  r.election_timeout_min = context_.options.election_timeout_min;
  r.election_timeout_max = context_.options.election_timeout_max;
  r.heartbeat = context_.options.heartbeat;
  r.snapshot_threshold = context_.options.snapshot_threshold;
  r.readable_command = [newest = context_.options.levels.newest](std::string_view bytes) {
    return compat::decode_command(bytes, newest).has_value();
  };
  r.readable_snapshot = [can = context_.options.levels](std::string_view bytes) {
    return cluster::State::decode(bytes, can).has_value();
  };
  context_.raft = std::make_unique<raft::Raft>(r, pool, random_seed);
  context_.raft->abstain(context_.identity.has_lost_log() && !SD_BUG(rebuilt_node_votes));
  context_.raft->open(now, context_.fx.raft);
}

void ControlPlane::run(Time now, Random& random) {
  if (context_.raft->empty() && context_.identity.had_log() && !SD_BUG(accept_lost_log)) {
    context_.fx.fatal =
        "this node's cluster log (`raft` in the data directory) is missing, and with it the record of its votes. Put "
        "the files back if they were moved" +
        rejoin_advice();
    return;
  }
  context_.stage = Stage::running;
  lead_alone_at_ = now + refusal_wait;
  missed_at_ = now + 2 * context_.options.lease;
  raft::Raft& raft = *context_.raft;
  context_.book.read_log(raft);
  if (context_.awaits_write_off())
    return context_.log(
        LogLine::Level::warning,
        "the data directory is rebuilt from the drives' labels; this node joins if the seeds' "
        "cluster knows it, is at level 5 or above, and has a majority without it. Otherwise see docs/disasters.md");
  if (!raft.empty() || !(context_.options.local_only || context_.options.seeds.empty())) return;
  std::uint64_t group = 0;
  while (group == 0) group = random.next();
  raft.adopt_group(group);
  raft.bootstrap(now, context_.fx.raft);
}

void ControlPlane::leave() {
  context_.stage = Stage::leaving;
  joining_.hurry();
}

// --- The log

// The only voter needs no vote to lead, so it gives the learners time to tell it that its directory is stale.
bool ControlPlane::awaits_refusal(Time now) const {
  const raft::Raft& raft = *context_.raft;
  if (now >= lead_alone_at_ || !raft.ready() || raft.leader() != 0) return false;
  const raft::Config& config = raft.config();
  return config.voters.size() == 1 && config.is_voter(context_.self()) && !config.learners.empty();
}

bool ControlPlane::settle(Time now) {
  raft::Raft& raft = *context_.raft;
  if (awaits_refusal(now)) raft.abstain(true);
  raft::Effects& fx = context_.fx.raft;
  const std::uint64_t before = context_.state.applied;
  if (now >= encode_at_) compact(now);
  for (note_leader(now); !fx.messages.empty() || (!fx.committed.empty() && !encoder_) || fx.install_snapshot;
       note_leader(now)) {
    sending_.swap(fx.messages);
    auto snapshot = std::exchange(fx.install_snapshot, {});
    if (snapshot) {
      encoder_.reset();
      encode_at_ = never;
    }
    auto committed = encoder_ ? decltype(fx.committed){} : std::exchange(fx.committed, {});
    for (auto& [to, message] : sending_) {
      peer::RaftFrame frame;
      frame.to = to;
      raft::encode(message, frame.bytes);
      context_.send(to, std::move(frame));
    }
    sending_.clear();
    if (snapshot) {
      auto state = cluster::State::decode(*snapshot, context_.options.levels);
      if (!state) {
        context_.fx.fatal = "the cluster log contains a snapshot that cannot be read";
        return false;
      }
      // A snapshot can hide a removal that was followed by a new join. The lease has lapsed then.
      const bool was_member = context_.is_member(),
                 lapsed = state->epoch() != context_.state.epoch() && !may_serve(now);
      context_.state = std::move(*state);
      significant_at_ = context_.state.applied;
      context_.fx.replaced = true;
      if (was_member && (lapsed || !context_.is_member())) context_.fx.removed = true;
    }
    for (auto& entry : committed)
      if (entry.index > context_.state.applied || !snapshot) apply(entry, now);
    if (raft.wants_compaction(now) && !committed.empty()) compact(now);
  }
  if (found_group_ != 0 && !encoder_ && raft.applied_index() == raft.last_index()) found_anew(now);
  if (context_.state.applied == before) return false;
  if (std::string why = misfit(context_.options.levels, context_.state.level, "this program"); !why.empty())
    context_.fx.fatal = std::move(why);
  if (context_.state.level >= log_copies_level) raft.keep_two_copies();
  lease_.on_applied(context_.state.applied);
  // A node that is not a member in this incarnation knows the cluster only as it was.
  if (!context_.state.shut_down) exit_at_ = never;
  return true;
}

void ControlPlane::compact(Time now) {
  std::string bytes;
  if (context_.state.level < tagged_level) {
    context_.state.encode(bytes);
  } else {
    if (!encoder_) encoder_.emplace(context_.state);
    const bool done = encoder_->step(context_.options.snapshot_entries);
    encode_at_ = done ? never : now + between_encoding_steps;
    if (!done) return;
    bytes = encoder_->take();
    encoder_.reset();
  }
  context_.raft->compact(now, context_.state.applied, std::move(bytes), context_.fx.raft);
}

void ControlPlane::apply(raft::Entry& entry, Time now) {
  leader_.on_applied(entry.term);
  if (entry.kind != raft::Entry::Kind::command) {
    context_.state.skip(entry.index);
    if (context_.options.publishes) context_.fx.applied.emplace_back(entry.index, std::nullopt);
    return;
  }
  const auto command = compat::decode_command(entry.data);
  if (!command) {
    context_.fx.fatal = "the cluster log contains a command that this version does not know; upgrade this node";
    return;
  }
  const bool was_member = context_.is_member();
  context_.state.apply(entry.index, *command);
  if (!is_dispensable(context_.state, *command)) significant_at_ = entry.index;
  if (context_.options.publishes) context_.fx.applied.emplace_back(entry.index, *command);
  if (was_member && !context_.is_member()) context_.fx.removed = true;
  // Only a node that is part of the cluster now is meant; one that reads an old log is not.
  if (command->body.is<cluster::Shutdown>() && context_.is_member() && exit_at_ == never)
    exit_at_ = now + shutdown_grace;
}

// Called whenever the log may have moved: a change of the leader is acted on at once.
void ControlPlane::note_leader(Time now) {
  const NodeId leader = context_.raft->leader();
  leader_.note_followed(now);
  if (leader_.began() && !leader_.leads()) leader_.lead(now);  // deposed, or elected again in a later term
  if (leader == noted_leader_) return;
  noted_leader_ = leader;
  if (context_.stage < Stage::running) return;
  if (leader == 0) log_no_leader();
  if (context_.raft->is_leader() != leader_.began()) leader_.lead(now);
  context_.fx.hurry = true;  // it may wait for a word of ours
}

void ControlPlane::on_gone(Time now, const Endpoint& peer) {
  if (!opened() || context_.stage < Stage::running) return;
  if (!context_.links.refused(peer)) return;
  const NodeId leader = context_.raft->leader();
  if (leader != 0 && leader != context_.self() && address_of(leader) == peer && context_.book.over(leader))
    context_.raft->leader_gone(now, leader);
  if (context_.raft->is_leader()) context_.fx.hurry = true;
}

void ControlPlane::on_raft(Time now, NodeId from, const peer::RaftFrame& frame) {
  if (!context_.raft->ready() || frame.to != context_.self()) return;
  auto message = raft::decode(std::as_bytes(std::span(frame.bytes.data(), frame.bytes.size())));
  if (!message || (message->from != from && !SD_BUG(believe_any_sender))) return;
  // A node that waits to be let in learns from the first leader that contacts it which cluster it is.
  // (Not from a candidate: it may ask at an address where another node used to be, for a group that is no more.)
  const bool leads = message->type == raft::Message::Type::append || message->type == raft::Message::Type::snapshot;
  if (context_.awaits_write_off()) {
    if (leads) context_.send(from, peer::LogLost{context_.identity.incarnation()});
    return;
  }
  if (leads && context_.raft->group() == 0 && !context_.options.local_only && !context_.options.seeds.empty())
    context_.raft->adopt_group(message->group);
  context_.raft->on_message(now, std::move(*message), context_.fx.raft);
}

// --- Steps

void ControlPlane::tick(Time now) {
  context_.wall_s = ticker_.wall_s(now);
  if (!context_.identity.has_lost_log()) context_.raft->abstain(awaits_refusal(now));
  if (inherited_) give_up_inherited();
  ask_for_lease(now);
  leader_.note_election(now);
  if (const auto wanted = joining_.ask(now)) on_join_request(now, *wanted);
  joining_.ask_to_leave(now);
  leader_.lead(now);
  ticker_.tick(now);
  labeller_.tick(now);
  send_proposals(now);
}

bool ControlPlane::misses_leader(Time now) {
  if (now < missed_at_) return false;
  missed_at_ = never;
  return context_.raft->leader() == 0;
}

void ControlPlane::log_no_leader() {
  const auto& voters = context_.raft->config().voters;
  if (voters.empty()) return;
  std::string text =
      "no leader: " + std::to_string(voters.size() / 2 + 1) + " of these voters must be able to reach each other:";
  for (const NodeId voter : voters) text += " " + name_of(voter);
  context_.log(LogLine::Level::warning, std::move(text));
}

// One line in ten seconds, however many there are: whoever sends them must not fill the disk with it.
void ControlPlane::tell_refusals(Time now) {
  const raft::Refusals& seen = context_.raft->refusals();
  if (seen.count == refusals_.told || now < refusals_.next) return;
  context_.log(LogLine::Level::warning, "refused " + std::to_string(seen.count - refusals_.told) +
                                            " Raft messages, the last one from " + name_of(seen.last_from) + ": " +
                                            std::string(seen.last_reason));
  refusals_ = {seen.count, now + seconds(10)};
}

// --- Leases

bool ControlPlane::may_serve(Time now) const {
  return context_.stage == Stage::running && context_.state.formatted && !context_.state.shut_down &&
         context_.is_member() && lease_.caught_up(context_.state.applied) &&
         (lease_.holds(now) || SD_BUG(serve_without_lease));
}

void ControlPlane::ask_for_lease(Time now) {
  if (!context_.is_member()) return lease_.forget_round_trips();
  const raft::Raft& raft = *context_.raft;
  const Incarnation incarnation = context_.identity.incarnation();
  if (raft.is_leader()) {
    // As long as from its last word with a majority: whoever leads next relies on that (see Leadership).
    if (leader_.may_grant(now, context_.self(), incarnation))
      lease_.extend_from(std::min(now, raft.quorum_contact(now)));
    leader_.on_own_clean(clean_);
    return;
  }
  if (raft.leader() == 0 || !lease_.renewal_due(now)) return;
  send_lease_request(now);
}

// With a lease it would keep its VDIs, and could not serve them in a later epoch.
bool ControlPlane::leaves_for_full_log(Time now) const {
  if (!context_.raft->lacks_space() || lease_.lag(now) < context_.options.lease) return false;
  const cluster::Member* self = context_.state.member(context_.self());
  return self && (self->sidelined || cluster::leaves_when_full(context_.state, self->id));
}

void ControlPlane::send_lease_request(Time now) {
  if (leaves_for_full_log(now)) return;
  if (!lease_.may_ask(now) && !SD_BUG(ask_for_useless_leases)) return;
  lease_.on_asked(now);
  context_.send(context_.raft->leader(), peer::LeaseRequest{context_.identity.incarnation(), now, clean_,
                                                            context_.purge.done_disks(peer::max_purged),
                                                            context_.state.applied, context_.purge.as_of()});
}

bool ControlPlane::is_current(Time now, Time since) const {
  // While a leader may grant leases there is no other, and what it has committed is all there is.
  const raft::Raft& raft = *context_.raft;
  if (leader_.may_grant(now, context_.self(), context_.identity.incarnation()) &&
      raft.applied_index() == raft.commit_index() && (!encoder_ || context_.fx.raft.committed.empty()))
    return true;
  return lease_.is_current(since);
}

void ControlPlane::ask_current(Time now) {
  if (context_.raft->is_leader() || context_.raft->leader() == 0) return;
  if (!lease_.answer_due(now)) send_lease_request(now);
}

void ControlPlane::on_lease_request(Time now, NodeId from, peer::LeaseRequest&& request) {
  if (context_.stage >= Stage::running) leader_.on_lease_request(now, from, std::move(request));
}

void ControlPlane::on_lease_grant(Time now, NodeId from, const peer::LeaseGrant& grant) {
  if (!opened() || from != context_.raft->leader()) return;  // nobody else gives any
  if (grant.incarnation != context_.identity.incarnation() || grant.sent > now) return;
  lease_.on_grant(now, grant.committed);
  lease_.on_round_trip(now, grant.sent);
  lease_.extend_from(SD_BUG(lease_from_grant) ? now : grant.sent);
  lease_.on_answer(grant.sent, grant.committed, context_.state.applied);
}

// --- Joining

void ControlPlane::on_join_request(Time now, peer::JoinRequest request) {
  if (request.id == 0 || context_.stage != Stage::running) return;
  const raft::Raft& raft = *context_.raft;
  if (raft.is_leader()) return leader_.on_join_request(now, request);
  if (raft.leader() == 0) return joining_.connect_voters(std::move(request));
  if (request.relayed || raft.leader() == request.id) return;
  request.relayed = true;
  context_.send(raft.leader(), std::move(request));
}

void ControlPlane::on_log_lost(Time now, NodeId from, const peer::LogLost& request) {
  if (running()) leader_.on_log_lost(now, from, request.incarnation);
}

void ControlPlane::on_log_written_off(Time now, const peer::LogWrittenOff& reply) {
  if (!running() || !context_.awaits_write_off() || reply.incarnation != context_.identity.incarnation()) return;
  if (reply.group == 0 || reply.term == 0 || (group() != 0 && group() != reply.group)) return;
  context_.written_off_at = reply.committed;
  context_.raft->resume(now, reply.group, reply.term, context_.fx.raft);
}

void ControlPlane::on_not_a_member(const peer::NotAMember& reply) {
  if (!running() || !context_.awaits_write_off() || reply.incarnation != context_.identity.incarnation()) return;
  context_.fx.fatal =
      "the seeds' cluster does not know the node on these drives; check --seed. If the node was drained or replaced, "
      "confirm that `dog cluster check` passes, then start it with an empty data directory and empty drives, "
      "without --rebuild-directory";
}

bool ControlPlane::has_log() const {
  if (!running()) return false;
  const raft::Raft& raft = *context_.raft;
  if (!context_.identity.has_lost_log()) return raft.durable_index() > 0;
  return !context_.awaits_write_off() && !inherited_ &&
         std::min(raft.durable_index(), raft.commit_index()) >= context_.written_off_at;
}

// The leader, unless it is a witness.
bool ControlPlane::adopts() const {
  const auto* leader = context_.state.member(context_.raft->leader());
  if (!leader) return false;
  if (!leader->witness) return context_.raft->is_leader();
  for (const auto& [node, member] : context_.state.members)
    if (member.up && !member.witness) return node == context_.self();
  return false;
}

// --- Proposals

std::uint64_t ControlPlane::propose(Time now, cluster::CommandBody body, cluster::Origin origin) {
  if (context_.stage != Stage::running) return 0;
  origin.wall_s = ticker_.wall_s(now);
  const std::uint64_t number = proposals_.add(now, context_.self(), context_.identity.incarnation(), std::move(body),
                                              context_.state.level, std::move(origin));
  if (number != 0) send_proposals(now);
  return number;
}

void ControlPlane::send_proposals(Time now) {
  const bool reachable = context_.raft->is_leader() || context_.raft->leader() != 0;
  proposals_.send(now, reachable && !ticker_.is_catching_up(), [&](const std::string& command) {
    ticker_.before_command(now);
    context_.propose(now, command);
  });
}

void ControlPlane::on_propose(Time now, NodeId from, peer::Propose&& proposal) {
  if (context_.stage < Stage::running || !context_.raft->is_leader()) return;
  const auto command = compat::decode_command(proposal.command, context_.state.level);
  if (!command || !may_ask_for(context_.state, from, *command)) return;
  if (const auto* remove = command->body.get_if<cluster::Remove>();
      remove && remove->leave && !leader_.may_leave(*remove))
    return;
  if (command->number != 0 && ticker_.is_catching_up()) return;  // it is sent again
  if (command->number != 0) ticker_.before_command(now);
  context_.raft->propose(now, std::move(proposal.command), context_.fx.raft);
}

// --- For operators and checkers

std::vector<NodeId> ControlPlane::unreachable_voters() const {
  std::vector<NodeId> missing;
  if (!opened() || context_.raft->leader() != 0) return missing;
  for (const NodeId node : context_.raft->config().voters) {
    if (node == context_.self()) continue;
    const auto address = address_of(node);
    if (!address || !context_.links.up(*address)) missing.push_back(node);
  }
  return missing;
}

bool ControlPlane::reaches_a_seed() const {
  return std::ranges::any_of(context_.options.seeds, [&](const Endpoint& seed) {
    return context_.links.up({seed.address, static_cast<std::uint16_t>(seed.port + 1)});
  });
}

std::vector<NodeId> ControlPlane::gone_members() const {
  std::vector<NodeId> gone;
  for (const auto& [node, member] : context_.state.members) {
    const auto address = member.up && node != context_.self() ? address_of(node) : std::nullopt;
    // A node that has nothing to tell the member never dials again: the refusal may be that of an earlier incarnation.
    if (address && context_.links.refused(*address) && context_.book.over(node) == member.incarnation)
      gone.push_back(node);
  }
  return gone;
}

std::string_view ControlPlane::check_state() const {
  if (leader_.began() && !leader_.leads()) return "a leadership ends with its term";
  return context_.book.check_state();
}

}  // namespace sd::control
