// Finds the ranges of a pool that need their owners, by adding up the digests of all nodes (core/member/digests.hpp).
//
// It begins with the ranges that are not clean. Each round divides some and asks about the parts. A part whose replicas
// agree is clean. Any other is divided again, until it lies within one VDI and is small enough for one scan.
#pragma once
#include <map>

#include "core/cluster/placement.hpp"
#include "core/recovery/effects.hpp"
#include "core/replication/coverage.hpp"

namespace sd::recovery {

class Survey {
 public:
  struct Findings {
    std::vector<ObjectRange> clean;
    std::vector<Part> differing;  // each with its VDI
  };

  // For the current period. Its requests are numbered by `last_id`.
  Survey(Time now, const cluster::State& state, cluster::PoolId pool, const cluster::PoolPlacement& placement,
         const Limits& limits, std::uint64_t& last_id);

  // Begins the next round, or asks again.
  void advance(Time now, Findings& found, Effects& out);
  void on_reply(Time now, NodeId from, const peer::DigestReply& reply, Findings& found);
  bool done() const { return left_.empty() && asked_.empty(); }

 private:
  void begin_round(Findings& found);
  void prepare_request();
  void divide(const Part& part, Findings& found);
  void divide_vdi(const Part& part);
  void end_round(Time now, Findings& found);
  bool is_covered(Time now, const Part& part);

  const cluster::State& state_;
  const cluster::PoolId pool_;
  const cluster::PoolPlacement& placement_;
  const Limits limits_;
  std::uint64_t& last_id_;
  const Time began_;
  std::map<Position, Part> left_;  // to be divided

  // The round in flight.
  peer::DigestRequest request_;
  std::vector<Part> asked_;
  std::vector<peer::RangeDigest> sums_;
  ActingSet waiting_for_;
  replication::Replied replied_;
  std::map<std::pair<std::uint64_t, std::size_t>, bool> covered_;  // by period and the number of replicas
  Time ask_at_ = 0, pause_ = 0;
};

}  // namespace sd::recovery
