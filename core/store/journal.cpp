#include "core/store/journal.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <string>

#include "core/base/crc32c.hpp"
#include "core/base/fields.hpp"
#include "core/store/object_meta.hpp"

namespace sd::journal {

namespace {

constexpr std::uint64_t super_magic = 0x3452505553534453ull;   // "SDSSUPR4"
constexpr std::uint64_t older_magic = 0x3352505553534453ull;   // the same, without Kind::place
constexpr std::uint64_t extent_magic = 0x5852505553534453ull;  // "SDSSUPRX", with an ExtentRoot
constexpr std::uint64_t moved_magic = 0x5952505553534453ull;   // "SDSSUPRY", and with its data_start
constexpr std::uint64_t batch_magic = 0x31484354414253ull << 8 | 0x44;
constexpr std::size_t fixed_bytes = 8 + 4 + 4 * 4 + 6 * 8 + 4;
constexpr std::size_t record_bytes = 4 * 2 + 4 + 4 + 8 + 3 * 16;
constexpr std::size_t crc_offset = 8;
constexpr std::uint8_t flag_creates = 1;
constexpr std::uint8_t flag_pending = 2;
constexpr std::uint8_t flag_direct = 4;
constexpr std::size_t super_content = 8 + 4 + 4 + 6 * 8;
constexpr std::size_t extent_super_content = super_content + 5 * 8 + 2 * 4 + 1;
constexpr std::size_t moved_super_content = extent_super_content + 8;
static_assert(moved_super_content <= limits::sector_size, "a superblock is written as a whole or not at all");

// 0 if the magic is unknown.
std::size_t super_content_of(std::uint64_t magic) {
  if (magic == super_magic || magic == older_magic) return super_content;
  return magic == extent_magic ? extent_super_content : magic == moved_magic ? moved_super_content : 0;
}

void put_crc(std::span<std::byte> out) {
  std::string text;
  Writer(text).u32(crc32c(out.subspan(crc_offset + 4)));
  std::memcpy(out.data() + crc_offset, text.data(), 4);
}

std::uint32_t stored_crc(std::span<const std::byte> bytes) {
  Reader r(bytes.subspan(crc_offset, 4));
  return r.u32();
}

std::uint64_t link_of(std::uint64_t salt, std::uint32_t crc) { return salt * 0x9e3779b97f4a7c15ull + crc; }

bool shape_is_sane(const Record& r) {
  constexpr std::uint32_t per_chunk = limits::blocks_per_chunk;
  if (std::uint32_t{r.first} + r.count > limits::blocks_per_object) return false;
  if (r.pending && (r.creates || (r.kind != Kind::write && r.kind != Kind::zero && r.kind != Kind::note))) return false;
  if (r.direct)
    return r.may_be_direct() && r.crc_count > 0 &&
           (r.kind == Kind::write || (r.count == per_chunk && r.first % per_chunk == 0));
  switch (r.kind) {
    case Kind::write: return r.crc_count == r.count;
    case Kind::chunk:
      return r.count == per_chunk && r.first % per_chunk == 0 &&
             r.crc_count == static_cast<std::uint32_t>(std::popcount(r.mask));
    case Kind::zero:
    case Kind::begin_sync:
    case Kind::remove: return r.crc_count == 0;
    case Kind::repair: return r.count == 1 && r.crc_count == 1;
    case Kind::lose: return r.count == per_chunk && r.first % per_chunk == 0 && r.mask != 0 && r.crc_count == 1;
    case Kind::end_sync: return r.crc_count == meta_slot_bytes / limits::block_size;
    case Kind::settle: return r.crc_count == 0 && r.count == 0 && r.mask <= 1;
    case Kind::drop: return r.crc_count == 0 && r.count == 0 && r.mask == 0;
    case Kind::place: return r.crc_count == 1 && r.count > 0;
    case Kind::note: return r.crc_count == 1 && r.count == 0 && !r.creates;
  }
  return false;
}

}  // namespace

void encode_super(const Super& super, std::span<std::byte, super_bytes> out) {
  std::string text;
  Writer w(text);
  const std::uint64_t before_tail = super.tail_sequence - 1;
  w.u64(!super.extents ? super_magic : super.extents->log_is_moved() ? moved_magic : extent_magic);
  w.u32(0);
  w.u32(static_cast<std::uint32_t>(std::max(super.placed_sequence, before_tail) - before_tail));
  w.u64(super.sequence);
  w.u64(super.journal_id);
  w.u64(super.capacity);
  w.u64(super.tail_position);
  w.u64(super.tail_sequence);
  w.u64(super.tail_link);
  if (const auto& root = super.extents) {
    for (const auto field : {root->log_blocks, root->data_blocks, root->through, root->log_tail, root->log_head})
      w.u64(field);
    w.u32(root->tail_crc);
    w.u32(root->head_crc);
    w.boolean(root->audit);
    if (root->log_is_moved()) w.u64(root->data_start);
  }
  const std::size_t content = text.size();
  if (super.meta_files != 0) {
    w.u64(super.meta_files);
    w.u32(crc32c(&super.meta_files, sizeof super.meta_files));
  }
  std::memset(out.data(), 0, out.size());
  std::memcpy(out.data(), text.data(), text.size());
  put_crc(out.first(content));
}

std::optional<Super> decode_super(std::span<const std::byte> bytes) {
  std::optional<Super> best;
  for (std::uint32_t place = 0; place < 2; ++place) {
    if (bytes.size() < place * std::size_t{super_bytes} + super_content) break;
    const auto at = bytes.subspan(place * std::size_t{super_bytes});
    Reader r(at);
    const std::uint64_t magic = r.u64();
    const std::size_t content = super_content_of(magic);
    if (content == 0 || at.size() < content || r.u32() != crc32c(at.first(content).subspan(crc_offset + 4))) continue;
    const std::uint32_t placed = r.u32();
    Super s;
    s.sequence = r.u64();
    s.journal_id = r.u64();
    s.capacity = r.u64();
    s.tail_position = r.u64();
    s.tail_sequence = r.u64();
    s.tail_link = r.u64();
    if (magic == extent_magic || magic == moved_magic)
      s.extents = ExtentRoot{r.u64(), r.u64(), r.u64(), r.u64(), r.u64(), r.u32(), r.u32(), r.boolean()};
    if (magic == moved_magic) s.extents->data_start = r.u64();
    s.placed_sequence = s.tail_sequence - 1 + placed;
    if (r.failed() || s.sequence % 2 != place) continue;
    if (s.capacity == 0 || s.capacity % limits::block_size != 0 || s.capacity > 1ull << 40) continue;
    if (const std::uint64_t files = r.u64(); r.u32() == crc32c(&files, sizeof files)) s.meta_files = files;
    if (!best || s.sequence > best->sequence) best = s;
  }
  return best;
}

bool has_other_version(std::span<const std::byte> bytes) {
  constexpr std::uint64_t name = (1ull << 56) - 1;  // the last character is the version
  for (std::size_t place = 0; place < 2; ++place) {
    if (bytes.size() < (place + 1) * super_bytes) break;
    Reader r(bytes.subspan(place * super_bytes, super_bytes));
    const std::uint64_t magic = r.u64();
    if ((magic & name) == (super_magic & name) && super_content_of(magic) == 0) return true;
  }
  return false;
}

Slice encode_note(const std::string& note, BufferPool& pool) {
  std::string text;
  Writer(text).string(note);
  text.resize(limits::block_size);
  return pool.copy_of(text);
}

std::string decode_note(const Slice& payload) { return Reader(payload.bytes()).string(limits::max_object_note); }

std::uint32_t header_bytes_for(std::size_t records, std::size_t crcs) {
  const std::size_t size = fixed_bytes + records * record_bytes + crcs * 4;
  return static_cast<std::uint32_t>((size + limits::block_size - 1) / limits::block_size * limits::block_size);
}

Slice encode_header(Header& header, const Batch& batch, BufferPool& pool, std::uint64_t& link) {
  header.header_bytes = header_bytes_for(batch.records.size(), batch.crcs.size());
  header.payload_bytes = static_cast<std::uint32_t>(batch.payload_bytes);
  header.record_count = static_cast<std::uint32_t>(batch.records.size());
  header.crc_count = static_cast<std::uint32_t>(batch.crcs.size());
  std::string text;
  text.reserve(fixed_bytes + batch.records.size() * record_bytes + batch.crcs.size() * 4);
  Writer w(text);
  {
    FieldWriter f(w, first_level);
    f(batch_magic, std::uint32_t{0}, header.header_bytes, header.payload_bytes, header.record_count, header.crc_count);
    f(header.journal_id, header.sequence, header.position, header.salt, header.previous_link, header.durable_sequence);
    f(static_cast<std::uint32_t>(std::min<std::uint64_t>(header.sequence - header.placed_sequence, UINT32_MAX)));
    for (const auto& r : batch.records) {
      f(static_cast<std::uint8_t>(r.kind),
        static_cast<std::uint8_t>((r.creates ? flag_creates : 0) | (r.pending ? flag_pending : 0) |
                                  (r.direct ? flag_direct : 0)));
      f(r.first, r.count, r.mask, r.crc_count, std::uint32_t{r.key.strip}, r.key.oid, r.version, r.prev, r.origin);
    }
  }
  w.each(batch.crcs);
  Slice out = pool.allocate(header.header_bytes);
  std::memcpy(out.mutable_data(), text.data(), text.size());
  std::memset(out.mutable_data() + text.size(), 0, out.size() - text.size());
  put_crc({out.mutable_data(), out.size()});
  link = link_of(header.salt, stored_crc(out.bytes()));
  return out;
}

std::optional<Header> peek_header(std::span<const std::byte> bytes) {
  if (bytes.size() < limits::block_size) return {};
  Reader r(bytes);
  if (r.u64() != batch_magic) return {};
  r.u32();
  Header h;
  h.header_bytes = r.u32();
  h.payload_bytes = r.u32();
  h.record_count = r.u32();
  h.crc_count = r.u32();
  h.journal_id = r.u64();
  h.sequence = r.u64();
  h.position = r.u64();
  h.salt = r.u64();
  h.previous_link = r.u64();
  h.durable_sequence = r.u64();
  h.placed_sequence = h.sequence - std::min<std::uint64_t>(h.sequence, r.u32());
  if (h.header_bytes > max_header_bytes || h.record_count > max_header_bytes || h.crc_count > max_header_bytes)
    return {};
  if (h.header_bytes != header_bytes_for(h.record_count, h.crc_count)) return {};
  if (h.payload_bytes != std::uint64_t{h.crc_count} * limits::block_size) return {};
  return h;
}

bool decode_header(std::span<const std::byte> bytes, const Header& header, Batch& batch, std::uint64_t& link) {
  batch.clear();
  if (bytes.size() != header.header_bytes) return false;
  const std::uint32_t crc = stored_crc(bytes);
  if (crc != crc32c(bytes.subspan(crc_offset + 4))) return false;
  Reader r(bytes.subspan(fixed_bytes));
  batch.records.reserve(header.record_count);
  std::uint32_t crc_at = 0;
  for (std::uint32_t i = 0; i < header.record_count; ++i) {
    Record record;
    const std::uint8_t kind = r.u8();
    if (kind > static_cast<std::uint8_t>(Kind::note)) return false;
    record.kind = static_cast<Kind>(kind);
    const std::uint8_t flags = r.u8();
    if (flags > (flag_creates | flag_pending | flag_direct)) return false;
    record.creates = (flags & flag_creates) != 0;
    record.pending = (flags & flag_pending) != 0;
    record.direct = (flags & flag_direct) != 0;
    record.first = r.u16();
    record.count = r.u16();
    record.mask = r.u16();
    record.crc_at = crc_at;
    record.crc_count = r.u32();
    const std::uint32_t strip = r.u32();
    if (strip > 0xff) return false;
    record.key = {Oid{r.u64()}, static_cast<std::uint8_t>(strip)};
    get(r, record.version);
    get(r, record.prev);
    record.origin.gateway = r.u64();
    record.origin.number = r.u64();
    if (r.failed() || record.crc_count > header.crc_count - crc_at || !shape_is_sane(record)) return false;
    crc_at += record.crc_count;
    batch.records.push_back(record);
  }
  if (crc_at != header.crc_count) return false;
  batch.crcs.resize(header.crc_count);
  for (auto& c : batch.crcs) c = r.u32();
  batch.payload_bytes = header.payload_bytes;
  link = link_of(header.salt, crc);
  return !r.failed();
}

bool payload_matches(std::span<const std::byte> payload, const Batch& batch) {
  if (payload.size() != batch.crcs.size() * limits::block_size) return false;
  for (std::size_t i = 0; i < batch.crcs.size(); ++i)
    if (crc32c(payload.subspan(i * limits::block_size, limits::block_size)) != batch.crcs[i]) return false;
  return true;
}

}  // namespace sd::journal
