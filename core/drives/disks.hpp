// The disks of one node, each with an object store of its own, and which of them holds an object.
//
// An object, with all its strips, is on one disk: disk_ring.hpp. What should be elsewhere goes there: mover.hpp.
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
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/random.hpp"
#include "core/drives/mover.hpp"
#include "core/store/store.hpp"

namespace sd {

class Disks final : public StoreCalls {
 public:
  // Calls that the node makes at a single store, beside the replica, have tickets from this one on.
  static constexpr std::uint64_t local_tickets = UINT64_MAX - 1023;

  // A disk as operators see it.
  struct Info {
    std::uint8_t number = 0;
    bool opening = false, emptying = false;
    std::uint64_t objects = 0, free = 0, total = 0;
    bool stuck = false;  // it is to be emptied, and no other has room
    StoreStats::Journal journal = {};
  };

  // `options` are those of each store; they share out its memory among `expected` disks. The stores are dealt
  // out to `shards`, and to `store_loops` further ones that run nothing else: see NodeOptions.
  Disks(StoreOptions options, std::size_t expected, BufferPool& pool, std::uint64_t random_seed,
        std::uint8_t store_loops = 0, ShardIndex shards = 1);
  // A single store that belongs to somebody else.
  Disks(Store& only, BufferPool& pool);
  ~Disks() override;

  // Opens the store of a disk; it is used once it is ready. `id` is the disk's for life: its places on the ring hang on
  // it. `path`: its name in the log.
  enum class Past : std::uint8_t {
    unknown,
    fresh,  // it has never held an object, and takes none before `admit`
    used,   // StoreOptions::must_exist
  };
  void add(Time now, std::uint8_t number, std::uint64_t id, StoreEffects& out, Past past = Past::unknown,
           const std::string& path = {}, ExtentDrive extents = {});
  bool awaits_admission(std::uint8_t number);  // it is fresh, and its store is ready
  void admit(std::uint8_t number);
  // Lets halted stores go on: see StoreOptions::on_loss.
  void accept_losses(Time now, StoreEffects& out);
  // Any object may lack flushed writes of this incarnation of the node or an earlier one; 0: none does.
  void set_lost_writes(Incarnation through) { lost_writes_ = through; }
  Incarnation lost_writes() const { return lost_writes_; }
  // A drive was taken back, and only copies or markers on the others show which of its objects are outdated. Until
  // those are durably removed, the failure of a drive sets lost_writes() to this.
  void begin_take_back(Incarnation through) { taken_back_through_ = through; }
  [[nodiscard]] bool is_taking_back() const { return taken_back_through_ != 0; }
  // Its objects go to the other disks, and new ones too; or no longer.
  void empty(std::uint8_t number, bool on);
  // Disk 0 counts as full, also when no other is left.
  void bar_first() { is_first_barred_ = true; }
  bool is_first_barred() const { return is_first_barred_; }
  // Some disk in use may take objects.
  bool has_place() const;
  // It is not used any more. Whatever is still there is lost to this node; then it is named by `take_failed`.
  void take_out(Time now, std::uint8_t number, std::string why, StoreEffects& out);
  bool is_empty(std::uint8_t number) const;  // nothing is left there, not even files
  bool ready() const;                        // every disk that was added
  bool failed() const;                       // the first has
  // Further disks that have failed and are gone since the last call.
  std::vector<std::uint8_t> take_failed() { return std::exchange(failed_, {}); }
  // Likewise, fresh ones that could not be opened. Nothing is lost with them.
  std::vector<std::uint8_t> take_unusable() { return std::exchange(unusable_, {}); }
  bool has_lost_some() const { return !failed_.empty() || !unusable_.empty(); }

  // A disk was lost when this much of the cluster's log had been applied; 0: it is not known when.
  void miss(std::uint64_t since) { missing_since_ = since; }
  // That it is lost is durable, so that it never comes back with what it had. Until then nothing is said of objects
  // that may have been there. True if something waited for that.
  bool loss_is_noted() {
    const bool paused = std::exchange(paused_, false);
    return std::exchange(unnoted_, false) || paused;
  }
  void pause_until_noted() { paused_ = true; }  // all objects are held back
  // Until every object is redundant in an epoch that began later.
  std::optional<std::uint64_t> missing_since() const { return missing_since_; }
  // Some disk was last used by this incarnation of the node, and may have held the only copy of something; 0: none.
  void miss_alone(Incarnation incarnation) { missing_alone_ = incarnation; }
  Incarnation missing_alone() const { return missing_alone_; }
  void miss_nothing() { missing_since_.reset(), missing_alone_ = 0; }
  // An operator has declared every missing drive lost.
  void set_declared_lost(bool declared) { declared_lost_ = declared; }
  bool are_declared_lost() const { return missing_since_ && declared_lost_; }

  void on_disk(Time now, DiskDone&& done, StoreEffects& out);
  void on_report(LoopReport&& report, StoreEffects& out);
  std::vector<LoopOrder>& orders() { return orders_; }  // to be sent, and emptied
  void tick(Time now, StoreEffects& out);
  Time next_deadline() const;
  void flush_batch(Time now, StoreEffects& out);
  // `keep_free`: bytes that no move from another disk takes.
  void set_space(std::uint8_t number, std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint64_t keep_free = 0,
                 std::uint64_t free_inodes = UINT64_MAX);
  void grow(std::uint8_t number, std::uint64_t extent_bytes, bool may_move_log);  // see DiskStore
  std::uint64_t space_left() const;                                               // on the disk with most room

  // --- Single stores

  void each_data_drive(auto&& visit) {  // visit(number, store, emptying)
    for (Disk& disk : disks_.all)
      if (disk.number != 0 && disk.used) visit(disk.number, *disk.store, disk.emptying);
  }
  bool is_directory_unused() const {
    return disks_.all.front().emptying && disks_.all.front().store->objects_from({}, 1).empty();
  }
  bool has_data_drives() const { return disks_.all.size() > 1; }
  // The store of a drive that is being salvaged. Nothing else here counts its objects.
  void open_visitor(Time now, std::uint8_t number, const std::string& path, ExtentDrive extents, StoreEffects& out);
  Store* visitor() const { return visitor_.get(); }
  void close_visitor(Time now, StoreEffects& out);

  // --- Moving objects from disk to disk

  disks::Mover& mover() { return mover_; }
  // The mover holds it back, or a disk has just been lost and perhaps had it.
  bool holds_back(Oid oid) const { return paused_ || mover_.holds_back(oid) || (unnoted_ && !holds(oid)); }
  // Appends all such objects. False if they cannot be listed.
  bool list_held(std::vector<Oid>& objects) const { return !paused_ && !unnoted_ && mover_.list_held(objects); }
  // A new one after each change; null with one shard.
  const std::shared_ptr<const disks::DriveMap>& drive_map() const { return map_; }

  // --- As Store has them

  // False: other drives have yet to reply, and the ticket stays in use. Or the flush was internal.
  bool ended(StoreDone& done);
  void call(Time now, StoreCall&& call, StoreEffects& out) override;
  // Calls VersionTable::list on every drive. Returns the number of replies that the ticket will get.
  std::size_t list(Time now, std::uint64_t ticket, Oid from, Oid until, std::uint32_t count, bool only_pending,
                   StoreEffects& out);
  void keep_versions(bool allowed) { keep_versions_ = allowed; }  // see StoreCall
  void give_up_sync(ObjectKey key) override { disks_.of(key.oid).give_up_sync(key); }
  std::vector<std::uint8_t> strips(Oid oid) const override { return disks_.of(oid).strips(oid); }
  bool holds(Oid oid) const override { return disks_.of(oid).holds(oid); }
  std::vector<Oid> objects_from(Oid from, std::size_t most) const override;  // of all disks
  StoreStats stats() const;                                                  // likewise, added up

  // As DiskStore has them. An object that is being moved between two drives is listed once.
  void start_census(Time now, StoreEffects& out);
  AllocationPage allocations(Oid from, Oid until, std::size_t most) const;
  std::uint64_t uncounted() const;  // 0: every store is open and knows all its allocations

  std::vector<Info> infos() const;
  // Each that runs in this loop, for those who check or count what is inside.
  void each(auto&& look) const {  // look(disk, store)
    for (const Disk& disk : disks_.all)
      if (disk.local) look(disk.number, std::as_const(*disk.local));
  }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  using Disk = disks::Disk;
  struct Flush {
    std::size_t left = 0;
    Status status = Status::ok;
  };

  StoreOptions options_for(std::uint8_t number, Past past, const std::string& path, ExtentDrive extents) const;
  ShardIndex shard_for() const;
  void notice_changes();
  void take_into_use(Disk& disk);
  void lay_out();
  bool is_last_reply(StoreDone& done);

  static constexpr std::uint64_t take_back_ticket = local_tickets - 1;

  StoreOptions options_;
  BufferPool& pool_;
  Random random_;
  std::uint8_t store_loops_ = 0;
  ShardIndex shards_ = 1;
  bool is_first_barred_ = false;
  std::shared_ptr<const disks::DriveMap> map_;
  std::vector<LoopOrder> orders_;
  disks::DiskRing disks_;
  std::unique_ptr<Store> visitor_;
  std::uint8_t visitor_number_ = 0;
  std::optional<std::uint64_t> missing_since_;
  Incarnation missing_alone_ = 0, lost_writes_ = 0, taken_back_through_ = 0;
  bool unnoted_ = false, paused_ = false, declared_lost_ = false;
  bool keep_versions_ = false, is_ending_take_back_ = false;
  std::vector<std::uint8_t> failed_, unusable_;
  std::map<std::uint64_t, Flush> flushes_;  // on several disks, by ticket

  disks::Mover mover_{disks_, pool_};
};

}  // namespace sd
