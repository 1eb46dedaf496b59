// An operator who limits the guests' VDIs while faults occur (Config::io_limits), and the check that the limits hold.
//
// The check uses only what guests see: the requests that were both sent and answered within any interval must fit into
// the limit for that long. The operator sometimes halves a limit; the check keeps to the higher one. It does not ask
// that a limit is reached, which faults prevent; scenario_limit_test.cpp does.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "core/cluster/io_limits.hpp"
#include "sim/config.hpp"

namespace sd::sim {

class World;

class LimitChecker {
 public:
  explicit LimitChecker(World& world) : world_(world) {}
  // Every 20 ms or so after the setup. Once the world has healed, it removes the limits.
  void poll();
  // A guest's request has succeeded.
  void on_done(const std::string& export_name, OpClass kind, std::uint32_t sectors, Time began);

 private:
  struct Done {
    Time began = 0, ended = 0;
    std::uint64_t bytes = 0;
  };
  struct Watched {
    cluster::IoLimits limits;
    std::uint64_t known_as = 0;
    Time since = never;                    // all nodes know of a limit
    std::vector<Done> unchecked, checked;  // the latter by `began`
  };

  std::uint64_t choose(std::uint64_t bound);
  cluster::IoLimits draw();
  void order(const std::string& name, const Watched& vdi);
  void follow(const std::string& name, Watched& vdi) const;
  void check(const std::string& name, Watched& vdi, const Done& last);
  void remove_limits();

  World& world_;
  std::map<std::string, Watched> vdis_;
  Time next_order_ = 0;
};

}  // namespace sd::sim
