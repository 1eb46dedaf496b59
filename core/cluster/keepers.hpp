// Which node keeps a VDI's unflushed writes for a replay (docs/design/flushes.md). From keepers_level on.
//
// - Only the keeper's writes are acknowledged before they are durable.
// - No other node's change starts while the keeper can still replay. So a replay never undoes a later write.
// - A keeper's term ends after a flush, or else the log records that its writes are lost.
//
// Each command has `seen`, the record's `changed_at` as its proposer knew it, and fails with `stale` if that differs.
#pragma once
#include <cstdint>

#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

struct Keeper {
  NodeId node = 0;
  std::uint64_t since = 0;      // the log index at which the term began, which identifies it; 0: there is no keeper
  bool recalled = false;        // the owner makes further writes durable, so a flush can end the term
  bool evicted = false;         // it is recalled, and replays nothing
  bool replay_due = false;      // replicas may have lost its writes; no other node serves the VDI's clients meanwhile
  std::uint64_t shrunk_to = 0;  // bytes, if the VDI has shrunk in this term: a replay ends there
  // These outlast the term.
  std::uint64_t changed_at = 0;    // log index
  std::uint64_t alarm_at = 0;      // log index at which `replay_due` was last set, or writes were lost
  std::uint64_t lost_through = 0;  // `since` of the last term whose writes may be lost for good

  bool may_replay() const { return since != 0 && !evicted; }
  // A client whose writes date from that position (see write_position) may have lost some. 0: it has no writes.
  bool has_lost(std::uint64_t position) const { return position != 0 && position <= lost_through; }
  static void fields(auto& k, auto& f) {
    f(k.node, k.since, k.recalled, k.evicted, k.replay_due, k.shrunk_to, k.changed_at, k.alarm_at, k.lost_through);
  }
};

// Begins a term. From the keeper itself, it says that the replay has finished.
struct KeepWrites {
  std::uint64_t known_as = 0, seen = 0;
  NodeId node = 0;
  Incarnation incarnation = 0;
  static void fields(auto& c, auto& f) { f(c.known_as, c.seen, c.node, c.incarnation); }
};
struct RecallKeeper {
  std::uint64_t known_as = 0, seen = 0;
  static void fields(auto& c, auto& f) { f(c.known_as, c.seen); }
};
// Ends the term. A flush has covered all its writes.
struct ReleaseKeeper {
  std::uint64_t known_as = 0, seen = 0;
  static void fields(auto& c, auto& f) { f(c.known_as, c.seen); }
};
// Nobody waits for this keeper any more. If a replay is due, its writes are lost.
struct EvictKeeper {
  std::uint64_t known_as = 0, seen = 0;
  static void fields(auto& c, auto& f) { f(c.known_as, c.seen); }
};

// By Vdi::known_as. A VDI that has never had a keeper has an empty record.
const Keeper& keeper_of(const State& state, std::uint64_t known_as);

// At most the `since` of any term in which `node` can acknowledge a write of the VDI from now on, and more than that of
// any earlier term. 0 below keepers_level.
std::uint64_t write_position(const State& state, std::uint64_t known_as, NodeId node);
// Likewise for a client that cannot tell its position, but has held the VDI's lock since its first write.
std::uint64_t write_position_of_holder(const State& state, const Vdi& vdi);

// --- For other commands

void on_writes_at_risk(State& state, std::uint64_t index, Keeper& keeper);
// The node's process has ended, and with it the writes that it kept.
void evict_keepers_at(State& state, std::uint64_t index, NodeId node);
// A holder was fenced. A replay that is due is cancelled, unless the keeper serves one of the remaining holders.
void cancel_replay_of_fenced(State& state, std::uint64_t index, const Vdi& vdi);
void limit_replay_to_size(State& state, std::uint64_t index, const Vdi& vdi);

}  // namespace sd::cluster
