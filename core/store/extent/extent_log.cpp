#include "core/store/extent/extent_log.hpp"

#include "core/base/crc32c.hpp"
#include "core/store/extent/varint.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {

constexpr std::uint64_t max_object_item_bytes = 80;  // without deltas
constexpr std::uint64_t max_group_item_bytes = 8 + 3 * extent::frames_per_group;

std::uint64_t log_blocks_for(std::uint64_t bytes) { return (bytes + log_block_payload - 1) / log_block_payload; }

}  // namespace

std::uint64_t ExtentLog::max_objects() const {
  return (3 * max_delta_bytes() - area_.ledger.used().groups() * max_group_item_bytes) / max_object_item_bytes;
}

// Leaves room for the whole state, and bounds what opening reads even if restarts keep interrupting the sweep.
std::uint64_t ExtentLog::max_used_blocks() const {
  const std::uint64_t state = cache_.entries().size() * max_object_item_bytes + area_.delta_bytes +
                              area_.ledger.used().used_groups() * max_group_item_bytes;
  return std::min(area_.root.log_blocks / 2, 6 * log_blocks_for(state) + 16);
}

void ExtentLog::begin_item(LogItem kind) { item_.assign(1, static_cast<char>(kind)); }

void ExtentLog::begin_item(LogItem kind, ObjectKey key) {
  begin_item(kind);
  Writer(item_).u64(key.oid.value);
  Writer(item_).u8(key.strip);
}

void ExtentLog::put_summary(const Entry& entry) {
  put_version(item_, entry.version);
  Writer(item_).boolean(entry.empty);
  put_varint(item_, entry.allocation.blocks);
  put_varint(item_, entry.allocation.full_runs);
  put_varint(item_, entry.stored->mapped_blocks);
}

void ExtentLog::end_item(std::string_view rest) {
  put_varint(items_, item_.size() + rest.size());
  items_.append(item_).append(rest);
}

void ExtentLog::add_removed(ObjectKey key) {
  begin_item(LogItem::removed, key);
  end_item();
}

void ExtentLog::add_deltas(ObjectKey key, const Entry& entry, std::string_view deltas) {
  begin_item(LogItem::deltas, key);
  put_summary(entry);
  end_item(deltas);
}

void ExtentLog::add_object(ObjectKey key, const Entry& entry) {
  const StoredMeta& stored = *entry.stored;
  begin_item(LogItem::object, key);
  put_summary(entry);
  put_varint(item_, stored.base_blocks);
  for (std::size_t i = 0; i < stored.base_blocks; ++i) put_varint(item_, stored.base[i]);
  if (stored.base_blocks > 0) Writer(item_).u32(stored.base_crc);
  end_item({stored.deltas.data(), stored.deltas.size()});
}

void ExtentLog::add(const extent::OwnerChange& change) {
  begin_item(change.owned ? LogItem::owned : LogItem::unowned);
  put_varint(item_, change.range.first);
  put_varint(item_, change.range.count);
  end_item();
}

void ExtentLog::add_group(std::uint64_t group) {
  const extent::GroupBits bits = area_.ledger.owned_bits(group);
  begin_item(LogItem::group);
  put_varint(item_, group);
  for (std::size_t first = 0, end = 0; first < bits.size(); first = end) {
    while (end < bits.size() && bits[end] == bits[first]) ++end;
    put_varint(item_, end - first);
    Writer(item_).u16(bits[first]);
  }
  end_item();
}

// Returns true if the sweep is complete.
bool ExtentLog::sweep(std::size_t until_bytes) {
  if (!sweep_) sweep_ = Sweep{area_.root.log_head, area_.root.head_crc};
  for (const extent::Bitmap& used = area_.ledger.used(); sweep_->group < used.groups(); ++sweep_->group) {
    if (items_.size() >= until_bytes) return false;
    if (used.used(sweep_->group) > 0) add_group(sweep_->group);
  }
  for (auto at = cache_.entries().lower_bound(sweep_->key); at != cache_.entries().end(); ++at) {
    sweep_->key = at->first;
    if (items_.size() >= until_bytes) return false;
    if (at->second.stored) add_object(at->first, at->second);
  }
  return true;
}

void ExtentLog::commit(std::vector<DiskOp>& writes) {
  journal::ExtentRoot& root = area_.root;
  const std::uint64_t used = root.log_head - root.log_tail, limit = max_used_blocks();
  const std::uint64_t rate = used > limit / 2 ? 4 : 1;
  bool complete = sweep((1 + rate) * log_blocks_for(items_.size()) * log_block_payload);
  if (std::exchange(rewrite_, false) || used + log_blocks_for(items_.size()) > limit) {
    items_.clear();
    sweep_.reset();
    complete = sweep(SIZE_MAX);
  }
  if (used + log_blocks_for(items_.size()) > root.log_blocks) return context_.fail("its metadata log is full");
  write_blocks(writes);
  std::string().swap(items_);
  if (!complete) return;
  root.log_tail = sweep_->start;
  root.tail_crc = sweep_->crc;
  sweep_.reset();
}

void ExtentLog::write_blocks(std::vector<DiskOp>& writes) {
  journal::ExtentRoot& root = area_.root;
  std::string blocks;
  Writer out(blocks);
  for (std::string_view rest = items_; !rest.empty(); blocks.clear()) {
    const std::uint64_t count =
        std::min({log_blocks_for(rest.size()), log_io_blocks, root.log_blocks - root.log_head % root.log_blocks});
    for (std::uint64_t i = 0; i < count; ++i) {
      const std::string_view some = rest.substr(0, log_block_payload);
      rest.remove_prefix(some.size());
      out.u16(static_cast<std::uint16_t>(some.size()));
      out.raw(some);
      blocks.resize(i * block_size + log_checksum_at);
      root.head_crc = crc32c(blocks.data() + i * block_size, log_checksum_at, root.head_crc);
      out.u32(root.head_crc);
    }
    const Slice data = context_.pool.copy_of(blocks);
    for (const unsigned copy : {0u, 1u}) writes.push_back(extent_write(0, area_.log_offset(copy, root.log_head), data));
    root.log_head += count;
  }
}

}  // namespace sd::store_detail
