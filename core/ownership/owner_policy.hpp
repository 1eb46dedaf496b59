// Decides where the VDIs that this node owns should be. See docs/design/ownership.md.
//
// A node reports a VDI to its owner at a client's first request, and then in each round. An owner moves a VDI
// 0. to the node with the fewest, if the owner is in maintenance; or else
// 1. to the node that an operator has pinned it to; or else
// 2. to a node that uses it, if the owner has no user itself. One that has left counts for up to `delay`; or else
// 3. if nobody has used it for twice `delay` and the owner has too many VDIs, to the storing node with the fewest.
//
// From ranges_level on, the VDIs of a node that is down stay with it until somebody needs them, or its grace time ends.
//
// Nothing here affects safety: reports may be lost, late or wrong.
#pragma once
#include <boost/container/flat_set.hpp>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/time.hpp"
#include "core/cluster/state.hpp"

namespace sd {

class OwnerPolicy {
 public:
  static constexpr Time rounds_per_delay = 10;

  struct Move {
    const cluster::Vdi& vdi;
    NodeId to = 0;
    Time pause_limit = 0;     // see Handover
    std::string_view reason;  // for the log
  };
  // Starts a move; false if that is not possible now.
  using Start = std::function<bool(const Move&)>;
  struct Effects {
    std::map<NodeId, std::vector<std::pair<Vid, std::uint64_t>>> in_use;  // by owner: vid and known_as, for on_use
    std::vector<Vid> take;  // without a running owner, and this node is to have them
  };

  OwnerPolicy(NodeId self, const cluster::State& state, Time delay) : self_(self), state_(state), delay_(delay) {}

  bool due(Time now) const { return now >= next_round_; }
  // `attached`: the VDIs and snapshots that clients have open at this node. Looks at a bounded part of the VDI table.
  Effects run_round(Time now, std::span<const Vid> attached, const Start& start);
  // A client of this node has a request for the VDI. True if that is news, which its owner is to be told at once.
  bool on_request(Vid vid) { return reported_.insert(vid).second; }
  void on_use(Time now, NodeId node, Vid vid, std::uint64_t known_as, const Start& start);
  void on_refused(Vid vid);                     // a move did not start after all
  bool is_used(const cluster::Vdi& vdi) const;  // an entry of this node, by some node's clients
  std::vector<std::uint64_t> used() const;      // Vdi::known_as of those, in order

 private:
  // A node that has reported the VDI without a gap from `since` to `seen`.
  struct User {
    NodeId node = 0;
    Time since = 0, seen = 0;
  };
  struct Owned {
    Vid vid = 0;
    std::uint64_t owner_since = 0;
    std::vector<User> users;
    Time last_used = 0;
    std::uint64_t pin_index = 0;  // of the pin for which the attempts were made
    unsigned attempts = 0;
    Time next_attempt = 0;
  };
  // known_as, and whether the entry is frozen. It stays the same when a snapshot is taken.
  using Key = std::pair<std::uint64_t, bool>;
  using Loads = std::map<NodeId, std::size_t>;  // entries owned by each node that is up

  static Key key_of(const cluster::Vdi& vdi) { return {vdi.known_as, vdi.frozen != 0}; }
  Time interval() const { return delay_ / rounds_per_delay; }
  bool is_recent(Time now, Time seen) const { return now <= seen + 3 * interval(); }
  NodeId pinned_node(const cluster::Vdi& vdi) const;
  Owned& owned_of(const cluster::Vdi& vdi);
  void forget_unused(Time now);
  std::vector<Vid> survey(Effects& out);
  void report_use(Time now, std::span<const Vid> attached, Effects& out);
  bool attempt(Time now, Owned& owned, NodeId to, std::string_view reason, const Start& start);
  void follow_pins(Time now, const Start& start, Effects& out);
  Owned& note_use(Time now, NodeId node, const cluster::Vdi& vdi);
  void follow_users(Time now, Owned& owned, const Start& start);
  void vacate(Time now, std::span<const Vid> own, const Start& start);
  void rebalance(Time now, std::span<const Vid> candidates, const Start& start);

  NodeId self_;
  const cluster::State& state_;
  Time delay_;
  Time next_round_ = 0;
  std::uint64_t rounds_ = 0;
  Epoch epoch_ = 0;
  Time epoch_seen_ = 0;
  std::map<Key, Owned> owned_;                          // those that were used or tried to be moved lately
  boost::container::flat_set<Vid> reported_;            // used here in the last round or since
  std::deque<std::pair<Time, std::uint64_t>> applied_;  // the log index of each recent round
  Vid next_vid_ = 0;                                    // of the survey
  Loads counting_, loads_;                              // in this pass of the survey, and as of the last one
  std::uint64_t next_pin_ = 0;
};

}  // namespace sd
