#include "core/store/file/version_table.hpp"

#include <algorithm>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/store/journal_writer.hpp"

namespace sd::store_detail {

namespace {

constexpr FileId version_file{FileKind::versions, 0, 0};
constexpr std::size_t version_block_bytes = limits::block_size;
constexpr std::size_t version_crc_at = version_block_bytes - sizeof(std::uint32_t);
constexpr std::size_t versions_per_block = (version_crc_at - 11) / 25;
constexpr std::uint32_t version_io_bytes = 1u << 20;
constexpr std::uint8_t without_blocks_bit = 0x80;  // in the strip byte
constexpr std::size_t max_changed_versions = 65536;
constexpr std::uint64_t spare_version_blocks = 16;  // appended to a small table before it is rewritten

Version committed_version(const Object& o) {
  const bool plain = o.loaded && o.load_status == Status::ok && o.exists && !o.meta.incomplete && o.pending.empty();
  return plain ? o.meta.version : Version{};
}

bool is_without_blocks(const Object& o) {
  return o.loaded && std::ranges::all_of(o.meta.allocated, [](auto word) { return word == 0; });
}

std::uint32_t first_version_crc(std::uint64_t journal_id) { return crc32c(&journal_id, sizeof journal_id); }

}  // namespace

// --- In memory

void VersionTable::list(const StoreCall& call, std::uint64_t completed) {
  context_.finish(call.ticket, Status::ok);
  auto& listed = context_.fx->done.back().listed;
  const Vid vid = call.key.oid.vid();
  std::uint32_t objects = 0;
  const bool of_vdi = call.until == Oid{};
  for (Oid first : {Oid::data(vid, 0), Oid::index_object(vid, 0)}) {
    if (call.key.oid.is_remains()) first = first.remains();
    if (!of_vdi && first.is_data() != call.key.oid.is_data()) continue;
    const Oid last{of_vdi ? first.value + UINT32_MAX : call.until.value - 1};
    for (auto at = entries_.lower_bound(std::max(first, call.key.oid)); at != entries_.end() && at->first.oid <= last;
         ++at) {
      const auto& [key, entry] = *at;
      const Object* o = entry.object;
      if (o && o->loaded && !o->exists && o->pending.empty() && o->queue.empty() && o->last_sequence <= completed)
        continue;
      if ((listed.empty() || listed.back().key.oid != key.oid) && objects++ == call.length) return;
      Version version;
      if (o && o->queue.empty() && o->last_sequence <= completed) version = committed_version(*o);
      if (!o && (large() || context_.has_extents())) version = entry.version;
      if (!o && large() && !entry.version_noted && deadline_ == never)
        deadline_ = context_.now + context_.options.checkpoint_delay;
      listed.push_back({key, version, o ? is_without_blocks(*o) : entry.empty});
    }
  }
}

void VersionTable::note(Object& o) {
  Entry& entry = *o.entry;
  const Version version = committed_version(o);
  if (entry.version_noted && entry.version == version) return;
  entry.version = version;
  entry.empty = is_without_blocks(o);
  if (std::exchange(entry.version_noted, true) && SD_BUG(stale_version_table)) return;
  rewrite_ = rewrite_ || changed_.size() >= max_changed_versions;
  if (rewrite_)
    changed_.clear();
  else
    changed_.insert(o.key);
}

bool VersionTable::tick() {
  if (context_.now < deadline_) return false;
  deadline_ = never;
  return due_ = true;
}

// --- The file

void VersionTable::start(DiskOp&& op) {
  op.tag = make_tag(Tag::versions, 0);
  in_flight_ = true;
  context_.disk(std::move(op));
}

void VersionTable::on_disk(const DiskDone& done) {
  in_flight_ = false;
  if (step_ == Step::evict) {
    exists_ = done.status != Status::not_found;
    step_ = done.status == Status::ok ? Step::read : Step::loaded;
  } else if (step_ == Step::read) {
    on_read(done);
  } else if (step_ == Step::remove) {
    exists_ = false;
    step_ = Step::idle;
  } else {
    on_written(done);
  }
}

void VersionTable::discard() {
  rewrite_ = true;
  changed_.clear();
  std::string().swap(blocks_);
  step_ = exists_ ? Step::remove : Step::idle;
}

bool VersionTable::load(const JournalWriter& journal, bool lost_updates) {
  if (in_flight_) return false;
  if (context_.has_extents()) discard();  // its log has the versions
  if (step_ == Step::evict && large()) {
    crc_ = first_version_crc(journal.super().journal_id);
    replayed_ = journal.next_sequence() - 1;
    start(sync_and_evict(version_file, 0));
    return false;
  }
  if (step_ == Step::read) {
    start({DiskOp::Kind::read, version_file, 0, end_, version_io_bytes, {}});
    return false;
  }
  if (step_ == Step::loaded && reaches_ >= journal.tail_sequence() && !lost_updates) {
    SD_SOMETIMES(true, version_table_loaded);
    allowed_ = true;
    step_ = Step::idle;
    for (auto& [key, entry] : entries_) entry.version_noted = entry.version_noted || entry.version != Version{};
  } else if (step_ == Step::loaded || step_ == Step::evict) {
    for (auto& [key, entry] : entries_)
      if (!entry.version_noted) entry.version = {};
    discard();
  }
  return save();
}

void VersionTable::on_read(const DiskDone& done) {
  auto bytes = done.data.bytes();
  while (done.status == Status::ok && bytes.size() >= version_block_bytes &&
         take_block(bytes.first(version_block_bytes)))
    bytes = bytes.subspan(version_block_bytes);
  if (done.status != Status::ok || !bytes.empty() || done.data.size() < version_io_bytes) step_ = Step::loaded;
}

// False: the valid part of the file ends before this block.
bool VersionTable::take_block(std::span<const std::byte> block) {
  const std::uint32_t crc = crc32c(block.first(version_crc_at), crc_);
  if (Reader(block.subspan(version_crc_at)).u32() != crc) return false;
  Reader in(block);
  const std::uint64_t through = in.u64();
  const bool last = in.u8() != 0;
  const std::size_t count = in.u16();
  if (through > replayed_ || count > versions_per_block) {  // the journal has lost batches that were durable
    reaches_ = 0;
    return false;
  }
  for (std::size_t i = 0; i < count; ++i) {
    const Oid oid{in.u64()};
    const std::uint8_t strip = in.u8();
    const auto at = entries_.find({oid, static_cast<std::uint8_t>(strip & ~without_blocks_bit)});
    const Version version{in.u64(), in.u64()};
    // A version that replay has noted is newer than the file.
    if (at == entries_.end() || !at->second.meta_file || at->second.version_noted) continue;
    at->second.version = version;
    at->second.empty = (strip & without_blocks_bit) != 0;
  }
  if (last) reaches_ = through + 1;
  end_ += version_block_bytes;
  crc_ = crc;
  return true;
}

void VersionTable::begin_save(std::uint64_t journal_id, std::uint64_t through) {
  due_ = false;
  if (!allowed_ || !large() || context_.space.left() < context_.options.reserve_bytes) return discard();
  for (const auto& o : loaded_)
    if (o->entry) note(*o);
  std::vector<ListedVersion> records;
  if (rewrite_ || end_ / version_block_bytes > 2 * entries_.size() / versions_per_block + spare_version_blocks) {
    end_ = 0;
    crc_ = first_version_crc(journal_id);
    for (const auto& [key, entry] : entries_)
      if (entry.version != Version{}) records.push_back({key, entry.version, entry.empty});
  } else {
    for (const ObjectKey key : changed_) {
      const auto at = entries_.find(key);
      records.push_back(at == entries_.end() ? ListedVersion{key, {}}
                                             : ListedVersion{key, at->second.version, at->second.empty});
    }
  }
  rewrite_ = false;
  changed_.clear();
  encode(records, through);
  written_ = 0;
  step_ = Step::write;
}

void VersionTable::encode(const std::vector<ListedVersion>& records, std::uint64_t through) {
  Writer out(blocks_);
  std::span rest(records);
  do {
    const std::size_t begin = blocks_.size(), count = std::min(rest.size(), versions_per_block);
    out.u64(through);
    out.boolean(count == rest.size());
    out.u16(static_cast<std::uint16_t>(count));
    for (const auto& [key, version, empty] : rest.first(count)) {
      out.u64(key.oid.value);
      out.u8(empty ? key.strip | without_blocks_bit : key.strip);
      out.u64(version.generation);
      out.u64(version.sequence);
    }
    blocks_.resize(begin + version_crc_at);
    crc_ = crc32c(blocks_.data() + begin, version_crc_at, crc_);
    out.u32(crc_);
    rest = rest.subspan(count);
  } while (!rest.empty());
  end_ += blocks_.size();
}

bool VersionTable::save() {
  if (in_flight_ || step_ == Step::idle) return !in_flight_;
  if (step_ == Step::write) {
    const std::string_view some = std::string_view(blocks_).substr(written_, version_io_bytes);
    const std::uint64_t offset = end_ - blocks_.size() + written_;
    written_ += some.size();
    start({DiskOp::Kind::write,
           version_file,
           0,
           offset,
           static_cast<std::uint32_t>(some.size()),
           {context_.pool.copy_of(some)}});
    return false;
  }
  const auto kind = step_ == Step::sync     ? DiskOp::Kind::sync
                    : step_ == Step::remove ? DiskOp::Kind::remove
                                            : DiskOp::Kind::sync_directory;
  start({kind, version_file, 0, 0, 0, {}});
  return false;
}

void VersionTable::on_written(const DiskDone& done) {
  exists_ = true;
  if (done.status == Status::no_space || done.status == Status::not_found) return discard();
  if (done.status != Status::ok) return context_.fail("a checkpoint failed: " + std::string(to_string(done.status)));
  if (step_ == Step::write) {
    if (written_ == blocks_.size()) step_ = Step::sync;
  } else if (step_ == Step::sync && end_ == blocks_.size()) {
    step_ = Step::sync_directory;  // the file may be new
  } else {
    std::string().swap(blocks_);
    step_ = Step::idle;
  }
}

}  // namespace sd::store_detail
