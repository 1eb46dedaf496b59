// The disaster of a dense run: a random sequence of steps that aims at the replicas of one object or index.
//
// Some replicas miss changes, the others are lost, and the operator declares that. The VDI is used again, a further
// loss may follow, and what can be repaired returns piece by piece. Each step waits for its effect, not for a time.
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
  void prepare();
  void declare_loss();
  void repair();

  void lose_replicas();
  [[nodiscard]] std::uint32_t draw_interruptions(bool begins_with_drive);
  void outdate_replicas();
  std::vector<Drive> draw_victims();
  void exclude_outdated();
  void bring_back_outdated();
  void lose_majority();
  void lose_one_drive();

  [[nodiscard]] bool may_take_snapshots() const;
  void change();
  void use_vdi();
  void check();

  Stage& stage_;
  Images& images_;
  Guest& guest_;
  Hardware& hardware_;
  Operator& operator_;
  Snapshotter& snapshotter_;
  std::optional<Protection>& protection_;
  Oid target_;
  std::vector<Drive> outdated_;  // they have missed changes, and are still away
  bool has_declared_ = false;
  Readings shown_;             // by the last check of the VDI, which follows the last failure
  std::uint32_t created_ = 0;  // VDIs
};

}  // namespace sd::sim::disasters
