// Brings the objects of a node to the disks where they should be, in the background and one at a time (move.hpp): after
// a disk was added, while one is emptied, when one is nearly full, and when a crash has left an object on two.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "core/drives/disk_ring.hpp"
#include "core/drives/move.hpp"

namespace sd::disks {

class Mover {
 public:
  Mover(const DiskRing& disks, BufferPool& pool) : disks_(disks), pool_(pool) {}

  // One that is not where it should be, and that `may_move`. It looks at so many objects only, and goes on the next
  // time.
  std::optional<Oid> next_to_move(const std::function<bool(Oid)>& may_move);
  void move(Time now, Oid oid, std::uint64_t ticket, StoreEffects& out, RemainsRules remains = {});
  // The answer to the call of that ticket. True: the move has ended.
  bool on_moving(Time now, StoreDone&& done, StoreEffects& out);
  bool moving() const { return move_.has_value(); }
  // The object in which the last move has met damage, once. The caller has it repaired.
  std::optional<Oid> take_damaged() { return std::exchange(damaged_, std::nullopt); }
  // A repair has read the whole object. If the damage keeps coming back, the object moves with it, and is repaired at
  // its new place.
  void on_repaired(Oid oid, bool found_damage);
  std::uint64_t moved_objects() const { return moved_objects_; }
  std::uint64_t moved_bytes() const { return moved_bytes_; }
  // It is being moved, or it is on two disks and nobody has looked yet which counts.
  bool holds_back(Oid oid) const { return (move_ && move_->oid() == oid) || doubles_.contains(oid); }
  [[nodiscard]] bool has_doubles() const { return !doubles_.empty(); }
  // Appends all such objects. False if they are more than a few.
  bool list_held(std::vector<Oid>& objects) const;
  bool uses(const Disk& disk) const { return move_ && move_->uses(*disk.store); }

  void on_opened(const Disk& disk);
  void on_failed(const Disk& disk);  // before it is removed; forget_singles afterwards
  void forget_singles();
  // Objects may belong elsewhere now.
  void look_again() { scan_ = {}, scanned_ = false; }
  // Likewise, but a search that is under way goes on.
  void try_again() { scanned_ = false; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  const DiskRing& disks_;
  BufferPool& pool_;
  std::optional<Move> move_;
  // What is on two disks, and whether it is tried the other way round next time: a strip of which something is pending
  // cannot move, the others can join it.
  std::map<Oid, bool> doubles_;
  Oid last_moved_;  // the doubles take turns, so that one which waits for space holds up no other
  std::optional<Oid> damaged_;
  std::map<Oid, unsigned> repairs_;  // of objects that damage has kept from moving
  // The search for objects that are on the wrong disk.
  struct Scan {
    std::size_t disk = 0;
    Oid next;
    bool skipped = false;  // something was in use
  };
  Scan scan_;
  bool scanned_ = true;  // nothing is on a wrong disk
  std::uint64_t moved_objects_ = 0, moved_bytes_ = 0;
};

}  // namespace sd::disks
