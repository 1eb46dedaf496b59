// A process that maps and unmaps devices for the plugin.
//
// Mapping forks, which gRPC's threads rule out. Running `dog vdi map` would work, but each supervisor would then keep
// its own relocated libraries. As children of this process, they share them.
#pragma once
#include <filesystem>

#include "runtime/map/mapping.hpp"

namespace sd::csi {

class Mapper {
 public:
  // Call it before any thread starts. `directory` is private. The process ends with the calling thread.
  Mapper(const std::filesystem::path& directory, int timeout_s);
  void wait_for_exit() const;

  // See runtime/map/operations.hpp. To unmap what is not stored only removes orphans.
  enum class Action : char { map, supervise, unmap, unmap_by_force };
  // Any thread may call it. Returns the mapping as it is afterwards, or throws a Refusal.
  map::Mapping run(Action action, const map::Mapping& mapping) const;

 private:
  std::string socket_;
  int process_ = 0;
};

}  // namespace sd::csi
