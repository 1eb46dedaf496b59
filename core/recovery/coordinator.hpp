// The leader's part in recovery: docs/design/recovery.md. For each pool that is not clean it runs a survey, has the
// differing ranges scanned, and proposes the marks for what has become clean. Pools do not wait for each other.
//
// It keeps nothing that the log does not have: a new period or a new leader begins with the ranges that are still open.
#pragma once
#include <map>
#include <optional>

#include "core/recovery/scan_queue.hpp"
#include "core/recovery/survey.hpp"

namespace sd::recovery {

class Coordinator {
 public:
  // `first_id` numbers its requests, and must differ from the ids of any earlier coordinator on this node.
  Coordinator(const cluster::State& state, const cluster::Placement& placement, const Limits& limits,
              std::uint64_t first_id)
      : state_(state), placement_(placement), limits_(limits), last_id_(first_id) {}
  Coordinator(Coordinator&&) = delete;  // its parts refer to it

  void tick(Time now, Effects& out);  // about every 100 ms
  void on_digest(Time now, NodeId from, const peer::DigestReply& reply, Effects& out);
  void on_scan(Time now, NodeId from, const peer::ScanReply& reply, Effects& out);

  struct Progress {
    std::uint64_t done = 0, all = 0;  // objects in differing ranges, roughly
    std::optional<Time> left;         // at the rate so far
  };
  Progress progress(Time now) const;

 private:
  struct Pool {
    Pool(Time now, Coordinator& of, cluster::PoolId id)
        : survey(now, of.state_, id, of.placement_.of(id), of.limits_, of.last_id_),
          scans(of.state_, of.placement_.of(id), of.limits_, of.last_id_),
          period(cluster::current_period(of.state_, id)),
          began(now) {}
    Survey survey;
    ScanQueue scans;
    std::uint64_t period;
    Time began;
    std::map<Position, Position> clean;  // ranges that the log does not show as clean yet; none are adjacent
    Position next_mark = 0;              // the log refuses some marks while it has too many ranges, so all take turns
    bool has_news = false;
    Time marked_at = 0;
  };

  bool follow_log();
  void advance(Time now, Pool& pool, Effects& out);
  void propose(Time now, cluster::PoolId id, Pool& pool, Effects& out);

  const cluster::State& state_;
  const cluster::Placement& placement_;
  const Limits limits_;
  std::uint64_t last_id_;
  std::map<cluster::PoolId, Pool> pools_;
  Survey::Findings found_;  // empty between calls
};

}  // namespace sd::recovery
