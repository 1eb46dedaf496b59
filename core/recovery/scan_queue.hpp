// Hands the differing ranges of a pool to their owners, those with the fewest copies first.
//
// A range is first scanned only for the objects that could be worst off, going by its history. The owner says how much
// the others have to spare, and the range then waits for that turn. No scan begins while a more urgent one is queued or
// running. Ranges that cannot be recovered now stand aside, and are retried now and then.
#pragma once
#include <map>
#include <set>
#include <tuple>

#include "core/cluster/placement.hpp"
#include "core/recovery/effects.hpp"

namespace sd::recovery {

class ScanQueue {
 public:
  // For the current period. Its requests are numbered by `last_id`.
  ScanQueue(const cluster::State& state, const cluster::PoolPlacement& placement, const Limits& limits,
            std::uint64_t& last_id)
      : state_(state), placement_(placement), limits_(limits), last_id_(last_id) {}

  void add(const Part& part);
  // Both append the ranges that have become clean.
  void advance(Time now, std::vector<ObjectRange>& clean, Effects& out);
  void on_reply(Time now, NodeId from, const peer::ScanReply& reply, std::vector<ObjectRange>& clean);

  // In objects, roughly. Ranges that stand aside count as neither.
  struct Work {
    std::uint64_t done = 0, left = 0;
  };
  Work work() const;

 private:
  struct Task {
    peer::Spare turn = 0;      // lower goes first
    std::uint64_t period = 0;  // in which it was last clean; older goes first
    Part part;                 // its copies are counted as objects
    peer::Spare most_spare = 0;
    peer::Spare least_spare = 0;  // of any object, going by the history
    unsigned failures = 0;        // not 0: it stands aside
    // It stays urgent for longer than peering waits for absent nodes.
    auto key() const { return std::tuple(failures > 12, turn, period, part.range.begin); }
    friend bool operator<(const Task& a, const Task& b) { return a.key() < b.key(); }
  };
  struct Scan {
    Task task;
    NodeId node = 0;
    Time ask_at = 0;
    std::uint64_t found = 0;
  };

  peer::Spare least_spare(const cluster::Vdi& vdi, ObjectRange range);
  void follow_members();
  void enqueue(const Task& task);
  void count(const Task& task, bool add);
  NodeId node_for(const cluster::Vdi& vdi) const;
  const cluster::Vdi* vdi_of(const Task& task) const;
  void start_some(std::vector<ObjectRange>& clean);

  const cluster::State& state_;
  const cluster::PoolPlacement& placement_;
  const Limits limits_;
  std::uint64_t& last_id_;
  std::map<NodeId, std::set<Task>> queues_;   // by the node that would scan them
  std::map<std::uint64_t, Scan> scans_;       // by the number of their request
  std::multimap<Time, Task> aside_;           // by the time of their next attempt
  std::map<peer::Spare, std::size_t> turns_;  // tasks in the first two that do not stand aside
  std::map<std::pair<std::uint64_t, std::uint16_t>, std::size_t> fewest_;  // by period and redundancy: fewest_intact
  Epoch epoch_ = 0;                                                        // of fewest_
  Time next_retry_ = 0;
  Work work_;
};

}  // namespace sd::recovery
