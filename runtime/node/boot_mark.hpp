// The cluster assumes that a node which restarts without a reboot still has its unflushed writes (NodeOptions::boot).
// That is false after a failed sync. So a random number in the file `.boot` of the data directory counts as part of the
// boot id, and a node that stops on an error removes the file: its next start looks like one after a loss of power.
//
// The file is never synced, since a reboot changes the boot id anyway.
#pragma once
#include <cstdint>
#include <string>

namespace sd::runtime {

struct BootMark {
  std::uint64_t number = 0;
  bool is_new = false;  // the last process may have stopped on an error
};

// Reads the number, or draws and stores one. If it cannot be stored, every start gets another.
BootMark boot_mark(const std::string& directory);
// Needs no free space.
void remove_boot_mark(const std::string& directory);

}  // namespace sd::runtime
