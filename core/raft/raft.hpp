// Raft: one log of commands, the same on every member, as a machine without input or output of its own.
//
// It promises (Ongaro's thesis, 2014, and "In search of an understandable consensus algorithm")
// - election safety: at most one leader in a term; log matching; leader completeness: what is committed is never lost
//   while a majority of the voters keep their disks; state machine safety: all nodes see the same committed entries in
//   the same order;
// - durability: nothing that promises (a vote, an acknowledgement, the leader counting its own copy) leaves before a
//   sync made it durable;
// - a leader lease: from the time a voter hears from a leader it refuses every other candidate for
//   election_timeout_min. A node that starts, and a leader that steps down, count as having heard just then. So until
//   quorum_contact() + election_timeout_min (on clocks of the same speed) there is no other leader;
// - that lease ends early only by the leader's own word (hand_over) or when its process is known to be gone
//   (leader_gone);
// - a node that was cut off does not disturb (pre-vote), and a leader that was cut off steps down by itself
//   (check-quorum);
// - membership changes one node at a time, in effect as soon as appended; learners hold the log and never vote for
//   themselves.
//
// States: reading (until ready()), follower, pre_candidate, candidate, leader; and corrupt() for good, which sends
// nothing. A node starts empty (no configuration: it waits to be contacted and never campaigns), or bootstraps a group
// of one.
//
// Its parts: what it must not forget (PersistentState), and what lives only as long as a role: a Candidacy while it
// asks for votes, a Leadership while it leads, an IncomingSnapshot while one arrives. Which of
// them there is is the role.
//
// Use: open(), feed disk completions until ready(); if empty() and this is the first node of all, bootstrap(). Feed
// messages, disk completions, and tick() at next_deadline() or later; a tick too early is harmless. After each call
// perform the Effects, in any order. Invariants are checked in raft_invariants.hpp.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "core/raft/candidacy.hpp"
#include "core/raft/effects.hpp"
#include "core/raft/election_timer.hpp"
#include "core/raft/incoming_snapshot.hpp"
#include "core/raft/leadership.hpp"
#include "core/raft/persistent_state.hpp"

namespace sd::raft {

enum class Role : std::uint8_t { follower, pre_candidate, candidate, leader };

class Raft {
 public:
  Raft(Options options, BufferPool& pool, std::uint64_t random_seed);
  Raft(const Raft&) = delete;  // its parts know each other
  Raft& operator=(const Raft&) = delete;

  // Starts reading the node's files.
  void open(Time now, Effects& out);
  bool ready() const { return state_.loaded() && !corrupt() && !state_.files().gives_up(); }
  // Stored bytes are damaged or lost, or the disk failed: the node takes no further part. reason() tells the operator
  // what happened.
  bool corrupt() const { return state_.files().failed(); }
  const std::string& reason() const { return state_.files().reason(); }
  [[nodiscard]] bool lacks_space() const { return state_.files().lacks_space(); }
  // Nothing stored: never part of a group.
  bool empty() const { return state_.empty(); }
  // Only when ready and empty: a group of one, this node the voter.
  void bootstrap(Time now, Effects& out);
  // A node without a group learns which one it belongs to; ignored once it has one.
  void adopt_group(std::uint64_t group) { state_.adopt_group(group); }
  // For a node that has lost its log. While it abstains, it neither votes nor campaigns.
  void abstain(bool on) { abstains_ = on; }
  // Likewise: it follows no leader of an earlier term from now on.
  void resume(Time now, std::uint64_t group, Term term, Effects& out);
  std::uint64_t group() const { return state_.group(); }

  // Ignores completions that are not its own.
  void on_disk(Time now, DiskDone&& done, Effects& out);
  void on_message(Time now, Message&& message, Effects& out);
  void tick(Time now, Effects& out);
  Time next_deadline() const;

  // For the caller's log: a count that grows means that a peer is damaged, hostile, or of a later version.
  const Refusals& refusals() const { return refusals_; }

  // The index that the command gets if it is committed in this term: it is if `committed` shows this index with the
  // term() of now, and never will be if it shows the index with another term. nullopt: not the leader, too large, not
  // readable, or too much under way.
  std::optional<Index> propose(Time now, std::string command, Effects& out);
  // One step from config(). False: not the leader, not one step, the change before not committed, or nothing of this
  // term committed yet.
  bool propose_config(Time now, Config config, Effects& out);
  // Leader: steps down now in favour of a voter whose log is complete, the one heard last if none is named; that one
  // campaigns at once. False: not the leader, or no such voter; nothing happened.
  bool hand_over(Time now, NodeId to, Effects& out);
  // Leader: steps down without a successor, as it does when it has lost its majority.
  void step_down(Time now);
  // Leader: the log of this peer, which is no voter, is empty again.
  void write_off(NodeId peer) { leadership_->reset(peer); }
  // The caller knows that the process of the leader of this term is gone: nothing has to wait for its lease. Ignored if
  // `leader` does not lead.
  void leader_gone(Time now, NodeId leader);
  // An operator's, who has lost the majority of the voters for good; never while a leader is known. First everything
  // that the log holds counts as committed, as some of it may have been ...
  void commit_all(Time now, Effects& out);
  // ... and once that is applied, this node founds another group alone, whose log begins behind this one, at `index`,
  // with `state`.
  void found_anew(Time now, std::uint64_t group, Index index, std::string state, Effects& out);
  // Another node has founded that group, behind the end of this log. This node becomes a follower without a vote, and
  // keeps its entries until the group's leader sends a snapshot. Until then its configuration names only `contact`.
  void join_group(Time now, std::uint64_t group, NodeId contact, Effects& out);
  // More than snapshot_threshold applied entries are in the log, and no live peer is being sent the snapshot that
  // compaction would replace (or it is much too long).
  bool wants_compaction(Time now) const;
  // `state` is the state machine after applying `through`, which must have been handed out as committed. Old values are
  // ignored. So is a state above max_snapshot: the log then fills, and proposals are refused until the state is
  // smaller.
  void compact(Time now, Index through, std::string state, Effects& out);
  void keep_two_copies() { state_.files().keep_two_copies(); }  // see RaftLog

  bool is_leader() const { return leadership_.has_value(); }
  Role role() const;
  NodeId id() const { return options_.id; }
  const Options& options() const { return options_; }
  NodeId leader() const { return leader_; }  // of this term as far as known; 0 if not
  Term term() const { return state_.term(); }
  NodeId vote() const { return state_.vote(); }
  Index commit_index() const { return commit_; }
  Index applied_index() const { return applied_; }  // handed out in Effects
  Index last_index() const { return state_.last_index(); }
  Index durable_index() const { return state_.durable_index(); }
  Index snapshot_index() const { return state_.snapshot().index; }
  const std::string& snapshot_data() const { return state_.snapshot().data; }
  std::size_t log_size() const { return state_.size(); }
  // The term of an entry in [snapshot_index(), last_index()].
  Term term_at(Index index) const { return state_.term_at(index); }
  // The entry at an index in (snapshot_index(), last_index()].
  const Entry& entry(Index index) const { return state_.entry(index); }
  const Config& config() const { return state_.config(); }
  // Where config() stands in the log; it is committed if commit_index() has reached it.
  Index config_index() const { return state_.config_index(); }

  // Leader: the latest T such that a majority of the voters acknowledged something this leader sent at or after T;
  // `now` if it is the only voter. 0: not the leader, or never.
  Time quorum_contact(Time now) const { return leadership_ ? leadership_->quorum_contact(now) : 0; }
  // Leader: the latest sending time of what this peer acknowledged; 0: none. `now` for this node.
  Time contact(NodeId peer, Time now) const { return leadership_ ? leadership_->contact(peer, now) : 0; }
  // Leader: when it was elected.
  Time leader_since() const { return leadership_ ? leadership_->since() : 0; }
  // Leader: no leader of an earlier term heard a majority after this time (on clocks of the same speed).
  Time earlier_contact_bound() const { return leadership_ ? leadership_->earlier_contact_bound() : 0; }
  // Leader: how far a peer's log is known to match, durably. 0 if unknown.
  Index match(NodeId peer) const { return leadership_ ? leadership_->match(peer) : 0; }

 private:
  friend struct Inspection;  // raft_invariants.cpp

  // A message that waits for the disk. Addressed to this node itself: its own vote.
  struct Held {
    std::uint64_t ticket;
    NodeId to;
    Message message;
  };

  // raft.cpp: inputs and elections.
  void load(Time now, Effects& out);
  void finish(Time now, Effects& out);
  void release_held(Time now, Effects& out);
  void enter_term(Term term, NodeId vote);
  void become_follower(Time now, Term term, NodeId leader);
  void campaign(Time now, bool pre, Effects& out, bool take_over = false);
  void on_take_over(Time now, const Message& m, Effects& out);
  void become_leader(Time now, Effects& out);
  void on_election_timeout(Time now, Effects& out);
  void on_vote(Time now, const Message& m, Effects& out);
  void on_pre_vote(Time now, const Message& m, Effects& out);
  void on_vote_reply(Time now, const Message& m, Effects& out);
  bool hears_leader(Time now) const { return leadership_ || timer_.hears_leader(now); }
  bool sole_voter() const;
  bool up_to_date(const Message& m) const;
  Message make(Message::Type type, Term term) const;
  void hold(NodeId to, Message&& m, Effects& out);
  void refuse_message(NodeId from, std::string_view why);

  // raft_replication.cpp: the log, both sides.
  void append_entry(Entry&& e);
  void truncate_from(Index from);
  void advance_commit(Time now, Effects& out);
  void on_append(Time now, Message&& m, Effects& out);
  void on_append_reply(Time now, const Message& m, Effects& out);
  void on_snapshot(Time now, Message&& m, Effects& out);
  void install_snapshot(Effects& out);
  void acknowledge(const Message& m, Index index, Effects& out);
  void refuse_append(const Message& m, Effects& out);
  bool misses_acknowledged(const Message& m);
  void tell_past_leader(const Message& m, Effects& out);

  Options options_;
  PersistentState state_;
  ElectionTimer timer_;
  bool abstains_ = false;
  NodeId leader_ = 0;
  Index commit_ = 0;
  Index applied_ = 0;
  std::vector<Held> held_;
  // At most one of these two; a follower has neither.
  std::optional<Candidacy> candidacy_;
  std::optional<Leadership> leadership_;
  std::optional<IncomingSnapshot> incoming_;
  Refusals refusals_;
};

}  // namespace sd::raft
