// The durability rules of the cluster log and the identity file; those of the store are in
// core/store/store_durability.hpp, which also collects the violations.
//
//   a ticket counts as durable    a frame was written for it, and the file and its directory entry are synced
//   a frame                       all earlier frames are synced, and so is the removal of an old file of that name
//   the removal of a log file     the other file is synced, with its directory entry
//   an identity slot              the other slot is synced
//   a journal or log write        the directory entry of the drive's identity is synced
//
// One object for each process.
#pragma once
#include <deque>

#include "core/store/store_durability.hpp"

namespace sd::sim {

class LogDurability {
 public:
  // Before the operation is passed to `checker`.
  void before(const DiskOp& op, StoreDurability& checker);
  // After each step, with RaftLog::durable.
  void check(std::uint64_t durable_ticket, StoreDurability& checker);

 private:
  struct Frame {
    FileId file;
    WriteLedger::Range range;
  };

  std::uint64_t ticket_ = 0;
  std::deque<Frame> frames_;  // started, and not yet counted as durable; oldest first
};

}  // namespace sd::sim
