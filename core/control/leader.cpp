#include "core/control/leader.hpp"

#include <algorithm>
#include <tuple>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/voter_pools.hpp"
#include "core/compat/commands.hpp"
#include "core/control/lease.hpp"
#include "core/peer/introduction.hpp"

namespace sd::control {

namespace {
// entries that a member may lack when it is let in, or votes
constexpr std::uint64_t close_to_commit = 64;
constexpr Time refusal_counts = milliseconds(500);
constexpr std::ptrdiff_t max_strangers = 32;  // that are given the log at a time and are no members yet
}  // namespace

// --- Terms

void Leader::note_election(Time now) {
  if (leads()) return;
  leadership_.reset();
  if (!context_.raft->is_leader()) return;
  const Options& o = context_.options;
  leadership_.emplace(Leadership::Timing{o.lease, o.lease_margin, o.election_timeout_min}, elected());
  // What a follower noticed long ago says nothing about now.
  context_.links.forget_refusals_before(now - std::min(now, refusal_counts));
  context_.log(LogLine::Level::info, "elected leader, term " + std::to_string(context_.raft->term()));
}

void Leader::note_followed(Time now) {
  const NodeId leader = context_.raft->leader();
  const std::uint64_t term = context_.raft->term();
  if (leader != 0 && leader != context_.self() && (leader != followed_.id || term != followed_.term))
    followed_ = {leader, now, term};
}

// What a new leader knows of the leases that others gave. A leader gives them only while no other can have been
// elected. The last one's own lease ends with its last word with a majority, and that was an election timeout before
// this node was elected.
Leadership::Elected Leader::elected() const {
  const raft::Raft& raft = *context_.raft;
  Leadership::Elected elected{raft.term(), raft.leader_since(), 0, 0};
  if (followed_.term + 1 == raft.term()) {
    elected.earlier_leader = followed_.id;
    elected.earlier_bound = std::max(raft.earlier_contact_bound(), followed_.since);
  }
  return elected;
}

void Leader::lead(Time now) {
  note_election(now);
  if (!leadership_) return;
  const raft::Config& config = context_.raft->config();
  leadership_->watch_absent(now, context_.state, config.voters, config.learners);
  const auto* self = context_.state.member(context_.self());
  const bool should_yield = self && (self->draining || self->sidelined || is_in_maintenance(context_.state, self->id));
  if ((context_.stage == Stage::leaving || should_yield) && hand_over(now)) return;
  manage_voters(now);
  remove_silent(now);
  expel_absent(now);
  forget_gone(now);
  forget_strangers(now);
  mark_clean(now);
  if (context_.stage != Stage::leaving || !context_.is_member()) return;
  cluster::Remove remove{context_.self(), context_.identity.incarnation(), true};
  if (may_leave(remove)) context_.propose(now, std::move(remove));
}

// To a voter that is to stay, if there is one that can take over at once.
bool Leader::hand_over(Time now) {
  for (const NodeId node : context_.raft->config().voters) {
    const auto* member = context_.state.member(node);
    if (node == context_.self() || !member || !member->takes_writes() || member->draining) continue;
    if (is_in_maintenance(context_.state, node) && context_.stage != Stage::leaving) continue;
    if (context_.raft->hand_over(now, node, context_.fx.raft)) return true;
  }
  return false;
}

// The member at the other end gets no lease from this leader. The pause keeps several cut links from moving the
// leadership in a circle all the time.
void Leader::on_cut_link(Time now, NodeId via) {
  constexpr Time pause_in_leases = 20;
  if (leads() && now >= may_yield_at_ && context_.raft->hand_over(now, via, context_.fx.raft))
    may_yield_at_ = now + pause_in_leases * context_.options.lease;
}

bool Leader::may_leave(const cluster::Remove& remove) {
  if (!leads() || applied_term_ != leadership_->term() || !context_.state.is_up(remove.id, remove.incarnation))
    return false;
  const auto& voters = context_.raft->config().voters;
  const auto stays = [&](NodeId voter) {
    const auto* member = context_.state.member(voter);
    return voter != remove.id && member && member->up && !leadership_->is_removing(voter, member->incarnation);
  };
  if (static_cast<std::size_t>(std::ranges::count_if(voters, stays)) <= voters.size() / 2 && !SD_BUG(leave_alone))
    return false;
  leadership_->on_leaving(remove.id, remove.incarnation);
  return true;
}

// --- Leases

bool Leader::may_grant(Time now, NodeId to, Incarnation incarnation) const {
  return leads() && leadership_->may_grant(now, context_.state, to, incarnation, context_.raft->quorum_contact(now),
                                           applied_term_);
}

void Leader::on_lease_request(Time now, NodeId from, peer::LeaseRequest&& request) {
  if (!may_grant(now, from, request.incarnation)) return step_down_if_too_slow(now, from, request.incarnation);
  leadership_->on_granted(now, from, request.recovered, {std::move(request.purged), request.purged_at});
  context_.send(from, peer::LeaseGrant{request.incarnation, request.sent, context_.raft->commit_index()});
}

// Raft keeps a leader whose round trips are below the longest election timeout, but leases need them below the
// shortest. In between, the leader would refuse healthy members their leases and then remove them as silent.
void Leader::step_down_if_too_slow(Time now, NodeId refused, Incarnation incarnation) {
  if (!leads() || !context_.state.is_up(refused, incarnation) || SD_BUG(keep_slow_leader)) return;
  if (!leadership_->starves(now, refused, context_.raft->quorum_contact(now))) return;
  context_.log(LogLine::Level::warning, "stepping down as leader: the voters reply too late to renew leases");
  context_.raft->step_down(now);
}

void Leader::on_own_clean(std::uint64_t clean) {
  if (leadership_) leadership_->on_clean(context_.self(), clean);
}

// --- Joining

void Leader::on_join_request(Time now, const peer::JoinRequest& request) {
  if (!leads()) return;  // elected just now: it asks again
  const cluster::State& state = context_.state;
  context_.book.hear(request.id, request.address);
  if (state.is_up(request.id, request.incarnation) || request.newest < state.level) return;
  const auto* known = state.member(request.id);
  if (!known && request.id != context_.self() && context_.is_claimed(now)) return;
  // That it has started anew, and what its disk has seen, only a member itself may say: its last incarnation ends with
  // that. Who passes on what others say may make it up. This node now knows where it is said to be, and calls it; then
  // it knows whom to ask.
  if (known && request.relayed && !context_.raft->config().contains(request.id))  // as after a forced recovery
    context_.send(request.id, peer::LeaseGrant{});
  if (known && request.relayed) return;
  // It is up, and somewhere else: this may be a copy of its disk. If it is gone it is taken out soon.
  if (known && known->up && known->address != request.address && request.id != context_.self()) return;
  if (known && request.id != context_.self() &&
      !peer::follows(known->incarnation, request.incarnation, request.earlier)) {
    context_.send(request.id, peer::KnownIncarnation{request.id, known->incarnation});
    return;
  }
  leadership_->on_join_request(request.id);
  if (!context_.raft->config().contains(request.id)) return add_learner(now, request.id);
  // Let in once it has (nearly) all of the log, so that it is of use at once. One that was let in before need not say
  // again that it holds some.
  const raft::Raft& raft = *context_.raft;
  const bool has_replied = request.id == context_.self() || (raft.match(request.id) > 0 && hears(now, request.id));
  if (joiners_.on_request(now, request.address, has_replied))
    context_.log(LogLine::Level::warning, joiners_.unreachable(now));
  if (known ? raft.match(request.id) + close_to_commit < raft.commit_index() : !holds_log(request.id)) return;
  // A node that replies late or not at all could not keep a lease, and would hold up writes until its next removal.
  if (raft.contact(request.id, now) + Lease::longest_round_trip(context_.options.lease) <= now &&
      !SD_BUG(admit_deaf_node) && !SD_BUG(promote_unheard))
    return;
  // What it has acknowledged to this leader, in whatever incarnation, is gone from its disk: the log tells it so.
  if (request.durable < raft.match(request.id) && !SD_BUG(accept_lost_log)) return;
  // A member can be promoted, and this one may not vote.
  if (known && request.durable == 0 && !SD_BUG(accept_lost_log) && !SD_BUG(admit_without_log)) return;
  cluster::Member member;
  member.id = request.id;
  member.incarnation = request.incarnation;
  member.address = request.address;
  member.zone = request.zone;
  member.vnodes = request.witness ? 0 : request.vnodes;
  member.witness = request.witness;
  member.has_keys = request.has_keys;
  member.newest = request.newest;
  // A new node sees the objection in its own copy of the state: see Labeller.
  const bool with_labels = !known && state.level >= pools_level;
  if (with_labels && !request.has_labels && !SD_BUG(promote_unheard)) return;  // it has not applied the log yet
  if (with_labels && labels_objection(state, member, request.labels)) return;
  if (!leadership_->may_let_in(now, request.id)) return;
  if (with_labels) return context_.propose(now, cluster::Join{member, 0, request.labels});
  context_.propose(now, cluster::Join{member, known ? known->incarnation : 0});
}

// Only a leader that is certain to be the current one may reply. See docs/design/lost-state.md.
void Leader::on_log_lost(Time now, NodeId node, Incarnation incarnation) {
  raft::Raft& raft = *context_.raft;
  const cluster::Member* member = context_.state.member(node);
  if (!leads() || context_.state.level < rebuild_level || (member && member->up)) return;
  if (applied_term_ != raft.term() || raft.config_index() > raft.commit_index()) return;
  if (raft.config().is_voter(node)) return change_vote(now, node, false);
  if (raft.quorum_contact(now) + context_.options.election_timeout_min / 2 <= now) return;
  if (!member) return context_.send(node, peer::NotAMember{incarnation});
  raft.write_off(node);
  context_.send(node, peer::LogWrittenOff{incarnation, raft.group(), raft.term(), raft.commit_index()});
}

// Anybody may ask. Who is let in makes room for the next; who never comes goes after a while.
void Leader::add_learner(Time now, NodeId node) {
  const raft::Config& config = context_.raft->config();
  if (config.voters.size() + config.learners.size() >= limits::max_members) return;
  const auto stranger = [&](NodeId learner) { return !context_.state.member(learner); };
  if (std::ranges::count_if(config.learners, stranger) >= max_strangers) return;
  raft::Config next = config;
  next.learners.insert(std::ranges::lower_bound(next.learners, node), node);
  context_.raft->propose_config(now, std::move(next), context_.fx.raft);
}

void Leader::erase_learner(Time now, NodeId node) {
  raft::Config next = context_.raft->config();
  std::erase(next.learners, node);
  context_.raft->propose_config(now, std::move(next), context_.fx.raft);
}

// --- Removal

// A removal that nobody can commit now would wait in this node's log, and be held against those that are back by then.
// A voter that has asked to leave does not count: it is about to exit.
bool Leader::hears_majority(Time now) const {
  const auto& voters = context_.raft->config().voters;
  const auto is_exiting = [&](const cluster::Member& member) {
    return (member.left || leadership_->is_leaving(member.id, member.incarnation)) &&
           !context_.book.has_restarted(member.id, member.incarnation);
  };
  const auto heard = std::ranges::count_if(voters, [&](NodeId voter) {
    if (voter == context_.self()) return true;
    if (const auto* member = context_.state.member(voter); member && is_exiting(*member)) return false;
    const auto address = context_.book.address_of(context_.state, voter);
    return hears(now, voter) && !(address && context_.links.refused(*address));
  });
  return static_cast<std::size_t>(heard) > voters.size() / 2;
}

void Leader::remove_silent(Time now) {
  if (context_.state.shut_down || !hears_majority(now)) return;
  // Its system has ended its connection, and nobody listens where it listened: the process is gone, and its lease with
  // it. A refusal alone proves nothing: a firewall, or another machine at that address, refuses as well.
  const auto is_gone = [&](const cluster::Member& member) {
    Endpoint peer = member.address;
    ++peer.port;
    return context_.links.refused(peer) && context_.book.over(member.id) == member.incarnation;
  };
  cluster::Remove remove;
  for (const auto& member : leadership_->silent(now, context_.state, context_.self(), is_gone)) {
    context_.log(LogLine::Level::warning, "removing " + to_string(context_.state.member(member.id)->address) +
                                              (member.gone ? ": its process has ended" : ": it missed its heartbeats"));
    remove.with.emplace_back(member.id, member.incarnation);
  }
  if (remove.with.empty()) return;
  std::tie(remove.id, remove.incarnation) = remove.with.back();
  remove.with.pop_back();
  context_.propose(now, std::move(remove));
}

// --- Absence

void Leader::expel_absent(Time now) {
  if (context_.state.shut_down) return;
  for (const NodeId node : leadership_->to_expel(now, context_.state)) {
    const cluster::Member& member = *context_.state.member(node);
    context_.log(LogLine::Level::warning,
                 to_string(member.address) +
                     " has been down for longer than the grace time: its data is reassigned to other nodes");
    context_.propose(now, cluster::Expel{node, member.incarnation});
  }
}

// A drained node may still run guests, whose attachments would go with it. So a restart must not end its membership.
static bool may_return_to_guests(const cluster::State& state, const cluster::Member& member, Time absent) {
  constexpr Time longest_restart = seconds(600);
  const auto is_there = [&](const auto& each) {
    return std::ranges::count(each.second.list, member.id, &cluster::Attachment::node) > 0;
  };
  return absent < longest_restart && !state.is_replaced(member) && std::ranges::any_of(state.attachments, is_there);
}

// Those that are gone for good first stop getting the log, then leave the list.
void Leader::forget_gone(Time now) {
  const raft::Raft& raft = *context_.raft;
  if (raft.config_index() > raft.commit_index()) return;
  for (const auto& [node, member] : context_.state.members) {
    if (!context_.state.is_forgettable(member) || raft.config().is_voter(node)) continue;
    if (!leadership_->may_forget(now, node)) continue;  // this also limits the scans of the attachments
    if (may_return_to_guests(context_.state, member, leadership_->absent_for(now, node))) continue;
    if (raft.config().is_learner(node)) return erase_learner(now, node);
    SD_SOMETIMES(true, member_forgotten);
    context_.log(LogLine::Level::info, "node " + id_text(node) + ", formerly at " + to_string(member.address) +
                                           ", is permanently removed from the node list");
    context_.propose(now, cluster::Forget{node, member.incarnation});
  }
}

// A node that asked to be let in and was not heard since: a directory that is gone, an address that was wrong.
void Leader::forget_strangers(Time now) {
  constexpr Time patience = seconds(60);
  const raft::Raft& raft = *context_.raft;
  if (raft.config_index() > raft.commit_index()) return;
  for (const NodeId node : raft.config().learners) {
    if (leadership_->stranger_for(now, node) < patience || raft.contact(node, now) + patience > now) continue;
    context_.log(LogLine::Level::info, "node " + id_text(node) + " did not complete its join and is removed");
    return erase_learner(now, node);
  }
}

// --- Voters

// Whether a member has (nearly) all of the log. What one has said nothing about yet it does not hold, however short the
// log is: with a vote, or a share of the data, it would be counted on without knowing which group it is in.
bool Leader::holds_log(NodeId node) const {
  const auto match = context_.raft->match(node);
  return (match > 0 || SD_BUG(promote_unheard)) && match + close_to_commit >= context_.raft->commit_index();
}

// One that fell silent just now is up in the cluster state until its lease is over, and no help to a majority.
bool Leader::hears(Time now, NodeId node) const {
  return context_.raft->contact(node, now) + context_.options.election_timeout_max > now;
}

cluster::VoterCandidate Leader::candidate(Time now, NodeId node, bool voter) const {
  cluster::VoterCandidate c;
  c.id = node;
  c.voter = voter;
  c.leads = node == context_.self();
  c.ready = holds_log(node);
  const auto* member = context_.state.member(node);
  if (member) {
    c.zone = member->zone;
    c.up = member->up && (hears(now, node) || SD_BUG(promote_unheard));
    c.draining = member->draining || context_.state.is_replaced(*member);
    c.drained = context_.state.is_drained(node);
  }
  // One that stopped cleanly is likely to be back soon, and others may stop just now: its vote is given away no sooner
  // than that of one that lost its power. Only one that was drained is not awaited.
  c.gone = !c.up && ((member && ((member->left && member->draining) || context_.state.is_replaced(*member))) ||
                     leadership_->absent_for(now, node) >= context_.options.voter_patience);
  c.stopping = c.up && is_reserved(context_.state, node, cluster::Reservation::Kind::stop);
  c.up = c.up && !c.stopping;
  return c;
}

// The proposer of a reservation checks it against the voters as of its log entry.
bool Leader::has_pending_reservation() const {
  const raft::Raft& raft = *context_.raft;
  if (context_.state.level < operations_level) return false;
  for (raft::Index i = std::max(context_.state.applied, raft.snapshot_index()) + 1; i <= raft.last_index(); ++i) {
    const raft::Entry& entry = raft.entry(i);
    const auto command = entry.kind == raft::Entry::Kind::command ? compat::decode_command(entry.data) : std::nullopt;
    if (command && command->body.is<cluster::Reserve>()) return true;
  }
  return false;
}

void Leader::manage_voters(Time now) {
  const raft::Config& config = context_.raft->config();
  if (context_.raft->config_index() > context_.raft->commit_index()) return;  // one change at a time
  std::vector<cluster::VoterCandidate> candidates;
  for (const NodeId node : config.voters) candidates.push_back(candidate(now, node, true));
  for (const NodeId node : config.learners) candidates.push_back(candidate(now, node, false));
  std::ranges::sort(candidates, {}, &cluster::VoterCandidate::id);
  std::size_t most = cluster::most_voters;
  if (auto domains = cluster::voter_domains(context_.state); !domains.empty()) {
    for (cluster::VoterCandidate& each : candidates) each.zone = domains[each.id];
    most = cluster::voters_that_survive_a_zone(candidates);
  }
  std::vector<cluster::PoolStake> pools;
  for (auto& [id, stake] : cluster::pool_stakes(context_.state)) pools.push_back(std::move(stake));
  most = std::min(most, cluster::voters_that_survive_a_pool(candidates, pools));
  if (const auto change = cluster::next_voter_change(candidates, most, pools); change && !has_pending_reservation())
    change_vote(now, change->id, change->promote);
}

void Leader::change_vote(Time now, NodeId node, bool promote) {
  raft::Config next = context_.raft->config();
  auto& from = promote ? next.learners : next.voters;
  auto& to = promote ? next.voters : next.learners;
  std::erase(from, node);
  to.insert(std::ranges::lower_bound(to, node), node);
  context_.raft->propose_config(now, std::move(next), context_.fx.raft);
}

// --- The end of the past

void Leader::mark_clean(Time now) {
  const cluster::State& state = context_.state;
  // A disk that was deleted is forgotten once nobody that is up holds an object of it.
  for (const Vid vid : context_.purge.done_disks(Purge::disks_per_tick)) {
    const cluster::Vdi* vdi = state.find(vid);
    if (vdi && vdi->deleting && vdi->created_index <= context_.purge.as_of() &&
        leadership_->purged_by_others(state, context_.self(), *vdi))
      context_.propose(now, cluster::PurgeVdi{vdi->disk()});
  }
  if (state.level < ranges_level && state.epochs.size() >= 2 && leadership_->all_clean(state))
    context_.propose(now, cluster::MarkClean{state.epoch()});
}

}  // namespace sd::control
