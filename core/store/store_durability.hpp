// Checks that everything a store relies on is durable at the moment when it relies on it. Test disks pass all their
// operations through one checker for each machine, which decodes what is written. The rules:
//
//   a flush reply, an applied record   the batches up to it are synced, and so are the object data that they name
//   a journal batch                    its header's claims are true; the journal was synced when it was opened
//   the end of a copy                  the chunks that went straight to the file are synced
//   a direct write to a new file       a durable record has announced the file
//   a metadata slot                    its batches and its blocks are durable, and so is the other slot
//   a superblock                       all slots and removals are durable, and so is the other superblock
//   reuse of journal space             the superblock that frees it is durable
//   a removal after a move             the copy on the other drive is durable
//   a read                             it does not see data whose sync failed; object data have checksums instead, and
//                                      a data drive's label is written again before it is used
//
// And for an extent store:
//
//   a superblock                       the log, the bases and the blocks written in place are durable
//   a write to the log                 neither superblock needs the blocks that it replaces
//   a write to new space, a discard    no object has used these blocks since the last checkpoint, and both
//                                      superblocks have them in the data area
//
// Not checked: that the drive does what it reports. Lying syncs and lost writes are left to the model checkers.
#pragma once
#include <array>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "core/file_io/write_ledger.hpp"
#include "core/store/extent/range_set.hpp"
#include "core/store/journal.hpp"
#include "core/store/store_invariants.hpp"

namespace sd {

class StoreDurability {
 public:
  // As in WriteLedger.
  WriteLedger::Stamp start(const DiskOp& op);
  void finish(WriteLedger::Stamp started, const DiskDone& done) { ledger_.finish(started, done); }
  void process_died() { ledger_.process_died(); }
  void power_lost() { ledger_.power_lost(); }
  // Moves to that drive are over, and the node reports every object that it lacks as possibly lost.
  void drive_lost(std::uint8_t disk) { drives_[disk].copies.clear(); }
  // Files were changed behind the store's back, so the history of operations no longer describes them.
  void disable() { enabled_ = false; }

  // Call after each step of the store on this drive, once its disk operations have started.
  void check(std::uint8_t disk, const StoreObservation& store);
  // Records a violation unless the rule holds. For rules about other files.
  void require(bool holds, std::string_view rule);
  // The first rule that was broken; empty if none was.
  std::string_view violation() const { return violation_; }
  const WriteLedger& ledger() const { return ledger_; }

 private:
  struct Batch {
    std::uint64_t sequence = 0;
    WriteLedger::Range range;
    WriteLedger::Stamp started = 0;
    std::vector<journal::Record> records;
    std::vector<WriteLedger::Range> direct;  // the data that they name in an extent store
  };
  struct Drive {
    std::uint8_t number = 0;
    std::uint64_t journal_id = 0;
    std::deque<Batch> batches;                                     // consecutive, from the tail on
    std::uint64_t durable = 0;                                     // batches up to this one were found durable
    std::uint64_t tail = 0;                                        // in the last superblock that was written ...
    std::uint64_t last_tail = 0;                                   // ... and in the one before
    std::map<ObjectKey, std::vector<WriteLedger::Range>> unnamed;  // direct writes that no record has covered yet
    std::map<ObjectKey, std::uint64_t> copies;   // batch of the end_sync, if it is the node's last record of the object
    std::array<journal::ExtentRoot, 2> roots{};  // as last written to each superblock
    extent::RangeSet in_use;  // blocks of the extent file that were read or written since the last checkpoint

    FileId file(FileKind kind, ObjectKey key = {}) const { return {kind, key.strip, key.oid.value, number}; }
  };

  bool data_durable(const Drive& drive, const Batch& batch) const;
  std::uint64_t durable_through(Drive& drive) const;
  void require_placed(const Drive& drive, std::uint64_t sequence);
  void on_batch(Drive& drive, const DiskOp& op, WriteLedger::Stamp started);
  void on_record(Drive& drive, const journal::Record& record, std::uint64_t sequence, std::span<const std::byte> data);
  void on_super(Drive& drive, const DiskOp& op, WriteLedger::Stamp started);
  void on_slot(Drive& drive, const DiskOp& op, WriteLedger::Stamp started);
  void on_extents(Drive& drive, const DiskOp& op);
  void on_direct_write(Drive& drive, const DiskOp& op);

  WriteLedger ledger_;
  std::map<std::uint8_t, Drive> drives_;
  std::string violation_;
  bool enabled_ = true;
};

}  // namespace sd
