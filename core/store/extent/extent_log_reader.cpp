#include "core/store/extent/extent_log_reader.hpp"

#include "core/base/crc32c.hpp"
#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/store/extent/varint.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {
constexpr unsigned max_log_reads = 8;  // of one block, from the two copies in turn

void read_first_block(Context& context) {
  context.disk(DiskOp::Kind::read, extent_file, make_tag(Tag::log, 0), 0, block_size);
}
}  // namespace

void ExtentLogReader::start(bool is_new) {
  is_new_ = is_new;
  if (is_new && SD_BUG(cached_new_extents)) return read_first_block(context_);
  context_.disk(sync_and_evict(extent_file, make_tag(Tag::log, 0)));
}

void ExtentLogReader::on_disk(const DiskDone& done) {
  const bool is_read = done.kind == DiskOp::Kind::read;
  const bool evicted = !is_read && failures_ == 0 && (done.status == Status::ok || done.status == Status::not_found);
  if (is_new_ && evicted) return read_first_block(context_);
  if (is_read ? done.status == Status::io_error && failures_ + 1 == max_log_reads : done.status != Status::ok)
    return context_.fail("cannot access the metadata log: " + std::string(to_string(done.status)));
  if (is_new_)
    go_on_creating(done);
  else if (is_read)
    on_read(done);
  else
    begin_pass();
}

// A new journal would make every block free, so a log must not exist yet.
void ExtentLogReader::go_on_creating(const DiskDone& done) {
  const std::uint64_t tag = make_tag(Tag::log, 0);
  switch (done.kind) {
    case DiskOp::Kind::read:
      ++failures_;
      if (done.status == Status::io_error) return read_first_block(context_);
      if (!is_zero(done.data.bytes()))
        return context_.fail("cannot open the extent store: both superblocks are missing");
      return context_.disk(extent_write(tag, 0, context_.zeros.part(0, block_size)));
    case DiskOp::Kind::write: return context_.disk(DiskOp::Kind::sync, extent_file, tag);
    case DiskOp::Kind::sync: return context_.disk(DiskOp::Kind::sync_directory, extent_file, tag);
    default: return begin_pass();
  }
}

void ExtentLogReader::begin_pass() {
  while (!cache_.entries().empty()) cache_.erase(cache_.entries().begin()->first);
  owned_ = extent::Bitmap(area_.root.data_blocks);
  items_.clear();
  position_ = area_.root.log_tail;
  crc_ = area_.root.tail_crc;
  failures_ = 0;
  copy_ = passes_++;
  read_more();
}

// After a lost write, one copy can hold blocks of an interrupted checkpoint. They continue the chain of checksums but
// do not lead to the head, so the second pass starts with the other copy.
void ExtentLogReader::give_up_pass() {
  found_damage_ = true;
  if (passes_ == 1) return begin_pass();
  context_.fail("cannot open the extent store: both copies of its metadata log are damaged");
}

void ExtentLogReader::read_more() {
  const journal::ExtentRoot& root = area_.root;
  if (position_ == root.log_head) return items_.empty() ? finish() : give_up_pass();
  const std::uint64_t count = std::min(
      {failures_ > 0 ? 1 : log_io_blocks, root.log_head - position_, root.log_blocks - position_ % root.log_blocks});
  read_end_ = position_ + count;
  context_.disk(DiskOp::Kind::read, extent_file, make_tag(Tag::log, 0), area_.log_offset(copy_, position_),
                static_cast<std::uint32_t>(count * block_size));
}

void ExtentLogReader::on_read(const DiskDone& done) {
  if (!expected_.empty()) {
    found_damage_ = done.data.text() != std::exchange(expected_, {}).text();
    return read_more();
  }
  const std::uint64_t first = position_;
  auto bytes = done.data.bytes();
  while (done.status == Status::ok && bytes.size() >= block_size && take_block(bytes.first(block_size)))
    bytes = bytes.subspan(block_size);
  if (!take_items()) return give_up_pass();
  if (position_ < read_end_) {
    if (++failures_ == max_log_reads) return give_up_pass();
    found_damage_ = true;
    copy_ ^= 1;
  }
  if (found_damage_) return read_more();
  expected_ = done.data;
  context_.disk(DiskOp::Kind::read, extent_file, make_tag(Tag::log, 0), area_.log_offset(copy_ ^ 1, first),
                static_cast<std::uint32_t>(expected_.size()));
}

bool ExtentLogReader::take_block(std::span<const std::byte> block) {
  const std::uint32_t crc = crc32c(block.first(log_checksum_at), crc_);
  const std::size_t used = Reader(block).u16();
  if (Reader(block.subspan(log_checksum_at)).u32() != crc || used == 0 || used > log_block_payload) return false;
  if (position_ + 1 == area_.root.log_head && crc != area_.root.head_crc) return false;
  Writer(items_).bytes(block.subspan(sizeof(std::uint16_t), used));
  crc_ = crc;
  ++position_;
  failures_ = 0;
  return true;
}

// False if an item is malformed.
bool ExtentLogReader::take_items() {
  Reader stream(items_);
  std::size_t taken = 0;
  for (;; taken = stream.position()) {
    Reader item(stream.bytes(get_varint(stream)));
    if (stream.failed()) break;
    take_item(item);
    if (!item.complete()) return false;
  }
  items_.erase(0, taken);
  return items_.size() <= area_.root.log_blocks * block_size / 4;
}

void ExtentLogReader::take_item(Reader& in) {
  switch (const auto kind = static_cast<LogItem>(in.u8())) {
    case LogItem::removed:
    case LogItem::deltas:
    case LogItem::object: return take_object(kind, in);
    case LogItem::unowned:
    case LogItem::owned: {
      const extent::Range range{get_varint(in), get_varint(in)};
      return range.lies_below(owned_.blocks()) ? owned_.set(range, kind == LogItem::owned) : in.fail();
    }
    case LogItem::group: return take_group(in);
  }
  in.fail();
}

void ExtentLogReader::take_object(LogItem kind, Reader& in) {
  const ObjectKey key{Oid{in.u64()}, in.u8()};
  if (kind == LogItem::removed) return cache_.erase(key);
  Entry& entry = cache_.entry(key);
  if (kind == LogItem::object || !entry.stored) entry.stored = std::make_unique<StoredMeta>();
  StoredMeta& stored = *entry.stored;
  entry.version = get_version(in);
  entry.empty = in.boolean();
  entry.allocation.blocks = static_cast<std::uint16_t>(get_varint(in, limits::blocks_per_object));
  entry.allocation.full_runs = static_cast<std::uint8_t>(get_varint(in, entry.allocation.blocks / 8));
  stored.mapped_blocks = static_cast<std::uint16_t>(get_varint(in, limits::blocks_per_object));
  if (kind == LogItem::object) {
    stored.base_blocks = static_cast<std::uint8_t>(get_varint(in, max_base_blocks));
    for (std::size_t i = 0; i < stored.base_blocks; ++i) stored.base[i] = get_varint(in, owned_.blocks() - 1);
    if (stored.base_blocks > 0) stored.base_crc = in.u32();
  }
  entry.allocation.meta_blocks = std::max<std::uint8_t>(stored.base_blocks, 1);
  entry.version_noted = entry.allocation.known = entry.allocation.stored = true;
  const auto deltas = in.bytes(in.remaining());
  stored.add_deltas({reinterpret_cast<const char*>(deltas.data()), deltas.size()});
}

void ExtentLogReader::take_group(Reader& in) {
  const std::uint64_t group = get_varint(in, owned_.groups() - 1);
  extent::GroupBits bits{};
  for (std::size_t first = 0; first < bits.size() && !in.failed();) {
    const std::size_t count = get_varint(in, bits.size() - first);
    std::fill_n(bits.begin() + first, count, in.u16());
    first += count;
  }
  owned_.set_group(group, bits);
}

void ExtentLogReader::finish() {
  area_.ledger = extent::Ledger(std::move(owned_));
  for (const auto& [key, entry] : cache_.entries()) {
    area_.delta_bytes += entry.stored->deltas.size();
    area_.objects_with_deltas += !entry.stored->deltas.empty();
    area_.objects_with_base += entry.stored->base_blocks > 0;
  }
  std::string().swap(items_);
  if (found_damage_) context_.notice("one copy of the metadata log is damaged; the log is rewritten from the other");
  done_ = true;
}

}  // namespace sd::store_detail
