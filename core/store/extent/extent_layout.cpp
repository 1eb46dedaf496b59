#include "core/store/extent/extent_layout.hpp"

#include "core/base/sim_bug.hpp"
#include "core/store/checkpoint.hpp"

namespace sd::store_detail {

using limits::block_size;
using limits::blocks_per_object;

static_assert(extent::blocks_per_frame == blocks_per_chunk);

namespace {

constexpr std::uint64_t loaded_object_bytes = 12u << 10;  // with its extent map and recent writes
constexpr std::uint32_t max_isolated_blocks = 2;
constexpr std::size_t max_sparse_runs = 32;

// Everything was encoded when it began. Both superblocks get the new root before any space is reused, so either can
// replace the other.
class ExtentCheckpoint final : public Checkpoint {
 public:
  ExtentCheckpoint(Context& context, JournalWriter& journal, const JournalPoint& tail, std::vector<Object*> objects,
                   std::vector<DiskOp> writes)
      : Checkpoint(context, journal, tail, std::move(objects)), writes_(std::move(writes)) {}

 private:
  std::size_t jobs(Step step) const override {
    if (step == Step::write_metadata) return writes_.size();
    return step == Step::sync_metadata && !SD_BUG(extent_unsynced_log) ? 1 : 0;
  }
  void issue(Step step, std::size_t index) override {
    if (step == Step::write_metadata)
      start(index, DiskOp(writes_[index]));
    else
      sync(index, extent_file);
  }

  std::vector<DiskOp> writes_;
};

bool fits(const journal::ExtentRoot& root, std::uint64_t file_bytes) {
  const std::uint64_t blocks = extent_file_blocks(file_bytes);
  return root.log_blocks >= std::max(min_log_blocks, root.data_blocks / max_data_per_log_block) &&
         root.log_blocks < blocks / 2 && root.data_blocks >= min_log_blocks &&
         root.data_blocks <= blocks - 2 * root.log_blocks &&
         root.data_start <= blocks - 2 * root.log_blocks - root.data_blocks &&
         root.data_blocks % extent::blocks_per_frame == 0 && root.log_tail <= root.log_head &&
         root.log_head - root.log_tail <= root.log_blocks && root.log_head < UINT64_MAX / 2;
}

bool journal_fits(const journal::Super& super, std::uint64_t file_bytes) {
  const std::uint64_t bytes = journal::area_offset + super.capacity;
  return bytes >= min_journal_bytes && bytes <= file_bytes && super.tail_position % block_size == 0 &&
         super.tail_sequence > 0 &&
         std::max({super.sequence, super.tail_position, super.tail_sequence}) < UINT64_MAX / 2;
}

}  // namespace

ExtentLayout::ExtentLayout(Context& context, ObjectCache& cache, JournalWriter& journal, const PendingUpdates& pending,
                           Changes& changes)
    : context_(context),
      cache_(cache),
      journal_(journal),
      pending_(pending),
      budget_(area_, cache, pending, changes, log_),
      upkeep_(context, area_, cache, changes, metadata_, budget_),
      read_cache_(context.options.memory_bytes / 3),
      write_back_(context, area_, changes, read_cache_) {}

void ExtentLayout::divide_memory(StoreOptions& options) {
  const std::uint64_t objects = options.memory_bytes / 2 / loaded_object_bytes;
  options.meta_cache = static_cast<std::uint32_t>(std::min<std::uint64_t>(objects, UINT32_MAX));
  options.max_dirty_objects = std::clamp(options.meta_cache / 2, 2u, options.max_dirty_objects);
}

// --- Opening

void ExtentLayout::open(journal::Super& super, bool is_new) {
  if (is_new) {
    super.extents = extent_geometry(context_.options.extent_bytes);
    super.extents->tail_crc = super.extents->head_crc = static_cast<std::uint32_t>(context_.random.next());
  }
  if (!fits(*super.extents, context_.options.extent_bytes) ||
      (!is_new && !journal_fits(super, context_.options.journal_bytes)))
    return context_.fail("cannot open the extent store: its superblock does not match the size of the drive");
  area_.root = *super.extents;
  opening_root_ = &*super.extents;
  reader_.start(is_new);
}

void ExtentLayout::go_on_opening(const DiskDone& done) {
  if (reader_.done()) {
    growth_.on_disk(done);
  } else {
    reader_.on_disk(done);
    if (reader_.done()) growth_.start(reader_.is_new());
  }
  if (opened()) *std::exchange(opening_root_, nullptr) = area_.root;
}

void ExtentLayout::reserve(const DirectData& data) {
  if (SD_BUG(extent_unreserved)) return;
  for (const extent::Range range : data.ranges()) area_.ledger.reserve_for_replay(range);
}

extent::Ranges ExtentLayout::pending_ranges() const {
  extent::Ranges ranges;
  for (const Object* o : pending_.objects())
    for (const PendingUpdate& update : o->pending)
      for (const PendingPart& part : update.parts) {
        if (!part.record.direct) continue;
        const DirectData data = part.direct_data();
        for (const extent::Range range : data.ranges()) extent::append(ranges, range);
      }
  return ranges;
}

void ExtentLayout::end_replay() {
  if (journal_.durable() < area_.root.through)
    return context_.fail("cannot open the extent store: its journal ends before the last checkpoint");
  area_.ledger.end_replay(pending_ranges());
  if (reader_.found_damage()) log_.rewrite();
  checkpoint_due_ = reader_.found_damage();
  if (area_.root.audit) upkeep_.start_audit();
  upkeep_.start_compaction();
}

// --- Reads

void ExtentLayout::on_load(Object& o, DiskDone&& done, bool) {
  metadata_.on_load(o, done);
  if (o.loaded) upkeep_.on_loaded(o);
}

Slice ExtentLayout::peek(const Object& o, extent::Range& range, bool use_cache) {
  if (o.last_sequence > journal_.completed() || SD_BUG(extent_early_commit))
    if (Slice data = direct_.peek(range); !data.empty()) return data;
  if (!use_cache) return {};
  Slice data = read_cache_.read(range, context_.pool);
  context_.counts.cached_reads += !data.empty();
  return data;
}

// --- Updates

Admission ExtentLayout::admit(const Object& o, const Op& op, std::size_t blocks) {
  if (blocks > 0 && direct_.bytes() > context_.options.max_dirty_bytes / 3) return Admission::later;
  if (blocks > 0 && write_back_.is_outrun(journal_.super().capacity)) return Admission::later;
  const Admission admission = budget_.admit(o, op, blocks);
  if (admission == Admission::after_checkpoint && area_.ledger.released_blocks() > 0) checkpoint_due_ = true;
  return admission;
}

Slice ExtentLayout::write_direct(Object& o, const journal::Record& record, std::span<const Slice> data) {
  const std::uint32_t least =
      std::clamp(context_.options.min_placed_bytes / block_size, min_direct_blocks, blocks_per_chunk);
  if (record.count < least || !record.may_be_direct() || !budget_.can_spare(record.count)) return {};
  const std::uint64_t previous = record.first > 0 ? find(o, record.first - 1, 1).first : extent::no_address;
  const extent::Ranges ranges = area_.ledger.allocator().take_large(
      previous == extent::no_address ? previous : previous + 1, record.first % blocks_per_chunk, record.count);
  if (ranges.empty()) return {};
  auto next = data.begin();
  Slice rest;
  for (const extent::Range range : ranges) {
    if (record.pending) area_.ledger.reserve(range);
    for (std::uint64_t address = range.first; address < range.end();) {
      while (rest.empty()) rest = *next++;
      const std::size_t bytes = std::min<std::size_t>(rest.size(), (range.end() - address) * block_size);
      read_cache_.update(address, rest.bytes().first(bytes));
      direct_.start(address, rest.part(0, bytes));
      rest = rest.from(bytes);
      address += bytes / block_size;
    }
  }
  ++(record.kind == journal::Kind::chunk ? context_.counts.placed_chunks : context_.counts.placed_writes);
  return DirectData::encode(ranges, data, context_.pool);
}

// In the frame of the block's chunk, if it has one.
std::uint64_t ExtentLayout::take_block(const extent::ExtentMap& extents, std::uint32_t block) {
  const std::uint32_t offset = block % blocks_per_chunk, chunk = block - offset;
  extent::Allocator& allocator = area_.ledger.allocator();
  for (std::uint32_t at = 0; at < blocks_per_chunk;) {
    const extent::Range run = extents.find(chunk + at, blocks_per_chunk - at);
    const bool in_frame = run.first != extent::no_address && run.first % blocks_per_chunk == at;
    if (const std::uint64_t goal = run.first - at + offset; in_frame && allocator.used().is_clear({goal, 1}))
      return allocator.take_block(goal, offset, false);
    at += static_cast<std::uint32_t>(run.count);
  }
  const std::uint64_t goal = extents.goal(block, chunk - std::min(chunk, blocks_per_chunk), chunk);
  return allocator.take_block(goal % blocks_per_chunk == offset ? goal : extent::no_address, offset, true);
}

// Admission has set the space aside. If damage made replay need more, the blocks without an address count as lost.
void ExtentLayout::map(Object& o, std::uint32_t first, std::uint32_t count) {
  extent::ExtentMap& extents = o.extents.map;
  if (extents.mapped(first, count) == count) return;
  const auto add = [&](extent::Range range) {
    area_.ledger.own(range);
    extents.insert(first, range);
    first += static_cast<std::uint32_t>(range.count);
  };
  const std::uint32_t end = first + count, nearby = first - std::min(first, std::max(first % blocks_per_chunk, 1u));
  if (count <= max_isolated_blocks && extents.runs() < max_sparse_runs &&
      extents.mapped(nearby, blocks_per_chunk + 1) == 0)
    std::ranges::for_each(area_.ledger.allocator().take_packed(count, extent::Allocator::isolated_data), add);
  while (first < end) {
    const std::uint64_t address = extents.mapped(first, 1) > 0 ? extent::no_address : take_block(extents, first);
    if (address == extent::no_address)
      ++first;
    else
      add({address, 1});
  }
}

// The old blocks are not discarded: the next large writes take them.
void ExtentLayout::map_direct(Object& o, std::uint32_t first, const DirectData& data) {
  for (const extent::Range range : data.ranges()) {
    const auto count = static_cast<std::uint32_t>(range.count);
    for (const extent::Range old : o.extents.map.erase(first, count))
      if (!SD_BUG(extent_leak)) area_.ledger.release(old, false);
    area_.ledger.own(range);
    o.extents.map.insert(first, range);
    first += count;
  }
}

void ExtentLayout::unmap(Object& o, std::uint32_t first, std::uint32_t count) {
  for (const extent::Range old : o.extents.map.erase(first, count)) area_.ledger.release(old, true);
}

void ExtentLayout::reset(Object& o) {
  unmap(o, 0, blocks_per_object);
  o.extents.changes = {};
  o.extents.replaced = true;
}

void ExtentLayout::changed(Object& o, const journal::Record& record) {
  set_blocks(o.extents.changes.blocks, record.first, record.count, true);
  ++o.extents.changes.origins;
  o.extents.changes.note |= record.kind == journal::Kind::note;
  if (record.kind != journal::Kind::end_sync && !record.loses_all()) return;
  o.extents.changes = MetaChanges::everything();
  o.extents.replaced = true;
}

void ExtentLayout::forget_pending(const DirectData& data) {
  for (const extent::Range range : data.ranges()) area_.ledger.cancel(range);
}

// --- Write-back

std::unique_ptr<Checkpoint> ExtentLayout::begin_checkpoint(std::uint64_t through, const journal::Point& tail,
                                                           std::vector<Object*> changed) {
  std::vector<DiskOp> writes;
  bool leaks = false;
  for (Object* o : changed) {
    o->checkpoint.pending = false;
    leaks = std::exchange(o->extents.base_lost, false) || leaks;
    metadata_.save(*o, writes);
  }
  if (leaks) upkeep_.start_audit();
  for (const extent::OwnerChange& change : area_.ledger.begin_checkpoint()) log_.add(change);
  growth_.begin_checkpoint(writes);
  log_.commit(writes);
  area_.root.through = through;
  journal_.set_extent_root(area_.root);
  budget_.set_checkpointed(changed.size());
  checkpoint_due_ = false;
  return std::make_unique<ExtentCheckpoint>(context_, journal_, tail, std::move(changed), std::move(writes));
}

void ExtentLayout::end_checkpoint() {
  area_.ledger.end_checkpoint();
  growth_.end_checkpoint();
  budget_.set_checkpointed(0);
  start_discards();
  upkeep_.start_compaction();
}

void ExtentLayout::start_discards() {
  for (std::size_t slot = 0; slot < discards_.size(); ++slot) {
    auto& range = discards_[slot];
    if (range || !(range = area_.ledger.begin_discard())) continue;
    context_.disk(DiskOp::Kind::punch, extent_file, make_tag(Tag::discard, slot), offset_of(range->first),
                  static_cast<std::uint32_t>(range->count * block_size));
  }
}

void ExtentLayout::on_disk(Tag tag, std::uint32_t low, DiskDone&& done) {
  if (tag == Tag::direct) return direct_.on_written(low, done.status);
  if (tag == Tag::log) return go_on_opening(done);
  area_.ledger.end_discard(*std::exchange(discards_[low], std::nullopt));  // a failed discard does no harm
  start_discards();
}

// --- Figures

std::uint64_t ExtentLayout::space_left() const {
  return opened() ? std::min(budget_.free_bytes(), budget_.free_objects() * limits::object_size) : UINT64_MAX;
}

void ExtentLayout::describe(StoreStats& stats) const {
  if (!opened()) return;
  stats.total_bytes = (area_.ledger.used().blocks() - area_.margin()) * block_size;
  stats.free_bytes = space_left();
  stats.delta_bytes = area_.delta_bytes;
  stats.dirty_bytes += direct_.bytes();
}

std::string_view ExtentLayout::check_space() const {
  std::uint64_t owned = 0, reserved = 0;
  bool may_leak = area_.root.audit;
  for (const auto& [key, entry] : cache_.entries()) {
    const Object* o = entry.object && entry.object->loaded ? entry.object : nullptr;
    if (entry.stored) owned += entry.stored->base_blocks + (o ? 0 : entry.stored->mapped_blocks);
    if (!o) continue;
    may_leak = may_leak || o->extents.base_lost;
    for (const extent::Range range : o->extents.map.all()) {
      if (!area_.ledger.used().find(range, false).empty()) return "no block of an object is free";
      owned += range.count;
    }
  }
  for (const extent::Range range : pending_ranges()) reserved += range.count;
  if (reserved != area_.ledger.reserved_blocks()) return "the reserved blocks are those of pending updates";
  if (owned > area_.ledger.owned_blocks()) return "no block has two owners";
  if (owned < area_.ledger.owned_blocks() && !may_leak) return "every block in use has an owner";
  return {};
}

}  // namespace sd::store_detail
