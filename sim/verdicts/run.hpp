// Runs the verdict of peering (core/replication/verdict.hpp) on the life of one object. The replicas and the owner are
// models, so a run has thousands of failures, and most peerings are cut off.
//
// - A winner has every flushed write, unless the verdict admits a loss. It has every write that was acknowledged or
//   could be read, while enough replicas hold that. It has no write that was passed over before, as long as some copy
//   still shows that.
// - The verdict names replicas that can make all others equal, and leaves no incomplete copy in use.
// - It does not wait if every replica has replied or was declared lost, or if all replicas since the last write have.
//
// Not modelled: damaged blocks, a lost log, and nodes or drives that return after a declaration.
#pragma once
#include "sim/switches.hpp"
#include "sim/world.hpp"

namespace sd::sim::verdicts {

struct Plan {
  bool coded = false;
  bool power = false;      // stops lose what is not synced
  bool moves = false;      // the ring changes
  bool full = false;       // replicas are excluded
  bool drives = false;     // drives fail
  bool journals = false;   // replicas lose flushed writes, and say so
  bool disasters = false;  // nodes are declared lost
  bool impatient = false;  // the owner stops waiting for absent nodes
};

std::string check_words(const Words& words);
Plan plan_of(std::uint64_t seed, const Words& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);
Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink = nullptr, bool remember_hashes = false);

}  // namespace sd::sim::verdicts
