// What running nodes have lost with a drive or a journal: docs/design/lost-state.md.
//
// Peering learns of a loss from the node's replies. The log has a copy only so that every node can tell an operator
// which VDIs wait, how many copies remain, and which drives can be declared lost. No guarantee depends on it.
#pragma once
#include <optional>
#include <string>

#include "core/cluster/declared_loss.hpp"

namespace sd::cluster {

class State;

struct StorageLoss {
  static constexpr std::size_t max_drives_text = 256;
  std::optional<std::uint64_t> drive_since = {};  // see Disks::missing_since
  Incarnation writes_through = 0;                 // see Disks::lost_writes
  std::string drives = {};                        // the paths of the drives that it does not use, for messages
  MissingDrives missing = {};                     // those that may have held objects
  bool is_taken_back = false;                     // in the report that ends a loss: every missing drive is back
  bool empty() const { return !drive_since && writes_through == 0; }
  friend bool operator==(const StorageLoss&, const StorageLoss&) = default;
  static void fields(auto& l, auto& f) {
    f(l.drive_since, l.writes_through);
    f.text(l.drives, max_drives_text);
    f(l.missing, l.is_taken_back);
  }
};

// Whether a member can supply the flushed writes that it took in an earlier period.
enum class Presence : std::uint8_t {
  present,
  absent,    // it took no writes in that period
  down,      // peering waits for it
  blind,     // it runs, but may have lost them; peering waits for its drive, or for an operator
  given_up,  // down or blind, and declared lost
};
Presence presence_of(const State& state, const EpochRecord& period, const RingMember& then);

}  // namespace sd::cluster
