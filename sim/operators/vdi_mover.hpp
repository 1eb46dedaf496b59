// An operator who pins VDIs and snapshots to random nodes and unpins them again (Config::moves). Together with the
// short delay of such runs, it makes live handovers meet every fault.
#pragma once
#include "core/base/time.hpp"

namespace sd::sim {

class World;

class VdiMover {
 public:
  explicit VdiMover(World& world) : world_(world) {}
  void poll();  // every 20 ms or so while faults occur

 private:
  World& world_;
  Time next_ = 0;
};

}  // namespace sd::sim
