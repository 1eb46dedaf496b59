// Maps and unmaps devices, for `dog` and the CSI driver. These functions fork, so the caller must have one thread.
// Expected failures are thrown as backup::CommandError. `timeout_s` bounds each wait.
#pragma once
#include <functional>
#include <optional>

#include "runtime/map/registry.hpp"

namespace sd::map {

bool has_failed(const Mapping& mapping);
// Nothing if neither the VDI nor its name is mapped. Throws if it is mapped in another way, or has failed.
std::optional<Mapping> same_mapping(const Registry& registry, const Mapping& wanted);

struct MapOptions {
  int timeout_s = 0;
  // Other programs may use the holder name. If not, its connections are left from a crash of this host, or come from a
  // clone of it, and must end first.
  bool shared_holder = false;
  std::function<void()> expect_attachable = [] {};  // may throw, to explain why the VDI cannot be attached
};
// If the VDI is mapped already, waits until its device is connected and has the mapping's size.
Mapping map_device(Registry& registry, Mapping mapping, const MapOptions& options);

// Flushes and disconnects the device, and releases the lock. With `force` it does not flush, and ignores users.
void unmap_device(Registry& registry, Mapping mapping, int timeout_s, bool force);

// Starts a supervisor unless there is one. For `socket` see start_supervisor.
void expect_supervisor(int timeout_s, Registry& registry, const Mapping& mapping, int socket = -1);

}  // namespace sd::map
