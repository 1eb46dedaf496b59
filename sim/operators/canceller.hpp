// An operator who cancels conversions and moves at random moments, in half of the runs.
#pragma once
#include "core/base/time.hpp"

namespace sd::sim {

class World;

class Canceller {
 public:
  explicit Canceller(World& world);
  void poll();

 private:
  std::uint64_t choose(std::uint64_t bound);

  World& world_;
  bool active_;
  Time next_ = 0;
};

}  // namespace sd::sim
