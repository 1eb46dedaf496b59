// Finds the replicas that reply to this owner far more slowly than the others.
//
// Latency alone says little, because it depends on the load, the request's size and the owner's own link. So a few
// requests at a time are sampled, and each replica is compared with the other remote replicas of the same request. A
// request that has no other remote replica is compared with recent requests of its kind to another node. A reply is
// late if it took ten times as long as that reference, and longer than a fixed floor. A request without a reply counts
// with its age, for as long as the owner retries it.
//
// A replica is slow after about eight windows in a row in which it was often late and the others were not. Random
// delays on a loaded machine hit all replicas in turn, and name none.
//
// on_send and on_reply do not allocate.
#pragma once
#include <array>
#include <boost/container/flat_map.hpp>
#include <span>
#include <vector>

#include "core/api/node_status.hpp"
#include "core/peer/message.hpp"

namespace sd {

class LatencyWatch {
 public:
  using Requests = std::span<const std::pair<NodeId, peer::ObjectRequest>>;

  explicit LatencyWatch(Time window) : window_(window) {}

  // Requests with the same id must be adjacent.
  void on_send(Time now, Requests requests);
  void on_reply(Time now, NodeId from, const peer::ObjectReply& reply);
  // True if a window has ended: then replicas() may have changed. A node that is not serving forgets everything.
  bool tick(Time now, NodeId self, const cluster::State& state, bool serving);
  // Drops the verdicts on all replicas.
  void forget() { records_.clear(); }

  // The members in the write path that have had requests, ordered by id.
  std::vector<ReplicaLatency> replicas() const;
  // The latency of remote writes, if all are far slower than this node's own drive; else 0.
  Time all_remote_slow() const { return all_remote_.slow ? all_remote_.late_latency : 0; }
  // Lately read from or written to other nodes. All shards of a node load the same link.
  std::uint64_t remote_bytes() const { return remote_bytes_[0] + remote_bytes_[1]; }
  void set_bytes_of_other_shards(std::uint64_t bytes) { bytes_of_other_shards_ = bytes; }

 private:
  enum Kind : std::uint8_t { reads, writes, flushes, queries, kinds };

  struct Target {
    NodeId id = 0;
    std::uint32_t bytes = 0;
    Time latency = never;     // never: no reply yet
    bool is_counted = false;  // its reply; the sample is judged in each window until all have replied
  };
  struct Sample {
    std::uint64_t id = 0;
    Vid vid = 0;
    std::uint8_t count = 0, waiting = 0;  // targets; the slot is free if none is waiting
    std::uint64_t generation = 0;
    Time sent = 0, expires = 0;
    std::array<Target, peer::max_helpers> targets;
  };
  // One replica's record for one kind of request.
  struct Tally {
    void add(Time latency, Time reference, Time floor);
    void end_window(Time now, Time memory);

    std::uint32_t samples = 0, late = 0, early = 0;  // since the last verdict; early: the reference was late
    std::uint8_t score = 0;
    bool slow = false;
    Time slow_at = 0;                           // of the last slow window
    Time late_latency = 0, late_reference = 0;  // of the last late reply
    Time mean_latency = 0, mean_bytes = 0;      // moving averages
    Time sampled_at = 0;
  };
  struct Record {
    std::array<Tally, kinds> tallies;
    Time copying_until = 0;          // recovery loads it, so more latency is expected
    std::size_t node_class = 0;      // a number for its class
    std::uint32_t late_windows = 0;  // in a row, by requests other than reads

    void end_window(Time now, Time memory);
  };

  static Kind kind_of(const peer::ObjectRequest& request);
  void sample(Time now, Kind kind, Requests request);
  // Only nodes of one class are compared.
  bool are_alike(NodeId a, NodeId b) const;
  void judge(Time now, Kind kind, Sample& sample);
  Time recent_latency(Time now, Kind kind, const Target& like) const;
  void follow(Time now, const cluster::State& state, bool serving);

  const Time window_;
  Time window_end_ = 0;
  NodeId self_ = 0;
  std::array<std::array<Sample, 4>, kinds> samples_;
  std::array<std::array<NodeId, 2>, kinds> recent_ = {};  // the last two remote replicas sampled, newest first
  boost::container::flat_map<NodeId, Record> records_;
  Tally all_remote_;
  std::uint64_t bytes_of_other_shards_ = 0;
  std::array<std::uint64_t, 2> remote_bytes_ = {};  // read or written in this window, and in the one before
};

}  // namespace sd
