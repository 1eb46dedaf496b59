// Who holds what, now and in every epoch that still matters: the rings of the cluster state, built once for each epoch.
#pragma once
#include <algorithm>
#include <array>
#include <span>
#include <vector>

#include "core/cluster/state.hpp"
#include "core/ring/ring.hpp"

namespace sd::cluster {

// Whether these two give the same ring.
bool same_shares(const EpochRecord& a, const EpochRecord& b);

class PoolPlacement {
 public:
  class Period {
   public:
    EpochRecord record;  // as the pool sees it: pool_view
    Ring ring;
    // The incarnation of a member in that epoch; 0: it was not part of it.
    Incarnation incarnation(NodeId id) const;
    // Who took part in every write to the object in that epoch: those of its members that were up. Empty: it could not
    // be written.
    ActingSet acting(Oid oid, std::size_t copies) const;
    bool took_writes(NodeId id) const;
    // Nobody is to wait for what this member alone may hold.
    bool given_up(NodeId id) const;

   private:
    friend class Placement;
    bool all_up = true;
    const RingMember* find(NodeId id) const;
  };

  bool empty() const { return periods_.empty(); }
  // From the oldest epoch whose writes may not be everywhere yet to the current one, which is the last.
  const std::vector<Period>& periods() const { return periods_; }
  // The history of these objects: the last of `periods`, from the one in which all of them were clean.
  std::span<const Period> history(const State& state, ObjectRange range) const;
  std::span<const Period> history(const State& state, Oid oid) const { return history(state, ObjectRange::of(oid)); }
  const Period& current() const { return periods_.back(); }
  ActingSet acting(Oid oid, std::size_t copies) const { return empty() ? ActingSet{} : current().acting(oid, copies); }
  // Who is up now by `state` and may have a copy of the object, however old: whose share it was in any of these epochs,
  // up then or not. Each once.
  ActingSet holders(const State& state, Oid oid, std::size_t copies) const;

  // The members that this node has measured as slow. Its reads avoid them; nothing else depends on this.
  const std::vector<NodeId>& slow() const { return slow_; }
  bool is_slow(NodeId id) const { return std::ranges::find(slow_, id) != slow_.end(); }

 private:
  friend class Placement;
  PoolId pool_ = default_pool;
  std::vector<Period> periods_;
  std::vector<NodeId> slow_;
};

class Placement {
 public:
  using Period = PoolPlacement::Period;

  Placement() = default;
  explicit Placement(const State& state) { follow(state); }
  // Makes it that of `state`, keeping what it has already: the cost is one ring for each epoch that is new and moved
  // data.
  void follow(const State& state);

  // These references stay valid. A deleted pool has no members.
  const PoolPlacement& of(PoolId pool) const { return pools_[pool]; }
  const PoolPlacement& of(const State& state, Vid vid) const {
    const Vdi* vdi = state.pools.size() > 1 ? state.find(vid) : nullptr;
    return of(vdi ? vdi->pool : default_pool);
  }
  ActingSet acting(const Vdi& vdi, Oid oid) const { return of(vdi.pool).acting(oid, vdi.redundancy(oid).size()); }
  // Whether it has followed the epochs and pools of `state`.
  bool is_current(const State& state) const;

  // Grows while the history of some pool has different rings. A member that goes down or returns keeps its place.
  std::uint64_t ring_changes() const { return ring_changes_; }

  bool is_slow(NodeId id) const { return of(default_pool).is_slow(id); }
  void set_slow(const std::vector<NodeId>& members) {
    for (PoolPlacement& pool : pools_) pool.slow_ = members;
  }

 private:
  void follow_pool(const State& state, PoolId pool);
  Ring ring_for(const EpochRecord& record) const;

  std::array<PoolPlacement, max_pools> pools_;
  std::uint64_t pools_index_ = 0, history_index_ = 0, epoch_index_ = 0, ring_changes_ = 0;
  std::size_t epochs_ = 0;
};

// A lower bound on the copies or strips of any object with this history that are on running nodes, and cannot have lost
// a write.
std::size_t fewest_intact(const State& state, std::span<const Placement::Period> history, Redundancy redundancy);

// Whose copy an owner reads while nothing fails: its own, or else that of the first member. 0 if there is none.
inline NodeId first_reader(const ActingSet& members, NodeId owner) {
  if (std::ranges::find(members, owner) != members.end()) return owner;
  return members.empty() ? 0 : members.front();
}

}  // namespace sd::cluster
