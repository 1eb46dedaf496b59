// What a run of the replicas' simulator consists of.
#pragma once
#include "core/base/level.hpp"
#include "core/base/redundancy.hpp"
#include "sim/switches.hpp"

namespace sd::sim::replicas {

struct Plan {
  bool coded = false;
  bool drives = false;  // several in each node, which are emptied in turn
  bool shards = false;  // a second one runs some of the drives
  bool old_level = false;
  bool wide = false;         // writes of up to a chunk
  bool little_room = false;  // for pending writes
  bool tight = false;        // drives have little or no space
  bool rot = false;          // blocks are damaged, and reads fail
  bool crashes = false;
  bool lost_metadata = false;
  bool lost_writes = false;  // a node restarts and says that it has lost flushed writes
  bool lost_drives = false;
  bool removals = false;   // of copies, and of VDIs whose numbers are used again
  bool impatient = false;  // the owner often stops waiting
  bool late = false;       // messages are lost, delayed and repeated

  Level level = newest_level;
  Redundancy redundancy;  // there is a node for each copy or strip
  std::uint32_t objects = 1;
};

std::string check_words(const Words& words);
Plan plan_of(std::uint64_t seed, const Words& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);

}  // namespace sd::sim::replicas
