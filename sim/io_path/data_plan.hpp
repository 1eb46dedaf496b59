// The faults and settings that a seed of data_plane.hpp draws.
#pragma once
#include "sim/io_path/data_wiring.hpp"

namespace sd::sim {

// What may happen in a run. A run with few kinds of faults finds what many would hide.
struct DataPlan {
  DataPlan(Random& random, bool coded) {
    const auto one_in = [&](std::uint64_t n) { return random.below(n) == 0; };
    members = one_in(3) ? 4 : 3;
    gateways = one_in(2) ? 1 : 0;
    redundancy = Redundancy::copies(one_in(4) ? 2 : 3);
    if (coded) {
      constexpr Redundancy codes[] = {{2, 1}, {2, 1}, {4, 2}, {2, 2}, {3, 1}, {3, 2}};
      redundancy = codes[random.below(std::size(codes))];
      members = redundancy.size() + random.below(2);
    }
    objects = one_in(16) ? std::vector<std::uint32_t>{0, 1, 1024} : std::vector<std::uint32_t>{0, 1};
    if (one_in(3)) objects.resize(1);
    ends = one_in(20);
    lost = one_in(2) ? random.below(60) : 0;
    repeated = one_in(2) ? random.below(60) : 0;
    overtakes = !one_in(4);
    quiet = one_in(6);
    if (!quiet) {
      power = !one_in(3);
      all_power = one_in(2);
      kills = !one_in(3);
      cuts = !one_in(3);
      moves = one_in(3);
      strict = !one_in(3);
    }
    fault_weight = 1 + random.below(1 + random.below(12));
    no_room = one_in(8);
    damage = one_in(6);
    remembered = one_in(6) ? 2 + random.below(15) : max_recent;
    guests = 1 + random.below(quiet && damage ? 2 : 12);
    lazy = random.below(8);
    budget = 1 + random.below(4);
    if (one_in(3)) limits = {1 + random.below(4), 1 + random.below(8)};
    limits.remembered_writes = remembered;
  }
  // Drawn apart, so that the other runs are as they were.
  void draw_locks(Random random) { locks = random.below(3) == 0; }
  void draw_tight(Random random) { tight = random.below(4) == 0; }
  void draw_disks(Random random) {
    if (random.below(3) == 0) disks = static_cast<std::uint8_t>(2 + random.below(2));
    lose_disks = disks > 1 && !quiet && random.below(2) == 0;
  }

  std::string text() const {
    std::string text = std::to_string(members) + "+" + std::to_string(gateways) + " nodes, " +
                       std::to_string(redundancy.data) + "+" + std::to_string(redundancy.parity) +
                       " strips; of 1000 messages " + std::to_string(lost) + " are lost, " + std::to_string(repeated) +
                       " repeated;";
    const auto add = [&](bool on, const char* name) { text += on ? std::string(" ") + name : ""; };
    add(ends, "ends");
    add(overtakes, "overtakes");
    add(quiet, "quiet");
    add(power, "power");
    add(all_power, "all_power");
    add(kills, "kills");
    add(cuts, "cuts");
    add(moves, "moves");
    add(strict, "strict");
    add(no_room, "no_room");
    add(tight, "tight");
    add(damage, "damage");
    add(locks, "locks");
    add(disks > 1, "several_disks");
    add(lose_disks, "lose_disks");
    return text + " remembered " + std::to_string(remembered) + " guests " + std::to_string(guests);
  }

  std::size_t members = 0, gateways = 0;
  Redundancy redundancy;
  // More members in trouble than an object can lose.
  bool too_many(std::size_t hurt) const { return hurt > redundancy.parity; }
  std::vector<std::uint32_t> objects;
  bool ends = false;                     // guests use the ends of objects too; their files are large then
  std::uint64_t lost = 0, repeated = 0;  // messages, of a thousand
  bool overtakes = false;                // messages overtake each other
  bool quiet = false;                    // nobody dies or is cut off
  bool power = false, all_power = false, kills = false, cuts = false;
  bool moves = false;   // the share of a member that is down goes to others
  bool strict = false;  // never more members in trouble at a time than an object has spare copies
  std::uint64_t fault_weight = 0;
  bool no_room = false, damage = false;
  bool tight = false;      // members may have space for writes, and none for copies; that excuses no error
  bool locks = false;      // clients attach the disk exclusively
  std::uint8_t disks = 1;  // of each member
  bool lose_disks = false;
  std::size_t remembered = 0;  // see Replica
  std::uint64_t guests = 0;    // requests at a time
  std::uint64_t lazy = 0;      // how much nodes lag behind the log
  std::size_t budget = 0;      // of recovery
  replication::Limits limits;
};

inline StoreOptions store_options(Random& random, bool coded) {
  StoreOptions options;
  // What is pending has to fit into a part of it.
  options.journal_bytes = coded ? 4u << 20 : 256u << 10;
  options.preallocate_journal = false;
  options.apply_bytes = (1 + random.below(8)) * limits::block_size;
  options.max_batch_records = 4 + static_cast<std::uint32_t>(random.below(8));
  options.max_batches_in_flight = 1 + static_cast<std::uint32_t>(random.below(2));
  options.apply_delay = milliseconds(random.below(2) == 0 ? 200 : 5000);
  options.checkpoint_delay = milliseconds(1 + random.below(20000));
  options.max_dirty_objects = 2 + static_cast<std::uint32_t>(random.below(6));
  options.meta_cache = static_cast<std::uint32_t>(random.below(3));
  options.reserve_bytes = 1u << 20;
  options.min_placed_bytes = options.max_batches_in_flight * limits::block_size;
  return options;
}

}  // namespace sd::sim
