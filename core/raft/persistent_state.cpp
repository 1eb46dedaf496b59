#include "core/raft/persistent_state.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_probe.hpp"

namespace sd::raft {

void PersistentState::load() {
  StoredState stored = files_.take();
  loaded_ = true;
  if (stored.group != 0) {
    group_ = stored.group;
    group_stored_ = true;
  }
  term_ = stored.term;
  vote_ = stored.vote;
  snapshot_ = std::move(stored.snapshot);
  entries_ = std::move(stored.entries);
  configs_.front() = {snapshot_.index, snapshot_.config};
  for (const Entry& e : entries_) {
    if (e.kind == Entry::Kind::config) configs_.emplace_back(e.index, *config_from(e.data));
  }
  durable_index_ = last_index();
}

void PersistentState::adopt_group(std::uint64_t group) {
  if (group_ == 0) group_ = group;
}

void PersistentState::set_term(Term term, NodeId vote) {
  term_ = term;
  vote_ = vote;
  if (!group_stored_) {
    files_.set_group(group_);
    group_stored_ = true;
  }
  files_.set_hard_state(term_, vote_);
}

// --- The log

Term PersistentState::term_at(Index index) const {
  SD_ASSERT(index >= snapshot_.index && index <= last_index(), "the log holds the entry asked for");
  return index == snapshot_.index ? snapshot_.term : entries_[index - snapshot_.index - 1].term;
}

const Entry& PersistentState::entry(Index index) const {
  SD_ASSERT(index > snapshot_.index && index <= last_index(), "the log holds the entry asked for");
  return entries_[index - snapshot_.index - 1];
}

void PersistentState::append(Entry&& e) {
  SD_ASSERT(e.index == last_index() + 1 && e.term >= last_term(),
            "entries follow each other, and their terms never fall");
  files_.append(e);
  if (e.kind == Entry::Kind::config) configs_.emplace_back(e.index, *config_from(e.data));
  entries_.push_back(std::move(e));
  note_unsynced();
}

void PersistentState::truncate_from(Index from) {
  SD_SOMETIMES(true, raft_conflict);
  entries_.resize(from - snapshot_.index - 1);
  while (configs_.back().first >= from) configs_.pop_back();
  durable_index_ = std::min(durable_index_, from - 1);
  for (auto& [ticket, index] : unsynced_) index = std::min(index, from - 1);
  files_.truncate(from);
}

void PersistentState::compact(Index through, std::string state) {
  snapshot_.term = term_at(through);
  entries_.erase(entries_.begin(), entries_.begin() + static_cast<std::ptrdiff_t>(through - snapshot_.index));
  while (configs_.size() > 1 && configs_[1].first <= through) configs_.pop_front();
  snapshot_.index = through;
  snapshot_.config = configs_.front().second;
  snapshot_.data = std::move(state);
  rewrite();
}

void PersistentState::replace(Snapshot&& snapshot, Index committed) {
  durable_index_ = std::min(durable_index_, committed);
  unsynced_.clear();
  snapshot_ = std::move(snapshot);
  entries_.clear();
  configs_.clear();
  configs_.emplace_back(snapshot_.index, snapshot_.config);
  rewrite();
}

void PersistentState::found(std::uint64_t group, Snapshot&& snapshot) {
  group_ = group;
  replace(std::move(snapshot), 0);
}

void PersistentState::change_group(std::uint64_t group, Entry&& config) {
  group_ = group;
  configs_.emplace_back(config.index, *config_from(config.data));
  entries_.push_back(std::move(config));
  rewrite();
}

void PersistentState::rewrite() {
  files_.rewrite(group_, term_, vote_, snapshot_, entries_);
  group_stored_ = true;
  note_unsynced();
}

// --- Durability

// What has been recorded last becomes durable with the ticket of now.
void PersistentState::note_unsynced() {
  if (!unsynced_.empty() && unsynced_.back().first == files_.ticket())
    unsynced_.back().second = last_index();
  else
    unsynced_.emplace_back(files_.ticket(), last_index());
}

bool PersistentState::note_durable() {
  if (seen_durable_ >= files_.durable()) return false;
  seen_durable_ = files_.durable();
  while (!unsynced_.empty() && unsynced_.front().first <= seen_durable_) {
    durable_index_ = unsynced_.front().second;
    unsynced_.pop_front();
  }
  return true;
}

}  // namespace sd::raft
