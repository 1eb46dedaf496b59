// An archive in a directory. Processes exclude each other with flock. New contents wait in new/ until their save is
// committed; the next writer discards what a killed one has left there.
#pragma once
#include <memory>
#include <string>

#include "runtime/backup/archive_storage.hpp"

namespace sd::backup {

// For saving, a missing or empty directory becomes an archive. Removing also excludes readers.
std::unique_ptr<ArchiveStorage> open_archive_directory(const std::string& path, ArchivePurpose purpose);

}  // namespace sd::backup
