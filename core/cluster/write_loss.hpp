// When acknowledged writes that were not flushed may be lost, as a function of the log. From keepers_level on.
//
// A write of some period is on all replicas that took part in that period. It can be lost only if too many of them have
// since lost their volatile state (Member::lost_volatile_at), and the period is still in the history: a clean range was
// flushed. The replicas of an object are in different zones, so counting zones covers every placement.
//
// The command that shows such a loss also begins an epoch, so no peering acts on the loss before its keepers know.
// Peering also stops waiting for absent replicas after a while. Where that can lose writes, the log says so first.
#pragma once
#include <cstdint>

#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

// The members that are down count as having lost their unflushed writes, where restarted replicas could stand in for
// them. Valid only in `epoch`.
struct OutwaitAbsent {
  Epoch epoch = 0;
  static void fields(auto& c, auto& f) { f(c.epoch); }
};

// Call it after the epoch has begun in which some members have Member::lost_volatile_at equal to `index`.
void alarm_keepers(State& state, std::uint64_t index);
// Marks the members that OutwaitAbsent concerns.
void count_absent_as_lost(State& state, std::uint64_t index);

// Peering must not go on without absent replicas before an OutwaitAbsent.
bool needs_outwait(const State& state);
// The current epoch began with that command, so the wait is over.
bool has_outwaited(const State& state);

}  // namespace sd::cluster
