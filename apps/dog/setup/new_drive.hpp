// A drive of this machine that is to become a node's. Failures throw.
#pragma once

#include <cstdint>
#include <string>

#include "apps/dog/setup/machine.hpp"

namespace sd::dog {

struct NewDrive {
  std::string path;
  bool is_device = false;
  bool needs_wipe = false;
  std::uint64_t size = 0;  // of a device
};

// Changes nothing. Refuses a drive that is in use, and without `wipe` one that holds data.
NewDrive examine_new_drive(const std::string& path, bool wipe);
// Lets the service open it, now and after a reboot.
void give_to_service(const Machine& machine, const NewDrive& drive);
void wipe_new_drive(const NewDrive& drive);

}  // namespace sd::dog
