// Who a node is: its id, drawn once, and its incarnation, one for each start. Both are in the identity file, which is
// written anew at each start before anything else is read.
//
// The problem: an old image of a disk, put back, would take part as the same node and deny what it promised since. So
// each incarnation is drawn (no two starts of two copies share one), and the file keeps the earlier ones: a cluster
// that knows an incarnation which the disk has never seen knows more than the disk (see core/peer/introduction.hpp).
//
// The file also names the node's further disks (core/node/further_disks.hpp), and says whether this node ever had a
// cluster log. If the log is gone, so are the votes that were in it;
// and a node without a log and without seeds would found a cluster of its own over the data that it holds.
//
// And it has the level of the cluster (core/base/level.hpp), at which everything in the data directory is stored: a
// program that cannot do it touches nothing.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/level.hpp"
#include "core/base/limits.hpp"
#include "core/base/random.hpp"
#include "core/base/slice.hpp"
#include "core/control/former_drives.hpp"
#include "core/file_io/disk.hpp"

namespace sd::control {

// What an operator wants of a disk.
enum class DiskUse : std::uint8_t { filled, emptied, leaving };  // leaving: it goes when it is empty

// The first bytes of the label that a further disk has in place of an identity.
inline constexpr std::uint32_t disk_label_magic = 0x4c425348;

// A disk of the node besides that of its data directory.
struct DiskRecord {
  std::uint64_t id = 0;
  Incarnation stamp = 0;  // of the node, when it last used the disk: the disk's own label has the same
  // The node has gone on without it: what is on it is old. Kept until every object is redundant without it.
  bool lost = false;
  bool was_redundant = false;  // at its loss, all that it held was known to be elsewhere too
  DiskUse use = DiskUse::filled;
  std::string path = {};  // at which it was last used; empty: not known
  friend bool operator==(const DiskRecord&, const DiskRecord&) = default;
};
inline constexpr std::size_t max_disk_records = 32;

// Incarnations that the identity file keeps, of which a slot is one block.
inline constexpr std::size_t max_kept_incarnations = 400;
static_assert(4 + 4 + 8 + 8 + 4 + 1 + 1 + 4 + 8 * max_kept_incarnations + 4 + 19 * max_disk_records + 1 + 8 +
                  min_drive_paths_size(max_former_drives, max_disk_records) + 4 <=
              limits::block_size);

// What the data drives tell about a node that has lost its data directory.
struct Heritage {
  NodeId id = 0;
  Incarnation last = 0;
  std::vector<DiskRecord> drives = {};
  std::string refusal = {};  // not empty: they tell nothing
};

// `lost`: with the data directory, and the node has not caught up since.
enum class LogState : std::uint8_t { none, stored, lost };

class Identity {
 public:
  static constexpr std::uint64_t disk_tag = 0x03ull << 56;  // of its disk operations

  enum class Progress : std::uint8_t { reading, writing, ready, failed };

  // `drawn`: the part of the incarnation that is drawn. `only`: the id that this node must have, since its certificate
  // names it; 0: any. `can`: what this program can do.
  explicit Identity(std::uint64_t drawn, NodeId only = 0, const Levels& can = {})
      : drawn_(drawn), only_(only), can_(can) {}

  // `heritage` is used only if there is no identity file.
  void start(std::vector<DiskOp>& disk, std::optional<Heritage> heritage = {});
  // `random` gives a new node its id.
  void on_disk(DiskDone&& done, BufferPool& pool, Random& random, std::vector<DiskOp>& disk);
  Progress progress() const { return progress_; }
  const std::string& reason() const { return reason_; }  // of a failure

  NodeId id() const { return id_; }
  Incarnation incarnation() const { return incarnation_; }

  // --- Once it is ready

  // Those that an introduction names: the newest, and the one that was asked for.
  std::vector<Incarnation> shown(Incarnation asked_for = 0) const;
  // Whether this node has had a durable cluster log, in this incarnation or before.
  bool had_log() const { return log_ == LogState::stored; }
  bool has_lost_log() const { return log_ == LogState::lost; }
  // This start has rebuilt the identity from the drives, which that incarnation used last; 0: it has not.
  Incarnation rebuilt_from() const { return rebuilt_from_; }
  // It has one now. Writes that down, once; nothing waits for it.
  void note_log(BufferPool& pool, std::vector<DiskOp>& disk);
  // The cluster has accepted this incarnation, so the list of earlier ones can be shortened.
  void note_admitted(BufferPool& pool, std::vector<DiskOp>& disk);
  const std::vector<DiskRecord>& disks() const { return disks_; }
  const std::vector<FormerDrive>& former_drives() const { return former_drives_; }
  // Writes them down; durable when `noting` says no more. `lost_by` counts only if another drive is lost now.
  void set_disks(std::vector<DiskRecord> disks, BufferPool& pool, std::vector<DiskOp>& disk, std::uint64_t lost_by = 0);
  // No lost drive was used in an epoch that began after this log index. 0: that is not known.
  std::uint64_t drives_lost_by() const { return drives_lost_by_; }
  // Written with the next set_disks. At most max_former_drives.
  void set_former_drives(std::vector<FormerDrive> drives) { former_drives_ = std::move(drives); }
  // Of the disk that has this file.
  bool first_is_emptied() const { return first_is_emptied_; }
  void note_first_emptied(bool emptied, BufferPool& pool, std::vector<DiskOp>& disk);
  // Some virtual disk has no copy but that of its one member, so this node can do without none of its disks.
  bool has_only_copies() const { return has_only_copies_; }
  void note_only_copies(bool some, BufferPool& pool, std::vector<DiskOp>& disk);
  // A store has lost flushed writes of this incarnation or an earlier one; 0: none has, or it no longer matters.
  Incarnation lost_writes() const;
  // `lost`: of the incarnation before this one.
  void note_lost_writes(bool lost, BufferPool& pool, std::vector<DiskOp>& disk);
  // Notes lost writes, which count only if a drive fails before the take-back ends. note_lost_writes ends it.
  void note_take_back(BufferPool& pool, std::vector<DiskOp>& disk);
  [[nodiscard]] bool is_taking_back() const { return is_taking_back_; }
  // The cluster's level has been raised; one that is lower than what was noted is that of a log not yet applied.
  void note_level(Level level, BufferPool& pool, std::vector<DiskOp>& disk);
  Level level() const { return level_; }
  bool noting() const { return noting_; }
  // Whether this disk has been that incarnation, or may have been: its list lacks that start.
  bool has_been(Incarnation incarnation) const;
  // Somebody knows this node by it. The last one asked for is named in every introduction from now on.
  void ask_for(Incarnation incarnation) { asked_for_ = incarnation; }

 private:
  Slice encoded(BufferPool& pool) const;
  void write(BufferPool& pool, std::vector<DiskOp>& disk);
  void note(BufferPool& pool, std::vector<DiskOp>& disk);
  void write_note(BufferPool& pool, std::vector<DiskOp>& disk);
  void read_slots(std::vector<DiskOp>& disk) const;
  void on_read(const DiskDone& done, BufferPool& pool, Random& random, std::vector<DiskOp>& disk);
  [[gnu::cold]] void fail(std::string reason);

  std::uint64_t drawn_;
  NodeId only_;
  Levels can_;
  std::optional<Heritage> heritage_;
  Progress progress_ = Progress::reading;
  std::string reason_;
  NodeId id_ = 0;
  Incarnation incarnation_ = 0;
  std::vector<Incarnation> earlier_;  // of this disk, newest first, as many as the file keeps
  Incarnation asked_for_ = 0;
  Incarnation rebuilt_from_ = 0;
  Level level_ = first_level;
  LogState log_ = LogState::none;
  bool has_only_copies_ = false;
  bool first_is_emptied_ = false;
  bool is_taking_back_ = false;
  std::vector<DiskRecord> disks_;
  std::uint64_t drives_lost_by_ = 0;
  std::vector<FormerDrive> former_drives_;
  std::uint32_t notes_ = 0;             // written in this incarnation, after the first write
  std::uint8_t slot_ = 0;               // in which the newest is
  std::uint8_t starts_since_loss_ = 0;  // 0: see lost_writes
  std::uint8_t writes_left_ = 0;        // after the one in flight
  std::uint8_t failed_reads_ = 0;
  bool noting_ = false;
};

// Whose identity file this is; 0 if it is none.
NodeId node_of_identity(std::span<const std::byte> file);

}  // namespace sd::control
