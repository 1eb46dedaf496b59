#include "core/cluster/disk_lookup.hpp"

#include "core/cluster/quota.hpp"
#include "core/cluster/vdi_name.hpp"

namespace sd::cluster {

static std::pair<std::uint32_t, Vid> kind_of(const Vdi& vdi) {
  return {std::uint32_t{vdi.pool} << 24 | std::uint32_t{vdi.copies} << 16 | vdi.policy << 8 | vdi.min_copies, vdi.vid};
}

// `sign` is 1 or -1.
static void add_to_sums(std::map<PoolId, DiskLookup::PoolSums>& pools, const Vdi& vdi, int sign) {
  DiskLookup::PoolSums& sums = pools[vdi.pool];
  if (!is_hidden_name(vdi.name) && !is_hidden_name(vdi.tag))
    (vdi.is_disk() ? sums.vdis : sums.snapshots) += static_cast<std::uint32_t>(sign);
  if (vdi.is_disk()) sums.counted_bytes += static_cast<__uint128_t>(sign) * counted_bytes(vdi, vdi.name);
  if (sums == DiskLookup::PoolSums{}) pools.erase(vdi.pool);
}

bool DiskLookup::add(const Vdi& vdi) {
  if (vdi.deleting) return deleting.insert(vdi.vid), true;
  kinds.insert(kinds.end(), kind_of(vdi));
  if (vdi.handed_over != 0) handovers.emplace(vdi.handed_over, vdi.vid);
  if (vdi.parent != 0) children.emplace(vdi.parent, vdi.vid);
  if (vdi.predecessor != 0) return true;
  if (!vdi.hidden) known.emplace(vdi.known_as, vdi.vid);
  if (vdi.frozen != 0) {
    if (!vdi.sealed) unsealed.insert(vdi.vid);
    if (vdi.unflushed) unflushed.insert(vdi.vid);
    if (vdi.hidden) hidden.insert(vdi.vid);
    if (vdi.hidden) return true;
    tags.emplace(std::hash<std::string>()(vdi.tag), vdi.vid);
    const bool is_new = snapshots.emplace(vdi.full_name(), vdi.vid).second;
    if (is_new) add_to_sums(pools, vdi, 1);
    return is_new;
  }
  if (vdi.successor != 0) converting.insert(vdi.vid);
  if (vdi.lock.held()) locked.insert(vdi.vid);
  const bool is_new = live.emplace(vdi.name, vdi.vid).second;
  if (!is_new) return false;
  live_bytes += vdi.size;
  add_to_sums(pools, vdi, 1);
  return true;
}

void DiskLookup::remove(const Vdi& vdi) {
  children.erase({vdi.parent, vdi.vid});
  deleting.erase(vdi.vid);
  kinds.erase(kind_of(vdi));
  handovers.erase({vdi.handed_over, vdi.vid});
  converting.erase(vdi.vid);
  locked.erase(vdi.vid);
  unsealed.erase(vdi.vid);
  unflushed.erase(vdi.vid);
  hidden.erase(vdi.vid);
  tags.erase({std::hash<std::string>()(vdi.tag), vdi.vid});
  if (vdi.is_snapshot() && snapshots.erase(vdi.full_name()) > 0) add_to_sums(pools, vdi, -1);
  if (const auto at = known.find(vdi.known_as); at != known.end() && at->second == vdi.vid) known.erase(at);
  if (!vdi.is_disk() || live.erase(vdi.name) == 0) return;
  live_bytes -= vdi.size;
  add_to_sums(pools, vdi, -1);
}

std::optional<DiskLookup> DiskLookup::of(const std::map<Vid, Vdi>& vdis) {
  const auto find = [&](Vid vid) {
    const auto at = vdis.find(vid);
    return at == vdis.end() ? nullptr : &at->second;
  };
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
