// An upgrade in the middle of everything else. An operator restarts one node after the other as the next release,
// whenever the cluster is healthy; a node that starts anew for another reason may be the next release as well. And he
// raises the cluster's level again and again, long before that is possible too. In other runs nodes also go back to the
// release before, and nobody raises anything.
#pragma once
#include <cstddef>

#include "core/base/level.hpp"
#include "core/base/time.hpp"

namespace sd::sim {

struct Config;
class World;
class NodeMachine;

class Upgrade {
 public:
  explicit Upgrade(World& world);
  // What the program can do that this machine starts now.
  Levels program_for(const NodeMachine& machine);
  // One node may be stopped while others fail as they do in this run.
  static bool may_restart(const Config& config);
  void poll();                               // every 20 ms or so, once the cluster is ready
  bool has_begun() const { return begun_; }  // a node has started as the next release
  bool is_complete() const { return raised_; }
  bool is_awaited() const;  // a forced upgrade can still be completed

 private:
  void restart_next();
  void raise();

  World& world_;
  std::size_t last_;        // the machine that is upgraded only when nothing goes wrong any more; beyond all: none is
  std::size_t restarting_;  // likewise
  Time began_ = 0, next_restart_ = 0, patience_ends_ = 0, next_order_ = 0;
  bool begun_ = false, raised_ = false;
};

}  // namespace sd::sim
