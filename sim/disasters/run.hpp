// A run that exceeds the redundancy, in which a simulated operator follows the product's advice.
//
// - Every wrong or failing block is in the loss record, whenever a read looks.
// - In the end, every block whose newest flushed write is physically left reads right (remnants.hpp).
// - The check is healthy only if all blocks are right, and following its advice makes it so.
// - The footprint of a very large VDI covers every object that has been written.
//
// Not checked: NBD, unflushed writes, the log's own invariants, and damaged drives. Other runs have those.
#pragma once

#include "sim/disasters/plan.hpp"
#include "sim/protection/backup_archive.hpp"
#include "sim/world.hpp"

namespace sd::sim::disasters {

Report run_seed(std::uint64_t seed, const Words& words, const protection::MakeArchive& make_archive,
                TraceSink* sink = nullptr, bool remember_hashes = false);
Plan plan_of(std::uint64_t seed, const Words& words);

}  // namespace sd::sim::disasters
