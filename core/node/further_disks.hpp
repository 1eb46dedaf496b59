// A node's disks besides that of its data directory: which are its own.
//
// The problem: a disk may be another node's, an earlier image of itself, or one that the node has done without for a
// while. What is on it would then deny what the node has promised since.
//
// Each disk has a label: whose it is, its own number, and the incarnation of the node that used it last. The node's
// identity (core/control/identity.hpp) has the same of each disk. At each start, and when a disk is added, the label is
// written first and the identity then, so after a crash in between the label names the incarnation before as well. A
// disk of which the two do not agree is refused, with the reason; it may be emptied and added as a new one. A disk that
// the node has had and does not find is lost: the node says so for as long as that matters (core/drives/disks.hpp).
//
// A drive that has failed or is missing is also kept as a FormerDrive, beyond recovery and across restarts, until a new
// drive is used at its path, it is taken back, or an operator dismisses it.
//
// The label of a new drive says that it is unused until its store exists. From then on a missing store is a loss.
//
// States of a disk: looking -> labelling -> noting -> used; or refused; or gone.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/control/identity.hpp"
#include "core/control/log_copy.hpp"

namespace sd {

class FurtherDisks {
 public:
  static constexpr std::uint64_t disk_tag = 0x04ull << 56;  // of its disk operations

  enum class State : std::uint8_t { looking, labelling, noting, used, refused, gone };
  struct Entry {
    std::uint8_t number = 0;
    std::string path;  // as the driver calls it
    State state = State::looking;
    std::string why;  // refused or gone: a sentence for people
    std::uint64_t id = 0;
    control::DiskUse use = control::DiskUse::filled;
    bool too_small = false;     // to be taken as a new one
    bool has_extents = false;   // an extent store
    bool expected = false;      // named at the start, or plugged in place of a failed drive
    bool has_replaced = false;  // a former drive
    bool is_stale = false;      // refused, because the node has continued without it
    bool is_foreign = false;    // refused, because it belongs to another node
    // Of its label:
    Incarnation previous = 0;
    bool fresh = false;
    enum class Store : std::uint8_t { none, recording, recorded, failed } store = Store::none;
    std::uint8_t tries = 0;                 // to read it
    std::optional<DiskDone> invalid_label;  // while the spare is read
  };

  FurtherDisks(control::Identity& identity, BufferPool& pool, Random& random)
      : identity_(identity), pool_(pool), random_(random) {}

  // The identity is ready. The driver has opened these disks, or could not: `why`. Numbers grow, and begin with 1.
  // `forget`: a missing disk may have held the only copy of something, and the operator knows.
  // `take_back`: a lost disk that is still missed is used again as it is. Only an operator may say so: it can hold
  // writes that were under way at its loss, and that readers have not seen since.
  void start(std::vector<Entry> offered, bool forget, bool take_back, std::vector<DiskOp>& disk);
  // Why the node must not start; empty if it may.
  const std::string& fatal() const { return fatal_; }
  void add(Entry offered, std::vector<DiskOp>& disk);
  void on_disk(DiskDone&& done, std::vector<DiskOp>& disk);
  // After each operation of the identity's.
  void on_noted();
  // Everything is decided, and written down.
  bool settled() const;
  // Disks that may be used from now on, each once.
  std::vector<Entry> take_ready() { return std::exchange(ready_, {}); }
  // The store of a drive with Store::none exists now.
  void record_store(Entry& entry, std::vector<DiskOp>& disk);
  enum class Departure : std::uint8_t {
    unplugged,  // on an operator's request
    failed,
    unusable,  // a new drive on which no store could be created
  };
  // `lost`: its objects are lost to the node; `redundant`: they are known to be elsewhere. Otherwise it held none.
  // `applied`: the log index, or 0 until this incarnation has joined. The drive then counts as missing at startup.
  void gone(std::uint8_t number, Departure how, bool lost, std::string why, std::vector<DiskOp>& disk,
            std::uint64_t applied = 0, bool redundant = true);
  // The drive is unused although it should be in use, and no operator has dismissed it.
  bool needs_operator(const Entry& entry) const;
  // Names of the failed drives that no entry stands for, such as those that the configuration no longer lists.
  std::vector<std::string> failed_without_entry() const;
  // Ends the warning about the drive. False if there is none, and never was.
  bool dismiss(const std::string& name, std::vector<DiskOp>& disk);
  // Writes down each Entry::use that has changed.
  void note_uses(std::vector<DiskOp>& disk);
  // The last incarnation that used a lost disk which may have held the only copy of something; 0: there is none.
  Incarnation missed_alone() const;
  // Some disk is lost, and it still matters.
  bool misses_some() const;
  bool has_taken_back() const { return has_taken_back_; }
  bool has_taken_back_all() const { return has_taken_back_all_; }  // and has lost none since
  // The identity was rebuilt, and this is what the old one said. Drives that were left out can then be taken back.
  void inherit(const control::StorageFacts& facts, std::vector<DiskOp>& disk);
  // It does not matter any more.
  void miss_nothing(std::vector<DiskOp>& disk);

  std::vector<Entry>& entries() { return entries_; }
  const std::vector<Entry>& entries() const { return entries_; }
  Entry* find(std::uint8_t number);
  const Entry* find(std::uint8_t number) const;

 private:
  void read_label(const Entry& entry, std::vector<DiskOp>& disk);
  void on_read(Entry& entry, DiskDone&& done, std::vector<DiskOp>& disk);
  void judge(Entry& entry, const DiskDone& done);
  void refuse(Entry& entry, std::string why);
  void judge_missing();
  void judge_taken_back(std::vector<DiskOp>& disk);
  void advance(std::vector<DiskOp>& disk);
  void write_label(const Entry& entry, bool spare, std::vector<DiskOp>& disk);
  void note(std::vector<DiskOp>& disk);
  const control::FormerDrive* former_at(const std::string& name) const;
  void note_return_or_replacement(Entry& entry);
  void remember(control::FormerDrive drive);
  void forget_former(const std::function<bool(const control::FormerDrive&)>& which);

  control::Identity& identity_;
  BufferPool& pool_;
  Random& random_;
  std::vector<Entry> entries_;
  std::vector<Entry> ready_;
  std::string fatal_;
  bool forget_ = false, take_back_ = false, has_taken_back_ = false, has_taken_back_all_ = false;
  bool starting_ = false;                                            // what is missing is not known yet
  std::optional<std::vector<control::DiskRecord>> pending_records_;  // to be written down with what comes next
};

}  // namespace sd
