// The cluster of a run, with two VDIs that mostly have different owners, and what all incidents expect of it.
#pragma once
#include <array>

#include "sim/incidents/plan.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim::incidents {

using Nodes = Scenario::Nodes;
using Answer = Scenario::Answer;

class Stage : public Scenario {
 public:
  Stage(const Plan& drawn, const Shape& of_plan) : Scenario(of_plan), plan(drawn), shape(of_plan) {}

  // --- Choices
  std::uint32_t below(std::uint64_t bound) {
    return static_cast<std::uint32_t>(world().decisions.choose(Site::operate, bound));
  }
  bool one_in(std::uint32_t odds) { return below(odds) == 0; }
  std::uint32_t any_of(const Nodes& nodes) { return nodes[below(nodes.size())]; }
  Nodes all_but(const Nodes& nodes);  // in random order
  std::uint32_t any_victim();         // mostly the leader or an owner

  // --- Verdicts
  [[nodiscard]] bool failed() const { return world().failed(); }
  void expect(bool holds, const std::string& otherwise, Violation::Class kind = Violation::Class::liveness);
  void await(const std::function<bool()>& condition, Time limit, const std::string& otherwise);

  // --- Guests
  // A request for the first block of some object, which must not fail. Returns its latency; never if it took longer.
  Time request(OpClass kind, std::uint32_t node, std::uint32_t vdi, Time limit);
  // Guests at these nodes write, flush and read both VDIs. They may have to reconnect.
  void expect_service(const Nodes& nodes, Time limit);
  // The guests at the owners work, as far as they are served. No node but the `suspects` may be removed, sidelined or
  // reported as slow. Returns whether the condition came true.
  bool work_until(const std::function<bool()>& condition, Time limit, const Nodes& suspects);
  void work(Time length, const Nodes& suspects);
  void write_everything();  // and flushes
  void reconnect_all();

  // --- The cluster
  void take_snapshot(const std::string& vdi, const std::string& tag);      // and waits until it is sealed
  void damage(std::uint32_t node, std::uint64_t sector);                   // its block, in all VDIs
  void await_write_back();                                                 // of all journals
  void crash_at_starts(std::uint32_t node, std::uint32_t starts);          // each time as soon as the start is recorded
  [[nodiscard]] const raft::Raft* log_of(std::uint32_t node) const;        // null until it is loaded
  [[nodiscard]] const cluster::Vdi& entry(std::uint32_t vdi) const;        // in the newest state
  [[nodiscard]] std::uint32_t gateway() const { return shape.nodes - 1; }  // with Plan::gateway
  [[nodiscard]] const cluster::Member& member(std::uint32_t node) const;   // in the newest state
  [[nodiscard]] Nodes reported_as_slow(const Nodes& reporters) const;
  void restore();  // ends the incident, and waits until all is well

  const Plan plan;
  const Shape shape;

 private:
  void check_blame(const Nodes& healthy);
  void keep_guests_busy();

  struct Worker {
    std::optional<Asked> asked;
    std::uint32_t count = 0;
  };
  std::array<Worker, 2> workers_;  // by VDI
};

}  // namespace sd::sim::incidents
