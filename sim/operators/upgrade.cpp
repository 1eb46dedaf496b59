#include "sim/operators/upgrade.hpp"

#include <algorithm>

#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

bool Upgrade::may_restart(const Config& config) {
  constexpr FaultSet silent = bit(FaultClass::rot) | bit(FaultClass::lost_write);
  return config.nodes - config.gateways >= 3 && config.copies >= 2 && (config.faults & silent) == 0;
}

Upgrade::Upgrade(World& world)
    : world_(world),
      last_(world.decisions.choose(Site::upgrade, 2 * world.config.nodes)),
      restarting_(world.config.nodes) {}

Levels Upgrade::program_for(const NodeMachine& machine) {
  Levels can = machine.options().levels;
  if (machine.incarnations() <= 1) return can;
  const bool next = world_.decisions.choose(Site::upgrade, 3) != 0;
  if (world_.config.upgrade == Config::Upgrade::back)
    can.newest = next ? next_level : world_.config.old_release();
  else if (next && (machine.id() != last_ || world_.healed()))
    can.newest = next_level;
  begun_ = begun_ || can.newest == next_level;
  return can;
}

bool Upgrade::is_awaited() const {
  const Config& config = world_.config;
  return config.forced_upgrade && config.upgrade == Config::Upgrade::ahead && may_restart(config) && !raised_;
}

void Upgrade::poll() {
  if (world_.config.upgrade != Config::Upgrade::ahead) return;
  if (began_ == 0) began_ = world_.now;
  if (is_awaited() && world_.now >= began_ + world_.config.chaos / 2) last_ = world_.nodes.size();
  if (may_restart(world_.config)) restart_next();
  raise();
}

void Upgrade::restart_next() {
  if (restarting_ < world_.nodes.size()) {
    NodeMachine& machine = *world_.nodes[restarting_];
    if (machine.running() && world_.now >= patience_ends_) machine.die(false);
    if (machine.running() || world_.now < next_restart_) return;
    machine.start();
    restarting_ = world_.nodes.size();
  }
  if (world_.healed() || world_.now < next_restart_ || !world_.redundant()) return;
  const std::size_t node = world_.decisions.choose(Site::upgrade, world_.nodes.size());
  NodeMachine& machine = *world_.nodes[node];
  if (node == last_ || machine.options().levels.newest >= next_level) return;
  machine.install({first_level, next_level});
  machine.stop();
  restarting_ = node;
  next_restart_ = world_.now + world_.decisions.choose(Site::upgrade, milliseconds(500));
  patience_ends_ = world_.now + seconds(5);
}

void Upgrade::raise() {
  if (raised_ || world_.now < next_order_) return;
  // A node that is down is what the order must wait for.
  const bool all_run = std::ranges::all_of(world_.nodes, [](const auto& machine) { return machine->running(); });
  next_order_ =
      world_.now + milliseconds(20) + world_.decisions.choose(Site::upgrade, all_run ? seconds(1) : milliseconds(100));
  const auto is_next = [](const auto& machine) { return machine->options().levels.newest >= next_level; };
  const auto is_raised = [](const auto& machine) {
    return machine->running() && machine->node()->state().level >= next_level;
  };
  raised_ = std::ranges::any_of(world_.nodes, is_raised);
  if (raised_) world_.trace("upgrade", "the level is raised");
  // Nothing is to happen for ever.
  if (raised_ || (world_.healed() && !std::ranges::all_of(world_.nodes, is_next))) return;
  NodeMachine& machine = *world_.nodes[world_.decisions.choose(Site::upgrade, world_.nodes.size())];
  machine.order(cluster::RaiseLevel{next_level});
}

}  // namespace sd::sim
