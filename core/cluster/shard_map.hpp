// Which shard of a node serves each VDI (docs/design/shards.md). Each shard has a copy.
//
// A *lineage* is a VDI with its snapshots and its conversion. Shard 0 assigns one to the next shard in turn when the
// node first needs it, and it stays there until the process ends.
#pragma once
#include <boost/container/flat_map.hpp>
#include <functional>
#include <optional>

#include "core/cluster/state.hpp"

namespace sd::cluster {

class ShardMap {
 public:
  struct Assignment {
    std::uint64_t lineage = 0;  // the VDI's Vdi::known_as
    ShardIndex shard = 0;
  };

  explicit ShardMap(const State& state, ShardIndex here = 0, ShardIndex count = 1)
      : state_(state), here_(here), count_(count) {}

  void spread_from(ShardIndex first) { next_ = first; }  // without this call, shard 0 gets all
  ShardIndex here() const { return here_; }
  ShardIndex count() const { return count_; }
  static std::uint64_t lineage_of(const Vdi& vdi) { return vdi.frozen_from != 0 ? vdi.frozen_from : vdi.known_as; }

  std::optional<ShardIndex> find(std::uint64_t lineage) const;
  // Without an assignment, shard 0 makes one. Other shards get 0, which is where they have to send the request.
  ShardIndex shard_of(const Vdi& vdi);
  bool is_here(const Vdi& vdi) { return count_ == 1 || shard_of(vdi) == here_; }
  bool awaits_assignment(const Vdi& vdi) const { return here_ != 0 && !find(lineage_of(vdi)); }

  std::function<void(Assignment)> on_assigned;  // at shard 0
  void add(Assignment assignment);

 private:
  void forget_deleted();

  const State& state_;
  ShardIndex here_, count_;
  std::optional<std::uint64_t> next_;
  bool used_below_level_ = false;
  boost::container::flat_map<std::uint64_t, ShardIndex> shards_;
};

}  // namespace sd::cluster
