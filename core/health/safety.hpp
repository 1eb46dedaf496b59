// Whether nodes may be stopped, drained or lose a drive: docs/design/safety.md.
#pragma once

#include <span>

#include "core/api/operations_protocol.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

struct SafetyContext {
  const cluster::State& state;
  std::span<const NodeId> voters;
  std::span<const NodeId> gone = {};           // up in the state, although their process has ended
  std::uint64_t reserved_before = UINT64_MAX;  // log index; later reservations do not count
};

// The nodes of the query must be members. It copies the state, so its cost grows with the number of VDIs.
SafetyReport judge_safety(const SafetyContext& context, const SafetyQuery& query);

// Why a drain is refused for lack of failure domains, and what helps.
std::string domain_shortage_text(const cluster::State& state, const cluster::Pool& pool);

}  // namespace sd::client
