// Feeds write-back and the syncs of checkpoints to the drive in small portions while several VDIs use the store.
//
// A round of write-back has tens of megabytes. Sent at once, they would delay every read and journal write that
// follows, also those of VDIs that have written nothing. To the rest of the store, a held operation is merely slow.
#pragma once
#include <deque>
#include <map>
#include <vector>

#include "core/base/time.hpp"
#include "core/file_io/disk.hpp"

namespace sd::store_detail {

class WriteBackPacer {
 public:
  void on_use(Time now, Vid vid) {
    if (last_vid_ != vid && last_vid_ != 0) shared_until_ = now + milliseconds(500);
    last_vid_ = vid;
  }
  // Must see every operation once: those from ops[first] on. Removes the ones that it holds.
  void take(Time now, std::vector<DiskOp>& ops, std::size_t first);
  bool holds() const { return !held_.empty(); }
  // Appends what may start. At a backlog of 100, updates wait for write-back.
  void release(Time now, std::uint64_t backlog_percent, std::vector<DiskOp>& ops);
  // For each result. False if it is one more than the store expects, because a write was split.
  bool on_done(DiskDone& done);
  // Returns the number of operations that will never complete.
  std::size_t drop_held();

 private:
  // Writes with the same tag cannot be told apart, and the store only counts them.
  struct Split {
    std::size_t extra = 0;
    Status status = Status::ok;
  };

  Vid last_vid_ = 0;
  Time shared_until_ = 0;
  std::deque<DiskOp> held_;
  std::size_t in_flight_ = 0;
  std::map<std::uint64_t, Split> splits_;  // by tag
};

}  // namespace sd::store_detail
