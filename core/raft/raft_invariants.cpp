#include "core/raft/raft_invariants.hpp"

#include <algorithm>
#include <string_view>

namespace sd::raft {

// What the public side of Raft does not show.
struct Inspection {
  const Raft& node;

  Term last_term() const { return node.state_.last_term(); }
  std::uint64_t durable_ticket() const { return node.state_.files().durable(); }
  std::string_view configurations() const {
    const auto& configs = node.state_.configs_;
    if (configs.front().first > node.snapshot_index()) return "the first configuration is that of the snapshot";
    const Index snapshot = node.snapshot_index(), last = node.last_index();
    Index before = configs.front().first;
    for (auto at = configs.begin() + 1; at != configs.end(); before = at++->first) {
      if (at->first <= before) return "configurations stand in the order of the log";
      if (at->first <= snapshot || at->first > last || node.entry(at->first).kind != Entry::Kind::config)
        return "a configuration counts for as long as it is in the log";
    }
    return {};
  }
  std::string_view votes() const {
    if (node.candidacy_ && node.leadership_) return "a leader asks for no votes";
    if (!node.candidacy_) return {};
    const bool all_voters =
        std::ranges::all_of(node.candidacy_->votes_, [&](const auto& v) { return node.config().is_voter(v.first); });
    return all_voters ? "" : "votes are counted of voters only";
  }
  std::string_view durability() const {
    const auto& unsynced = node.state_.unsynced_;
    const auto seen = node.state_.seen_durable();
    if ((unsynced.empty() ? node.durable_index() : unsynced.back().second) != node.last_index())
      return "each entry is durable or waits for the disk";
    if (!unsynced.empty() && unsynced.front().first <= seen) return "what became durable no longer waits";
    for (const auto& h : node.held_) {
      if (h.message.term > node.term()) return "no message that waits is of a term to come";
      if (h.ticket <= seen) return "a message waits only for what is not durable";
    }
    return {};
  }
  std::string_view peers() const {
    if (!node.leadership_) return {};
    const auto& peers = node.leadership_->peers_;
    const Config& c = node.config();
    if (peers.size() + (c.contains(node.id()) ? 1 : 0) != c.voters.size() + c.learners.size())
      return "a leader follows each other member";
    for (const auto& [id, p] : peers) {
      if (p.match >= p.next || p.next > node.last_index() + 1) return "match < next <= last + 1";
      if (p.inflight.size() > node.options_.max_inflight) return "no more than max_inflight appends are under way";
      if (!std::ranges::is_sorted(p.inflight) || (!p.inflight.empty() && p.inflight.back() >= p.next))
        return "appends under way are in order and before next";
    }
    return {};
  }
};

std::uint64_t durable_ticket(const Raft& node) { return Inspection{node}.durable_ticket(); }

Observation observe(const Raft& node) {
  return {.role = node.role(),
          .leader = node.leader(),
          .term = node.term(),
          .vote = node.vote(),
          .commit = node.commit_index(),
          .applied = node.applied_index(),
          .last = node.last_index(),
          .durable = node.durable_index(),
          .snapshot = node.snapshot_index(),
          .commit_term = node.term_at(node.commit_index()),
          .last_term = Inspection{node}.last_term(),
          .config = node.config_index()};
}

std::string_view check_all_but_log(const Raft& node, const Observation& o) {
  if (o.snapshot > o.applied || o.applied > o.commit || o.commit > o.last)
    return "snapshot <= applied <= commit <= last";
  if (o.durable > o.last) return "no more is durable than the log holds";
  if (o.last_term > o.term) return "no entry is of a later term than the node";
  if (o.commit_term > o.last_term) return "terms in the log never fall";
  if (o.role == Role::leader && o.leader != node.id()) return "a leader knows that it leads";
  if (o.role != Role::leader && o.leader == node.id()) return "only the leader names itself leader";
  if (o.role == Role::leader && o.vote != node.id()) return "a leader voted for itself";
  if (o.role == Role::candidate && o.vote != node.id()) return "a candidate voted for itself";
  if (o.role == Role::leader && o.last_term != o.term) return "a leader's log ends in its own term";
  if (o.vote != 0 && o.term == 0) return "a vote belongs to a term";
  if (node.config_index() > o.last) return "the configuration in effect is in the log";
  if (!node.ready()) return {};
  const Inspection inside{node};
  if (const std::string_view broken = inside.votes(); !broken.empty()) return broken;
  if (const std::string_view broken = inside.durability(); !broken.empty()) return broken;
  return inside.peers();
}

std::string_view check_log(const Raft& node) {
  if (node.last_index() > 0 && !well_formed(node.config())) return "a log has a well-formed configuration";
  return node.ready() ? Inspection{node}.configurations() : "";
}

std::string_view check_state(const Raft& node) {
  const std::string_view broken = check_all_but_log(node, observe(node));
  return broken.empty() ? check_log(node) : broken;
}

std::string_view check_change(const Observation& before, const Observation& after) {
  if (after.term < before.term) return "the term only grows";
  if (after.commit < before.commit) return "the commit index only grows";
  if (after.applied < before.applied) return "the applied index only grows";
  if (after.snapshot < before.snapshot) return "the snapshot only moves forward";
  if (after.commit == before.commit ? after.commit_term != before.commit_term : after.commit_term < before.commit_term)
    return "what is committed keeps its term";
  if (before.config <= before.commit && after.config < before.config)
    return "a configuration that is committed is never undone";
  if (after.term == before.term) {
    if (before.vote != 0 && after.vote != before.vote) return "a vote is fixed within its term";
    // A node may take several steps at once, so a leader that stood down may ask for votes again; not in its own term.
    if (before.role == Role::leader && after.role == Role::candidate)
      return "a leader is no candidate of the term that it led";
    if (before.role == Role::leader && after.last < before.last) return "a leader never drops entries";
    if (before.leader != 0 && after.leader != 0 && after.leader != before.leader) return "one leader in a term";
  }
  return {};
}

std::string_view check_restart(const Observation& before, const Observation& after) {
  if (before.durable > 0 && after.last < before.durable && after.snapshot < before.durable)
    return "durable entries survive a restart";
  if (after.snapshot > before.snapshot && after.snapshot > before.commit)
    return "a snapshot holds committed entries only";
  return {};
}

}  // namespace sd::raft
