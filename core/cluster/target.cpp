#include "core/cluster/target.hpp"

namespace sd::cluster {

namespace {

// A rollback makes the VDI the child of an older snapshot of the same name. A VDI that was created empty has none.
bool was_rolled_back(const State& state, const Vdi& vdi) {
  for (const Vdi* each = state.find(vdi.parent); each; each = state.find(each->parent))
    if (each->known_as < vdi.known_as) return each->name == vdi.name;
  return false;
}

}  // namespace

DiskId target_of(const State& state, const Vdi& vdi) {
  if (state.level < follow_level || !vdi.is_disk()) return vdi.disk();
  return {vdi.vid | DiskId::follows, vdi.known_as, vdi.name};
}

const Vdi* find_target(const State& state, const DiskId& id) {
  if (state.level < follow_level || (id.vid & DiskId::follows) == 0) {
    const Vdi* entry = state.find(id.vid);
    return entry && entry->created_index == id.created_index ? entry : nullptr;
  }
  if (const Vdi* same = state.disk(id.vid & ~DiskId::follows, id.created_index)) return same;
  const Vdi* named = state.find(std::string_view(id.name));
  return named && named->known_as > id.created_index && was_rolled_back(state, *named) ? named : nullptr;
}

}  // namespace sd::cluster
