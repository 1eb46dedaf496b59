#include "core/raft/raft.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/raft/refusal.hpp"

namespace sd::raft {

Raft::Raft(Options options, BufferPool& pool, std::uint64_t random_seed)
    : options_(std::move(options)), state_(pool, options_.id, options_.group), timer_(options_, random_seed) {
  SD_ASSERT(options_.id != 0, "a Raft node has an id");
  SD_ASSERT(options_.election_timeout_min > options_.heartbeat &&
                options_.election_timeout_max > options_.election_timeout_min,
            "heartbeats come more often than elections, and election timeouts differ");
  options_.max_append_entries = std::clamp<std::size_t>(options_.max_append_entries, 1, max_entries_per_message);
  options_.max_append_bytes = std::min<std::size_t>(options_.max_append_bytes, limits::max_peer_header / 2);
  options_.snapshot_chunk = std::clamp<std::size_t>(options_.snapshot_chunk, 1, max_snapshot_chunk);
}

void Raft::open(Time, Effects& out) { state_.files().open(out.disk); }

Role Raft::role() const {
  if (leadership_) return Role::leader;
  if (candidacy_) return candidacy_->pre() ? Role::pre_candidate : Role::candidate;
  return Role::follower;
}

void Raft::load(Time now, Effects& out) {
  state_.load();
  const Snapshot& snapshot = state_.snapshot();
  commit_ = applied_ = snapshot.index;
  if (snapshot.index > 0) out.install_snapshot = snapshot.data;
  if (empty()) return;
  // It may have acknowledged a leader just before it stopped, and that leader counts on it.
  timer_.hear_leader(now);
  timer_.reset(now);
  if (sole_voter() && config().learners.empty()) campaign(now, false, out);  // else the caller may want to abstain
}

void Raft::bootstrap(Time now, Effects& out) {
  SD_ASSERT(ready() && empty() && group() != 0, "only an empty node with a group's number bootstraps it");
  state_.set_term(1, options_.id);
  append_entry({.term = 1, .index = 1, .kind = Entry::Kind::config, .data = to_bytes(Config{{options_.id}, {}})});
  campaign(now, false, out);
  finish(now, out);
}

void Raft::resume(Time now, std::uint64_t group, Term term, Effects& out) {
  state_.adopt_group(group);
  if (term > state_.term()) become_follower(now, term, 0);
  finish(now, out);
}

// --- Inputs ---

void Raft::on_disk(Time now, DiskDone&& done, Effects& out) {
  if (done.tag >> 56 != tag_space >> 56 || corrupt()) return;
  state_.files().on_disk(now, std::move(done), out.disk);
  if (corrupt()) {
    leader_ = 0;
    held_.clear();
    candidacy_.reset();
    leadership_.reset();
    return;
  }
  if (!state_.loaded() && state_.files().ready()) load(now, out);
  if (state_.loaded()) finish(now, out);
}

void Raft::on_message(Time now, Message&& m, Effects& out) {
  if (!ready() || group() == 0 || m.group != group() || m.from == 0 || m.from == options_.id || m.term == 0) return;
  if (const auto why = why_refused(m, *this); !why.empty()) return refuse_message(m.from, why);
  using Type = Message::Type;
  if (abstains_ && (m.type == Type::pre_vote || m.type == Type::vote)) return;
  if (m.type == Type::pre_vote) {
    on_pre_vote(now, m, out);
  } else if (m.type == Type::vote && hears_leader(now) && !(m.reject && !leadership_ && m.term == term() + 1)) {
    // The leader's lease: not even the term is taken over.
  } else {
    // A granted pre-vote carries the term asked about, which nobody is in yet.
    const bool hypothetical = m.type == Type::pre_vote_reply && !m.reject;
    if (m.term > term() && !hypothetical) {
      const bool from_leader = m.type == Type::append || m.type == Type::snapshot;
      become_follower(now, m.term, from_leader ? m.from : 0);
    }
    switch (m.type) {
      case Type::pre_vote: break;
      case Type::pre_vote_reply:
      case Type::vote_reply: on_vote_reply(now, m, out); break;
      case Type::vote: on_vote(now, m, out); break;
      case Type::append: on_append(now, std::move(m), out); break;
      case Type::append_reply: on_append_reply(now, m, out); break;
      case Type::snapshot: on_snapshot(now, std::move(m), out); break;
      case Type::snapshot_reply:
        if (leadership_ && m.term == term()) leadership_->on_snapshot_reply(now, m, commit_, out);
        break;
      case Type::take_over: on_take_over(now, m, out); break;
    }
  }
  finish(now, out);
}

void Raft::refuse_message(NodeId from, std::string_view why) {
  ++refusals_.count;
  refusals_.last_from = from;
  refusals_.last_reason = why;
}

void Raft::tick(Time now, Effects& out) {
  if (!ready()) return;
  state_.files().tick(now, out.disk);
  if (leadership_) {
    if (std::max(quorum_contact(now), leader_since()) + options_.election_timeout_max <= now)
      become_follower(now, term(), 0);
    else if (now >= leadership_->heartbeat_deadline())
      leadership_->broadcast_heartbeat(now, commit_, out);
  } else if (now >= timer_.deadline()) {
    on_election_timeout(now, out);
  }
  if (state_.files().wants_rewrite()) state_.rewrite();
  finish(now, out);
}

Time Raft::next_deadline() const {
  if (!ready()) return never;
  Time next = state_.files().next_deadline();
  if (leadership_) {
    next = std::min(next, leadership_->heartbeat_deadline());
    if (!sole_voter())
      next = std::min(next, std::max(quorum_contact(never), leader_since()) + options_.election_timeout_max);
  } else {
    next = std::min(next, timer_.deadline());
  }
  return next;
}

// What every input ends with: take in what became durable, hand out what became committed, start the next write.
void Raft::finish(Time now, Effects& out) {
  while (state_.note_durable()) {
    release_held(now, out);
    if (leadership_) advance_commit(now, out);
  }
  for (; applied_ < commit_; ++applied_) out.committed.push_back(entry(applied_ + 1));
  state_.files().submit(out.disk);
}

void Raft::release_held(Time now, Effects& out) {
  std::vector<Held> waiting;
  waiting.swap(held_);
  for (Held& h : waiting) {
    if (h.message.term != term()) continue;  // made in an older term: a lost message, as far as its receiver knows
    if (h.ticket > state_.seen_durable())
      held_.push_back(std::move(h));
    else if (h.to == options_.id)
      on_vote_reply(now, h.message, out);
    else
      out.messages.emplace_back(h.to, std::move(h.message));
  }
}

// --- Roles ---

// What was promised in the term before counts no longer.
void Raft::enter_term(Term term, NodeId vote) {
  held_.clear();
  state_.set_term(term, vote);
}

// Of the same term it drops a candidate's or leader's role; of a later one it forgets the vote as well.
void Raft::become_follower(Time now, Term term, NodeId leader) {
  SD_ASSERT(term >= state_.term(), "terms only grow");
  if (leadership_) timer_.hear_leader(now);  // others may still count on this leader's lease
  const bool was_active = leadership_ || candidacy_;
  leadership_.reset();
  candidacy_.reset();
  leader_ = leader;
  if (term > state_.term()) enter_term(term, 0);
  if (was_active || !timer_.runs()) timer_.reset(now);
}

void Raft::on_election_timeout(Time now, Effects& out) {
  leader_ = 0;
  // Its demotion may be in no other log. The others then need its vote, which it cannot give to a shorter log.
  const bool may_be_needed = config_index() > commit_ && state_.was_voter(options_.id);
  if (!config().is_voter(options_.id) && !may_be_needed) {
    candidacy_.reset();
    timer_.stop();
    return;
  }
  campaign(now, !sole_voter(), out);
}

void Raft::campaign(Time now, bool pre, Effects& out, bool take_over) {
  leader_ = 0;
  if (abstains_) return timer_.reset(now);
  candidacy_.emplace(pre, take_over);
  if (!pre) enter_term(term() + 1, options_.id);
  timer_.reset(now, pre);  // votes have to be stored first
  Message request = make(pre ? Message::Type::pre_vote : Message::Type::vote, pre ? term() + 1 : term());
  request.index = last_index();
  request.log_term = state_.last_term();
  request.sent = now;
  request.reject = take_over;
  for (const NodeId to : config().voters) {
    if (to == options_.id) continue;
    if (pre)
      out.messages.emplace_back(to, request);
    else
      hold(to, Message(request), out);
  }
  Message own = make(pre ? Message::Type::pre_vote_reply : Message::Type::vote_reply, request.term);
  if (pre)
    on_vote_reply(now, own, out);
  else
    hold(options_.id, std::move(own), out);
}

// The leader of this term has stepped down, and said so to this node: no other could lead this term.
void Raft::on_take_over(Time now, const Message& m, Effects& out) {
  if (m.term != term() || role() != Role::follower || !config().is_voter(options_.id)) return;
  if (leader_ != 0 && leader_ != m.from) return;
  campaign(now, false, out, true);
}

bool Raft::hand_over(Time now, NodeId to, Effects& out) {
  if (!ready() || !leadership_) return false;
  const NodeId best = leadership_->successor(now, to);
  if (best == 0) return false;
  out.messages.emplace_back(best, make(Message::Type::take_over, term()));
  become_follower(now, term(), 0);
  finish(now, out);
  return true;
}

void Raft::step_down(Time now) {
  if (leadership_) become_follower(now, term(), 0);
}

void Raft::leader_gone(Time now, NodeId leader) {
  if (!ready() || leader == 0 || leader != leader_ || role() != Role::follower) return;
  leader_ = 0;
  timer_.forget_leader();
  if (!config().is_voter(options_.id)) return;
  timer_.begin_hurry(now);
  timer_.reset(now);
}

void Raft::commit_all(Time now, Effects& out) {
  SD_ASSERT(ready() && leader_ == 0 && !empty(), "a log is replaced only while it has no leader");
  commit_ = last_index();
  finish(now, out);
}

void Raft::found_anew(Time now, std::uint64_t group, Index index, std::string state, Effects& out) {
  SD_ASSERT(ready() && leader_ == 0 && applied_ == last_index() && index > last_index(),
            "a log is replaced once all of it is applied");
  become_follower(now, term() + 1, 0);
  state_.found(group, {.index = index, .term = term(), .config = Config{{options_.id}, {}}, .data = std::move(state)});
  commit_ = applied_ = index;
  campaign(now, false, out);
  finish(now, out);
}

void Raft::join_group(Time now, std::uint64_t group, NodeId contact, Effects& out) {
  SD_ASSERT(ready() && !empty() && contact != options_.id, "a node with a log joins the group of another");
  become_follower(now, term(), 0);
  Entry entry{.term = state_.last_term(), .index = last_index() + 1, .kind = Entry::Kind::config, .data = {}};
  Writer writer(entry.data);
  encode(Config{{contact}, {}}, writer);
  state_.change_group(group, std::move(entry));
  finish(now, out);
}

void Raft::become_leader(Time now, Effects& out) {
  leader_ = options_.id;
  leadership_.emplace(options_, state_, now, candidacy_->takes_over());
  candidacy_.reset();
  append_entry({.term = term(), .index = last_index() + 1, .kind = Entry::Kind::noop, .data = {}});
  leadership_->broadcast_heartbeat(now, commit_, out);
}

// --- Votes ---

bool Raft::up_to_date(const Message& m) const {
  const Term last = state_.last_term();
  return m.log_term > last || (m.log_term == last && m.index >= last_index());
}

void Raft::on_pre_vote(Time now, const Message& m, Effects& out) {
  if (hears_leader(now)) return;
  const bool grant = m.term > term() && up_to_date(m);
  Message reply = make(Message::Type::pre_vote_reply, grant ? m.term : term());
  reply.reject = !grant;
  reply.sent = m.sent;
  if (reply.term > 0) out.messages.emplace_back(m.from, std::move(reply));
}

void Raft::on_vote(Time now, const Message& m, Effects& out) {
  Message reply = make(Message::Type::vote_reply, term());
  reply.sent = m.sent;
  const bool free = vote() == 0 || SD_BUG(raft_vote_twice);
  const bool grant = m.term == term() && leader_ == 0 && (free || vote() == m.from) && up_to_date(m);
  SD_SOMETIMES(!grant, raft_vote_refused);
  if (!grant) {
    reply.reject = true;
    out.messages.emplace_back(m.from, std::move(reply));
    return;
  }
  if (vote() != m.from) state_.set_term(term(), m.from);
  candidacy_.reset();
  timer_.reset(now, false);
  hold(m.from, std::move(reply), out);
}

void Raft::on_vote_reply(Time now, const Message& m, Effects& out) {
  const bool pre = m.type == Message::Type::pre_vote_reply;
  if (!candidacy_ || candidacy_->pre() != pre) return;
  if (m.term != (pre && !m.reject ? term() + 1 : term())) return;
  if (!config().is_voter(m.from)) return;
  switch (candidacy_->count(config(), m.from, !m.reject)) {
    case Candidacy::Outcome::open: return;
    case Candidacy::Outcome::won: return pre ? campaign(now, false, out) : become_leader(now, out);
    case Candidacy::Outcome::lost:
      candidacy_.reset();  // the election timer runs on
      if (timer_.hurries(now)) timer_.reset(now);
  }
}

// --- Small things ---

bool Raft::sole_voter() const { return config().voters.size() == 1 && config().voters.front() == options_.id; }

Message Raft::make(Message::Type type, Term term) const {
  Message m;
  m.type = type;
  m.group = group();
  m.term = term;
  m.from = options_.id;
  return m;
}

// Sends once everything recorded so far is durable. A repetition of a message that waits already is merged with it.
void Raft::hold(NodeId to, Message&& m, Effects& out) {
  if (to != options_.id && state_.files().ticket() <= state_.files().durable()) {
    out.messages.emplace_back(to, std::move(m));
    return;
  }
  for (Held& h : held_) {
    if (h.to != to || h.message.type != m.type || h.message.term != m.term || h.message.reject != m.reject) continue;
    if (h.ticket != state_.files().ticket()) continue;
    h.message.index = std::max(h.message.index, m.index);
    h.message.sent = std::max(h.message.sent, m.sent);
    return;
  }
  held_.push_back({state_.files().ticket(), to, std::move(m)});
}

}  // namespace sd::raft
