// The machines and drives of the main cluster: which have failed, and which of those can be made to work again.
#pragma once

#include <map>
#include <set>

#include "sim/disasters/remnants.hpp"

namespace sd::sim::disasters {

class Hardware {
 public:
  Hardware(Stage& stage, Guest& guest, Remnants& remnants) : stage_(stage), guest_(guest), remnants_(remnants) {}

  // Failures beyond the redundancy, with writes in between. It calls `meanwhile` after those.
  void strike(const std::function<void()>& meanwhile);
  void restart_one();  // for a moment, perhaps by a loss of power
  void free_space();
  // The snapshot may enter the log before the report of a drive that has already failed.
  void before_snapshot(Image& image, std::uint64_t entry);
  // Whatever can be repaired is from now on.
  void repair_all();

  // --- For a sequence: hardware_aimed.cpp. What fails here works again only after a repair.
  bool interrupt(Drive drive, bool with_node);  // it misses writes. False: the majority cannot spare the node.
  bool lose(Drive drive);                       // it or its node, which may be for good. Likewise.
  void bring_back(Drive drive);                 // what was interrupted
  std::optional<Drive> repair_one();            // the operator then decides how to use it
  void rebuild(MachineId node);                 // it loses its data directory, and its failed drives work again
  void lose_directories();
  void restart(NodeMachine& victim, bool without_last_drive = false);  // and waits until it has opened its drives
  void leave_space(MachineId node, std::uint64_t bytes);

  // --- For the operator
  [[nodiscard]] bool can_start(MachineId node) const;
  [[nodiscard]] bool is_dead(MachineId node) const { return nodes_.contains(node) && nodes_.at(node) == never; }
  [[nodiscard]] bool can_use(Drive drive) const;
  [[nodiscard]] std::vector<Drive> usable_drives_of_dead() const;  // that were not salvaged yet
  void start(MachineId node);
  void take_back(MachineId node);
  void on_salvaged(Drive drive);
  void discard(Drive drive);
  void keep(Drive drive);        // its salvage has left objects that this cluster cannot use
  void on_exit(MachineId node);  // it cannot rejoin, but its drives work
  [[nodiscard]] bool has_failed(MachineId node) const { return nodes_.contains(node); }
  [[nodiscard]] bool is_to_salvage(Drive drive) const;  // now or later
  [[nodiscard]] bool has_drives_to_salvage(MachineId node) const;
  void replace(MachineId node);  // by a new machine at its address
  void on_log_replaced(std::uint64_t kept_index);
  // It had applied the creation of a VDI that a forced recovery has lost.
  [[nodiscard]] bool has_newer_log(MachineId node) const { return with_newer_log_.contains(node); }

  bool has_lost_a_witness = false;  // some drive that returns cannot vouch for its copies
  bool has_destroyed_a_drive = false;

 private:
  static constexpr Time when_repaired = never - 1;

  NodeMachine& machine(MachineId node) { return *stage_.main().world.nodes[node]; }
  Time draw_return();
  [[nodiscard]] bool may_stop(const NodeMachine& machine) const;
  [[nodiscard]] bool keeps_majority_without(const NodeMachine& machine) const;
  void fail_drive(NodeMachine& victim);
  void fail_drive(NodeMachine& victim, std::uint8_t number, Time back, bool while_down);
  void fail_node(NodeMachine& victim, Time back);
  void crash(NodeMachine& victim, bool by_power);
  void fail_one(bool for_long);
  void await_open(NodeMachine& node);
  void rebuild_without_a_drive(NodeMachine& victim);
  void assess();

  Stage& stage_;
  Guest& guest_;
  Remnants& remnants_;
  cluster::State state_;             // the newest that was seen
  std::map<MachineId, Time> nodes_;  // that have failed, and when they can start
  std::map<Drive, Time> drives_;     // likewise; those of a dead node are not listed if they died with it
  std::map<MachineId, std::uint64_t> last_applied_;                   // when each node last failed
  std::map<MachineId, std::pair<NodeId, std::uint64_t>> unreported_;  // nodes, and the log index when a drive failed
  std::set<Drive> salvaged_;
  std::map<MachineId, std::uint64_t>
      last_created_;  // the log index of the newest VDI that each node knew when it failed
  std::set<MachineId> replaced_, with_newer_log_;
};

}  // namespace sd::sim::disasters
