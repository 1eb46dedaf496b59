#include "apps/legacy/journal.hpp"

#include <algorithm>
#include <bit>

#include "apps/legacy/checksum.hpp"
#include "core/base/codec.hpp"

namespace sd::legacy {

namespace {

constexpr std::uint64_t superblock_magic = 0x3152505553534453, batch_magic = 0x3148435441425344;
constexpr std::uint64_t area_offset = std::uint64_t{2} * block_bytes;
constexpr std::size_t superblock_bytes = 64, batch_prefix_bytes = 80, record_bytes = 56, checked_from = 12;
constexpr std::uint64_t max_batch_header_bytes = 1u << 20;
// The old release made a checkpoint every five seconds, so real journals stay far below this.
constexpr std::size_t max_records = 1u << 23;
// Room for the two batches that could be in flight, and for the header of the next.
constexpr std::uint64_t probe_bytes = 32u << 20;

struct Superblock {
  std::uint64_t sequence = 0, journal_id = 0, capacity = 0;
  std::uint64_t tail_position = 0, tail_batch = 0, tail_link = 0;  // where replay starts

  // Positions count bytes since the journal was created, and never wrap.
  std::uint64_t offset_of(std::uint64_t position) const { return area_offset + position % capacity; }
  std::uint64_t room_in_lap(std::uint64_t position) const { return capacity - position % capacity; }
};

std::optional<Superblock> read_superblock(const File& file) {
  std::optional<Superblock> newest;
  for (std::uint64_t place = 0; place < 2; ++place) {
    const std::string bytes = file.read(place * block_bytes, superblock_bytes);
    Reader in(bytes);
    if (in.u64() != superblock_magic || in.u32() != checksum(std::string_view(bytes).substr(checked_from))) continue;
    in.u32();
    const Superblock found{in.u64(), in.u64(), in.u64(), in.u64(), in.u64(), in.u64()};
    if (found.sequence % 2 != place || found.capacity == 0 || found.capacity % block_bytes != 0 ||
        found.capacity > std::uint64_t{1} << 40 || found.tail_position > std::uint64_t{1} << 62)
      continue;
    if (!newest || found.sequence > newest->sequence) newest = found;
  }
  return newest;
}

bool has_valid_shape(const Record& record) {
  const std::size_t blocks = record.crcs.size();
  const bool is_chunk = record.count == chunk_blocks && record.first % chunk_blocks == 0;
  if (std::uint32_t{record.first} + record.count > object_blocks) return false;
  switch (record.kind) {
    case Record::Kind::write: return blocks == record.count;
    case Record::Kind::chunk: return is_chunk && blocks == static_cast<std::size_t>(std::popcount(record.mask));
    case Record::Kind::zero:
    case Record::Kind::begin_sync:
    case Record::Kind::remove: return blocks == 0;
    case Record::Kind::repair: return record.count == 1 && blocks == 1;
    case Record::Kind::lose: return is_chunk && record.mask != 0 && blocks == 1;
    case Record::Kind::end_sync: return blocks == 2;
  }
  return false;
}

struct Batch {
  std::uint64_t sequence = 0, previous_link = 0, link = 0;
  std::uint64_t synced = 0;  // the last batch that was durable when this one was written
  std::uint64_t end = 0;     // position
  std::vector<std::pair<ObjectId, Record>> records;
};

bool parse_records(std::string_view header, std::uint64_t count, std::uint64_t blocks, std::uint64_t payload,
                   Batch& batch) {
  Reader in(header.substr(batch_prefix_bytes)), crcs(header.substr(batch_prefix_bytes + count * record_bytes));
  for (; count > 0; --count) {
    Record record;
    record.kind = static_cast<Record::Kind>(in.u8());
    record.creates = in.boolean();
    record.first = in.u16();
    record.count = in.u16();
    record.mask = in.u16();
    record.crcs.resize(in.count(blocks));
    for (std::uint32_t& crc : record.crcs) crc = crcs.u32();
    in.u32();
    const ObjectId object = in.u64();
    record.version = {in.u64(), in.u64()};
    record.previous = {in.u64(), in.u64()};
    record.batch = batch.sequence;
    record.payload = payload;
    payload += record.crcs.size() * block_bytes;
    blocks -= record.crcs.size();
    if (in.failed() || !has_valid_shape(record)) return false;
    batch.records.emplace_back(object, std::move(record));
  }
  return blocks == 0;
}

// The batch that was written at this position, if its header is intact.
std::optional<Batch> read_batch(const File& file, const Superblock& super, std::uint64_t position) {
  const std::uint64_t offset = super.offset_of(position);
  const std::string prefix = file.read(offset, batch_prefix_bytes);
  Reader in(prefix);
  if (in.u64() != batch_magic) return {};
  const std::uint32_t crc = in.u32();
  const std::uint64_t header_bytes = in.u32(), payload_bytes = in.u32(), records = in.u32(), blocks = in.u32();
  if (in.u64() != super.journal_id) return {};
  Batch batch;
  batch.sequence = in.u64();
  if (in.u64() != position) return {};
  batch.link = in.u64() * 0x9e3779b97f4a7c15 + crc;
  batch.previous_link = in.u64();
  batch.synced = in.u64();
  batch.end = position + header_bytes + payload_bytes;
  const std::uint64_t used = batch_prefix_bytes + records * record_bytes + blocks * 4;
  if (header_bytes > max_batch_header_bytes || header_bytes != (used + block_bytes - 1) / block_bytes * block_bytes ||
      payload_bytes != blocks * block_bytes || batch.end - position > super.room_in_lap(position) ||
      batch.end - super.tail_position > super.capacity)
    return {};
  const std::string header = file.read(offset, header_bytes);
  if (crc != checksum(std::string_view(header).substr(checked_from))) return {};
  if (!parse_records(header, records, blocks, offset + header_bytes, batch)) return {};
  return batch;
}

bool has_intact_payload(const File& file, const Batch& batch) {
  for (const auto& [object, record] : batch.records) {
    const std::string payload = file.read(record.payload, record.crcs.size() * block_bytes);
    for (std::size_t i = 0; i < record.crcs.size(); ++i)
      if (checksum(std::string_view(payload).substr(i * block_bytes, block_bytes)) != record.crcs[i]) return false;
  }
  return true;
}

// Whether a batch after `position` proves that batch `sequence` had been synced.
bool was_synced(const File& file, const Superblock& super, std::uint64_t position, std::uint64_t sequence) {
  const std::uint64_t end = std::min(position + probe_bytes, super.tail_position + super.capacity);
  for (; position < end; position += block_bytes)
    if (const auto later = read_batch(file, super, position); later && later->synced >= sequence) return true;
  return false;
}

}  // namespace

std::optional<Journal> scan_journal(const File& file) {
  const auto found = read_superblock(file);
  if (!found) return {};
  const Superblock& super = *found;
  Journal journal{super.journal_id, super.tail_batch, {}, false};
  std::uint64_t position = super.tail_position, link = super.tail_link;
  const auto successor_at = [&](std::uint64_t at) -> std::optional<Batch> {
    auto batch = read_batch(file, super, at);
    if (!batch || batch->sequence != journal.next_batch || batch->previous_link != link) return {};
    return has_intact_payload(file, *batch) ? std::move(batch) : std::nullopt;
  };
  for (std::size_t records = 0;; ++journal.next_batch) {
    // A batch that would cross the end of the area starts the next lap.
    auto batch = successor_at(position);
    if (!batch) batch = successor_at(position + super.room_in_lap(position));
    if (!batch) break;
    records += batch->records.size();
    if (records > max_records) throw Error(Error::Kind::refused, "a journal has too many unapplied records");
    for (auto& [object, record] : batch->records) journal.records[object].push_back(std::move(record));
    position = batch->end;
    link = batch->link;
  }
  // The whole file was written when it was created, so a shorter one was truncated.
  journal.damaged = file.size() < area_offset + super.capacity || was_synced(file, super, position, journal.next_batch);
  return journal;
}

}  // namespace sd::legacy
