// One applied command, as the rules see it.
#pragma once
#include <string>

#include "core/cluster/placement.hpp"

namespace sd::sim::cluster_log {

struct Step {
  const cluster::State& before;
  const cluster::State& after;
  const cluster::Placement& placement;  // of `after`
  const cluster::CommandBody& command;
  cluster::Result result;
  std::uint64_t proposed_at = 0;  // the last log index that its proposer knew

  // Null if the command is of another type, or was refused.
  template <class Command>
  [[nodiscard]] const Command* accepted() const {
    return result.status == Status::ok ? command.get_if<Command>() : nullptr;
  }
};

}  // namespace sd::sim::cluster_log
