// Runs the check on every node, and applies the remedies of its findings as `dog` would, in any order.
//
// Beyond them it does what docs/disasters.md says about machines: it starts those that work again, salvages the drives
// of those that do not, and replaces them. It never acknowledges a loss: see run.cpp.
//
// - A node whose log has a VDI that a forced recovery has lost does not rejoin.
// - The warning about a failed drive stays until it is dismissed, also if the node restarts without that drive.
#pragma once

#include <vector>

#include "core/api/finding.hpp"
#include "sim/disasters/hardware.hpp"

namespace sd::sim::disasters {

class Operator {
 public:
  Operator(Stage& stage, Hardware& hardware) : stage_(stage), hardware_(hardware) {}

  // Of the running nodes of the newest group, except notes.
  [[nodiscard]] std::vector<client::Finding> findings() const;
  // Does one thing, if there is any. False: there is none, now.
  bool act();

  bool gives_up_early = false;
  bool pauses_recovery = false;

 private:
  [[nodiscard]] NodeMachine* machine_of(NodeId id);
  bool undrain();
  bool look_after_machines();
  bool apply(const client::Remedy& remedy);
  bool dismiss(NodeMachine& machine, const client::Remedy& remedy);
  bool add_drive(NodeMachine& machine);
  bool declare_lost(NodeId id);
  bool replace_log();
  bool salvage(NodeMachine& host, Drive drive);
  bool order(const std::string& what, const client::SdRequest& request, const NodeMachine* at = nullptr);

  Stage& stage_;
  Hardware& hardware_;
  std::map<NodeId, MachineId> machines_;  // as last seen
  std::map<MachineId, Time> outside_since_;
  Time accepts_again_at_ = 0;
};

}  // namespace sd::sim::disasters
