#include "core/store/extent/extent_metadata.hpp"

#include "core/base/crc32c.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {
constexpr std::size_t max_object_delta_bytes = 2048;
}  // namespace

void ExtentMetadata::load(Object& o) {
  o.extents.in_use = true;
  if (!o.entry->stored)
    o.loaded = true;
  else if (o.entry->stored->base_blocks > 0)
    read_base(o);
  else
    end_load(o, decode(o, {}));
}

void ExtentMetadata::read_base(const Object& o) {
  const extent::Range range = o.entry->stored->base_ranges()[o.extents.ranges_read];
  context_.disk(DiskOp::Kind::read, extent_file, make_tag(Tag::load, o.id), area_.data_offset(range.first),
                static_cast<std::uint32_t>(range.count * block_size));
}

void ExtentMetadata::on_load(Object& o, const DiskDone& done) {
  ObjectExtents& extents = o.extents;
  if (done.status != Status::ok) return ++o.failed_loads < max_reads ? read_base(o) : end_load(o, false);
  const StoredMeta& stored = *o.entry->stored;
  const std::size_t ranges = stored.base_ranges().size();
  if (ranges > 1) extents.base += done.data.text();
  if (++extents.ranges_read < ranges) return read_base(o);
  const std::string_view base = ranges > 1 ? extents.base : done.data.text();
  end_load(o, base.size() == std::size_t{stored.base_blocks} * block_size &&
                  crc32c(base.data(), base.size()) == stored.base_crc && decode(o, base));
}

bool ExtentMetadata::decode(Object& o, std::string_view base) const {
  const auto apply = [&](Reader& in) {
    apply_delta(in, o.meta, o.extents.map, area_.root.data_blocks, context_.options.remembered_writes);
  };
  Reader first(base), deltas(std::as_bytes(std::span(o.entry->stored->deltas)));
  if (!base.empty()) apply(first);
  while (deltas.remaining() > 0 && !deltas.failed()) apply(deltas);
  if (SD_BUG(forget_origins)) o.meta.recent = {};
  return !first.failed() && !deltas.failed();
}

// The loss of a base is stored only once the object changes. Until then, the next load tries again.
void ExtentMetadata::end_load(Object& o, bool intact) {
  std::string().swap(o.extents.base);
  o.loaded = o.exists = true;
  o.slots.valid = intact;
  if (intact) return;
  cache_.lose_metadata(o, false);
  o.extents.map = {};
  o.extents.base_lost = o.extents.replaced = true;
}

void ExtentMetadata::clear(StoredMeta& stored, bool discard) {
  for (const extent::Range range : stored.base_ranges()) area_.ledger.release(range, discard);
  area_.delta_bytes -= stored.deltas.size();
  area_.objects_with_deltas -= !stored.deltas.empty();
  area_.objects_with_base -= stored.base_blocks > 0;
  stored = {};
}

bool ExtentMetadata::needs_base(const Object& o, std::size_t delta_bytes) const {
  if (o.extents.wants_base || area_.delta_bytes + delta_bytes > max_delta_bytes()) return true;
  const std::size_t bytes = o.entry->stored->deltas.size() + delta_bytes;
  return bytes >= max_object_delta_bytes || (crowded() && bytes >= 2 * mean_delta_bytes());
}

// Admission has set the space aside. It can be missing only after damage.
bool ExtentMetadata::write_base(Object& o, std::vector<DiskOp>& writes) {
  base_.clear();
  append_delta(base_, o.meta, o.extents.map, MetaChanges::everything());
  const auto blocks = static_cast<std::uint32_t>((base_.size() + block_size - 1) / block_size);
  SD_ASSERT(blocks <= max_base_blocks, "a base has a bounded size");
  const extent::Ranges ranges = area_.ledger.allocator().take_packed(blocks);
  if (ranges.empty()) return false;
  base_.resize(std::size_t{blocks} * block_size);
  const Slice data = context_.pool.copy_of(base_);
  StoredMeta& stored = *o.entry->stored;
  clear(stored, false);
  stored.base_crc = crc32c(data.bytes());
  for (const extent::Range range : ranges) {
    area_.ledger.own(range);
    append_write(writes, 0, area_.data_offset(range.first),
                 data.part(std::size_t{stored.base_blocks} * block_size, range.count * block_size));
    for (std::uint64_t address = range.first; address < range.end(); ++address)
      stored.base[stored.base_blocks++] = address;
  }
  ++area_.objects_with_base;
  ++context_.counts.bases_written;
  return true;
}

void ExtentMetadata::save(Object& o, std::vector<DiskOp>& writes) {
  Entry& entry = *o.entry;
  const MetaChanges changes = std::exchange(o.extents.changes, {});
  const bool replaced = std::exchange(o.extents.replaced, false) || !entry.stored;
  if (entry.stored && (replaced || !o.exists)) clear(*entry.stored, !o.exists);
  if (!o.exists) {
    if (std::exchange(entry.stored, nullptr)) log_.add_removed(o.key);
    return;
  }
  if (!entry.stored) entry.stored = std::make_unique<StoredMeta>();
  delta_.clear();
  append_delta(delta_, o.meta, o.extents.map, changes);
  const bool has_new_base = needs_base(o, delta_.size()) && write_base(o, writes);
  o.extents.wants_base = false;
  if (!has_new_base && !replaced && SD_BUG(extent_lost_delta)) return;
  if (!has_new_base) {
    area_.objects_with_deltas += entry.stored->deltas.empty();
    area_.delta_bytes += delta_.size();
    entry.stored->add_deltas(delta_);
  }
  entry.stored->mapped_blocks = static_cast<std::uint16_t>(o.extents.map.mapped(0, limits::blocks_per_object));
  entry.allocation = allocation_of(entry);
  cache_.versions().note(o);
  if (replaced || has_new_base)
    log_.add_object(o.key, entry);
  else
    log_.add_deltas(o.key, entry, delta_);
}

}  // namespace sd::store_detail
