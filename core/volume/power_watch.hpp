// Whether the power of all members may have failed that held something which no flush covers. Then its owner, who has
// outlived it, has more in memory than there is: he would let clients write on to objects that no index names, and read
// blocks that are not there. Whoever takes his place reads what is left.
//
// What a process has written survives its end. So a member that is back within the same boot of its machine has lost
// nothing; while it is away nobody can tell, and objects that only it has wait for it.
#pragma once
#include <utility>
#include <vector>

#include "core/volume/flushes.hpp"

namespace sd::volume_detail {

class PowerWatch {
 public:
  PowerWatch(const replication::Context& context, const Flushes& flushes) : context_(context), flushes_(flushes) {}

  // What the disk's redundancy is, is known.
  void begin();
  // The members have changed. True if that may have happened.
  bool on_generation();
  // For a flush that begins, and when it has ended well: what was acknowledged before is safe then.
  std::uint64_t time() const { return ends_; }
  void on_flushed(std::uint64_t began);

 private:
  std::size_t fewest_copies_now() const;

  const replication::Context& context_;
  const Flushes& flushes_;
  std::vector<std::pair<NodeId, Incarnation>> members_;  // that store anything and are up, ordered
  // Since all was flushed, with something that was not: those that are away or back, and were these; and those whose
  // power has failed, ordered.
  std::vector<std::pair<NodeId, Incarnation>> away_;
  std::vector<NodeId> ended_;
  std::uint64_t ends_ = 0;         // how often there was one more
  std::size_t fewest_copies_ = 0;  // of anything, since all was flushed
  std::size_t copies_in_generation_ = 0;
};

}  // namespace sd::volume_detail
