// Finds the copies that this node stores although the ring has moved them elsewhere, and reports them to their owners.
//
// The garbage collector removes such copies once the epoch is clean. But a full node may need their space for the very
// objects that keep the epoch from becoming clean, for example after a node was added. The owner then removes each copy
// as soon as that one object is redundant without it: see replication/peering.hpp.
#pragma once
#include <vector>

#include "core/member/context.hpp"

namespace sd::member_detail {

class SurplusScan {
 public:
  // Every 100 ms. Does nothing unless the node lacks space for missing objects.
  void tick(Context& context);

 private:
  std::vector<Oid> left_;  // of this pass
  Time next_pass_ = 0;
};

}  // namespace sd::member_detail
