#include "sim/faults/stored_journal.hpp"

namespace sd::sim {

using limits::block_size;

StoredJournal::StoredJournal(const SimDisk& disk, std::uint8_t drive) : file{FileKind::journal, 0, 0, drive} {
  const auto decoded = journal::decode_super(disk.peek(file, 0, journal::area_offset));
  if (!decoded) return;
  super = *decoded;
  std::uint64_t position = super.tail_position, link = super.tail_link;
  const auto take = [&](std::uint64_t at) {
    const std::uint64_t offset = journal::area_offset + at % super.capacity;
    const auto header = journal::peek_header(disk.peek(file, offset, block_size));
    journal::Batch contents;
    if (!header || header->position != at || header->previous_link != link ||
        !journal::decode_header(disk.peek(file, offset, header->header_bytes), *header, contents, link))
      return false;
    batches.push_back({offset, *header, std::move(contents)});
    position = at + header->total_bytes();
    return true;
  };
  while (take(position) || take((position / super.capacity + 1) * super.capacity)) {
  }
}

std::vector<std::uint64_t> StoredJournal::confirmed_blocks() const {
  std::vector<std::uint64_t> offsets{0, journal::super_bytes};
  for (const Batch& batch : batches) {
    if (batch.header.sequence > batches.back().header.durable_sequence) break;
    for (std::uint64_t at = 0; at < batch.header.total_bytes(); at += block_size) offsets.push_back(batch.offset + at);
  }
  return offsets;
}

bool StoredJournal::replaces(ObjectKey key, std::uint64_t block, std::uint32_t crc) const {
  bool replaced = false;
  for (const Batch& batch : batches)
    for (const journal::Record& record : batch.contents.records) {
      if (record.key != key) continue;
      replaced = replaced || record.kind == journal::Kind::remove;
      if (block < record.first || block - record.first >= record.count) continue;
      replaced = record.kind != journal::Kind::write || record.direct ||
                 batch.contents.crcs[record.crc_at + block - record.first] != crc;
    }
  return replaced;
}

}  // namespace sd::sim
