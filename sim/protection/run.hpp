// A run of two clusters with a mirror, groups, schedules, backups and the trash. See docs/design/simulation.md.
#pragma once
#include <string>

#include "sim/protection/backup_archive.hpp"
#include "sim/protection/plan.hpp"
#include "sim/world.hpp"

namespace sd::sim::protection {

// For `words`, see plan.hpp.
Report run_seed(std::uint64_t seed, const Names& words, const MakeArchive& make_archive, TraceSink* sink,
                bool remember_hashes);
Plan plan_of(std::uint64_t seed, const Names& words);

}  // namespace sd::sim::protection
