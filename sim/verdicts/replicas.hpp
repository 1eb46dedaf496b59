// The nodes that may hold the object, and the history of the log. Every change of a node begins a period.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "core/replication/verdict.hpp"

namespace sd::sim::verdicts {

struct Copy {
  std::vector<Version> versions{Version{}};  // the committed one, then the pending ones
  std::uint8_t strip = 0;
  bool incomplete = false, interrupted = false;

  [[nodiscard]] Version newest() const { return versions.back(); }
  [[nodiscard]] bool holds(Version version) const { return !incomplete && std::ranges::count(versions, version) > 0; }
  void commit(Version version) { versions.erase(versions.begin(), std::ranges::find(versions, version)); }
  friend bool operator==(const Copy&, const Copy&) = default;
};

struct Node {
  Copy copy, synced;
  Copy applied;  // what is left if the journal is damaged
  bool up = true, declared_lost = false;
  bool misses_drive = false;                                             // and no operator has declared it lost
  std::uint64_t started_at = 0, drive_lost_at = 0, journal_lost_at = 0;  // log indexes
};

class Replicas {
 public:
  Replicas(Redundancy of_object, NodeId count);

  void begin_period();
  void mark_clean();
  [[nodiscard]] const ActingSet& acting() const { return periods_.back().acting; }
  [[nodiscard]] const replication::Period& clean() const { return periods_.front(); }
  [[nodiscard]] replication::Question question() const;
  // Of the periods that end after this log index.
  [[nodiscard]] bool all_replicas_since(std::uint64_t index, const std::function<bool(const Node&)>& holds) const;

  const Redundancy redundancy;
  std::map<NodeId, Node> nodes;
  std::vector<NodeId> ring;  // the first ones have a share
  std::uint64_t log_index = 10, declared_at = 0, forced_at = 1;

 private:
  [[nodiscard]] replication::Answer answer_of(NodeId id) const;

  std::vector<replication::Period> periods_;
};

std::string text_of(Version version);
std::string text_of(const replication::Question& question);

}  // namespace sd::sim::verdicts
