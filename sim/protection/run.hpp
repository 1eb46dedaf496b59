// A run of two clusters with a mirror, groups, schedules, backups and the trash. See docs/design/simulation.md.
#pragma once
#include <string>

#include "sim/protection/backup_archive.hpp"
#include "sim/world.hpp"

namespace sd::sim::protection {

Report run_seed(std::uint64_t seed, const MakeArchive& make_archive, TraceSink* sink, bool remember_hashes);
std::string plan_text(std::uint64_t seed);

}  // namespace sd::sim::protection
