// The disk of one simulated machine: performs the operations of core/file_io/disk.hpp under the worst behaviour that
// their contract allows.
//
// - An operation takes effect at one instant, its completion; until then a crash may let none, all or some of its
//   sectors happen. With `takes_time`, reads and writes take effect from their start to their completion: some sectors
//   of a write are there at once, and some sectors of a read are as they were when it began. Operations on overlapping
//   ranges, which the contract forbids, then see each other's halves.
// - Written sectors are volatile until a sync, begun after the write completed, has completed. `power_lost` keeps an
//   arbitrary subset of the volatile sectors (never a mix inside one), of the files created and of the removals since
//   the last sync_directory.
// - `process_died` keeps what had completed; what was in flight happens or not.
// - A sync that fails behaves as on Linux. Some or none of its sectors reach the medium, its pages count as clean, and
//   the next sync succeeds without writing them. Usually (ext4, XFS) they keep the new contents in the page cache, also
//   for the next process, until they are evicted or the power fails; sometimes (btrfs) they revert at once.
// - The files of an extent drive are preallocated, so their writes never lack space. Unwritten and punched extents read
//   as garbage, and a punch may also do nothing.
// - All operations pass through the durability checkers.
//
// - Bad disks, if asked for: reads and syncs that fail, syncs that lie, writes that do not happen or hit another file
//   of their kind.
//
// A sync lies about the object store only, and writes are lost of objects and their metadata only: one voter that
// forgets its log is more than Raft survives when the leader fails with it.
#pragma once
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "core/base/slice.hpp"
#include "core/base/time.hpp"
#include "core/file_io/disk.hpp"
#include "sim/checkers/inherited_pages.hpp"
#include "sim/checkers/log_durability.hpp"
#include "sim/decision_log.hpp"
#include "sim/machines/drive_queue.hpp"
#include "sim/machines/page_table.hpp"

namespace sd::sim {

struct DiskConfig {
  Time read_min = microseconds(40), read_max = microseconds(200);
  Time write_min = microseconds(20), write_max = microseconds(120);
  Time sync_min = microseconds(100), sync_max = milliseconds(2);
  std::uint32_t slow_factor = 1;  // multiplies every latency
  std::uint32_t read_error_per_million = 0;
  std::uint32_t write_error_per_million = 0;  // of writes and syncs
  std::uint32_t sync_error_per_thousand = 0;
  std::uint32_t lost_write_per_million = 0;  // of objects and their metadata
  bool lying_sync = false;                   // of the object store
  std::uint32_t stall_per_thousand = 0;      // of syncs that take `stall`
  Time stall = seconds(1);
  std::optional<FileKind> bad_syncs_of{};  // only these stall or fail; extents count as objects
  bool takes_time = false;                 // reads and writes begin to take effect when they begin
  bool hangs = false;                      // nothing that is begun ends
  std::uint64_t capacity = 1ull << 40;     // bytes of pages that may be in use
};

struct DiskStats {
  std::uint64_t operations = 0, syncs = 0, injected_errors = 0, lost_sectors = 0, flipped_bits = 0, aimed_damage = 0;
  std::uint64_t metadata_damage = 0;  // faults that may have hit more than the objects of VDIs
};

class SimDisk {
 public:
  SimDisk(BufferPool& pool, Decisions& decisions, DiskConfig initial)
      : config(initial), pool_(pool), decisions_(decisions) {}

  struct Started {
    std::uint32_t slot = 0;
    Time done_at = 0;
  };
  // Takes the operation; the caller calls `finish` with the slot at `done_at`, unless the process dies first.
  Started start(Time now, DiskOp&& op);
  DiskDone finish(std::uint32_t slot);

  void process_died();
  void power_lost();  // the process died with it

  // Chooses the store of a new drive, and creates the files of an extent store.
  void format(std::uint8_t disk, ExtentDrive sizes);
  bool is_formatted(std::uint8_t disk) const { return drives_.contains(disk); }
  void enlarge(std::uint8_t disk, std::uint64_t extent_bytes);
  ExtentDrive extents(std::uint8_t disk) const;

  // Everything that was on it is gone. The machine must be off.
  void wipe();
  void wipe(std::uint8_t disk);  // likewise, after `power_lost`
  // One of the machine's disks (FileId::disk) is gone for good; whatever is asked of it fails.
  void fail_disk(std::uint8_t disk);
  bool has_failed(std::uint8_t disk) const { return failed_disks_.contains(disk); }
  // The drive fails every request meanwhile, and keeps its files.
  void disconnect(std::uint8_t disk) { failed_disks_.insert(disk); }
  void reconnect(std::uint8_t disk) { failed_disks_.erase(disk); }

  // Flips one stored bit of a file of this kind; the copy on the medium, so that it stays. False if there is nothing to
  // damage. In an extents file, guests' data counts as `object` and all else as `object_meta`.
  bool flip_bit(FileKind kind);
  // A bit of the stored page at this place. False if there is none.
  bool flip_bit_at(FileId file, std::uint64_t offset);
  bool stores(FileId file, std::uint64_t offset) { return stored_page(file, offset) != nullptr; }
  // Other bytes in stored pages, as if they had been written. False if there are no such pages.
  bool overwrite(FileId file, std::uint64_t offset, std::span<const std::byte> bytes);
  // The file is gone, as if somebody had removed it; the process that uses the disk is not told.
  void lose(FileId file) {
    durability.disable();
    perform_remove(file);
    ++stats_.injected_errors;
    note_damage(file);
  }
  // The last two pages of a cluster log are gone, or read as zeros. No process may use the disk.
  void lose_last_frame(FileId file, bool zeros);
  // Makes a stored page of a file of this kind unreadable, until all of it is written again. False if there is none.
  bool spoil_page(FileKind kind);
  void spoil_page_at(FileId file, std::uint64_t offset);

  // The whole disk as it is now, and a machine that finds an earlier (or another's, or an empty) one when it comes
  // back. Only while no process uses the disk, and with nothing volatile left: after `power_lost`.
  struct Image;
  std::shared_ptr<const Image> image() const;
  void restore(const Image& image, bool keep_cluster_log = false);
  // Drive `number` becomes a copy of drive `from` of the image.
  void add_copy(const Image& image, std::uint8_t from, std::uint8_t number);
  // Only this drive goes back. Drive 0 keeps the node's identity and cluster log.
  void restore_drive(const Image& old, std::uint8_t number);
  // A new disk gets the stores of a running one, without anything that a power loss could take.
  void copy_durable(const SimDisk& source);
  // Whether a sector on the medium has this DeviceModel::Stamp.
  bool has_synced(std::pair<std::uint64_t, std::uint64_t> stamp) const;

  std::uint64_t heap_bytes() const;  // that hold its contents
  std::uint64_t used() const;        // of `config.capacity`, which extents are no part of
  std::uint64_t used(FileKind kind) const;
  std::size_t in_flight() const { return in_flight_; }
  Time oldest(Time now) const;  // how long the oldest operation in flight has been; 0: there is none
  bool readable(FileId file, std::uint64_t offset, std::uint64_t length) const;
  std::vector<FileId> files() const;
  // Damages a block of an object file that `other` holds with the same contents.
  bool flip_bit_held_by(const SimDisk& other, const std::function<bool(Oid)>& eligible);
  // A durable page with a guest's payload.
  struct GuestPage {
    FileId file;
    std::uint64_t number = 0, sector = 0;  // the latter in its VDI
    std::uint32_t crc = 0;
  };
  std::vector<GuestPage> guest_pages() const;
  void damage(const GuestPage& page, bool unreadable);
  // What a read would see now, for checkers; short at the end of the file.
  std::vector<std::byte> peek(FileId file, std::uint64_t offset, std::size_t length) const;
  const DiskStats& stats() const { return stats_; }

  StoreDurability durability;
  LogDurability log_durability;
  DriveQueue queue;
  DiskConfig config;  // may change while the world runs: faults

 private:
  static constexpr std::size_t page_size = 4096;
  static constexpr std::size_t sector = 512;
  static std::uint64_t pages_up_to(std::uint64_t end) { return (end + page_size - 1) / page_size; }
  using Bytes = std::array<std::byte, page_size>;
  // All pages that were written with zeros only share one, which is never written: a journal that was just made takes
  // no memory.
  static Bytes shared_zeros;
  struct Free {
    void operator()(Bytes* page) const {
      if (page != &shared_zeros) delete page;
    }
  };
  using Memory = std::unique_ptr<Bytes, Free>;  // null: a hole, which reads as zeros

  struct Page {
    Memory current;
    Memory base;    // on the medium, if dirty
    Memory middle;  // as the running sync saw it, if it was written since
    bool dirty = false;
    bool in_sync = false;  // covered by the running sync
    bool has_middle = false;
    bool stranded = false;    // differs from the medium, but the kernel takes it for clean: its sync failed
    bool unreadable = false;  // until it is written
    const Memory& synced() const { return dirty ? base : current; }
    bool reads_as_zeros() const { return !current || current.get() == &shared_zeros; }
  };
  struct File {
    PageTable<Page> pages;
    std::vector<std::uint64_t> dirty;  // numbers of dirty pages
    std::uint64_t size = 0, durable_size = 0, sync_size = 0;
    std::uint64_t created = 0;       // stamp
    bool entry_durable = false;      // a sync_directory has covered its creation
    bool spoilt = false;             // some page was made unreadable
    Time sync_free_at = 0;           // syncs of one file run one after the other
    std::uint32_t running_sync = 0;  // slot + 1
    std::vector<std::uint32_t> waiting_syncs;
  };
  struct Grave {
    File file;
    std::uint64_t removed = 0;
  };

 public:
  struct Image {
    struct Content {
      std::vector<std::pair<std::uint64_t, Memory>> pages;
      std::uint64_t size = 0;
    };
    std::map<FileId, Content> files;
    std::map<std::uint8_t, ExtentDrive> drives;
  };

 private:
  struct Slot {
    DiskOp op;
    std::uint64_t stamp = 0;
    WriteLedger::Stamp checked = 0;
    Time began = 0;
    bool busy = false;
    bool fails = false;
    bool overtaken = false;        // of a read: its bytes were changed while it was under way
    std::vector<std::byte> early;  // and then what was there when it began
  };
  struct Range {  // of bytes of a file
    std::uint64_t begin, end;
  };
  static constexpr Range everything{0, UINT64_MAX};

  using PageId = std::pair<FileId, std::uint64_t>;

  // --- disk_extents.cpp
  std::uint64_t fixed_size(FileId file) const;  // 0: it is not preallocated
  void check_bounds(const DiskOp& op) const;
  Slice with_garbage_in_holes(const File& file, std::uint64_t offset, Slice data);
  Status misdirect(DiskOp& op);
  static FileKind content_kind(FileId file, const Page& page);
  std::vector<PageId> twins_in_extents(const SimDisk& other) const;

  Time latency(const DiskOp& op);
  bool is_bad_sync(FileId file, std::uint32_t per_thousand);
  void before_change(FileId id, Range range);
  void begin_write(const DiskOp& op);
  Slice mixed_read(const Slot& slot, const File& file, std::uint64_t offset, std::size_t length);
  Memory new_page();  // with any content
  Memory zero_page();
  Memory copy_page(const Memory& page);
  void recycle(Memory&& memory) {
    if (memory) recycle_page(std::move(memory));
  }
  void recycle_page(Memory&& memory);
  void unshare(Memory& memory);
  Page& page_to_write(File& file, std::uint64_t number, bool whole);
  void write_page(File& file, std::uint64_t at, const std::byte* from, std::size_t length, bool zeros);
  Bytes* stored_page(FileId file, std::uint64_t offset);
  void drop_pages_from(File& file, std::uint64_t size);
  void zero_range(File& file, std::uint64_t begin, std::uint64_t end);
  std::uint64_t append_zeros(File& file, std::uint64_t at, std::uint64_t end);
  void write_range(File& file, const DiskOp& op, Range range);
  File& file_for_write(FileId id);
  PageId any_stored_page(FileKind kind, bool any_extent = false);
  void note_damage(FileId file);
  Status write_elsewhere(DiskOp& op);
  Status perform_write(const DiskOp& op, Range range = everything);
  void add_file(FileId id, const Image::Content& content);
  void perform_remove(FileId id);
  void begin_sync(File& file, std::uint32_t slot);
  void end_sync(FileId id, bool ok);
  void strand(File& file);
  void evict(FileId id, File& file);
  DiskDone perform(std::uint32_t slot);
  void forget_sync(File& file);
  void next_sync(File& file);
  void settle(File& file, unsigned mode);
  void settle_page(Page& page, unsigned mode);
  bool holds_zeros(const File& file, std::uint64_t offset, std::size_t length) const;
  Slice read_slice(const File& file, std::uint64_t offset, std::size_t length);
  void read_into(const File& file, std::uint64_t offset, std::byte* out, std::size_t length) const;
  void free_file(File& file);
  void tear(const DiskOp& op);
  void kill_in_flight();

  BufferPool& pool_;
  Decisions& decisions_;
  std::map<FileId, File> files_;
  std::map<FileId, Grave> graves_;  // removed, and not yet for good
  InheritedPages inherited_;
  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_slots_;
  std::vector<Memory> spare_;
  Slice zeros_;  // made when first needed
  std::uint64_t stamp_ = 0;
  std::uint64_t pages_ = 0;
  std::size_t in_flight_ = 0;
  DiskStats stats_;
  std::set<std::uint8_t> failed_disks_;
  std::map<std::uint8_t, ExtentDrive> drives_;
};

}  // namespace sd::sim
