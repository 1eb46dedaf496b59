#include "core/raft/leadership.hpp"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <functional>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::raft {

namespace {
using Numbers = boost::container::small_vector<std::uint64_t, 8>;  // one for each voter

// The highest number that so many of them are at or above. For a few, counting is quicker than sorting.
std::uint64_t reached_by(std::size_t so_many, const Numbers& numbers) {
  std::uint64_t highest = 0;
  for (const std::uint64_t one : numbers) {
    std::size_t count = 0;
    for (const std::uint64_t other : numbers) count += other >= one;
    highest = std::max(highest, count >= so_many ? one : 0);
  }
  return highest;
}
}  // namespace

Leadership::Leadership(const Options& options, const PersistentState& state, Time now, bool took_over)
    : options_(options), state_(state), since_(now), took_over_(took_over) {
  follow_members();
}

void Leadership::follow_members() {
  const Config& c = state_.config();
  std::erase_if(peers_, [&](const auto& p) { return !c.contains(p.first); });
  for (const auto* ids : {&c.voters, &c.learners}) {
    for (const NodeId id : *ids) {
      if (id == options_.id || peers_.contains(id)) continue;
      peers_[id].next = state_.last_index() + 1;
    }
  }
}

// --- What is known

Time Leadership::earlier_contact_bound() const {
  return took_over_ ? since_ : since_ - std::min(since_, options_.election_timeout_min);
}

Time Leadership::contact(NodeId peer, Time now) const {
  if (peer == options_.id) return now;
  const auto p = peers_.find(peer);
  return p == peers_.end() ? 0 : p->second.contact;
}

Time Leadership::quorum_contact(Time now) const {
  Numbers contacts;
  for (const NodeId id : state_.config().voters) contacts.push_back(contact(id, now));
  SD_ASSERT(!contacts.empty(), "a leader has voters");
  return reached_by(contacts.size() / 2 + 1, contacts);
}

Index Leadership::match(NodeId peer) const {
  if (peer == options_.id) return state_.durable_index();
  const auto p = peers_.find(peer);
  return p == peers_.end() ? 0 : p->second.match;
}

Index Leadership::agreed_index() const {
  Numbers matches;
  for (const NodeId id : state_.config().voters) matches.push_back(match(id));
  const std::size_t half = matches.size() / 2;
  if (SD_BUG(raft_learner_counts))
    for (const NodeId id : state_.config().learners) matches.push_back(match(id));
  return reached_by(half + 1, matches);
}

NodeId Leadership::successor(Time now, NodeId to) const {
  NodeId best = 0;
  for (const auto& [id, peer] : peers_)
    if ((to == 0 || id == to) && state_.config().is_voter(id) && peer.match == state_.last_index() &&
        peer.contact + options_.election_timeout_min > now && (best == 0 || peers_.at(best).contact < peer.contact))
      best = id;
  return best;
}

bool Leadership::sends_snapshot(Time now) const {
  return std::ranges::any_of(peers_, [&](const auto& p) {
    return p.second.state == Peer::State::snapshot && p.second.contact + options_.election_timeout_max > now;
  });
}

// --- What happens

void Leadership::on_appended(const Entry& e) {
  uncommitted_bytes_ += e.data.size();
  if (e.kind == Entry::Kind::config) follow_members();
}

void Leadership::reset(NodeId peer) {
  peers_.erase(peer);
  follow_members();
}

void Leadership::on_committed(Index before, Index commit) {
  for (Index i = before + 1; i <= commit; ++i)
    uncommitted_bytes_ -= std::min(uncommitted_bytes_, state_.entry(i).data.size());
}

bool Leadership::on_append_reply(Time now, const Message& m, Index commit, Effects& out) {
  const auto it = peers_.find(m.from);
  if (it == peers_.end() || m.index > state_.last_index() || m.sent > now) return false;
  Peer& peer = it->second;
  peer.contact = std::max(peer.contact, m.sent);
  if (m.reject) {
    // An old one says nothing about what matches by now.
    if (peer.state == Peer::State::snapshot || m.index >= peer.next || m.index <= peer.match) return false;
    peer.state = Peer::State::probe;
    peer.probing = false;
    peer.inflight.clear();
    peer.next = std::clamp(m.hint + 1, peer.match + 1, m.index);
    send_what_is_due(now, m.from, peer, commit, out);
    return false;
  }
  if (m.index > peer.match) {
    peer.match = m.index;
    std::erase_if(peer.inflight, [&](Index last) { return last <= m.index; });
  }
  peer.next = std::max(peer.next, peer.match + 1);
  if (peer.state == Peer::State::snapshot) {
    if (peer.match < peer.snapshot_index) return false;
    peer.state = Peer::State::probe;
  }
  note_probe(peer, m);
  return true;
}

// A follower whose disk cannot keep up takes no entries, and says so by what it acknowledges. It is asked again after
// the next heartbeat: a window of appends at once would bring as many answers, and each of them the next window.
void Leadership::note_probe(Peer& peer, const Message& answer) {
  const bool is_answered = answer.sent > peer.probed || (answer.sent == peer.probed && answer.index >= peer.probe_end);
  if (peer.state != Peer::State::probe || !is_answered) return;
  // The follower's log goes on from what it matched: entries that it has not synced yet are sent again, which is
  // harmless.
  peer.state = Peer::State::replicate;
  peer.probing = false;
  peer.inflight.clear();
  peer.next = peer.match + 1;
}

void Leadership::on_snapshot_reply(Time now, const Message& m, Index commit, Effects& out) {
  const auto it = peers_.find(m.from);
  if (it == peers_.end() || m.sent > now) return;
  Peer& peer = it->second;
  peer.contact = std::max(peer.contact, m.sent);
  if (peer.state != Peer::State::snapshot || m.index != peer.snapshot_index || m.hint > state_.snapshot().data.size())
    return;
  // An answer to what was sent before the part that is under way is old, or repeated. Were each answered by another
  // part, answers and parts would beget each other. An answer to that part itself says nothing new if it tells of no
  // progress; one to a heartbeat sent after it says that the part was lost.
  if (m.sent < peer.chunk_sent || (m.sent == peer.chunk_sent && m.hint == peer.snapshot_offset)) return;
  peer.snapshot_offset = m.hint;
  send_chunk(now, m.from, peer, true, commit, out);
}

// --- What is sent

void Leadership::broadcast(Time now, Index commit, Effects& out) {
  for (auto& [id, peer] : peers_) send_what_is_due(now, id, peer, commit, out);
}

void Leadership::broadcast_heartbeat(Time now, Index commit, Effects& out) {
  heartbeat_deadline_ = now + options_.heartbeat;
  for (auto& [id, peer] : peers_) {
    if (peer.state == Peer::State::snapshot)
      send_chunk(now, id, peer, false, commit, out);
    else
      send_append(now, id, peer, true, commit, out);
  }
}

void Leadership::broadcast_commit(Time now, Index commit, Effects& out) {
  for (auto& [id, peer] : peers_) {
    if (peer.state == Peer::State::replicate) send_append(now, id, peer, true, commit, out);
  }
}

void Leadership::send_what_is_due(Time now, NodeId to, Index commit, Effects& out) {
  if (const auto at = peers_.find(to); at != peers_.end()) send_what_is_due(now, to, at->second, commit, out);
}

void Leadership::send_what_is_due(Time now, NodeId to, Peer& peer, Index commit, Effects& out) {
  if (peer.state == Peer::State::probe) {
    if (!peer.probing) send_append(now, to, peer, false, commit, out);
    return;
  }
  while (peer.state == Peer::State::replicate && peer.next <= state_.last_index() &&
         peer.inflight.size() < options_.max_inflight)
    send_append(now, to, peer, false, commit, out);
}

Message Leadership::make(Message::Type type, const Peer& to, Time now, Index commit) const {
  Message m;
  m.type = type;
  m.group = state_.group();
  m.term = state_.term();
  m.from = options_.id;
  m.commit = commit;
  m.acknowledged = to.match;
  m.sent = now;
  return m;
}

// The entries from peer.next on. A heartbeat goes even if there is nothing to send, or enough is under way, and then
// carries none: so that it is answered at once by a peer whose disk is slow, or full.
void Leadership::send_append(Time now, NodeId to, Peer& peer, bool heartbeat, Index commit, Effects& out) {
  const Snapshot& snapshot = state_.snapshot();
  if (peer.next <= snapshot.index) {
    peer.state = Peer::State::snapshot;
    peer.inflight.clear();
    peer.snapshot_index = snapshot.index;
    peer.snapshot_offset = 0;
    return send_chunk(now, to, peer, true, commit, out);
  }
  Message m = make(Message::Type::append, peer, now, commit);
  m.index = peer.next - 1;
  m.log_term = state_.term_at(m.index);
  const bool window_full =
      peer.state == Peer::State::replicate ? peer.inflight.size() >= options_.max_inflight : peer.probing;
  std::size_t bytes = 0;
  for (Index i = peer.next; i <= state_.last_index() && !(heartbeat && window_full); ++i) {
    const Entry& e = state_.entry(i);
    bytes += e.data.size() + 16;
    if (m.entries.size() >= options_.max_append_entries || (!m.entries.empty() && bytes > options_.max_append_bytes))
      break;
    m.entries.push_back(e);
  }
  if (peer.state == Peer::State::probe) {
    if (!peer.probing) {
      peer.probed = now;
      peer.probe_end = m.index + m.entries.size();
    }
    peer.probing = true;
  } else if (!m.entries.empty()) {
    peer.next += m.entries.size();
    peer.inflight.push_back(peer.next - 1);
  }
  out.messages.emplace_back(to, std::move(m));
}

// Without data it is a heartbeat that asks how much has arrived.
void Leadership::send_chunk(Time now, NodeId to, Peer& peer, bool data, Index commit, Effects& out) {
  const Snapshot& snapshot = state_.snapshot();
  if (peer.snapshot_index != snapshot.index) {  // compacted again meanwhile
    peer.snapshot_index = snapshot.index;
    peer.snapshot_offset = 0;
  }
  Message m = make(Message::Type::snapshot, peer, now, commit);
  m.index = snapshot.index;
  m.log_term = snapshot.term;
  m.config = snapshot.config;
  m.snapshot_offset = peer.snapshot_offset;
  m.snapshot_size = snapshot.data.size();
  if (data) {
    m.snapshot = snapshot.data.substr(peer.snapshot_offset, options_.snapshot_chunk);
    peer.chunk_sent = now;
  }
  out.messages.emplace_back(to, std::move(m));
}

}  // namespace sd::raft
