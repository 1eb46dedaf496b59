#include "core/drives/disk_ring.hpp"

#include <algorithm>

namespace sd::disks {

namespace {

constexpr std::uint16_t most_places = 256;  // of the largest disk on the ring

// Of the object's hash on the ring of the cluster only a few arcs belong to this node. Here all of the circle counts.
Oid spread(Oid oid) { return {oid.value * 0x9e3779b97f4a7c15ull ^ oid.value >> 29}; }

}  // namespace

void DiskRing::lay_out() {
  if (all.size() == 1) {
    ring_ = Ring(std::vector<RingNode>{{all.front().id, all.front().number, 1}});
    return;
  }
  std::vector<RingNode> places;
  for (const bool also_emptied : {false, true}) {
    std::uint64_t largest = 0;
    for (const Disk& disk : all)
      if (!disk.emptying || also_emptied) largest = std::max(largest, disk.weighed);
    for (const Disk& disk : all) {
      if (!disk.used || (disk.emptying && !also_emptied)) continue;
      const auto vnodes = largest == 0
                              ? most_places
                              : static_cast<std::uint16_t>(std::max<std::uint64_t>(
                                    1, disk.weighed / 1024 * most_places / std::max<std::uint64_t>(largest / 1024, 1)));
      places.push_back({disk.id, disk.number, vnodes});
    }
    if (!places.empty()) break;
  }
  ring_ = Ring(places);
}

DriveMap DiskRing::map() const {
  DriveMap map{ring_, {}};
  for (const Disk& disk : all)
    if (disk.used) map.drives.push_back({disk.id, disk.number, disk.remote ? disk.remote->loop() : ShardIndex{0}});
  return map;
}

DriveMap::Drive DriveMap::home_of(Oid oid) const {
  if (drives.size() <= 1) return drives.empty() ? Drive{} : drives.front();
  return *std::ranges::find(drives, ring.locate(spread(oid), 1).front(), &Drive::id);
}

Disk* DiskRing::find(std::uint8_t number) {
  const auto at = std::ranges::find(all, number, &Disk::number);
  return at == all.end() ? nullptr : &*at;
}

const Disk& DiskRing::by_id(std::uint64_t id) const { return *std::ranges::find(all, id, &Disk::id); }

const Disk& DiskRing::home_of(Oid oid) const {
  if (all.size() == 1) return all.front();
  const ActingSet first = ring_.locate(spread(oid), 1);
  if (first.empty()) return all.front();
  const Disk& disk = by_id(first.front());
  if (!disk.crowded) return disk;
  for (const std::uint64_t id : ring_.locate(spread(oid), all.size()))
    if (const Disk& other = by_id(id); !other.crowded) return other;
  return disk;
}

const Disk& DiskRing::disk_of(Oid oid) const {
  const Disk& home = home_of(oid);
  if (home.store->holds(oid)) return home;
  for (const Disk& disk : all)
    if (disk.used && &disk != &home && disk.store->holds(oid)) return disk;
  return home;
}

std::vector<const Disk*> DiskRing::holders(Oid oid) const {
  std::vector<const Disk*> holders;
  for (const Disk& disk : all)
    if (disk.used && disk.store->holds(oid)) holders.push_back(&disk);
  return holders;
}

// What left a disk that was nearly full comes back only when there is much room: else it would go to and fro for ever.
const Disk* DiskRing::better_place(Oid oid, const Disk& now) const {
  const Disk& home = home_of(oid);
  if (now.emptying && !home.takes_moves())
    for (const std::uint64_t id : ring_.locate(spread(oid), all.size()))
      if (const Disk& other = by_id(id); other.takes_moves()) return &other;
  if (&home == &now || !home.takes_moves()) return nullptr;
  if (now.emptying || now.crowded) return &home;
  return home.total == 0 || home.left() > home.total / 10 ? &home : nullptr;
}

}  // namespace sd::disks
