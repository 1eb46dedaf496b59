#include "core/store/extent/meta_delta.hpp"

#include <bit>

#include "core/store/extent/varint.hpp"

namespace sd::store_detail {

namespace {

enum DeltaFlag : std::uint8_t {
  delta_incomplete = 1,
  delta_torn = 2,
  delta_lossy = 4,
  delta_all_origins = 8,
  delta_interrupted = 16,
  delta_note = 32
};
enum RunKind : std::uint8_t { run_unchanged, run_unallocated, run_lost, run_stored };
enum ChunkCode : std::uint8_t { chunk_no_version, chunk_full_version, chunk_distance };

// The first block after `first` whose bit differs from that of `first`.
std::uint32_t end_of_run(const BlockMap& map, std::uint32_t first) {
  const std::uint64_t flip = (map[first / 64] >> (first % 64) & 1) != 0 ? ~0ull : 0;
  for (std::uint32_t at = first; at < limits::blocks_per_object; at += 64 - at % 64)
    if (const std::uint64_t differs = (map[at / 64] ^ flip) >> (at % 64)) return at + std::countr_zero(differs);
  return limits::blocks_per_object;
}

std::uint64_t chunks_of(std::uint32_t first, std::uint32_t count) {
  return ~0ull << (first / limits::blocks_per_chunk) & ~0ull >> (63 - (first + count - 1) / limits::blocks_per_chunk);
}

// This and get_runs return the chunks that have changed blocks.
std::uint64_t put_runs(std::string& out, const ObjectMeta& meta, const extent::ExtentMap& map,
                       const BlockMap& changed) {
  std::uint64_t chunks = 0;
  for (std::uint32_t first = 0, count = 0; first < limits::blocks_per_object; first += count) {
    count = end_of_run(changed, first) - first;
    if ((changed[first / 64] >> (first % 64) & 1) == 0) {
      if (first + count < limits::blocks_per_object) put_varint(out, count << 2 | run_unchanged);
      continue;
    }
    count = std::min(count, end_of_run(meta.allocated, first) - first);
    chunks |= chunks_of(first, count);
    if (!meta.is_allocated(first)) {
      put_varint(out, count << 2 | run_unallocated);
      continue;
    }
    const extent::Range range = map.find(first, count);
    count = static_cast<std::uint32_t>(range.count);
    put_varint(out, count << 2 | (range.first == extent::no_address ? run_lost : run_stored));
    if (range.first != extent::no_address) put_varint(out, range.first);
    Writer(out).each(std::span(meta.block_crc).subspan(first, count));
  }
  put_varint(out, 0);
  return chunks;
}

std::uint64_t get_runs(Reader& in, ObjectMeta& meta, extent::ExtentMap& map, std::uint64_t data_blocks) {
  std::uint64_t chunks = 0;
  for (std::uint32_t first = 0, count = 0;; first += count) {
    const std::uint64_t head = get_varint(in, (limits::blocks_per_object - first) << 2 | 3), kind = head & 3;
    count = static_cast<std::uint32_t>(head >> 2);
    if (count == 0 && kind != 0) in.fail();
    if (count == 0) return chunks;
    if (kind == run_unchanged) continue;
    chunks |= chunks_of(first, count);
    set_blocks(meta.allocated, first, count, kind != run_unallocated);
    const extent::Range range{kind == run_stored ? get_varint(in) : extent::no_address, count};
    if (kind == run_stored && !range.lies_below(data_blocks)) in.fail();
    if (in.failed()) return chunks;
    if (const extent::Range old = map.find(first, count); old != range) {
      if (old != extent::Range{extent::no_address, count}) map.erase(first, count);
      if (kind == run_stored) map.insert(first, range);
    }
    auto checksums = std::span(meta.block_crc).subspan(first, count);
    if (kind != run_unallocated) in.each(checksums);
  }
}

void put_chunk_version(std::string& out, Version chunk, Version object) {
  if (chunk == Version{}) return put_varint(out, chunk_no_version);
  const std::uint64_t distance = object.sequence - chunk.sequence;
  if (chunk.generation == object.generation && distance <= UINT32_MAX)
    return put_varint(out, chunk_distance + distance);
  put_varint(out, chunk_full_version);
  put_version(out, chunk);
}

Version get_chunk_version(Reader& in, Version object) {
  const std::uint64_t code = get_varint(in);
  if (code == chunk_no_version) return {};
  if (code == chunk_full_version) return get_version(in);
  return {object.generation, object.sequence - (code - chunk_distance)};
}

void put_origin_list(std::string& out, std::span<const Origin> origins) {
  put_varint(out, origins.size());
  Origin previous;
  for (const Origin& origin : origins) {
    const bool follows = origin.gateway == previous.gateway;
    Writer(out).boolean(follows);
    if (!follows) Writer(out).u64(origin.gateway);
    put_varint(out, follows ? origin.number - previous.number : origin.number);
    previous = origin;
  }
}

void get_origin_list(Reader& in, std::size_t most, auto&& take) {
  Origin origin;
  for (std::uint64_t left = get_varint(in, most); left > 0 && !in.failed(); --left) {
    if (!in.boolean()) origin = {in.u64(), 0};
    origin.number += get_varint(in);
    take(origin);
  }
}

}  // namespace

MetaChanges MetaChanges::everything() {
  MetaChanges changes{.origins = max_recent};
  changes.blocks.fill(~0ull);
  return changes;
}

void append_delta(std::string& out, const ObjectMeta& meta, const extent::ExtentMap& map, const MetaChanges& changes) {
  const std::span<const Origin> last(meta.recent.last.begin(), meta.recent.last.end());
  const bool all_origins = changes.origins >= last.size();
  // An object without a note has no flag unless it had one, because older releases do not know the flag.
  const bool with_note = changes.note || (changes.origins >= max_recent && !meta.note.empty());
  Writer(out).u8(static_cast<std::uint8_t>(meta.incomplete * delta_incomplete | meta.torn * delta_torn |
                                           meta.lossy * delta_lossy | all_origins * delta_all_origins |
                                           meta.interrupted * delta_interrupted | with_note * delta_note));
  put_version(out, meta.version);
  put_version(out, meta.base);
  for (std::uint64_t chunks = put_runs(out, meta, map, changes.blocks); chunks != 0; chunks &= chunks - 1)
    put_chunk_version(out, meta.chunk_version[std::countr_zero(chunks)], meta.version);
  put_origin_list(out, all_origins ? last : last.last(changes.origins));
  if (all_origins) put_origin_list(out, meta.recent.forgotten);
  if (with_note) Writer(out).string(meta.note);
}

void apply_delta(Reader& in, ObjectMeta& meta, extent::ExtentMap& map, std::uint64_t data_blocks,
                 std::size_t remembered_writes) {
  const std::uint8_t flags = in.u8();
  if (flags >= 2 * delta_note) return in.fail();
  meta.incomplete = (flags & delta_incomplete) != 0;
  meta.interrupted = (flags & delta_interrupted) != 0;
  meta.torn = (flags & delta_torn) != 0;
  meta.lossy = (flags & delta_lossy) != 0;
  meta.version = get_version(in);
  meta.base = get_version(in);
  for (std::uint64_t chunks = get_runs(in, meta, map, data_blocks); chunks != 0; chunks &= chunks - 1)
    meta.chunk_version[std::countr_zero(chunks)] = get_chunk_version(in, meta.version);
  RecentWrites& recent = meta.recent;
  if ((flags & delta_all_origins) == 0) {
    get_origin_list(in, max_recent, [&](Origin origin) { recent.remember(origin, remembered_writes); });
  } else {
    recent = {};
    get_origin_list(in, max_recent, [&](Origin origin) { recent.last.emplace_back() = origin; });
    get_origin_list(in, max_forgotten, [&](Origin origin) { recent.forgotten.push_back(origin); });
  }
  if ((flags & delta_note) != 0) meta.note = in.string(limits::max_object_note);
}

}  // namespace sd::store_detail
