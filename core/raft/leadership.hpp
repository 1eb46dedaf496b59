// What a node does about its log while it leads in one term: what each other member holds of it, what is under way to
// them, and how far a majority has come. One leadership is one object: born when the node is elected, dead when it
// stands down. Nothing of it survives into the next one.
//
// It promises
// - to count on no more than what a member has acknowledged in this term (match), and to say so in what it sends, so
//   that a member whose disk has lost that can tell;
// - that no more than max_inflight appends, and one part of a snapshot, are under way to a member;
// - agreed_index(): the last entry that a majority of the voters holds durably, this node among them;
// - quorum_contact(): a majority of the voters acknowledged something that was sent at that time or later.
//
// It does not move the commit index; its owner does, and hands it in with what is to be sent.
#pragma once
#include <cstdint>
#include <map>
#include <vector>

#include "core/raft/effects.hpp"
#include "core/raft/persistent_state.hpp"

namespace sd::raft {

class Leadership {
 public:
  // `took_over`: the leader before stepped down in favour of this node.
  Leadership(const Options& options, const PersistentState& state, Time now, bool took_over);

  // --- What is known

  Time since() const { return since_; }
  // No leader of an earlier term heard a majority after this time.
  Time earlier_contact_bound() const;
  Time contact(NodeId peer, Time now) const;
  Time quorum_contact(Time now) const;
  Index match(NodeId peer) const;
  Index agreed_index() const;
  // A member that is up to date and was heard just now: `to`, or the one heard last if that is 0. 0: there is none.
  NodeId successor(Time now, NodeId to) const;
  // The snapshot is under way to a member that is alive.
  bool sends_snapshot(Time now) const;
  std::size_t uncommitted_bytes() const { return uncommitted_bytes_; }

  // --- What happens

  // An entry was appended to this node's own log.
  void on_appended(const Entry& e);
  void reset(NodeId peer);
  // Everything after `before`, through `commit`, has been committed.
  void on_committed(Index before, Index commit);
  // True if the member has told how far its log matches and appends may go on; see send_what_is_due.
  bool on_append_reply(Time now, const Message& m, Index commit, Effects& out);
  void on_snapshot_reply(Time now, const Message& m, Index commit, Effects& out);

  // --- What is sent

  Time heartbeat_deadline() const { return heartbeat_deadline_; }
  // As much as the window allows, to all ...
  void broadcast(Time now, Index commit, Effects& out);
  // ... or to one, if it is a member.
  void send_what_is_due(Time now, NodeId to, Index commit, Effects& out);
  void broadcast_heartbeat(Time now, Index commit, Effects& out);
  // So that the others apply soon what has just been committed.
  void broadcast_commit(Time now, Index commit, Effects& out);

 private:
  friend struct Inspection;  // raft_invariants.cpp

  // What is known of another member.
  struct Peer {
    enum class State : std::uint8_t {
      probe,      // looking for where the logs part; one append per heartbeat or answer
      replicate,  // `next` runs ahead of the acknowledgements
      snapshot,   // needs entries that are gone
    };
    State state = State::probe;
    bool probing = false;  // probe: an append is under way ...
    Time probed = 0;       // ... sent then ...
    Index probe_end = 0;   // ... whose last entry is this, or the one before it if it has none
    Index match = 0;
    Index next = 1;
    Time contact = 0;
    std::vector<Index> inflight;        // last index of each append under way
    Index snapshot_index = 0;           // snapshot: which one is being sent ...
    std::uint64_t snapshot_offset = 0;  // ... how much has arrived ...
    Time chunk_sent = 0;                // ... and when the next part was sent last
  };

  void follow_members();
  Message make(Message::Type type, const Peer& to, Time now, Index commit) const;
  void send_what_is_due(Time now, NodeId to, Peer& peer, Index commit, Effects& out);
  void send_append(Time now, NodeId to, Peer& peer, bool heartbeat, Index commit, Effects& out);
  void send_chunk(Time now, NodeId to, Peer& peer, bool data, Index commit, Effects& out);
  void note_probe(Peer& peer, const Message& answer);

  const Options& options_;
  const PersistentState& state_;
  const Time since_;
  const bool took_over_;
  std::map<NodeId, Peer> peers_;
  Time heartbeat_deadline_ = never;
  std::size_t uncommitted_bytes_ = 0;
};

}  // namespace sd::raft
