// What a node does besides while it leads: lets nodes in, takes out those that are silent, gives the share of those
// that stay away to others, moves votes, and says when the past is over. One Leadership for each term that it leads.
#pragma once
#include <optional>

#include "core/cluster/voters.hpp"
#include "core/control/context.hpp"
#include "core/control/joiner_watch.hpp"
#include "core/control/leadership.hpp"

namespace sd::control {

class Leader {
 public:
  explicit Leader(Context& context) : context_(context) {}

  // Whether this node leads in the log's term, and has begun to.
  bool leads() const {
    return leadership_ && context_.raft->is_leader() && leadership_->term() == context_.raft->term();
  }
  // There is a leadership, be it of an earlier term.
  bool began() const { return leadership_.has_value(); }

  // Makes the leadership follow the log's: one object for each term in which this node leads.
  void note_election(Time now);
  // Does what is due.
  void lead(Time now);
  // Another node leads; it was followed since then.
  void note_followed(Time now);
  Time followed_since() const { return followed_.since; }

  void on_join_request(Time now, const peer::JoinRequest& request);
  void on_log_lost(Time now, NodeId node, Incarnation incarnation);
  void on_cut_link(Time now, NodeId via);
  void on_lease_request(Time now, NodeId from, peer::LeaseRequest&& request);
  // A member says that it leaves. False: without it and those whose removal is on its way no majority of the voters
  // would be up (see Context::others_can_go_on), or this leader does not know yet whose removal it inherited.
  bool may_leave(const cluster::Remove& remove);
  bool may_grant(Time now, NodeId to, Incarnation incarnation) const;
  // The disks that this node owns were redundant as of that index.
  void on_own_clean(std::uint64_t clean);
  // Of the last entry that was applied.
  void on_applied(std::uint64_t term) { applied_term_ = term; }
  const JoinerWatch& joiners() const { return joiners_; }

 private:
  Leadership::Elected elected() const;
  bool holds_log(NodeId node) const;
  bool hears(Time now, NodeId node) const;
  bool hears_majority(Time now) const;
  void add_learner(Time now, NodeId node);
  void erase_learner(Time now, NodeId node);
  void change_vote(Time now, NodeId node, bool promote);
  bool hand_over(Time now);
  void step_down_if_too_slow(Time now, NodeId refused, Incarnation incarnation);
  cluster::VoterCandidate candidate(Time now, NodeId node, bool voter) const;
  bool has_pending_reservation() const;
  void manage_voters(Time now);
  void remove_silent(Time now);
  void expel_absent(Time now);
  void forget_gone(Time now);
  void forget_strangers(Time now);
  void mark_clean(Time now);

  Context& context_;
  std::optional<Leadership> leadership_;
  // The leader that this node followed last, since when, and in which term.
  struct {
    NodeId id = 0;
    Time since = 0;
    std::uint64_t term = 0;
  } followed_;
  JoinerWatch joiners_;
  std::uint64_t applied_term_ = 0;
  Time may_yield_at_ = 0;  // for a cut link
};

}  // namespace sd::control
