// The clients of one service, with the model that checks their replies.
#pragma once
#include "proptests/services/world.hpp"

namespace sd::servicesim {

struct Interval {
  Time begin = 0, end = never;
};

class Workload {
 public:
  virtual ~Workload() = default;
  virtual void set_up(Fiber& fiber) = 0;  // before any fault
  virtual void step(Fiber& fiber) = 0;    // one random operation; many run at once
  // Changes something through another node, then reads it at a node that has lost its locks.
  virtual void probe_stale(Fiber& fiber, Process& former) = 0;
  // Sends a change once, and returns whether it succeeded.
  virtual bool send_once(Fiber& fiber, Process& to) = 0;
  // These run alone, after all faults. With `saved`, the state must be one from that interval.
  virtual void verify(Fiber& fiber, std::optional<Interval> saved) = 0;
  virtual void delete_all(Fiber& fiber) = 0;
  // Afterwards: stores a new object or file, always in the same place. False if a quota refuses it.
  virtual bool fits(Fiber& fiber, std::uint32_t size) = 0;
};

struct Subject {
  std::string_view name;
  services::ServiceKind (*kind)();
  std::unique_ptr<Workload> (*workload)(World&);
  std::vector<std::string_view> goals;  // that a large run must reach
};
Subject s3_subject();
Subject nfs_subject();

}  // namespace sd::servicesim
