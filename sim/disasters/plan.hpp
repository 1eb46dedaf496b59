// What a seed draws for a run that exceeds the redundancy.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "sim/config.hpp"
#include "sim/decision_log.hpp"
#include "sim/switches.hpp"

namespace sd::sim::disasters {

struct Plan {
  Config cluster;
  std::uint32_t objects = 0;    // of each VDI
  std::uint32_t untouched = 0;  // of those, the first ones: a dense run leaves them alone
  bool coded = false, drives = false, extents = false, shards = false;
  bool snapshots = false, conversions = false, full_drives = false, restarts = false;
  bool majority = false;     // it may be lost
  bool directories = false;  // all data directories are lost, instead of nodes or drives
  bool returns = false;      // some of what was lost comes back
  bool twice = false;        // a second disaster follows
  bool hasty = false;        // the operator gives up data before trying the other remedies
  bool huge = false;         // the VDIs have 4 TB, of which guests use the beginning
  bool trims = false;        // guests trim much, and snapshots are often deleted at once
  bool mirror = false;       // a second cluster receives a VDI, which is also backed up

  bool dense = false;    // a short run that aims its failures: see sequence.hpp. Only such runs have the following.
  bool indexes = false;  // it aims at the replicas of an index, instead of those of a data object
  bool late_recovery = false;  // recovery is switched off during the failures
  bool rebuilds = false;       // single nodes lose their data directories
  bool salvages = false;       // what is lost never returns to its node, but can often be salvaged
  bool wide = false;           // many nodes store data, so that an object can outlive its index
  bool mild = false;           // only one drive is lost, so the operator gives up no data
};

// Why these words are no plan; empty if they are one. A word is SWITCH=0 or 1: see `to_text`.
std::string check_words(const Words& words);
// `words` must have passed that check.
Plan draw_plan(Decisions& decisions, const Words& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);

}  // namespace sd::sim::disasters
