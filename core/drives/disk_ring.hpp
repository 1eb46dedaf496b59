// The disks of a node, where each object is, and where it should be.
//
// Each disk has as many places on a ring as fit its size: a further disk takes its share of the objects and moves no
// others. The ring only says where an object should be. Where it is, the stores know.
#pragma once
#include <memory>
#include <vector>

#include "core/drives/drive_map.hpp"
#include "core/drives/remote_store.hpp"
#include "core/ring/ring.hpp"
#include "core/store/store.hpp"

namespace sd::disks {

struct Disk {
  std::uint8_t number = 0;
  std::uint64_t id = 0;
  DiskStore* store = nullptr;  // one of the next two
  Store* local = nullptr;
  RemoteStore* remote = nullptr;
  std::unique_ptr<DiskStore> owned;
  bool used = false;   // it has opened
  bool fresh = false;  // it has never held an object, and takes none before Disks::admit
  bool spent = false;  // nothing was on it when it was removed
  bool emptying = false;
  bool crowded = false;  // nearly full: new objects go elsewhere
  std::uint64_t free = 0, total = 0;
  std::uint64_t keep_free = 0;  // no move takes it
  std::uint64_t weighed = 0;    // `total` as the ring has it

  std::uint64_t left() const { return total == 0 ? UINT64_MAX : store->space_left(); }
  bool takes_moves() const { return used && !emptying && !crowded && left() > keep_free; }
};

class DiskRing {
 public:
  std::vector<Disk> all;  // by number

  // Says anew how much of the ring each has: after one was taken into use, emptied, weighed or removed.
  void lay_out();
  DriveMap map() const;
  Disk* find(std::uint8_t number);
  // The store that has the object, or would get it.
  DiskStore& of(Oid oid) const { return all.size() == 1 ? *all.front().store : *disk_of(oid).store; }
  std::vector<const Disk*> holders(Oid oid) const;
  // Where the object should go from this disk; null: it may stay.
  const Disk* better_place(Oid oid, const Disk& now) const;

 private:
  const Disk& disk_of(Oid oid) const;
  const Disk& home_of(Oid oid) const;
  const Disk& by_id(std::uint64_t id) const;

  Ring ring_;  // of those that are used and not being emptied; of all that are used if there are none
};

}  // namespace sd::disks
