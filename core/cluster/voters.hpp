// Who votes in the cluster log: which one change of the voters, if any, makes them better.
//
// A change of voters moves no data, but a bad one can cost the majority. So the rules are few, and each change is safe
// by itself:
// - An odd number, at most five, is wanted: as many as there are fit members. Two members both vote, so that neither
//   disk holds the log alone.
// - Voters are spread over zones: the zone with the fewest is served first.
// - Where the zones leave a choice, no pool gets half of the votes (voter_pools.hpp). If one must, it is the one whose
//   outage stops the fewest other nodes.
// - A voter that is to go (down for long, drained, or too many in its zone) keeps its vote until its successor has one,
//   if that makes no more than five. Of three with one down, two would be left that need each other: if one of these
//   died then, only itself could help, and not the one that was down first.
// - A change leaves a majority of those that vote then alive: else it could not be committed, nor anything after it.
// - While the majority depends on voters that are about to stop, learners are promoted with their help.
// - Without a successor a voter that is down keeps its vote, unless the others need each other (then fewer voters need
//   fewer of them), or it was drained: that is how a cluster shrinks.
//
// A pure function; the caller makes one change at a time, and asks again when it has been committed.
#pragma once
#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "core/base/ids.hpp"

namespace sd::cluster {

inline constexpr std::size_t most_voters = 5;

struct VoterCandidate {
  NodeId id = 0;
  std::uint32_t zone = 0;
  bool voter = false;
  bool up = false;        // in the cluster state, and heard just now
  bool draining = false;  // to be taken away
  bool gone = false;      // down for so long that its vote is better given to another
  bool ready = false;     // it has said that its log is (nearly) complete
  bool leads = false;     // never put out
  bool drained = false;   // all its data is elsewhere
  bool stopping = false;  // it would be `up`, but its stop is reserved
};

struct PoolStake {
  std::vector<NodeId> nodes;   // of a pool, ordered
  std::size_t bystanders = 0;  // nodes of the pools that have none of these
  bool has(NodeId node) const { return std::ranges::binary_search(nodes, node); }
};

struct VoterChange {
  NodeId id = 0;
  bool promote = false;  // a learner becomes a voter; else a voter becomes a learner
  friend bool operator==(const VoterChange&, const VoterChange&) = default;
};

// `members`: all that hold the log, ordered by id.
std::optional<VoterChange> next_voter_change(std::span<const VoterCandidate> members, std::size_t most = most_voters,
                                             std::span<const PoolStake> pools = {});

// Three, if five voters would put a majority into one zone and three would not; else most_voters.
std::size_t voters_that_survive_a_zone(std::span<const VoterCandidate> members);
// Likewise for pools.
std::size_t voters_that_survive_a_pool(std::span<const VoterCandidate> members, std::span<const PoolStake> pools);

}  // namespace sd::cluster
