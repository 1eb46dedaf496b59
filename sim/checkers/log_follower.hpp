// Replays a cluster's log one command at a time, at the moment when the first node applies it. A node may apply several
// commands in one step, so its own state would not tell a checker which command had which effect.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "core/cluster/state.hpp"
#include "sim/machines/node_machine.hpp"

namespace sd::sim {

struct Transition {
  const cluster::State &before, &after;
  const cluster::CommandBody& command;
  bool succeeded = false;
  Time appended = 0;         // by the leader, in true time
  std::uint64_t wall_s = 0;  // that leader's clock then
  // VDIs and snapshots whose identity is only in `after`, and only in `before`.
  std::vector<const cluster::Vdi*> made = {}, gone = {};
  Status refusal = Status::ok;  // ok for a repeated command

  template <typename Command>
  const Command* did() const {
    return succeeded ? command.get_if<Command>() : nullptr;
  }
};

// The VDIs and snapshots, by Vdi::known_as.
using Identities = std::map<std::uint64_t, const cluster::Vdi*>;
Identities identities_of(const cluster::State& state);

class LogFollower {
 public:
  void on_step(Time now, const NodeMachine& machine);
  const cluster::State& state() const { return after_; }

  std::function<void(MachineId leader, const cluster::CommandBody&)> on_append;
  std::vector<std::function<void(const Transition&)>> observers;

 private:
  struct Appended {
    std::optional<cluster::Command> command;
    Time at = 0;
    std::uint64_t wall_s = 0;
    std::uint64_t previous_term = 0;
  };
  void apply(std::uint64_t index, const Appended& entry);

  cluster::State before_, after_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, Appended> appended_;  // by index and term; not yet applied
};

}  // namespace sd::sim
