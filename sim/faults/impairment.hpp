// One fault of one node that lasts until it is lifted, unlike those of faults.hpp.
#pragma once
#include <string_view>

#include "sim/config.hpp"

namespace sd::sim {

class World;

class Impairment {
 public:
  enum class Kind : std::uint8_t {
    dead,
    cut_off,
    deaf,  // its messages arrive, and it receives none
    mute,
    full,
    crash_loop,
    flapping,  // cut off for longer than its lease, again and again
    slow_drive,
    slow_link,
    narrow_link,  // heartbeats pass, and data takes long
    hung_drive,
    broken_link,  // to the next node
    count
  };
  static std::string_view name_of(Kind kind);
  // The others remove such a node, and it stays out.
  static bool is_absence(Kind kind) { return kind <= Kind::mute; }

  // `delay`: what a slow drive or link adds to a request.
  Impairment(World& world, Kind kind, MachineId node, Time delay);

  void poll();
  void lift();

  Kind kind() const { return kind_; }
  MachineId node() const { return node_; }

 private:
  void set(bool on);
  void set_links(bool on);

  World& world_;
  Kind kind_;
  MachineId node_;
  Time delay_;
  bool on_ = false;
  Time toggle_at_ = never;
};

}  // namespace sd::sim
