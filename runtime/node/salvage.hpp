// Saves what can be saved of a file after an I/O error.
#pragma once
#include <expected>
#include <string>

namespace sd::runtime {

struct Salvaged {
  std::string old_name;      // the original is kept, with `.damaged` appended
  bool sync_failed = false;  // unsynced writes of the original may be missing from the copy
};

// Replaces a file by a fresh copy, so that one bad spot on a drive costs only the blocks that are on it.
// The copy has every block that can be read and holes elsewhere; it is empty if `path` is not a regular file or cannot
// be opened. The change is durable on success. On an error (an errno value) `path` has lost no data. Blocks the caller;
// copies at most limits::object_size bytes.
std::expected<Salvaged, int> salvage(const std::string& path);

// Writes the cached pages of a file to it again, so that the next sync covers those whose write-back had failed. Best
// effort: errors are ignored, and pages of zeros are skipped because they may be holes. Blocks the caller.
void redirty_cached_pages(int fd);

}  // namespace sd::runtime
