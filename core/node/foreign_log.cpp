#include "core/node/foreign_log.hpp"

#include <utility>

namespace sd {

ForeignLog::ForeignLog(BufferPool& pool, NodeId owner, std::uint8_t drive, std::uint64_t tag_space,
                       std::vector<DiskOp>& out)
    : log_(pool, owner), drive_(drive), tag_space_(tag_space) {
  std::vector<DiskOp> ops;
  log_.open(ops);
  submit(std::move(ops), out);
}

void ForeignLog::on_disk(Time now, DiskDone&& done, std::vector<DiskOp>& out) {
  --in_flight_;
  done.tag ^= tag_space_ ^ raft::tag_space;
  std::vector<DiskOp> ops;
  log_.on_disk(now, std::move(done), ops);
  // The log would now cut off a torn end and remove its older file. Those operations are skipped.
  while (ops.size() == 1 && ops.front().kind != DiskOp::Kind::read) {
    DiskDone skipped;
    skipped.tag = std::exchange(ops, {}).front().tag;
    log_.on_disk(now, std::move(skipped), ops);
  }
  submit(std::move(ops), out);
}

void ForeignLog::submit(std::vector<DiskOp>&& ops, std::vector<DiskOp>& out) {
  for (DiskOp& op : ops) {
    op.file.disk = drive_;
    op.tag ^= tag_space_ ^ raft::tag_space;
    out.push_back(std::move(op));
    ++in_flight_;
  }
}

std::optional<control::LogCopy> ForeignLog::take() {
  raft::StoredState stored = log_.take();
  if (!log_.ready() || stored.group == 0) return std::nullopt;
  control::LogCopy copy;
  copy.header.group = stored.group;
  copy.snapshot_index = stored.snapshot.index;
  copy.snapshot = std::move(stored.snapshot.data);
  for (raft::Entry& entry : stored.entries)
    copy.entries.push_back(entry.kind == raft::Entry::Kind::command ? std::move(entry.data) : std::string());
  return copy;
}

}  // namespace sd
