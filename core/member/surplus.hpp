// Finds the copies that this node stores although the ring has moved them elsewhere, and reports them to their owners.
//
// The garbage collector removes such copies once they are clean. But a full node may need their space for the very
// objects that keep a range from becoming clean, for example after a node was added. The owner then removes each copy
// as soon as that one object is redundant without it: see replication/peering.hpp.
#pragma once
#include "core/member/context.hpp"

namespace sd::member_detail {

class SurplusScan {
 public:
  // Every 100 ms. Does nothing unless the node lacks space for missing objects.
  void tick(Context& context);

 private:
  Oid next_;  // of this pass
  Time next_pass_ = 0;
};

}  // namespace sd::member_detail
