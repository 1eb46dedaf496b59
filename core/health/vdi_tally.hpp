// The VDIs that the cluster check counts and names.
//
// Some findings need a look at every VDI and snapshot. With 100,000 of them that would stall guests, so the table is
// read in steps. If the kinds of VDIs in use rule out all such findings, it is not read at all.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/base/name_list.hpp"
#include "core/cluster/degradation.hpp"
#include "core/cluster/redundancy.hpp"
#include "core/health/wait_finder.hpp"

namespace sd::client {

// Counts degraded VDIs, and keeps the names of those that survive the fewest further failures.
class DegradedGroup {
 public:
  void add(const cluster::Vdi& vdi, const cluster::Shortfall& shortfall);
  bool empty() const { return count_ == 0; }
  Redundancy widest() const { return widest_; }
  NameList names() const;

 private:
  using Rank = std::pair<int, bool>;
  std::vector<std::pair<Rank, std::string>> worst_;
  std::size_t count_ = 0;
  Redundancy widest_;
};

struct PoolTally {
  // Degraded even after recovery. The first two are by the pool of the degraded data.
  DegradedGroup every_object, some_objects, in_other_pool;
  DegradedGroup until_recovered;
  std::uint32_t degraded_now = 0;
  NameList weak_vdis, weak_snapshots, shares_other_pool, no_spare;
  NameList below_default;  // they survive fewer failures than new VDIs of the pool
  // Their requests wait for data, on these nodes. The trash counts as snapshots.
  NameList waiting_vdis, waiting_snapshots;
  std::set<NodeId> awaited;
  Redundancy widest_waiting;
  // Their writes wait. The widest of them is stored in this pool, which differs during a move.
  NameList below_floor;
  std::pair<cluster::PoolId, Redundancy> widest_below_floor;
};

struct VdiTally {
  std::map<cluster::PoolId, PoolTally> pools;
  DegradedGroup until_recovered;         // of all pools
  int least_spare = limits::max_copies;  // replicas above the minimum, of the degraded data that has the fewest

  const PoolTally& of(cluster::PoolId pool) const;
};

// One pass over the table. The state may change between steps: each entry is judged by a state that is no older than
// the pass.
class TallyPass {
 public:
  explicit TallyPass(const cluster::State& state);
  // True if the pass has ended. `entries` also bounds the objects that it looks at, roughly.
  bool step(std::size_t entries);
  VdiTally take() { return std::move(tally_); }

 private:
  bool has_no_spare(const cluster::Vdi& vdi);
  bool is_below_default(const cluster::Vdi& vdi) const;
  void count_waits(const cluster::Vdi& vdi);
  void count_degradation(const cluster::Vdi& vdi);
  void count(const cluster::Vdi& vdi);

  const cluster::State& state_;
  cluster::ShortfallFinder lasting_, now_;
  cluster::WeaknessFinder weakness_;
  WaitFinder waits_;
  std::map<cluster::PoolId, std::size_t> zones_, storage_domains_;
  std::map<std::pair<cluster::PoolId, std::uint8_t>, std::size_t> writers_;  // by the number of replicas
  bool may_lack_spare_ = false, may_be_below_default_ = false;
  Vid next_ = 0;
  VdiTally tally_;
};

VdiTally tally_at_once(const cluster::State& state);

// A node's passes. All who ask at about the same time share one. Each call must get the same State object.
class VdiTallies {
 public:
  static constexpr std::size_t entries_per_step = 1024;

  // Whether latest() knows the log up to `index`. If not, steps will lead there. A small table mostly takes none.
  bool reaches(const cluster::State& state, std::uint64_t index);
  bool wants_step() const { return pass_.has_value(); }
  void step();
  const VdiTally& latest() const { return latest_; }

 private:
  std::optional<TallyPass> pass_;
  std::uint64_t pass_index_ = 0, latest_index_ = 0;
  bool took_steps_ = false;  // the last pass did not end in its first step
  VdiTally latest_;
};

}  // namespace sd::client
