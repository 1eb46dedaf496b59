// What must hold of all nodes together, watched from outside while they run:
//
// - One leader for each term of the cluster log.
// - One history: nodes that have applied the same index hold the same state, byte for byte; one configuration for each
//   epoch follows.
// - At any instant of true time at most one running node both owns a disk, as far as it knows, and would serve it.
// - A node's terms, commits and applied entries never go back within an incarnation.
// - While a member is sidelined, every VDI has a copy or strip to spare on the others.
// - The rules of control_rules.hpp, and each clean mark (clean_marks.hpp).
// - At the end: no buffer, stream or disk operation is left over, and every acting member of every object holds an
//   equal, complete copy, as a store finds it that is opened on what the disk holds.
// - At the end: the reported space is what those stores hold (usage_checker.hpp).
//
// Not checked here: what guests read (device_model.hpp). With bad disks the copies of the node that has one are not
// compared.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/cluster/state.hpp"
#include "core/node/node.hpp"
#include "sim/checkers/control_rules.hpp"
#include "sim/checkers/device_model.hpp"
#include "sim/checkers/floor_checker.hpp"

namespace sd::sim {

class World;
class NodeMachine;
class UsageChecker;

// The copies, of a world at rest whose processes are gone; `state` is what they agreed on. Empty if all is well.
std::string compare_copies(World& world, const cluster::State& state, const std::vector<NodeId>& ids,
                           UsageChecker& usage);

class Checkers {
 public:
  explicit Checkers(World& world) : world_(world) {}

  void after_step(const NodeMachine& machine, std::uint32_t step);
  void on_fatal(const NodeMachine& machine);
  // For each state once. With pools, the pool model must be at that state.
  void check_write_path(const cluster::State& state);
  // The last log index, of those that any node has applied, at which a disk of that name got an owner; 0: none.
  std::uint64_t owner_index(const std::string& disk) const;
  // Likewise the highest cluster::Keeper::lost_through.
  std::uint64_t lost_through(const std::string& disk) const;
  // The least that a running node has applied of the log.
  std::uint64_t oldest_index() const;
  // That any node has had; empty in scripted runs.
  const cluster::State& newest() const { return newest_; }

  FloorChecker floor;

 private:
  struct Seen {
    std::uint64_t applied = 0, term = 0, commit = 0;
    std::uint64_t led_term = 0, led_commit = 0;  // when it was last seen as the leader
    std::uint32_t incarnation = 0;
    bool has_served = false;
  };
  struct AtIndex {
    std::uint64_t digest = 0;
    std::uint32_t node = 0;
  };
  void check_boot(const NodeMachine& machine);
  void check_state(const NodeMachine& machine, Seen& seen);
  void on_newest_state(const NodeMachine& machine);
  void follow_leader(const NodeMachine& machine, Seen& seen);
  void expect(Violation::Class kind, const std::string& broken);  // empty: all is well
  void check_sidelined(const cluster::State& state);
  void check_one_server(const NodeMachine& machine, const Node::Standing& status);

  World& world_;
  std::vector<Seen> seen_;
  std::map<std::uint64_t, AtIndex> states_;                        // by applied index
  std::map<std::uint64_t, std::uint32_t> leaders_;                 // by term
  std::map<NodeId, std::pair<std::uint64_t, Incarnation>> boots_;  // of the last process that served
  std::map<std::string, std::uint64_t> owner_indices_, lost_through_;
  cluster::State newest_;       // that any node has had; not kept in scripted runs
  std::uint64_t appended_ = 0;  // the highest log index that any node has had
  ProposedRemovals removals_;
  std::string scratch_;
};

}  // namespace sd::sim
