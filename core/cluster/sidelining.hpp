// Taking a slow or flapping member out of the write path, and bringing it back: the log commands and the rules.
//
// A sidelined member is up. It keeps its lease and its vote and serves its clients, but RingMember::up is false for
// it, so replication treats it like a member that is down. The state keeps one invariant after every command: a member
// is sidelined only while may_stay_out() holds for it. Time and measurements are in core/node/probation.hpp.
#pragma once
#include "core/base/time.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

// Nodes propose the next five commands without waiting for the result. Each names the epoch in which it was decided,
// and is refused in any other.

// For a member that is sidelined as `slow`, this only records the more exact cause.
struct Sideline {
  NodeId id = 0;
  Epoch epoch = 0;
  NodeId reporter = 0;
  Probation::Cause cause = Probation::Cause::slow;
  std::string drive = {};
  static void fields(auto& c, auto& f) {
    f(c.id, c.epoch, c.reporter);
    f.choice(c.cause, Probation::Cause::flapping);
    f.text(c.drive, Probation::max_drive_path);
  }
};
// The member has passed its trial.
struct EndSideline {
  NodeId id = 0;
  Epoch epoch = 0;
  static void fields(auto& c, auto& f) { f(c.id, c.epoch); }
};
// The member has been sidelined for the grace time: other nodes take its share.
struct ReassignShare {
  NodeId id = 0;
  Epoch epoch = 0;
  static void fields(auto& c, auto& f) { f(c.id, c.epoch); }
};
// All VDIs of a sidelined member go to another in a new epoch, as after a crash. The member proposes this itself, and
// serves nothing from then until `epoch` is over.
struct Evacuate {
  NodeId id = 0;
  Epoch epoch = 0;
  NodeId to = 0;
  static void fields(auto& c, auto& f) { f(c.id, c.epoch, c.to); }
};
// Ends the member's probation, and returns it to the write path. `epoch` is 0 if an operator asks.
struct EndProbation {
  NodeId id = 0;
  Epoch epoch = 0;
  static void fields(auto& c, auto& f) { f(c.id, c.epoch); }
};
// Disabling it ends every probation.
struct SwitchSidelining {
  bool enabled = true;
  static void fields(auto& c, auto& f) { f(c.enabled); }
};

// Whether the other members can do without this one:
// - new writes to every VDI still survive one more loss, and meet its --min-copies; and
// - in every epoch of the history in which it took writes, enough others took them too, have not restarted since, and
//   are in the write path. So neither peering nor a flush depends on it.
// If `member.placed` is false, the others must also have enough zones for all copies.
bool can_spare(const State& state, const Member& member);
// Whether the member asks to be sidelined when it has no space to record that it is excluded from an object's writes.
bool leaves_when_full(const State& state, NodeId id);
// As can_spare, but a flapping member stays out even if new writes survive no further loss. They did not while it was
// down, and a member that drops out again before it has caught up adds no copy.
bool may_stay_out(const State& state, const Member& member);

// Whether the command succeeds. If so, it does for the rest of the epoch.
bool may_commit(const State& state, const Evacuate& command);

// Counts that `member`, which was removed without announcing it, joins again as `incarnation`.
void count_flap(Member& member, Incarnation incarnation);
bool is_flapping(const Member& member);

// How long a sidelined member waits for its trial: two leases, doubled with each recurrence, at most 128 leases.
// `needed`: can_spare() is false for it; then at most 8 leases.
Time readmission_delay(const Probation& probation, Time lease, bool needed);

}  // namespace sd::cluster
