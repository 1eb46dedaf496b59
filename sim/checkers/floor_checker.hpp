// Checks --min-copies from outside: a write must not be acknowledged if, from its beginning to its end, nodes in too
// few zones took part in writes.
#pragma once
#include <cstdint>
#include <map>
#include <string>

#include "core/cluster/state.hpp"

namespace sd::sim {

class PoolModel;

class FloorChecker {
 public:
  // Each state that a node has applied. With `pools`, the failure domains of each VDI's pool count as zones.
  void on_state(const cluster::State& state, const PoolModel* pools);
  // `oldest_index`: the least that any node had applied when the write began.
  bool may_acknowledge(const std::string& vdi, std::uint64_t oldest_index) const;

 private:
  std::map<std::string, std::uint64_t> last_writable_;  // a log index, by the name of the VDI
};

}  // namespace sd::sim
