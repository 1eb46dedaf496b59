// What a Raft node must not forget: its group, its term, its vote and its log; in memory, and on its way to the disk.
//
// It promises
// - that what is asked here is what was recorded last, durable or not;
// - to say how far the log is durable (durable_index): never an entry that was dropped and replaced since;
// - that the configuration in effect is the newest in the log, committed or not.
//
// A change is recorded at once and written by the next submit of `files`. Whatever promises something waits until
// files().durable() has reached the files().ticket() of the time of the promise.
#pragma once
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "core/raft/message.hpp"
#include "core/raft/raft_log.hpp"

namespace sd::raft {

class PersistentState {
 public:
  // `group`: 0 if not known; what is stored wins.
  PersistentState(BufferPool& pool, NodeId owner, std::uint64_t group) : files_(pool, owner), group_(group) {
    configs_.emplace_back(0, Config{});
  }

  RaftLog& files() { return files_; }
  const RaftLog& files() const { return files_; }
  // Once the files are read. Nothing else may be asked or changed before.
  void load();
  bool loaded() const { return loaded_; }
  // Nothing stored: never part of a group.
  bool empty() const { return term_ == 0 && snapshot_.index == 0 && entries_.empty(); }

  // --- Group, term and vote

  std::uint64_t group() const { return group_; }
  void adopt_group(std::uint64_t group);  // ignored if there is one
  Term term() const { return term_; }
  NodeId vote() const { return vote_; }  // 0: none in this term
  void set_term(Term term, NodeId vote);

  // --- The log

  Index last_index() const { return snapshot_.index + entries_.size(); }
  Term last_term() const { return entries_.empty() ? snapshot_.term : entries_.back().term; }
  std::size_t size() const { return entries_.size(); }
  // The term of an entry in [snapshot().index, last_index()].
  Term term_at(Index index) const;
  // The entry at an index in (snapshot().index, last_index()].
  const Entry& entry(Index index) const;
  const Snapshot& snapshot() const { return snapshot_; }
  const Config& config() const { return configs_.back().second; }
  Index config_index() const { return configs_.back().first; }
  // In the configuration before that one.
  bool was_voter(NodeId id) const { return configs_.size() > 1 && configs_[configs_.size() - 2].second.is_voter(id); }

  void append(Entry&& e);
  void truncate_from(Index from);
  // The snapshot replaces the entries through `through`, as `state`.
  void compact(Index through, std::string state);
  // The snapshot replaces all of the log. What is not known to be `committed` may differ from it.
  void replace(Snapshot&& snapshot, Index committed);
  // Another group begins, with this snapshot; nothing of the log so far counts.
  void found(std::uint64_t group, Snapshot&& snapshot);
  // Both changes become durable together.
  void change_group(std::uint64_t group, Entry&& config);
  void rewrite();  // all of it, to a new file

  // --- Durability

  Index durable_index() const { return durable_index_; }  // up to here the log is on disk
  // True if more has become durable than when asked last.
  bool note_durable();
  // What was durable when asked last.
  std::uint64_t seen_durable() const { return seen_durable_; }

 private:
  friend struct Inspection;  // raft_invariants.cpp

  void note_unsynced();

  RaftLog files_;
  bool loaded_ = false;
  std::uint64_t group_;
  bool group_stored_ = false;
  Term term_ = 0;
  NodeId vote_ = 0;
  Snapshot snapshot_;
  std::deque<Entry> entries_;  // from snapshot_.index + 1
  // by the index where each took effect; the first as of the snapshot; never empty
  std::deque<std::pair<Index, Config>> configs_;
  Index durable_index_ = 0;
  std::deque<std::pair<std::uint64_t, Index>> unsynced_;  // what durable_index_ becomes when a ticket is durable
  std::uint64_t seen_durable_ = 0;
};

}  // namespace sd::raft
