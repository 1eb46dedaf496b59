// The blocks that CopyDamage has destroyed in one cluster, and the VDIs and snapshots that may read them.
//
// Not checked: that a snapshot is whole if it was taken after a repair. DamageOperator demands that of the VDI.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "sim/checkers/log_follower.hpp"
#include "sim/protection/history.hpp"

namespace sd::sim::protection {

// Blocks are counted from the start of the VDI. Those of the first region have the same numbers in cells.
inline constexpr std::uint32_t region_blocks = region_cells / block_cells;

class Losses {
 public:
  void on_transition(const Transition& change, Time now);
  void add(const cluster::State& state, Vid sealed_entry, std::uint32_t block);
  bool empty() const { return losses_.empty(); }

  // Those that the entry inherits, even if it has overwritten them since.
  std::set<std::uint32_t> blocks_of(Vid entry) const;
  // Whether the entry, whose contents are `image`, may still have the destroyed version of the block.
  bool excuses(Vid entry, const Image& image, std::uint32_t block) const;
  // Whether it inherits a destroyed version of the block that `base` does not.
  bool is_newer_than(Vid entry, Vid base, std::uint32_t block) const;

 private:
  struct Loss {
    std::uint32_t block = 0;
    Time sealed = 0;  // later writes are in other entries
    std::set<Vid> readers;
    void follow(const cluster::State& state);
  };
  std::vector<Loss> losses_;
  std::map<Vid, Time> sealed_;
};

}  // namespace sd::sim::protection
