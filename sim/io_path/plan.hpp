// What a seed draws for a run of the I/O path. Most switches are off: few kinds of fault find what many would hide.
#pragma once
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "core/base/level.hpp"
#include "core/base/limits.hpp"
#include "core/base/random.hpp"
#include "core/base/redundancy.hpp"

namespace sd::sim::io_path {

using Words = std::vector<std::string>;

struct Plan {
  // The cluster.
  bool coded = false, extents = false, cache = false, min_copies = false;
  bool single = false;        // a VDI may have one copy
  bool drives = false;        // each member has several, and objects move between them
  bool old_level = false;     // below ranges_level
  bool small_limits = false;  // of the owners' tables, windows and memory
  bool outside = false;       // the owner is mostly a node without a share of the data
  bool short_memory = false;  // replicas remember few writes
  // Requests besides reads and writes.
  bool flushes = false, fua = false, trims = false, maps = false, checks = false;
  bool whole_trims = false;  // of pieces and objects
  bool ends = false;         // guests use the ends of objects too, whose files are large then
  bool far = false;          // ... and the second page of the index
  bool many = false;         // objects, which guests begin to use one after another
  // The operator's work.
  bool snapshots = false, clones = false, flattens = false, conversions = false, handovers = false, locks = false;
  bool deletions = false;  // of snapshots and clones
  bool cancels = false;    // of conversions
  bool resizes = false;    // of a part at the end of the VDI, which guests only read
  bool holders = false;    // nodes are registered for a shared lock
  bool cleanup = false;    // in the end all is deleted or trimmed, and its space must return
  // Single messages.
  bool reorders = false, losses = false, repeats = false, delays = false, jams = false;
  bool retries = false;                      // gateways miss replies for seconds, while VDIs change their owners
  bool snags = false;                        // see snags.hpp
  bool misreads = false, bad_index = false;  // see lies.hpp
  // Nodes.
  bool kills = false, power = false, all_power = false, cuts = false, leases = false, hangups = false;
  bool stalls = false;  // of a node's incoming messages, or of its drives
  bool lags = false;    // behind the log
  bool drains = false, sidelines = false, lost_drives = false, damage = false, full = false;
  bool tight = false;          // a member has space for writes, and none for copies
  bool expels = false;         // the share of a member that is down goes to others
  bool long_absences = false;  // beyond the timeout of peering
  bool no_recovery = false;    // it is switched off until the faults and the requests have ended
  bool strict = false;         // no more members are in trouble than an object can spare, unless all lose power

  Level level = newest_level;
  Redundancy redundancy;                    // of the first VDI
  std::uint32_t members = 0, gateways = 0;  // nodes with and without a share of the data
  std::vector<std::uint32_t> objects;       // that guests use, ascending
  std::uint32_t episodes = 0;
  std::uint32_t depth = 0;  // requests in flight

  std::uint64_t used_size() const { return (objects.back() + std::uint64_t{1}) * limits::object_size; }
  bool converts() const { return conversions || cancels; }
  bool reclaims_in_absences() const { return many && deletions && has_absences(); }
  bool hides_entries() const { return deletions || resizes; }
  bool discards_records() const { return hides_entries() || conversions; }
  bool has_snapshots() const { return snapshots || hides_entries() || clones || flattens; }
  bool has_absences() const {
    return kills || power || all_power || cuts || leases || drains || sidelines || lost_drives;
  }
};

// Why these words are no plan; empty if they are one. A word is SWITCH=0 or 1: see `switches_of`.
std::string check_words(const Words& words);
// `words` must have passed that check. A drawn switch that conflicts with a word is turned off.
Plan draw_plan(Random& random, const Words& words);
// Of so many copies or strips at most.
Redundancy draw_redundancy(Random& random, bool coded, bool single, std::uint32_t members);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);  // names the switches that are on

}  // namespace sd::sim::io_path
