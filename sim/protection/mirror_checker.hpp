// The promises of a mirror, beyond the data that History judges:
// - The target switches all VDIs at once to a newer cut, with its sizes and attributes.
// - A planned switch-over loses no acknowledged write, never leaves two primaries, and hands over no known damage.
// - A verification with a short period completes.
// - A side that was promoted keeps its VDIs until the other side has them, or until its operator discards them.
// - An undisturbed transfer sends at most 1.2 times the changed blocks, also after a failback. Its verification finds
//   no difference, which it would repair in silence.
// - A resumed transfer goes on from its seeds, and asks for none of them again.
// - An erase restarts a transfer, so none begins while a conversion keeps that transfer from recording progress.
// - With correct clocks, the lag is the age of the target's cut, and a finding beyond its limit.
#pragma once
#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/protection/inventory.hpp"

namespace sd::sim::protection {

class MirrorChecker {
 public:
  MirrorChecker(Context& context, History& history, Clusters sites, std::array<Inventory*, 2> inventories);
  void on_write_sent(std::uint64_t ticket, std::uint64_t bytes) { sent_bytes_[ticket] += bytes; }
  void on_mismatch(std::uint64_t ticket) { mismatched_.insert(ticket); }
  void on_corruption(std::size_t target) { sides_[target].disturbed = true; }
  // Until the target has a cut that was taken after `since`.
  std::string waiting_for(Time since) const;

 private:
  struct Side {
    Cluster* site = nullptr;
    Inventory* inventory = nullptr;
    bool has_unsent_writes = false;
    Time demoted = never;    // since its last promotion, and not followed by one of the other side
    Time received = 0;       // when the newest cut was taken that it has received
    bool disturbed = false;  // its transfer was resumed or corrupted, or lost power
    bool fails_back = false;
    std::uint64_t seeded_until = 0;  // when the present attempt began
  };
  struct Taken {
    std::uint64_t wall_s = 0;
    std::vector<cluster::VdiName> members;
  };
  void on_transition(const Transition& change, Side& side, Side& peer);
  void follow_transfer(const Transition& change, Side& side);
  void on_promotion(const Transition& change, Side& side, Side& peer);
  void on_switch(const Transition& change, Side& side, Side& peer);
  void check_lag(const Transition& change, const Side& side);
  void check_bytes(const cluster::Mirror& before, const Side& side);
  Image* image_of(const std::string& vdi, std::uint64_t serial) const;

  Context& context_;
  History& history_;
  std::array<Side, 2> sides_;
  Time last_forced_ = 0;
  std::map<std::uint64_t, std::uint64_t> sent_bytes_;              // by ticket
  std::set<std::uint64_t> mismatched_;                             // tickets
  std::set<std::uint64_t> pushed_out_;                             // serials of cuts that a full list has dropped
  std::map<std::uint64_t, Taken> cuts_;                            // by serial
  std::map<std::string, std::map<std::string, Time>> attributes_;  // of each VDI, and until when a primary had them
};

}  // namespace sd::sim::protection
