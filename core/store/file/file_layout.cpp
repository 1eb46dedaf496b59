#include "core/store/file/file_layout.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {

constexpr std::size_t max_slices_per_op = 256;
// Neighbours are joined until a write is this large. More gains little, and page caches keep what was written at once
// as one large folio, of which ext4 then visits every block for each small write.
constexpr std::uint32_t max_blocks_per_op = 16;

// One job for each object, and one for the directory in the steps that sync.
class FileCheckpoint final : public Checkpoint {
 public:
  FileCheckpoint(Context& context, JournalWriter& journal, Directories& directories, const JournalPoint& tail,
                 std::vector<Object*> objects)
      : Checkpoint(context, journal, tail, std::move(objects)), directories_(directories) {}

 private:
  std::size_t jobs(Step step) const override { return objects_.size() + (step != Step::write_metadata); }
  void issue(Step step, std::size_t index) override {
    if (step == Step::sync_data) return sync_file(index);
    return step == Step::write_metadata ? write_slot(index) : sync_slot(index);
  }
  void sync_file(std::size_t index);
  void write_slot(std::size_t index);
  void sync_slot(std::size_t index);

  Directories& directories_;
};

void FileCheckpoint::sync_file(std::size_t index) {
  if (index < objects_.size()) {
    Object& o = *objects_[index];
    if (std::exchange(o.file_dirty, false) && !SD_BUG(slot_before_data)) sync(index, object_file(o.key));
  } else if (std::exchange(directories_.objects_dirty, false) && !SD_BUG(slot_before_entry)) {
    sync(index, {FileKind::object, 0, 0}, DiskOp::Kind::sync_directory);
  }
}

void FileCheckpoint::write_slot(std::size_t index) {
  Object& o = *objects_[index];
  if (!o.checkpoint.exists) {
    o.checkpoint.pending = false;
    return;
  }
  if (o.checkpoint.pending) {
    if (o.checkpoint.snapshot.empty()) o.checkpoint.snapshot = encode_checkpointed(o, context_.pool);
    o.checkpoint.pending = false;
    o.slots.ahead =
        o.slots.newest.journal_id == o.checkpoint.slot.journal_id && o.slots.newest.through > o.checkpoint.slot.through;
    o.slots.newest = o.checkpoint.slot;
    o.slots.valid = true;
  }
  if (!o.entry->meta_file) {
    o.entry->meta_file = true;
    ++context_.meta_files;
    directories_.metas_dirty = true;
  }
  start(index, {DiskOp::Kind::write,
                meta_file(o.key),
                0,
                o.slots.newest.sequence % 2 * meta_slot_bytes,
                meta_slot_bytes,
                {o.checkpoint.snapshot}});
}

void FileCheckpoint::sync_slot(std::size_t index) {
  if (index < objects_.size()) {
    Object& o = *objects_[index];
    o.checkpoint.snapshot = {};
    if (o.checkpoint.exists && !SD_BUG(tail_before_slots)) sync(index, meta_file(o.key));
  } else if (std::exchange(directories_.metas_dirty, false)) {
    sync(index, {FileKind::object_meta, 0, 0}, DiskOp::Kind::sync_directory);
  }
}

}  // namespace

bool FileLayout::covers(const Object& o, std::uint64_t sequence) const {
  const MetaSlot& slot = o.slots.newest;
  return o.slots.valid && slot.journal_id == journal_.super().journal_id && slot.through >= sequence;
}

void FileLayout::load(Object& o, bool replaying) {
  const Entry& entry = *o.entry;
  if (entry.meta_file && replaying) {
    context_.evict(meta_file(o.key), make_tag(Tag::load, o.id), SD_BUG(cached_slot));
  } else if (entry.meta_file) {
    read_meta(o);
  } else {
    o.loaded = true;
    // Data without metadata, and nothing in the journal: they were lost.
    if (entry.object_file) o.exists = o.meta.torn = o.meta.incomplete = true;
  }
}

void FileLayout::read_meta(const Object& o) {
  context_.disk(DiskOp::Kind::read, meta_file(o.key), make_tag(Tag::load, o.id), 0, meta_file_bytes);
}

void FileLayout::on_load(Object& o, DiskDone&& done, bool replaying) {
  if (done.kind == DiskOp::Kind::sync) {
    if (done.status == Status::ok || done.status == Status::not_found)
      read_meta(o);
    else
      context_.fail("cannot sync the metadata of object " + to_string(o.key));
    return;
  }
  if (done.status == Status::io_error && ++o.failed_loads < max_reads) return read_meta(o);
  o.loaded = true;
  if (done.status == Status::ok || done.status == Status::not_found || done.status == Status::io_error) {
    const auto slot = decode_meta_file(done.data.bytes(), o.key, o.meta);
    o.exists = true;
    if (SD_BUG(forget_origins)) o.meta.recent = {};
    o.slots = {slot.value_or(MetaSlot{}), slot.has_value()};
    // A slot torn by a crash belongs to an object that replay has already brought up to date; elsewhere it is damage.
    if (!slot || (slot->other_lost && !replaying)) {
      // Perhaps a first checkpoint that was cut short: then the journal still has the object from its creation on.
      cache_.lose_metadata(o, replaying);
    }
  } else if (!replaying) {
    o.load_status = Status::io_error;
    context_.notice("object " + to_string(o.key) + ": cannot read its metadata");
  } else {
    context_.fail("cannot read the metadata of object " + to_string(o.key));
  }
}

// One write of neighbours, from extent `next` on; moves `next` behind them.
DiskOp FileLayout::take_extents(Object& o, std::size_t& next) const {
  const auto& extents = o.frozen.overlay.extents();
  const std::uint32_t first = extents[next].first;
  DiskOp op{
      DiskOp::Kind::write, object_file(o.key), make_tag(Tag::apply, o.id), std::uint64_t{first} * block_size, 0, {}};
  op.uncached = o.frozen.uncached;
  std::uint32_t end = first;
  while (next < extents.size() && extents[next].first == end && !extents[next].is_hole() &&
         op.slices.size() < max_slices_per_op && end - first < max_blocks_per_op) {
    op.length += extents[next].count * block_size;
    op.slices.push_back(extents[next].data);
    end = extents[next].end();
    ++next;
  }
  return op;
}

void FileLayout::write_back(Object& o) {
  const bool had_file = o.entry->object_file;
  const auto& extents = o.frozen.overlay.extents();
  for (std::size_t i = 0; i < extents.size();) {
    const auto& e = extents[i];
    if (!e.is_hole()) {
      DiskOp op = take_extents(o, i);
      if (!std::exchange(o.entry->object_file, true)) directories_.objects_dirty = true;
      ++o.frozen.ops;
      context_.disk(std::move(op));
      continue;
    }
    if (had_file) {
      ++o.frozen.ops;
      context_.disk(DiskOp::Kind::punch, object_file(o.key), make_tag(Tag::apply, o.id),
                    std::uint64_t{e.first} * block_size, e.count * block_size);
    }
    ++i;
  }
}

std::unique_ptr<Checkpoint> FileLayout::begin_checkpoint(std::uint64_t, const journal::Point& tail,
                                                         std::vector<Object*> changed) {
  return std::make_unique<FileCheckpoint>(context_, journal_, directories_, tail, std::move(changed));
}

}  // namespace sd::store_detail
