#include "sim/checkers/log_durability.hpp"

#include <algorithm>
#include <utility>

namespace sd::sim {

void LogDurability::before(const DiskOp& op, StoreDurability& checker) {
  const WriteLedger& ledger = checker.ledger();
  if (op.kind == DiskOp::Kind::remove && op.file.kind == FileKind::raft) {
    // An unfinished new file may go while the old one stays, which is durable then too.
    checker.require(!ledger.unsynced({FileKind::raft, 0, 1 - op.file.id}),
                    "a log file is removed before the other one is synced");
  }
  if (op.kind != DiskOp::Kind::write || op.file.kind > FileKind::journal) return;
  if (op.file.kind != FileKind::identity)
    checker.require(ledger.file({FileKind::identity, 0, 0, op.file.disk}).created == 0,
                    "a drive is used before the directory entry of its identity is synced");
  if (op.file.kind == FileKind::journal) return;

  const WriteLedger::Range range = WriteLedger::range_of(op);
  const WriteLedger::File& file = ledger.file(op.file);
  // A write may be retried in the same place.
  const bool rest_synced =
      std::ranges::all_of(file.changes, [&](const WriteLedger::Change& c) { return c.range.begin == range.begin; });
  // Further drives have labels instead of slots. A label is one sector, so its write cannot tear.
  if (op.file.kind == FileKind::identity)
    return checker.require(rest_synced || op.file.disk != 0,
                           "an identity slot is overwritten before the other one is synced");
  checker.require(rest_synced, "a log frame is written before the one before it is synced");
  checker.require(file.removed == 0, "a log file is created before the removal of its predecessor is synced");
  const bool retry = !frames_.empty() && frames_.back().file == op.file && frames_.back().range.begin == range.begin;
  if (!retry) frames_.push_back({op.file, range});
}

void LogDurability::check(std::uint64_t durable_ticket, StoreDurability& checker) {
  if (std::exchange(ticket_, durable_ticket) >= durable_ticket) return;
  if (frames_.empty()) return checker.require(false, "log records count as durable before they are written");
  const Frame frame = frames_.front();
  frames_.pop_front();
  const WriteLedger& ledger = checker.ledger();
  checker.require(!ledger.unsynced(frame.file, frame.range), "a log frame counts as durable before it is synced");
  checker.require(ledger.file(frame.file).created == 0,
                  "a log frame counts as durable before the file's directory entry is synced");
}

}  // namespace sd::sim
