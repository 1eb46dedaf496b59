#include "sim/checkers/inherited_pages.hpp"

#include "core/base/limits.hpp"

namespace sd::sim {

void InheritedPages::on_process_died(const WriteLedger& ledger) {
  for (const auto& [id, file] : ledger.files())
    for (const WriteLedger::Change& change : file.changes) {
      const bool is_truncation = change.range.end == UINT64_MAX;
      // A label is written again and synced before its drive is used.
      if (is_truncation || (id.kind == FileKind::identity && id.disk != 0)) continue;
      for (std::uint64_t page = change.range.begin / limits::block_size; page * limits::block_size < change.range.end;
           ++page)
        pages_[id].insert(page);
    }
}

bool InheritedPages::admit(const DiskOp& op) {
  const auto file = pages_.find(op.file);
  if (file == pages_.end() || op.kind == DiskOp::Kind::list || op.kind == DiskOp::Kind::sync_directory) return true;
  if (op.kind == DiskOp::Kind::sync || op.kind == DiskOp::Kind::remove) {
    if (op.uncached || op.kind == DiskOp::Kind::remove) pages_.erase(file);
    return true;
  }
  const WriteLedger::Range range = WriteLedger::range_of(op);
  if (range.begin == range.end) return true;
  std::set<std::uint64_t>& pages = file->second;
  const auto first = pages.lower_bound(range.begin / limits::block_size);
  const auto end = pages.upper_bound((range.end - 1) / limits::block_size);
  if (op.kind == DiskOp::Kind::read) return first == end;
  pages.erase(first, end);
  return true;
}

}  // namespace sd::sim
