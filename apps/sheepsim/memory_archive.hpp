// The backup code of runtime/ for the simulator of two clusters, with its files in memory.
#pragma once
#include "sim/protection/backup_archive.hpp"

namespace sd::sim {

std::unique_ptr<protection::BackupArchive> make_memory_archive();

}  // namespace sd::sim
