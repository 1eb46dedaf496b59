// Which VDIs with short queues are active in the cluster. Each shard tells all others about its own, once a second and
// when one appears, leaves or halves its load. A lost or wrong report affects only speed.
#pragma once
#include <array>
#include <map>

#include "core/cluster/state.hpp"
#include "core/qos/effects.hpp"

namespace sd::qos {

class QuietBoard {
 public:
  using Entry = peer::QuietVdis::Entry;
  using ByPool = std::map<std::uint32_t, Entry>;

  QuietBoard(NodeId self, const cluster::State& state, ShardIndex shard) : self_(self), shard_(shard), state_(state) {}

  // With this node's quietest VDI of each pool.
  void tick(Time now, const ByPool& own, Effects& out);
  // True if the sender has the lowest id of all that report. All nodes probe then (window.hpp), so that none measures
  // the queue of another.
  bool on_report(Time now, NodeId from, const peer::QuietVdis& report);
  // The load of the pool's quietest VDI other than this one, as of the last tick; 0 if there is none.
  std::uint32_t quietest_beside(std::uint32_t pool, std::uint64_t known_as) const;

 private:
  using Sender = std::pair<NodeId, ShardIndex>;
  struct Report {
    peer::QuietVdis content;
    Time expires = 0;
  };

  void publish(Time now, const ByPool& own, Effects& out);
  void rank(const Entry& entry);

  NodeId self_;
  ShardIndex shard_;
  const cluster::State& state_;
  ByPool published_;
  Time publish_at_ = 0;
  std::map<Sender, Report> reports_;                        // this node's too
  std::map<std::uint32_t, std::array<Entry, 2>> quietest_;  // by pool: two different VDIs; load 0: none
};

}  // namespace sd::qos
