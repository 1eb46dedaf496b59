#include "sim/faults/impairment.hpp"

#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

std::string_view Impairment::name_of(Kind kind) {
  static constexpr std::string_view names[] = {
      "is dead", "is cut off",       "receives nothing", "sends nothing",     "is full",          "keeps crashing",
      "flaps",   "has a slow drive", "has a slow link",  "has a narrow link", "has a hung drive", "has a broken link"};
  static_assert(std::size(names) == static_cast<std::size_t>(Kind::count));
  return names[static_cast<std::size_t>(kind)];
}

Impairment::Impairment(World& world, Kind kind, MachineId node, Time delay)
    : world_(world), kind_(kind), node_(node), delay_(delay) {
  world_.trace("faults", "from now on node " + std::to_string(node) + " " + std::string(name_of(kind)));
  set(true);
}

void Impairment::poll() {
  if (world_.now >= toggle_at_) set(!on_);
}

void Impairment::lift() {
  set(false);
  world_.nodes[node_]->start();
  toggle_at_ = never;
}

void Impairment::set(bool on) {
  on_ = on;
  NodeMachine& machine = *world_.nodes[node_];
  DiskConfig& drive = machine.disk.config;
  const Config& config = world_.config;
  if (kind_ == Kind::crash_loop || kind_ == Kind::flapping)
    toggle_at_ = world_.now + (on ? config.lease + config.lease_margin : 0) + milliseconds(500) +
                 world_.decisions.choose(Site::persist, seconds(2));
  switch (kind_) {
    case Kind::dead:
    case Kind::crash_loop: return on ? machine.die(false) : machine.start();
    case Kind::full: {
      // A node that cannot be sidelined must keep the space to record its exclusion from each object.
      const bool is_short_of_markers = world_.spare_copies() < 2 && config.workload.regions.size() > 4;
      const std::uint64_t left = machine.options().reserve_bytes / 8 * (is_short_of_markers ? 7 : 1);
      drive.capacity = on ? machine.disk.used() + left : config.disk.capacity;
      return machine.tell_space();
    }
    case Kind::slow_drive:
      drive = config.disk;
      if (on) drive.read_min = drive.write_min = drive.sync_min = delay_;
      if (on) drive.read_max = drive.write_max = drive.sync_max = delay_ + delay_ / 4;
      return;
    case Kind::hung_drive:
      drive.hangs = on;
      if (!on) machine.die(false);
      return;
    default: return set_links(on);
  }
}

void Impairment::set_links(bool on) {
  const Config& config = world_.config;
  Network& network = world_.network;
  const Time usual = (config.network.path.latency_min + config.network.path.latency_max) / 2;
  const auto factor = static_cast<std::uint32_t>(on ? 1 + delay_ / (2 * usual) : 1);
  const auto kb_per_second = static_cast<std::uint32_t>(on ? 8 + 4 * seconds(1) / delay_ : 0);
  for (MachineId other = 0; other < config.nodes; ++other) {
    if (other == node_ || (kind_ == Kind::broken_link && other != (node_ + 1) % config.nodes)) continue;
    for (const auto& [from, to] : {std::pair(node_, other), std::pair(other, node_)}) {
      if (kind_ == Kind::slow_link)
        network.set_slow(from, to, factor);
      else if (kind_ == Kind::narrow_link)
        network.set_narrow(from, to, kb_per_second);
      else if (kind_ != (from == node_ ? Kind::deaf : Kind::mute))
        network.set_blocked(from, to, on);
    }
  }
}

}  // namespace sd::sim
