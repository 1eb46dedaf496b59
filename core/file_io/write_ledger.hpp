// Records which changes to files are not durable yet, from the stream of disk operations alone. Durability checkers ask
// it when a machine makes a promise, so they need no loss of power to find a missing sync.
//
// It errs on the side of "durable": failed writes, and operations in flight when the process died, are not recorded.
#pragma once
#include <cstdint>
#include <map>
#include <vector>

#include "core/file_io/disk.hpp"

namespace sd {

class WriteLedger {
 public:
  using Stamp = std::uint64_t;  // orders the starts and completions of operations; 0 is none

  struct Range {  // bytes
    std::uint64_t begin = 0, end = UINT64_MAX;
    bool overlaps(const Range& other) const { return begin < other.end && other.begin < end; }
  };
  static Range range_of(const DiskOp& op);

  // A write, punch or truncate that is in flight or not synced.
  struct Change {
    Range range;
    std::uint64_t tag = 0;
    Stamp started = 0;
    Stamp completed = 0;    // 0: in flight
    bool stranded = false;  // its sync failed: it is only in the page cache, and no later sync writes it
  };
  struct File {
    std::vector<Change> changes;
    bool exists = false;
    Stamp created = 0, removed = 0;  // 0, unless the directory has yet to be synced
    std::uint64_t removal_tag = 0;
  };

  // Returns the stamp that `finish` takes.
  Stamp start(const DiskOp& op);
  void finish(Stamp started, const DiskDone& done);
  void process_died();
  void power_lost();

  // An empty record for an unknown file.
  const File& file(FileId id) const;
  const std::map<FileId, File>& files() const { return files_; }
  // Some change of the range that started no later than `until` is not durable.
  bool unsynced(FileId id, Range range, Stamp until = UINT64_MAX) const;
  // The same for any change, or for the file's directory entry.
  bool unsynced(FileId id) const { return !file(id).changes.empty() || file(id).created != 0; }
  Stamp process_start() const { return process_start_; }

 private:
  struct InFlight {
    Stamp started;
    DiskOp::Kind kind;
    FileId file;
    std::uint64_t tag;
    bool evicts;
  };
  void finish_change(const InFlight& op, Status status);
  void finish_sync(const InFlight& op, Status status);
  void finish_directory(const InFlight& op, const DiskDone& done);

  std::map<FileId, File> files_;
  std::vector<InFlight> in_flight_;
  Stamp clock_ = 0;
  Stamp process_start_ = 0;
};

}  // namespace sd
