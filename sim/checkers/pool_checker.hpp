// Judges names, pools and failure domains by the simulator's own record (pool_model.hpp).
//
// - After each command: names are unique; each entry has the pool and redundancy that were asked for; no pool grows
//   past its quota, loses a domain that it needs, or is deleted while in use.
// - Once faults have ended: each node's labels are recorded unless a rule forbids it, and voters are spread over racks.
// - At the end: each object is on drives of its pool, once in each of as many domains as it needs.
//
// Not checked: the charges of services' VDIs, which servicesim covers.
#pragma once
#include <string>
#include <vector>

#include "sim/checkers/pool_model.hpp"

namespace sd::sim {

class PoolChecker {
 public:
  explicit PoolChecker(World& world);
  void on_step(const NodeMachine& machine);
  const PoolModel& model() const { return model_; }
  const cluster::State& state() const { return log_.state(); }  // the newest that any node has applied

  // What a healthy cluster has yet to do; empty if nothing.
  std::string pending() const;
  // Why an object of this entry must not be on exactly these nodes; empty if it may. `unknown`: how many more nodes
  // may hold it.
  std::string misplaced(Oid oid, const std::vector<MachineId>& holders, std::size_t unknown) const;

 private:
  void on_change(const Transition& change);
  std::string check_entries(const cluster::State& state) const;
  std::string check_quotas(const Transition& change, const PoolModel& before) const;
  std::string check_domains(const Transition& change, const PoolModel& before) const;
  bool awaits_labels(const NodeMachine& machine) const;
  std::string crowded_rack() const;

  World& world_;
  LogFollower log_;
  PoolModel model_;
};

}  // namespace sd::sim
