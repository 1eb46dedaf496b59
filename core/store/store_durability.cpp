#include "core/store/store_durability.hpp"

#include <algorithm>

#include "core/store/context.hpp"
#include "core/store/extent/direct_data.hpp"
#include "core/store/object_meta.hpp"

namespace sd {

namespace {

using ByteRange = WriteLedger::Range;

constexpr ByteRange superblocks{0, journal::area_offset};

ObjectKey key_of_file(const FileId& file) { return {Oid{file.id}, file.strip}; }

ByteRange bytes_of_record(const journal::Record& record) {
  return {std::uint64_t{record.first} * limits::block_size,
          (std::uint64_t{record.first} + record.count) * limits::block_size};
}

bool allocates_in(const ObjectMeta& meta, ByteRange range) {
  const std::uint64_t first = range.begin / limits::block_size;
  const std::uint64_t end = std::min<std::uint64_t>(range.end / limits::block_size, limits::blocks_per_object);
  return first < end && meta.any_allocated(static_cast<std::uint32_t>(first), static_cast<std::uint32_t>(end - first));
}

// The rest of the slice that holds byte `at` of the write.
std::span<const std::byte> written_from(const DiskOp& op, std::size_t at) {
  for (const Slice& slice : op.slices) {
    if (at < slice.size()) return slice.bytes().subspan(at);
    at -= slice.size();
  }
  return {};
}

}  // namespace

void StoreDurability::require(bool holds, std::string_view rule) {
  if (!holds && enabled_ && violation_.empty()) violation_ = "durability: " + std::string(rule);
}

WriteLedger::Stamp StoreDurability::start(const DiskOp& op) {
  using store_detail::Tag;
  const WriteLedger::Stamp started = ledger_.start(op);
  const bool is_label = op.file.kind == FileKind::identity && op.file.disk != 0;
  const Tag tag = store_detail::kind_of_tag(op.tag);
  const bool is_data = op.file.kind == FileKind::object || (op.file.kind == FileKind::extents && tag == Tag::read);
  if (op.kind == DiskOp::Kind::read && !is_data && !is_label)
    for (const WriteLedger::Change& change : ledger_.file(op.file).changes)
      require(!change.stranded || !change.range.overlaps(WriteLedger::range_of(op)),
              "data whose sync failed are read from the page cache");
  if (!enabled_ || op.tag >> 56 != store_disk_tag >> 56) return started;

  Drive& drive = drives_[op.file.disk];
  drive.number = op.file.disk;
  if (tag == Tag::evict_journal) {  // the store opens: copies and moves start again
    drive.unnamed.clear();
    drive.copies.clear();
    drive.in_use = {};
  }
  if (op.file.kind == FileKind::extents) on_extents(drive, op);
  if (op.kind != DiskOp::Kind::write) return started;
  if (tag == Tag::batch)
    on_batch(drive, op, started);
  else if (tag == Tag::place)
    on_direct_write(drive, op);
  else if (op.file.kind == FileKind::object_meta)
    on_slot(drive, op, started);
  else if (op.file.kind == FileKind::journal && op.offset < journal::area_offset)
    on_super(drive, op, started);
  return started;
}

bool StoreDurability::data_durable(const Drive& drive, const Batch& batch) const {
  for (const ByteRange& range : batch.direct)
    if (ledger_.unsynced(drive.file(FileKind::extents), range, batch.started)) return false;
  return std::ranges::none_of(batch.records, [&](const journal::Record& record) {
    if (record.kind != journal::Kind::place) return false;
    const FileId file = drive.file(FileKind::object, record.key);
    const WriteLedger::Stamp created = ledger_.file(file).created;
    return ledger_.unsynced(file, bytes_of_record(record), batch.started) || (created != 0 && created < batch.started);
  });
}

std::uint64_t StoreDurability::durable_through(Drive& drive) const {
  if (drive.batches.empty()) return drive.durable;
  for (std::size_t i = drive.durable + 1 - drive.batches.front().sequence; i < drive.batches.size(); ++i) {
    const Batch& batch = drive.batches[i];
    if (ledger_.unsynced(drive.file(FileKind::journal), batch.range, batch.started) || !data_durable(drive, batch))
      break;
    drive.durable = batch.sequence;
  }
  return drive.durable;
}

void StoreDurability::require_placed(const Drive& drive, std::uint64_t sequence) {
  for (auto at = drive.batches.rbegin(); at != drive.batches.rend() && at->sequence > drive.durable; ++at)
    require(at->sequence > sequence || data_durable(drive, *at), "the journal calls unsynced object data synced");
}

void StoreDurability::check(std::uint8_t disk, const StoreObservation& store) {
  const auto at = drives_.find(disk);
  if (at == drives_.end() || !enabled_) return;
  Drive& drive = at->second;
  if (std::max(store.relied_on, store.durable) > drive.durable) {
    const std::uint64_t durable = durable_through(drive);
    require(store.relied_on <= durable, "a flush reply, a removal or a superblock relies on an unsynced batch");
    require(store.durable <= durable, "a batch counts as durable before it and its data are synced");
  }
  require(store.tail <= drive.last_tail || !ledger_.unsynced(drive.file(FileKind::journal), superblocks),
          "journal space is freed before the superblock is synced");
}

void StoreDurability::on_batch(Drive& drive, const DiskOp& op, WriteLedger::Stamp started) {
  const std::span<const std::byte> bytes = op.slices.front().bytes();
  const auto header = journal::peek_header(bytes);
  journal::Batch batch;
  std::uint64_t link = 0;
  if (!header || !journal::decode_header(bytes, *header, batch, link)) return require(false, "a batch is malformed");

  const WriteLedger::File& file = ledger_.file(op.file);
  require(file.created == 0, "a batch is written before the journal's directory entry is synced");
  for (const WriteLedger::Change& change : file.changes)
    require(change.range.begin < journal::area_offset ||
                (store_detail::kind_of_tag(change.tag) == store_detail::Tag::batch &&
                 change.started > ledger_.process_start()),
            "a batch is written before the opened journal is synced");

  // Replay may have ended before batches that an earlier incarnation wrote.
  while (!drive.batches.empty() && drive.batches.back().sequence >= header->sequence) drive.batches.pop_back();
  drive.durable = std::min(drive.durable, header->sequence - 1);
  if (drive.batches.empty()) drive.durable = header->sequence - 1;
  require(header->durable_sequence <= durable_through(drive), "a batch header calls an unsynced batch synced");
  require_placed(drive, header->placed_sequence);

  std::vector<ByteRange> direct;
  for (const journal::Record& record : batch.records) {
    const std::size_t at = header->header_bytes + std::size_t{record.crc_at} * limits::block_size;
    on_record(drive, record, header->sequence,
              record.kind == journal::Kind::end_sync ? written_from(op, at) : std::span<const std::byte>{});
    if (!record.direct || !record.names_new_data()) continue;
    const store_detail::DirectData data(record, written_from(op, at));
    const std::uint64_t area = drive.roots[0].first_data_block();
    for (const extent::Range range : data.ranges())
      direct.push_back({(area + range.first) * limits::block_size, (area + range.end()) * limits::block_size});
  }
  drive.batches.push_back(
      {header->sequence, WriteLedger::range_of(op), started, std::move(batch.records), std::move(direct)});
}

void StoreDurability::on_record(Drive& drive, const journal::Record& record, std::uint64_t sequence,
                                std::span<const std::byte> data) {
  for (auto& [number, other] : drives_) {
    const auto copy = other.copies.find(record.key);
    if (copy == other.copies.end()) continue;
    require(record.kind != journal::Kind::remove || number == drive.number || copy->second <= durable_through(other),
            "an object leaves a drive before its copy on the other drive is durable");
    other.copies.erase(copy);
  }
  if (record.kind == journal::Kind::end_sync) drive.copies[record.key] = sequence;

  const auto unnamed = drive.unnamed.find(record.key);
  if (unnamed == drive.unnamed.end()) return;
  ObjectMeta meta;
  if (record.kind == journal::Kind::end_sync && decode_meta_slot(data, record.key, meta)) {
    const FileId file = drive.file(FileKind::object, record.key);
    for (const ByteRange& range : unnamed->second)
      // A later write may already be filling a block of the range that the copy does not have.
      for (std::uint64_t at = range.begin; at < range.end; at += limits::block_size) {
        const ByteRange block{at, at + limits::block_size};
        require(!allocates_in(meta, block) || (!ledger_.unsynced(file, block) && ledger_.file(file).created == 0),
                "a copy ends before its file is synced");
      }
  }
  std::erase_if(unnamed->second, [&](const ByteRange& range) { return range.overlaps(bytes_of_record(record)); });
  if (unnamed->second.empty() || record.kind == journal::Kind::end_sync || record.kind == journal::Kind::remove)
    drive.unnamed.erase(unnamed);
}

void StoreDurability::on_extents(Drive& drive, const DiskOp& op) {
  using store_detail::Tag;
  const Tag tag = store_detail::kind_of_tag(op.tag);
  if (op.length == 0 || tag == Tag::log || tag == Tag::check) return;  // a sync, or the store is opening
  const extent::Range range{op.offset / limits::block_size, op.length / limits::block_size};
  const journal::ExtentRoot& older = *std::ranges::min_element(drive.roots, {}, &journal::ExtentRoot::end_block);
  const bool agree = drive.roots[0].end_block() == drive.roots[1].end_block();
  if (agree && tag == Tag::job && range.first >= older.end_block()) return;  // the log is moving
  const std::uint64_t size = older.log_blocks, in_log = range.first - older.first_log_block();
  if (agree && tag == Tag::job && in_log < 2 * size) {
    for (const journal::ExtentRoot& root : drive.roots) {
      const std::uint64_t from_tail = (in_log + size - root.log_tail % size) % size;
      require(root.log_head == root.log_tail ||
                  (from_tail >= root.log_head - root.log_tail && from_tail + range.count <= size),
              "the log is overwritten while a superblock needs it");
    }
    return;
  }
  require(op.kind == DiskOp::Kind::read ||
              (range.first >= older.first_data_block() && range.end() <= older.first_data_block() + older.data_blocks),
          "a store that has grown is used before both superblocks say so");
  require(op.kind == DiskOp::Kind::read || tag == Tag::apply || drive.in_use.within(range).empty(),
          "an extent is reused before a checkpoint covers its release");
  if (op.kind != DiskOp::Kind::punch) drive.in_use.add(range);
}

void StoreDurability::on_direct_write(Drive& drive, const DiskOp& op) {
  const ObjectKey key = key_of_file(op.file);
  drive.unnamed[key].push_back(WriteLedger::range_of(op));
  if (ledger_.file(drive.file(FileKind::object_meta, key)).exists) return;
  const std::uint64_t durable = durable_through(drive);
  const auto announces = [&](const Batch& batch) {
    return batch.sequence <= durable && std::ranges::any_of(batch.records, [&](const journal::Record& record) {
             return record.key == key || record.followers().has(key);
           });
  };
  require(std::ranges::any_of(drive.batches, announces), "an object file is written before it is durably announced");
}

void StoreDurability::on_slot(Drive& drive, const DiskOp& op, WriteLedger::Stamp started) {
  const ObjectKey key = key_of_file(op.file);
  ObjectMeta meta;
  const auto slot = decode_meta_slot(op.slices.front().bytes(), key, meta);
  if (!slot) return require(false, "a metadata slot is malformed");
  const std::uint64_t other = meta_slot_bytes - op.offset;
  require(!ledger_.unsynced(op.file, {other, other + meta_slot_bytes}, started),
          "a metadata slot is overwritten before the other one is synced");
  require(slot->through <= durable_through(drive), "metadata are written before their batches are synced");
  const WriteLedger::File& data = ledger_.file(drive.file(FileKind::object, key));
  for (const WriteLedger::Change& change : data.changes)
    require(!allocates_in(meta, change.range), "metadata are written before their blocks are synced");
  // Lost blocks are allocated and need no file.
  require(data.created == 0 || meta.lossy || meta.allocated_blocks() == 0,
          "metadata are written before the object file's directory entry is synced");
}

void StoreDurability::on_super(Drive& drive, const DiskOp& op, WriteLedger::Stamp started) {
  std::vector<std::byte> both(journal::area_offset);
  std::ranges::copy(op.slices.front().bytes(), both.begin() + static_cast<std::ptrdiff_t>(op.offset));
  const auto super = journal::decode_super(both);
  if (!super) return require(false, "a superblock is malformed");
  require(!ledger_.unsynced(op.file, superblocks, started - 1) || super->journal_id != drive.journal_id,
          "a superblock is overwritten before the other one is synced");
  if (super->journal_id != drive.journal_id) {
    const std::uint8_t number = drive.number;
    drive = {};
    drive.number = number;
    drive.journal_id = super->journal_id;
    drive.tail = drive.last_tail = super->tail_sequence;
    if (super->extents) drive.roots.fill(*super->extents);
    return;
  }
  if (super->extents) drive.roots[super->sequence % 2] = *super->extents;
  require(super->tail_sequence - 1 <= durable_through(drive), "the journal's tail moves over an unsynced batch");
  require_placed(drive, super->placed_sequence);
  drive.last_tail = std::exchange(drive.tail, super->tail_sequence);
  if (store_detail::kind_of_tag(op.tag) != store_detail::Tag::job) return;  // not of a checkpoint

  drive.in_use = {};
  for (const WriteLedger::Change& change : ledger_.file(drive.file(FileKind::extents)).changes) {
    const store_detail::Tag tag = store_detail::kind_of_tag(change.tag);
    require(tag != store_detail::Tag::job && tag != store_detail::Tag::apply,
            "the journal's tail moves before the log and the data are synced");
  }
  for (const auto& [id, file] : ledger_.files()) {
    if (id.disk != drive.number || (id.kind != FileKind::object && id.kind != FileKind::object_meta)) continue;
    require(id.kind == FileKind::object || !ledger_.unsynced(id),
            "the journal's tail moves before the metadata are synced");
    require(file.removed == 0 || store_detail::kind_of_tag(file.removal_tag) != store_detail::Tag::remove_files,
            "the journal's tail moves before a removal is synced");
  }
  // Keep what the superblock before this one needs, since this one may yet be lost.
  while (!drive.batches.empty() && drive.batches.front().sequence < std::min(drive.last_tail, drive.tail))
    drive.batches.pop_front();
}

}  // namespace sd
