// The disks of one node, each with an object store of its own, and which of them holds an object.
//
// An object, with all its strips, is on one disk. New ones are dealt out by a ring on which each disk has as many
// places as fit its size: a further disk takes its share of the objects and moves no others. Where an object is, the
// stores know; the ring only says where it should be. What should be elsewhere goes there in the background, one object
// at a time (move.hpp): after a disk was added, while one is emptied, and when one is nearly full.
//
// Disk 0 is that of the data directory, which also holds who the node is and its log. If it fails, so does the node.
// Any other disk takes only its objects with it. What was there nobody knows, so the node says of every object that it
// does not have: it may have had it (`missing_since`). That ends when the cluster has made every object redundant.
//
// Calls are those of Store, and answered like them, with these differences: each answer first goes through `ended`, and
// nothing may be asked of an object that `holds_back` names.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/random.hpp"
#include "core/disks/move.hpp"
#include "core/disks/remote_store.hpp"
#include "core/ring/ring.hpp"
#include "core/store/store.hpp"

namespace sd {

class Disks final : public StoreCalls {
 public:
  // A disk as operators see it.
  struct Info {
    std::uint8_t number = 0;
    bool opening = false, emptying = false;
    std::uint64_t objects = 0, free = 0, total = 0;
  };

  // `options` are those of each store; they share out its memory among `expected` disks. The stores are dealt
  // out to `store_loops` further loops (store_loop.hpp); 0: they run in this one.
  Disks(StoreOptions options, std::size_t expected, BufferPool& pool, std::uint64_t random_seed,
        std::uint8_t store_loops = 0);
  // A single store that belongs to somebody else.
  Disks(Store& only, BufferPool& pool);
  ~Disks() override;

  // Opens the store of a disk; it is used once it is ready. `id` is the disk's for life: its places on the ring hang on
  // it.
  void add(Time now, std::uint8_t number, std::uint64_t id, StoreEffects& out);
  // Its objects go to the other disks, and new ones too; or no longer.
  void empty(std::uint8_t number, bool on);
  // It is not used any more. Whatever is still there is lost to this node; then it is named by `take_failed`.
  void take_out(Time now, std::uint8_t number, std::string why, StoreEffects& out);
  bool is_empty(std::uint8_t number) const;  // nothing is left there, not even files
  bool ready() const;                        // every disk that was added
  bool failed() const;                       // the first has
  // Further disks that have failed and are gone since the last call.
  std::vector<std::uint8_t> take_failed() { return std::exchange(failed_, {}); }

  // A disk was lost when this much of the cluster's log had been applied, or is missing at a start (0).
  void miss(std::uint64_t since) { missing_since_ = since; }
  // That it is lost is durable, so that it never comes back with what it had. Until then nothing is said of objects
  // that may have been there. True if something waited for that.
  bool loss_is_noted() { return std::exchange(unnoted_, false); }
  // Until every object is redundant in an epoch that began later.
  std::optional<std::uint64_t> missing_since() const { return missing_since_; }
  void miss_nothing() { missing_since_.reset(); }

  void on_disk(Time now, DiskDone&& done, StoreEffects& out);
  void on_report(LoopReport&& report, StoreEffects& out);
  std::vector<LoopOrder>& orders() { return orders_; }  // to be sent, and emptied
  void tick(Time now, StoreEffects& out);
  Time next_deadline() const;
  void flush_batch(Time now, StoreEffects& out);
  void set_space(std::uint8_t number, std::uint64_t free_bytes, std::uint64_t total_bytes);
  std::uint64_t space_left() const;  // on the disk with most room

  // --- Moving objects from disk to disk

  // One that is not where it should be, and that `may_move`. It looks at so many objects only, and goes on the next
  // time.
  std::optional<Oid> next_to_move(const std::function<bool(Oid)>& may_move);
  void move(Time now, Oid oid, std::uint64_t ticket, StoreEffects& out);
  // The answer to the call of that ticket. True: the move has ended.
  bool on_moving(Time now, StoreDone&& done, StoreEffects& out);
  // It is being moved, or it is on two disks and nobody has looked yet which counts, or a disk has just been lost and
  // perhaps had it.
  bool holds_back(Oid oid) const {
    return (move_ && move_->oid() == oid) || doubles_.contains(oid) || (unnoted_ && !holds(oid));
  }
  bool moving() const { return move_.has_value(); }
  std::uint64_t moved_objects() const { return moved_objects_; }
  std::uint64_t moved_bytes() const { return moved_bytes_; }

  // --- As Store has them

  // False: other disks have yet to answer, and the ticket stays in use.
  bool ended(StoreDone& done);
  void call(Time now, StoreCall&& call, StoreEffects& out) override;
  void give_up_sync(ObjectKey key) override { of(key.oid).give_up_sync(key); }
  std::vector<std::uint8_t> strips(Oid oid) const override { return of(oid).strips(oid); }
  bool holds(Oid oid) const override { return of(oid).holds(oid); }
  std::vector<Oid> objects() const override;  // of all disks
  StoreStats stats() const;                   // likewise, added up

  std::vector<Info> infos() const;
  // Each that runs in this loop, for those who check or count what is inside.
  void each(const std::function<void(std::uint8_t number, const Store& store)>& look) const;
  // Names an invariant that does not hold; empty if all do.
  std::string check_state() const;

 private:
  struct Disk {
    std::uint8_t number = 0;
    std::uint64_t id = 0;
    DiskStore* store = nullptr;  // one of the next two
    Store* local = nullptr;
    disks::RemoteStore* remote = nullptr;
    std::unique_ptr<DiskStore> owned;
    bool used = false;   // it has opened
    bool spent = false;  // nothing was on it when it was removed
    bool emptying = false;
    bool crowded = false;  // nearly full: new objects go elsewhere
    std::uint64_t free = 0, total = 0;
    std::uint64_t weighed = 0;  // `total` as the ring has it

    std::uint64_t left() const { return total == 0 ? UINT64_MAX : store->space_left(); }
  };
  struct Flush {
    std::size_t left = 0;
    Status status = Status::ok;
  };

  std::uint8_t idlest_loop() const;
  DiskStore& of(Oid oid) const { return disks_.size() == 1 ? *disks_.front().store : *disk_of(oid).store; }
  const Disk& disk_of(Oid oid) const;
  const Disk& home_of(Oid oid) const;
  // Where the object should go from this disk; null: it may stay.
  const Disk* better_place(Oid oid, const Disk& now) const;
  std::vector<const Disk*> holders(Oid oid) const;
  const Disk& by_id(std::uint64_t id) const;
  Disk* find(std::uint8_t number);
  void notice_changes();
  void take_into_use(Disk& disk);
  void lay_out();
  void look_again() { scan_ = {}, scanned_ = false; }

  StoreOptions options_;
  BufferPool& pool_;
  Random random_;
  std::uint8_t store_loops_ = 0;
  std::vector<LoopOrder> orders_;
  std::vector<Disk> disks_;  // by number
  Ring ring_;                // of those that are used and not being emptied; of all that are used if there are none
  std::optional<std::uint64_t> missing_since_;
  bool unnoted_ = false;
  std::vector<std::uint8_t> failed_;
  std::map<std::uint64_t, Flush> flushes_;  // on several disks, by ticket

  std::optional<disks::Move> move_;
  // What is on two disks, and whether it is tried the other way round next time: a strip of which something is pending
  // cannot move, the others can join it.
  std::map<Oid, bool> doubles_;
  // The search for objects that are on the wrong disk.
  struct Scan {
    std::size_t disk = 0;
    std::vector<Oid> objects;
    std::size_t next = 0;
    bool listed = false;
    bool skipped = false;  // something was in use
  };
  Scan scan_;
  bool scanned_ = true;  // nothing is on a wrong disk
  std::uint64_t moved_objects_ = 0, moved_bytes_ = 0;
};

}  // namespace sd
