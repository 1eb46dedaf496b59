#include "core/file_io/write_ledger.hpp"

#include <algorithm>
#include <utility>

namespace sd {

namespace {

using Kind = DiskOp::Kind;

bool changes_data(Kind kind) { return kind == Kind::write || kind == Kind::punch || kind == Kind::truncate; }

// Writing a stranded range again makes it dirty again, so the new change replaces that part of the old one.
void replace_stranded(std::vector<WriteLedger::Change>& changes, WriteLedger::Range range) {
  const auto hit = [&](const WriteLedger::Change& c) { return c.stranded && c.range.overlaps(range); };
  for (std::size_t i = 0, n = changes.size(); i < n; ++i) {
    if (!hit(changes[i])) continue;
    WriteLedger::Change before = changes[i], behind = changes[i];
    before.range.end = range.begin;
    behind.range.begin = range.end;
    for (const WriteLedger::Change& rest : {before, behind})
      if (rest.range.begin < rest.range.end) changes.push_back(rest);
  }
  std::erase_if(changes, hit);
}

}  // namespace

WriteLedger::Range WriteLedger::range_of(const DiskOp& op) {
  if (op.kind == Kind::truncate) return {op.offset, UINT64_MAX};
  if (op.kind != Kind::write) return {op.offset, op.offset + op.length};
  Range range{op.offset, op.offset};
  for (const Slice& slice : op.slices) range.end += slice.size();
  return range;
}

WriteLedger::Stamp WriteLedger::start(const DiskOp& op) {
  const Stamp started = ++clock_;
  if (op.kind == Kind::read || op.file == cache_file) return started;
  in_flight_.push_back({started, op.kind, op.file, op.tag, op.uncached});
  if (changes_data(op.kind)) files_[op.file].changes.push_back({range_of(op), op.tag, started});
  return started;
}

void WriteLedger::finish(Stamp started, const DiskDone& done) {
  const auto at = std::ranges::find(in_flight_, started, &InFlight::started);
  if (at == in_flight_.end()) return;
  const InFlight op = *at;
  in_flight_.erase(at);
  if (changes_data(op.kind)) return finish_change(op, done.status);
  if (op.kind == Kind::sync) return finish_sync(op, done.status);
  if (done.status != Status::ok) return;
  if (op.kind != Kind::remove) return finish_directory(op, done);
  File& removed = files_[op.file];
  if (removed.exists) removed = {{}, false, 0, ++clock_, op.tag};
}

void WriteLedger::finish_change(const InFlight& op, Status status) {
  File& changed = files_[op.file];
  const auto at = std::ranges::find(changed.changes, op.started, &Change::started);
  if (at == changed.changes.end()) return;
  if (status != Status::ok) {
    changed.changes.erase(at);
    return;
  }
  at->completed = ++clock_;
  replace_stranded(changed.changes, at->range);
  if (!std::exchange(changed.exists, true) && op.kind != Kind::punch) changed.created = clock_;
}

void WriteLedger::finish_sync(const InFlight& op, Status status) {
  File& synced = files_[op.file];
  const auto covered = [&](const Change& c) { return c.completed != 0 && c.completed < op.started; };
  if (status == Status::ok || status == Status::not_found) {
    const bool gone = status == Status::not_found;
    std::erase_if(synced.changes, [&](const Change& c) { return covered(c) && (!c.stranded || op.evicts || gone); });
    if (!gone || op.evicts) synced.exists = !gone;
    return;
  }
  for (Change& change : synced.changes) change.stranded = change.stranded || covered(change);
}

// A listing tells what became of the operations that were in flight when the last process died.
void WriteLedger::finish_directory(const InFlight& op, const DiskDone& done) {
  for (const FileId& listed : done.files) files_[listed];
  for (auto at = files_.lower_bound({op.file.kind}); at != files_.end() && at->first.kind == op.file.kind;) {
    File& each = at->second;
    if (at->first.disk == op.file.disk && op.kind == Kind::list) {
      each.exists = std::ranges::binary_search(done.files, at->first);
      if (!each.exists) each.changes.clear();
      if (!each.exists) each.created = 0;
    } else if (at->first.disk == op.file.disk) {
      if (each.created < op.started) each.created = 0;
      if (each.removed < op.started) each.removed = 0;
    }
    at = !each.exists && each.removed == 0 && each.changes.empty() ? files_.erase(at) : std::next(at);
  }
}

void WriteLedger::process_died() {
  for (const InFlight& op : std::exchange(in_flight_, {}))
    if (changes_data(op.kind)) finish_change(op, Status::io_error);
  process_start_ = ++clock_;
}

void WriteLedger::power_lost() {
  process_died();
  files_.clear();
}

const WriteLedger::File& WriteLedger::file(FileId id) const {
  static const File none;
  const auto at = files_.find(id);
  return at == files_.end() ? none : at->second;
}

bool WriteLedger::unsynced(FileId id, Range range, Stamp until) const {
  return std::ranges::any_of(file(id).changes,
                             [&](const Change& c) { return c.started <= until && c.range.overlaps(range); });
}

}  // namespace sd
