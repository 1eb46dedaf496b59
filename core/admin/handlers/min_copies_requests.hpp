// The floor on redundancy (core/cluster/min_copies.hpp) in the unit that users see: copies, or strips.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

// Why a cluster at this level cannot have that floor; empty if it can.
std::string min_copies_level_problem(unsigned replicas, Level level);
// Why `replicas` is no floor for this redundancy; empty if it is one, 0, or cluster::auto_min_copies.
std::string min_copies_problem(unsigned replicas, Redundancy redundancy);

class MinCopiesRequests {
 public:
  explicit MinCopiesRequests(Call& call) : call_(call) {}

  void on(SetMinCopies& request);
  void on(GetMinCopies& request);

 private:
  Call& call_;
};

}  // namespace sd::client
