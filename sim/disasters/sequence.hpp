// The disaster of a dense run: a random sequence of steps that aims at the replicas of one object or index.
//
// Some replicas miss changes, the others are lost, and the operator declares that. The VDI is used again, a further
// loss may follow, and what can be repaired returns piece by piece. Each step waits for its effect, not for a time.
//
// - No repair takes away a flushed write that could be read before it.
// - While a copy of the index is left, an object that was never written stays readable.
#pragma once

#include <optional>
#include <vector>

#include "sim/disasters/operator.hpp"
#include "sim/disasters/protection.hpp"
#include "sim/disasters/reader.hpp"
#include "sim/disasters/snapshotter.hpp"

namespace sd::sim::disasters {

class Sequence {
 public:
  Sequence(Stage& stage, Images& images, Guest& guest, Hardware& hardware, Operator& admin, Snapshotter& snapshotter,
           std::optional<Protection>& protection)
      : stage_(stage),
        images_(images),
        guest_(guest),
        hardware_(hardware),
        operator_(admin),
        snapshotter_(snapshotter),
        protection_(protection) {}

  void run();

 private:
  void lose_replicas();
  void lose_one_drive();
  std::vector<Drive> outdate_replicas();
  void bring_back(std::vector<Drive>& outdated);
  std::vector<Drive> choose_victims(const std::vector<Drive>& outdated);
  void exclude(std::vector<Drive>& outdated);
  void lose_majority(std::vector<Drive>& outdated);
  void repair();

  void choose_target();
  NodeMachine& any_storing();  // that runs
  // The drives of running nodes that store it, in random order. Those with its remains come first.
  std::vector<Drive> holders(Oid oid);
  bool keeps_indexes();  // running nodes store each one that the VDI reads

  [[nodiscard]] bool may_take_snapshots() const;
  void change();
  void use_vdi(std::uint32_t most_steps);
  void check();
  void check_unwritten();

  void await_membership();
  void await_rest();
  void let_operator_work();

  Stage& stage_;
  Images& images_;
  Guest& guest_;
  Hardware& hardware_;
  Operator& operator_;
  Snapshotter& snapshotter_;
  std::optional<Protection>& protection_;
  Oid target_;
  bool has_lost_ = false;
  Readings shown_;  // by the last check of the VDI, which follows the last failure
  std::uint32_t created_ = 0;  // VDIs
};

}  // namespace sd::sim::disasters
