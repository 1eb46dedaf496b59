// Brings this node's name, class and location into the log, and reports it if the cluster refuses them.
#pragma once
#include "core/control/context.hpp"

namespace sd::control {

class Labeller {
 public:
  explicit Labeller(Context& context) : context_(context) {}
  void tick(Time now);

 private:
  void record(Time now, const cluster::Member& self);
  void exit_if_refused(Time now);

  Context& context_;
  Time next_ = 0;
  Time refused_since_ = never;
};

}  // namespace sd::control
