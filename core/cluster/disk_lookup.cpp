#include "core/cluster/disk_lookup.hpp"

namespace sd::cluster {

bool DiskLookup::add(const Vdi& vdi) {
  if (vdi.deleting) return true;
  if (vdi.parent != 0) children.emplace(vdi.parent, vdi.vid);
  if (vdi.predecessor != 0) return true;
  if (vdi.frozen != 0) {
    if (!vdi.sealed) unsealed.insert(vdi.vid);
    if (vdi.unflushed) unflushed.insert(vdi.vid);
    if (vdi.hidden) hidden.insert(vdi.vid);
    return vdi.hidden || snapshots.emplace(vdi.full_name(), vdi.vid).second;
  }
  if (vdi.known_as != vdi.created_index) converted.emplace(vdi.known_as, vdi.vid);
  if (vdi.successor != 0) converting.insert(vdi.vid);
  if (vdi.lock.held()) locked.insert(vdi.vid);
  return live.emplace(vdi.name, vdi.vid).second;
}

void DiskLookup::remove(const Vdi& vdi) {
  children.erase({vdi.parent, vdi.vid});
  converting.erase(vdi.vid);
  locked.erase(vdi.vid);
  unsealed.erase(vdi.vid);
  unflushed.erase(vdi.vid);
  hidden.erase(vdi.vid);
  if (vdi.is_snapshot()) snapshots.erase(vdi.full_name());
  if (!vdi.is_disk()) return;
  live.erase(vdi.name);
  converted.erase(vdi.known_as);
}

std::optional<DiskLookup> DiskLookup::of(const std::map<Vid, Vdi>& vdis) {
  const auto find = [&](Vid vid) { return vdis.contains(vid) ? &vdis.at(vid) : nullptr; };
  DiskLookup lookup;
  for (const auto& [vid, vdi] : vdis) {
    if (vdi.predecessor != 0) {
      const Vdi* disk = find(vdi.predecessor);
      if (vdi.deleting || !disk || disk->successor != vid) return {};
    }
    if (vdi.is_disk() && vdi.successor != 0) {
      const Vdi* successor = find(vdi.successor);
      if (!successor || successor->predecessor != vid) return {};
    }
    // Each is older than its children, so there is no way round.
    if (!vdi.deleting && vdi.parent != 0) {
      const Vdi* parent = find(vdi.parent);
      if (!parent || parent->deleting || parent->created_index >= parent->frozen || parent->frozen > vdi.created_index)
        return {};
    }
    if (!lookup.add(vdi)) return {};
  }
  return lookup;
}

}  // namespace sd::cluster
