#include "core/store/object_meta.hpp"

#include <algorithm>
#include <cstring>
#include <string>

#include "core/base/crc32c.hpp"
#include "core/base/fields.hpp"
#include "core/base/runs.hpp"

namespace sd {

namespace {

constexpr std::uint64_t slot_magic = 0x32544f4c534d4453ull;  // "SDMSLOT2"
constexpr std::uint8_t flag_incomplete = 1;
constexpr std::uint8_t flag_torn = 2;
constexpr std::uint8_t flag_lossy = 4;
constexpr std::uint8_t flag_interrupted = 8;
constexpr std::uint8_t flag_noted = 16;  // the slot ends with the note
// To make room for the note, all chunks that have a version share the newest. Copying more chunks does no harm.
constexpr std::uint8_t flag_one_chunk_version = 32;
constexpr unsigned strip_shift = 24;   // above the flags: which strip of the object this is
constexpr std::size_t crc_offset = 8;  // after the magic; covers all that follows it

constexpr std::size_t encoded_bytes = 8 + 4 + 4 + 4 * 8 + 2 * 16 + limits::blocks_per_object / 8 +
                                      limits::blocks_per_object * 4 + limits::chunks_per_object * 16 + 2 * 2 +
                                      (max_recent + max_forgotten) * 16;
static_assert(encoded_bytes <= meta_slot_bytes);
static_assert(encoded_bytes - limits::chunks_per_object * 16 + 8 + 16 + 4 + limits::max_object_note <= meta_slot_bytes);

bool needs_one_chunk_version(const ObjectMeta& meta) {
  const std::size_t unused_origins =
      max_recent + max_forgotten - meta.recent.last.size() - meta.recent.forgotten.size();
  return encoded_bytes - unused_origins * 16 + 4 + meta.note.size() > meta_slot_bytes;
}

void put_one_chunk_version(Writer& w, const ObjectMeta& meta) {
  std::uint64_t chunks = 0;
  for (std::uint32_t c = 0; c < limits::chunks_per_object; ++c)
    if (meta.chunk_version[c] != Version{}) chunks |= 1ull << c;
  w.u64(chunks);
  put(w, std::ranges::max(meta.chunk_version));
}

void get_one_chunk_version(Reader& r, ObjectMeta& meta) {
  const std::uint64_t chunks = r.u64();
  Version newest;
  get(r, newest);
  for (std::uint32_t c = 0; c < limits::chunks_per_object; ++c)
    meta.chunk_version[c] = (chunks >> c & 1) != 0 ? newest : Version{};
}

// The bits of [first, first + count) that lie in word w.
std::uint64_t mask_in_word(std::uint32_t w, std::uint32_t first, std::uint32_t end) {
  const std::uint32_t low = first > w * 64 ? first - w * 64 : 0;
  const std::uint32_t high = end < w * 64 + 64 ? end - w * 64 : 64;
  const std::uint64_t below_high = high == 64 ? ~0ull : (1ull << high) - 1;
  return below_high & ~((1ull << low) - 1);
}

void put_origins(Writer& w, const auto& origins) {
  w.u16(static_cast<std::uint16_t>(origins.size()));
  for (const Origin& origin : origins) {
    w.u64(origin.gateway);
    w.u64(origin.number);
  }
}

void get_origins(Reader& r, auto& origins, std::size_t most) {
  origins = {};
  const std::size_t count = r.u16();
  if (count > most) r.fail();
  for (std::size_t i = 0; i < count && !r.failed(); ++i) {
    const auto gateway = r.u64();
    origins.emplace_back() = {gateway, r.u64()};
  }
}

}  // namespace

bool ObjectMeta::any_allocated(std::uint32_t first, std::uint32_t count) const {
  const std::uint32_t end = first + count;
  for (std::uint32_t w = first / 64; count > 0 && w <= (end - 1) / 64; ++w)
    if (allocated[w] & mask_in_word(w, first, end)) return true;
  return false;
}

bool ObjectMeta::all_allocated(std::uint32_t first, std::uint32_t count) const {
  const std::uint32_t end = first + count;
  for (std::uint32_t w = first / 64; count > 0 && w <= (end - 1) / 64; ++w)
    if (~allocated[w] & mask_in_word(w, first, end)) return false;
  return true;
}

// Every reply needs it, and without a CPU instruction for it popcount is a call. Most words are empty or full.
std::uint32_t ObjectMeta::allocated_blocks() const {
  std::uint32_t count = 0;
  for (const std::uint64_t word : allocated)
    count += word == UINT64_MAX ? 64 : word == 0 ? 0 : static_cast<std::uint32_t>(std::popcount(word));
  return count;
}

void set_blocks(BlockMap& map, std::uint32_t first, std::uint32_t count, bool value) {
  const std::uint32_t end = first + count;
  for (std::uint32_t w = first / 64; count > 0 && w <= (end - 1) / 64; ++w)
    map[w] = value ? map[w] | mask_in_word(w, first, end) : map[w] & ~mask_in_word(w, first, end);
}

void ObjectMeta::take_chunk(std::uint32_t chunk, const ObjectMeta& other) {
  constexpr std::uint32_t per_chunk = limits::blocks_per_chunk;
  clear_blocks(chunk * per_chunk, per_chunk);
  for (std::uint32_t b = chunk * per_chunk; b < (chunk + 1) * per_chunk; ++b)
    if (other.is_allocated(b)) set_block(b, other.block_crc[b]);
  chunk_version[chunk] = other.chunk_version[chunk];
}

void ObjectMeta::touch_chunks(std::uint32_t first, std::uint32_t count, Version v) {
  if (count == 0) return;
  constexpr std::uint32_t per_chunk = limits::blocks_per_chunk;
  for (std::uint32_t c = first / per_chunk; c <= (first + count - 1) / per_chunk; ++c) chunk_version[c] = v;
}

void encode_meta_slot(ObjectKey key, const MetaSlot& slot, const ObjectMeta& meta,
                      std::span<std::byte, meta_slot_bytes> out) {
  std::string text;
  text.reserve(encoded_bytes);
  Writer w(text);
  w.u64(slot_magic);
  w.u32(0);  // the checksum's place
  const bool one_chunk_version = needs_one_chunk_version(meta);
  w.u32((meta.incomplete ? flag_incomplete : 0u) | (meta.torn ? flag_torn : 0u) | (meta.lossy ? flag_lossy : 0u) |
        (meta.interrupted ? flag_interrupted : 0u) | (meta.note.empty() ? 0u : flag_noted) |
        (one_chunk_version ? flag_one_chunk_version : 0u) | std::uint32_t{key.strip} << strip_shift);
  w.u64(key.oid.value);
  w.u64(slot.sequence);
  w.u64(slot.journal_id);
  w.u64(slot.through);
  put(w, meta.version);
  put(w, meta.base);
  w.each(meta.allocated);
  w.each(meta.block_crc);
  if (one_chunk_version)
    put_one_chunk_version(w, meta);
  else
    for (FieldWriter fields(w, first_level); const auto& v : meta.chunk_version) fields(v);
  put_origins(w, meta.recent.last);
  put_origins(w, meta.recent.forgotten);
  if (!meta.note.empty()) w.string(meta.note);
  std::memcpy(out.data(), text.data(), text.size());
  std::memset(out.data() + text.size(), 0, out.size() - text.size());
  const std::uint32_t crc = crc32c(out.subspan(crc_offset + 4));
  std::string crc_text;
  Writer(crc_text).u32(crc);
  std::memcpy(out.data() + crc_offset, crc_text.data(), 4);
}

std::optional<MetaSlot> decode_meta_slot(std::span<const std::byte> bytes, ObjectKey key, ObjectMeta& meta) {
  if (bytes.size() != meta_slot_bytes) return {};
  Reader r(bytes);
  if (r.u64() != slot_magic) return {};
  if (r.u32() != crc32c(bytes.subspan(crc_offset + 4))) return {};
  const std::uint32_t flags_and_strip = r.u32();
  if (flags_and_strip >> strip_shift != key.strip) return {};
  const std::uint32_t flags = flags_and_strip & ((1u << strip_shift) - 1);
  if (flags >= 2 * flag_one_chunk_version) return {};
  if (r.u64() != key.oid.value) return {};
  MetaSlot slot;
  slot.sequence = r.u64();
  slot.journal_id = r.u64();
  slot.through = r.u64();
  meta.incomplete = (flags & flag_incomplete) != 0;
  meta.interrupted = (flags & flag_interrupted) != 0;
  meta.torn = (flags & flag_torn) != 0;
  meta.lossy = (flags & flag_lossy) != 0;
  get(r, meta.version);
  get(r, meta.base);
  r.each(meta.allocated);
  r.each(meta.block_crc);
  if ((flags & flag_one_chunk_version) != 0)
    get_one_chunk_version(r, meta);
  else
    for (auto& v : meta.chunk_version) get(r, v);
  get_origins(r, meta.recent.last, max_recent);
  get_origins(r, meta.recent.forgotten, max_forgotten);
  meta.note = (flags & flag_noted) != 0 ? r.string(limits::max_object_note) : "";
  if (r.failed()) return {};
  return slot;
}

std::optional<MetaSlot> decode_meta_file(std::span<const std::byte> bytes, ObjectKey key, ObjectMeta& meta) {
  std::optional<MetaSlot> best;
  int valid = 0;
  ObjectMeta candidate;
  for (std::uint32_t place = 0; place < 2; ++place) {
    if (bytes.size() < (place + 1) * std::size_t{meta_slot_bytes}) break;
    const auto slot =
        decode_meta_slot(bytes.subspan(place * std::size_t{meta_slot_bytes}, meta_slot_bytes), key, candidate);
    if (!slot || slot->sequence % 2 != place) continue;
    ++valid;
    if (best && best->sequence >= slot->sequence) continue;
    best = slot;
    meta = candidate;
  }
  // The first slot has sequence 1 and the second place: only while nothing was written behind it is the first place
  // empty.
  if (best && valid == 1) best->other_lost = best->sequence > 1 || !is_zero(bytes.first(meta_slot_bytes));
  return best;
}

}  // namespace sd
