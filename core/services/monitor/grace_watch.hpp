// Estimates the grace time that nodes have left. Only the leader has that timer: it starts when the node is declared
// down, and again with each new leader. The monitor counts from the first poll that shows either.
#pragma once
#include <cstdint>
#include <map>
#include <optional>

#include "core/services/monitor/look.hpp"

namespace sd::monitor {

class GraceWatch {
 public:
  struct Left {
    std::uint64_t seconds = 0;
    bool at_most = false;  // the timer started while the monitor was not watching
  };

  void add(const Look& look);
  // As of the last look. Nothing unless the node's timer runs.
  std::optional<Left> left(std::uint64_t node) const;

 private:
  struct Timer {
    std::uint64_t term = 0, incarnation = 0;
    std::int64_t since_ms = 0;
    Left left{};
  };
  std::map<std::uint64_t, Timer> timers_;  // by node
  bool watching_ = false;                  // the last look reached the cluster
};

}  // namespace sd::monitor
