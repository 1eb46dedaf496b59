// Which VDIs have objects whose requests wait: for data that are away, or for the minimum of replicas.
//
// Counting failure domains says only that some placement may be out of reach, and most VDIs may not use it. So the
// finder applies the rules of peering (core/replication/verdict.hpp) to each arc of the ring, and then looks for an
// object of the VDI on the arcs that fail. With no more domains impaired than the redundancy allows, it does neither.
//
// The cluster state does not say which objects exist, or which were recovered in a range that is not clean yet. Every
// object that a VDI could have counts, because a write to it would wait.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "core/cluster/ancestor_fold.hpp"
#include "core/cluster/placement.hpp"

namespace sd::client {

// The nodes for which requests wait: down, out of the write path, or blind. They are those of all gaps with the same
// history and redundancy, and none if the ring has too few nodes.
using Awaited = std::optional<std::set<NodeId>>;

// The places on the ring whose objects wait.
struct RingGaps {
  std::vector<std::pair<std::uint64_t, std::uint64_t>> arcs;  // first and last place; ascending and disjoint
  std::set<NodeId> awaited;

  bool contains(std::uint64_t place) const;
};

class WaitFinder {
 public:
  explicit WaitFinder(const cluster::State& state);

  bool finds_nothing() const { return !placement_; }
  // Set if objects of this VDI or snapshot wait, or those of its ancestors or its conversion.
  Awaited missing_data(const cluster::Vdi& vdi);
  // The entry of this VDI that has objects with too few replicas for a write; null if there is none.
  const cluster::Vdi* below_minimum(const cluster::Vdi& vdi);
  // The arcs and objects that it has looked at so far.
  std::size_t work() const { return work_; }

 private:
  using Gaps = std::shared_ptr<const RingGaps>;  // null: none
  struct Need {
    cluster::PoolId pool = cluster::default_pool;
    std::uint8_t replicas = 0, needed = 0;
    bool for_writes = false;  // only the current period counts
    friend auto operator<=>(const Need&, const Need&) = default;
  };

  const std::vector<Gaps>& gaps_by_first_period(Need need);
  const RingGaps* gaps_of(const cluster::Vdi& entry, Oid kind, bool for_writes);
  Awaited with_own(const cluster::Vdi& entry, bool for_writes, Awaited found = {});
  bool has_object_in(const RingGaps& gaps, Oid first, std::uint64_t count);

  const cluster::State& state_;
  std::unique_ptr<const cluster::Placement> placement_;  // null: nothing waits
  std::map<Need, std::vector<Gaps>> gaps_;
  cluster::AncestorFold<Awaited> ancestors_;
  std::size_t work_ = 0;
};

}  // namespace sd::client
