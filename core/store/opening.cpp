#include "core/store/opening.hpp"

#include <algorithm>
#include <utility>

#include "core/base/assert.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/store/layout.hpp"

namespace sd::store_detail {

using limits::block_size;

namespace {

constexpr std::uint64_t fill_bytes = 1u << 20;  // of a new journal are written at once

}  // namespace

void Opening::start() {
  SD_ASSERT(context_.disk_in_flight == 0, "nothing is under way when a store opens");
  listing_.answers = 1;
  if (!context_.has_extents()) {
    listing_.answers += 2;
    context_.disk(DiskOp::Kind::list, {FileKind::object, 0, 0}, make_tag(Tag::list_objects, 0));
    context_.disk(DiskOp::Kind::list, {FileKind::object_meta, 0, 0}, make_tag(Tag::list_metas, 0));
  }
  context_.evict(journal_file(), make_tag(Tag::evict_journal, 0), SD_BUG(cached_journal));
}

void Opening::on_journal_evicted(Status status) {
  if (status != Status::ok && status != Status::not_found) return context_.fail("cannot sync the journal");
  read_super_blocks();
}

// One readable superblock will do. If it is the older one and its batches were overwritten, the probe finds that.
void Opening::read_super_blocks() {
  const bool both = listing_.failed_reads < max_reads;
  const std::uint64_t offset = both ? 0 : listing_.failed_reads % 2 * journal::super_bytes;
  const std::uint32_t length = both ? journal::area_offset : journal::super_bytes;
  context_.disk(DiskOp::Kind::read, journal_file(), make_tag(Tag::read_super, 0), offset, length);
}

void Opening::on_disk(Tag tag, DiskDone&& done) {
  switch (tag) {
    case Tag::list_objects:
    case Tag::list_metas:
    case Tag::read_super: on_listing(std::move(done), tag); break;
    case Tag::evict_journal: on_journal_evicted(done.status); break;
    case Tag::open_sync: on_open_sync(done.status); break;
    case Tag::format: on_format(done.status); break;
    case Tag::erase: on_erase(done.status); break;
    case Tag::window: on_window(std::move(done)); break;
    case Tag::check: on_check(std::move(done)); break;
    case Tag::note: on_note(done); break;
    default: SD_ASSERT(false, "an opening gets its own results only");
  }
}

void Opening::advance() {
  if (stage_ == Stage::loading && context_.layout->opened()) loaded();
  if (!scanning()) return;
  write_back_.advance();
  if (write_back_.idle() && write_back_.round_asked_for()) {
    if (!note_checked()) return;
    write_back_.begin(true);
    write_back_.advance();
  }
  if (write_back_.idle() && scanning()) scan();
}

void Opening::on_listing(DiskDone&& done, Tag tag) {
  if (tag == Tag::read_super && listing_.failed_reads >= max_reads) {
    Slice both = context_.pool.zeros(journal::area_offset);
    std::ranges::copy(done.data.bytes(), both.mutable_data() + listing_.failed_reads % 2 * journal::super_bytes);
    if (!journal::decode_super(both.bytes())) done.status = Status::io_error;
    done.data = std::move(both);
  }
  if (tag == Tag::read_super && done.status == Status::io_error && ++listing_.failed_reads < 2 * max_reads)
    return read_super_blocks();
  if (done.status != Status::ok && done.status != Status::not_found) {
    context_.fail(tag == Tag::read_super ? "cannot read the journal" : "cannot list the objects");
    return;
  }
  if (tag == Tag::read_super)
    listing_.super_blocks = std::move(done.data);
  else
    (tag == Tag::list_metas ? listing_.metas : listing_.objects) = std::move(done.files);
  if (--listing_.answers == 0) listed();
}

void Opening::listed() {
  for (const auto& file : listing_.objects) cache_.entry({Oid{file.id}, file.strip}).object_file = true;
  for (const auto& file : listing_.metas) cache_.entry({Oid{file.id}, file.strip}).meta_file = true;
  context_.meta_files = listing_.metas.size();
  accounted_for_ = cache_.entries().size();
  const auto found = journal::decode_super(listing_.super_blocks.bytes());
  if (!found && journal::has_other_version(listing_.super_blocks.bytes())) {
    context_.fail(
        "its journal was written by another version of sheep, which this one cannot read; keep the directory, and "
        "start that version");
    return;
  }
  if (found && found->extents.has_value() != context_.has_extents())
    return context_.fail("its journal belongs to another kind of store");
  if (!found && context_.has_extents() && !is_zero(listing_.super_blocks.bytes()))
    return context_.fail("cannot open the extent store: both superblocks are damaged");
  listing_ = {};
  if (found) super_ = *found;
  is_new_ = !found || SD_BUG(journal_skip_replay);
  stage_ = Stage::loading;  // advance() goes on from here
  context_.layout->open(super_, is_new_);
}

void Opening::loaded() {
  if (is_new_) {
    const bool existed = !cache_.entries().empty() || context_.options.must_exist;
    if (!existed || SD_BUG(journal_skip_replay)) return begin_format();
    return on_loss("there is no readable journal; updates that were not yet in object files are lost");
  }
  stage_ = Stage::syncing;
  syncs_left_ = 2;
  context_.disk(DiskOp::Kind::sync_directory, journal_file(), make_tag(Tag::open_sync, 0));
  context_.disk(DiskOp::Kind::sync_directory, context_.layout->data_file({}), make_tag(Tag::open_sync, 0));
}

// --- a new journal

void Opening::begin_format() {
  stage_ = Stage::formatting;
  super_.sequence += 1;  // newer than any that is there
  super_.journal_id = context_.random.next();
  super_.capacity = context_.options.journal_bytes - journal::area_offset;
  super_.tail_position = 0;
  super_.tail_sequence = 1;
  super_.tail_link = context_.random.next();
  format_ = {journal::area_offset, 0};
  format_step();
}

void Opening::format_next(DiskOp&& op) {
  op.tag = make_tag(Tag::format, 0);
  context_.disk(std::move(op));
}

// False if there is nothing to fill.
bool Opening::fill_journal() {
  const StoreOptions& options = context_.options;
  if (!options.preallocate_journal || format_.offset >= options.journal_bytes) return false;
  DiskOp op{DiskOp::Kind::write, journal_file(), 0, format_.offset, 0, {}};
  while (op.length < fill_bytes && format_.offset < options.journal_bytes) {
    const auto n = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(context_.zeros.size(), options.journal_bytes - format_.offset));
    op.slices.push_back(context_.zeros.part(0, n));
    op.length += n;
    format_.offset += n;
  }
  format_next(std::move(op));
  return true;
}

void Opening::format_step() {
  if (format_.step == 0 && fill_journal()) return;
  switch (++format_.step) {
    case 1: {
      // The area must be empty for good before the superblock says so.
      if (context_.options.preallocate_journal)
        format_next({DiskOp::Kind::sync, journal_file(), 0, 0, 0, {}});
      else
        format_step();
      return;
    }
    case 2: {
      Slice blocks = context_.pool.zeros(journal::area_offset);
      journal::encode_super(
          super_, std::span<std::byte, journal::super_bytes>(
                      blocks.mutable_data() + super_.sequence % 2 * journal::super_bytes, journal::super_bytes));
      format_next({DiskOp::Kind::write, journal_file(), 0, 0, journal::area_offset, {std::move(blocks)}});
      return;
    }
    case 3: format_next({DiskOp::Kind::sync, journal_file(), 0, 0, 0, {}}); return;
    case 4: format_next({DiskOp::Kind::sync_directory, journal_file(), 0, 0, 0, {}}); return;
    default: break;
  }
  begin_scan();
  finish();
}

void Opening::on_format(Status status) {
  if (status != Status::ok)
    context_.fail("cannot create the journal: " + std::string(to_string(status)));
  else
    format_step();
}

// --- replay

void Opening::on_open_sync(Status status) {
  if (status != Status::ok) {
    context_.fail("cannot sync the journal");
    return;
  }
  if (--syncs_left_ == 0) begin_scan();
}

void Opening::begin_scan() {
  stage_ = Stage::scanning;  // advance() goes on from here
  journal_.adopt(super_);
  scan_ = {};
  scan_.position = super_.tail_position;
  scan_.sequence = super_.tail_sequence;
  scan_.link = super_.tail_link;
  placed_ = super_.placed_sequence;
  if (context_.has_extents()) reserving_ = scan_;
}

void Opening::on_window(DiskDone&& done) {
  window_.on_read(std::move(done));
  if (stage_ == Stage::probing) probe();
}

void Opening::scan() {
  if (!reserve_direct_data()) return;
  while (scanning()) {
    if (found_.any) {
      if (!check_placed() || !replay_batch()) return;
      found_.any = false;
    }
    if (replayed_enough()) return;
    if (!look_for_batch()) return;
    scan_.place = 0;
    if (found_.any)
      scan_.leftovers[0] = scan_.leftovers[1] = nowhere;
    else
      end_scan();
  }
}

// Memory is bounded: now and then a round carries what was replayed to the files. True while one is under way.
bool Opening::replayed_enough() {
  if (scan_.bytes <= context_.options.max_dirty_bytes) return false;
  if (!note_checked()) return true;
  scan_.bytes = 0;
  write_back_.begin(true);
  write_back_.advance();
  return !write_back_.idle();
}

bool Opening::follows(const Scan& scan, const journal::Header& header, std::uint64_t at, std::uint64_t room) const {
  return header.journal_id == super_.journal_id && header.sequence == scan.sequence && scan.sequence < limit_ &&
         header.position == at && header.previous_link == scan.link && header.total_bytes() <= room &&
         at + header.total_bytes() - journal_.tail() <= super_.capacity;
}

// The next batch follows at once or begins the next lap; it counts if `take` takes it.
template <typename Take>
Opening::Look Opening::look(Scan& scan, bool with_payload, Take&& take) {
  const std::uint64_t left = super_.capacity - scan.position % super_.capacity;
  for (; scan.place < 2; ++scan.place) {
    const std::uint64_t at = scan.place == 0 ? scan.position : scan.position + left;
    const std::uint64_t room = super_.capacity - at % super_.capacity;
    if (scan.place == 1 && left == super_.capacity) continue;
    if (at + block_size - journal_.tail() > super_.capacity || room < block_size) continue;
    if (!window_.load(at, block_size)) return Look::reading;
    const auto header = journal::peek_header(window_.from(at));
    if (!header) continue;
    if (header->journal_id == super_.journal_id && header->sequence == scan.sequence && header->position == at)
      scan.leftovers[scan.place] = at;
    if (!follows(scan, *header, at, room)) continue;
    const std::uint64_t bytes = with_payload ? header->total_bytes() : header->header_bytes;
    if (!window_.load(at, bytes)) return Look::reading;
    if (take(*header, window_.from(at).first(bytes))) return Look::found;
  }
  return Look::nothing;
}

// False while the journal is being read.
bool Opening::look_for_batch() {
  const Look seen = look(scan_, true, [this](const auto& header, auto bytes) { return take_batch(header, bytes); });
  found_.any = seen == Look::found;
  return seen != Look::reading;
}

// Reads the headers behind the batch that was found, for what they say of earlier ones. False while the journal is
// being read.
bool Opening::look_ahead() {
  if (looked_ahead_) return true;
  if (ahead_.sequence == 0) ahead_ = {found_.end, found_.header.sequence + 1, found_.link};
  for (;;) {
    Scan next;
    const Look seen = look(ahead_, false, [&](const journal::Header& header, auto bytes) {
      journal::Batch ignored;
      next = {header.position + header.total_bytes(), header.sequence + 1, 0};
      if (!journal::decode_header(bytes, header, ignored, next.link)) return false;
      placed_ = std::max(placed_, header.placed_sequence);
      return true;
    });
    if (seen == Look::reading) return false;
    if (seen == Look::nothing) break;
    ahead_ = next;
  }
  looked_ahead_ = true;
  return true;
}

// --- data that records name

// Of the batch that was found. False as soon as `accept` returns false.
bool Opening::each_direct_data(auto&& accept) const {
  return std::ranges::all_of(found_.batch.records, [&](const journal::Record& record) {
    if (!record.direct) return record.kind != journal::Kind::place || !super_.extents;
    const auto payload = found_.payload.bytes().subspan(std::size_t{record.crc_at} * block_size,
                                                        std::size_t{record.crc_count} * block_size);
    return super_.extents && accept(DirectData(record, payload));
  });
}

// Replay allocates blocks, and must not take any that a later record names. False while the journal is being read.
bool Opening::reserve_direct_data() {
  while (reserving_) {
    const Look seen =
        look(*reserving_, true, [this](const auto& header, auto bytes) { return take_batch(header, bytes); });
    if (seen == Look::reading) return false;
    reserving_.reset();
    if (seen == Look::nothing) break;
    each_direct_data([&](const DirectData& data) {
      context_.layout->reserve(data);
      return true;
    });
    reserving_ = Scan{found_.end, found_.header.sequence + 1, found_.link};
  }
  return true;
}

// True if the batch that was found may be replayed. False while its data are being looked at. If they are not there the
// journal ends before it.
bool Opening::check_placed() {
  for (; check_.record < found_.batch.records.size(); ++check_.record) {
    const journal::Record& record = found_.batch.records[check_.record];
    if (record.names_new_data() && found_.header.sequence > placed_ && !SD_BUG(believe_placed)) {
      if (!look_ahead()) return false;
      if (found_.header.sequence > placed_) {
        if (!check_.in_flight) check(record);
        return false;
      }
    }
    check_.payload_at += std::size_t{record.crc_count} * block_size;
  }
  return true;
}

// What an earlier incarnation wrote there may not be durable yet.
void Opening::check(const journal::Record& record) {
  check_.in_flight = true;
  const std::uint64_t tag = make_tag(Tag::check, 0);
  const FileId file = context_.layout->data_file(record.key);
  if (!check_.synced && !context_.has_extents()) return context_.evict(file, tag, SD_BUG(cached_placed));
  const extent::Range range = checked_range();
  context_.disk(DiskOp::Kind::read, file, tag, context_.layout->offset_of(range.first),
                static_cast<std::uint32_t>(range.count * block_size));
}

extent::Range Opening::checked_range() const {
  const std::uint32_t count = found_.batch.records[check_.record].count;
  return checked_data().find(check_.block, check_.by_blocks ? 1 : count);
}

DirectData Opening::checked_data() const {
  return {found_.batch.records[check_.record], found_.payload.bytes().subspan(check_.payload_at)};
}

void Opening::on_check(DiskDone&& done) {
  check_.in_flight = false;
  if (done.kind == DiskOp::Kind::sync) {
    if (done.status != Status::ok && done.status != Status::not_found) context_.fail("cannot sync an object");
    check_.synced = true;
    return;
  }
  const journal::Record& record = found_.batch.records[check_.record];
  const DirectData wanted = checked_data();
  const auto count = static_cast<std::uint32_t>(checked_range().count);
  // A record that is wrongly accepted replaces good blocks, so every readable block must be compared. An unreadable one
  // may belong to a flushed write: it counts as damaged.
  const bool unreadable = done.status == Status::io_error;
  if (unreadable && ++check_.failed_reads < max_reads) return;
  check_.failed_reads = 0;
  if (unreadable && count > 1) {
    check_.by_blocks = true;
    return;
  }
  bool there = unreadable || done.data.size() == std::size_t{count} * block_size;
  for (std::size_t at = 0; there && at < done.data.size(); at += block_size)
    there = crc32c(done.data.bytes().subspan(at, block_size)) ==
            wanted.checksum(check_.block + static_cast<std::uint32_t>(at / block_size));
  if (there) {
    check_.block += count;
    if (check_.block < record.count) return;
    check_.block = 0;
    check_.any = true;
    check_.payload_at += std::size_t{record.crc_count} * block_size;
    check_.synced = check_.by_blocks = false;
    ++check_.record;
    return;
  }
  SD_SOMETIMES(true, placed_lost);
  found_.any = false;
  scan_.leftovers[0] = found_.header.position;
  end_scan();
}

// True when the superblock says that all that was looked at was right. False while it is being written.
bool Opening::note_checked() {
  if (!must_mirror_ && (checked_ <= placed_ || SD_BUG(believe_placed))) return true;
  if (notes_left_ == 0) {
    notes_left_ = 2;
    write_note();
  }
  return false;
}

void Opening::write_note() {
  DiskOp super = journal_.same_super();
  super.tag = make_tag(Tag::note, 0);
  context_.disk(std::move(super));
}

void Opening::on_note(const DiskDone& done) {
  if (done.status != Status::ok) {
    context_.fail("cannot write the journal");
    return;
  }
  if (done.kind == DiskOp::Kind::write) {
    context_.disk(DiskOp::Kind::sync, journal_file(), make_tag(Tag::note, 0));
    return;
  }
  if (--notes_left_ > 0) return write_note();
  must_mirror_ = false;
  placed_ = std::max(placed_, journal_.super().placed_sequence);
  if (stage_ == Stage::noting) finish();
}

// --- batches

bool Opening::take_batch(const journal::Header& header, std::span<const std::byte> bytes) {
  if (!journal::decode_header(bytes.first(header.header_bytes), header, found_.batch, found_.link)) return false;
  if (!journal::payload_matches(bytes.subspan(header.header_bytes), found_.batch)) return false;
  placed_ = std::max(placed_, header.placed_sequence);
  check_ = {};
  found_.header = header;
  found_.end = header.position + header.total_bytes();
  found_.payload = window_.part(header.position + header.header_bytes, header.payload_bytes);
  return each_direct_data([&](const DirectData& data) { return data.is_valid(super_.extents->data_blocks); });
}

// False while metadata that the batch needs are being read.
bool Opening::replay_batch() {
  bool loaded = true;
  for (const auto& record : found_.batch.records)
    loaded = cache_.activate(record.key, cache_.entry(record.key), true).loaded && loaded;
  if (!loaded || !scanning()) return false;

  std::size_t payload_at = 0;
  for (const auto& record : found_.batch.records) {
    const Slice data = found_.payload.part(payload_at, std::size_t{record.crc_count} * block_size);
    payload_at += data.size();
    if (record.followers().count > 0) announced_.push_back(record.followers());
    replay_record(record, data);
  }
  const journal::Header& header = found_.header;
  scan_.bytes += header.total_bytes();
  found_.payload = {};
  journal_.replayed(header.sequence, found_.link, found_.end);
  if (check_.any) checked_ = header.sequence;  // not earlier: a superblock can confirm only replayed batches
  scan_.sequence = header.sequence + 1;
  scan_.link = found_.link;
  scan_.position = found_.end;
  return true;
}

void Opening::replay_record(const journal::Record& record, const Slice& data) {
  Object& o = *cache_.entry(record.key).object;
  const std::uint64_t sequence = found_.header.sequence;
  if (record.kind == journal::Kind::remove && !o.entry->meta_file) ++accounted_for_;
  if (record.pending) {
    replay_pending(o, record, data);
    return;
  }
  if (context_.layout->covers(o, sequence)) return changes_.touch(o, record, sequence);
  // An object that was there when the tail was last moved, and now has no files.
  const bool begins = record.creates || record.kind == journal::Kind::drop ||
                      (record.kind == journal::Kind::settle && record.version == Version{});
  if (!o.exists && !begins && record.kind != journal::Kind::remove) o.exists = o.meta.torn = o.meta.incomplete = true;
  note_lost_changes(o, record);
  changes_.absorb(o, record, sequence, std::span(found_.batch.crcs).subspan(record.crc_at, record.crc_count),
                  {&data, data.empty() ? 0u : 1u});
  // What it settles was pending before.
  if (record.kind == journal::Kind::settle && !o.meta.torn && o.meta.version != record.version) o.lost_changes = true;
  if (o.lost_changes) o.meta.torn = o.meta.incomplete = true;
  if (SD_BUG(forget_origins)) o.meta.recent = {};
}

// No slot tells of it. It is in memory for long, so it is not left as a part of what was read.
void Opening::replay_pending(Object& o, const journal::Record& record, const Slice& data) {
  const Slice own = context_.pool.copy_of(data.bytes());
  changes_.keep(o, record, journal_.end(), std::span(found_.batch.crcs).subspan(record.crc_at, record.crc_count),
                {&own, own.empty() ? 0u : 1u});
}

// Pending updates follow what is settled, or the metadata are not the newest, or there are none.
void Opening::check_pending() {
  const std::vector<Object*> objects = pending_.objects();
  for (Object* o : objects) {
    if (is_chain(*o) && !(o->exists && o->meta.incomplete)) continue;
    if (!o->exists || !o->meta.incomplete)
      context_.notice("object " + to_string(o->key) +
                      " has lost updates that precede its pending ones; it must be recovered from other nodes");
    changes_.mark_lost(*o);
  }
}

// Each change names the version that it was made to, and chunks are put into incomplete objects only. Anything else
// means that the newest metadata slot is damaged and this one, the older, misses changes that the journal no longer
// has.
void Opening::note_lost_changes(Object& o, const journal::Record& record) {
  const bool follows = record.is_part_of_copy() ? o.meta.incomplete
                                                : !record.names_predecessor() || record.prev == o.meta.version ||
                                                      // one change may be several records
                                                      record.version == o.meta.version;
  if (record.creates || record.kind == journal::Kind::remove || record.kind == journal::Kind::end_sync)
    o.lost_changes = false;
  else if (o.exists && o.meta.torn && !o.slots.valid)
    o.lost_changes = true;  // no slot at all, and the journal does not begin with its creation
  else if (!o.meta.torn && !follows && !SD_BUG(accept_version_gap)) {
    o.lost_changes = true;
    SD_SOMETIMES(true, metadata_lost);
    context_.notice("object " + to_string(o.key) +
                    " has lost updates together with its latest metadata; it must be recovered from other nodes");
  }
}

// Later batches may have said that the data of replayed ones was synced. Once the header before them is erased, only a
// superblock can say so.
void Opening::end_scan() {
  if (std::ranges::any_of(scan_.leftovers, [](std::uint64_t at) { return at != nowhere; })) must_mirror_ = true;
  begin_probe();
}

// What stands where the next batch may go claims to be that batch, and was not taken. It must not become whole later:
// this incarnation may write the same bytes there once more, and lose with the power the header that they were meant
// for. False while it is being erased.
bool Opening::erase_leftovers() {
  stage_ = Stage::erasing;
  erase_ = {};
  for (auto& at : scan_.leftovers) {
    const std::uint64_t position = std::exchange(at, nowhere);
    if (position == nowhere) continue;
    ++erase_.left;
    context_.disk({DiskOp::Kind::write,
                   journal_file(),
                   make_tag(Tag::erase, 0),
                   journal_.physical(position),
                   block_size,
                   {context_.zeros.part(0, block_size)}});
  }
  SD_SOMETIMES(erase_.left > 0, journal_tail_erased);
  return erase_.left == 0;
}

void Opening::on_erase(Status status) {
  if (status != Status::ok) {
    context_.fail("cannot write the journal");
    return;
  }
  if (--erase_.left > 0) return;
  if (erase_.synced) return finish();
  erase_ = {1, true};
  context_.disk(DiskOp::Kind::sync, journal_file(), make_tag(Tag::erase, 0));
}

// If a later batch says that the one which ended the scan had been synced, it was damaged afterwards.
void Opening::begin_probe() {
  stage_ = Stage::probing;
  probe_ = {scan_.position, 0};
  extend_probe();
  probe();
}

void Opening::extend_probe() {
  probe_.end = std::min(probe_.position + context_.options.probe_bytes, scan_.position + super_.capacity);
}

// It may be of a later lap, if the newer superblock is damaged.
bool Opening::is_later_batch(const journal::Header& header, std::span<const std::byte> bytes) const {
  if (header.journal_id != super_.journal_id || header.sequence <= scan_.sequence ||
      journal_.physical(header.position) != journal_.physical(probe_.position))
    return false;
  journal::Batch later;
  std::uint64_t link = 0;
  return header.header_bytes > bytes.size() ||
         journal::decode_header(bytes.first(header.header_bytes), header, later, link);
}

void Opening::probe() {
  bool was_durable = super_.extents && super_.extents->through >= scan_.sequence;
  for (; !was_durable && probe_.position + block_size <= probe_.end; probe_.position += block_size) {
    if (!window_.load(probe_.position, block_size)) return;
    const auto bytes = window_.from(probe_.position);
    const auto header = journal::peek_header(bytes);
    const bool later = header && is_later_batch(*header, bytes);
    if (later || probe_.position % super_.capacity == 0) extend_probe();
    was_durable = later && header->durable_sequence >= scan_.sequence;
  }
  // Two unreadable blocks could be a batch and the one that confirms it.
  if (!was_durable && window_.unreadable_blocks() < 2) return check_file_count();
  SD_SOMETIMES(true, journal_damaged);
  on_loss("the journal is damaged: batch " + std::to_string(scan_.sequence) +
          " was durable but cannot be read; it and later updates are lost on this node");
}

// An object without any file would pass for one that was never written.
void Opening::check_file_count() {
  if (accounted_for_ >= super_.meta_files || limit_ != UINT64_MAX || SD_BUG(deleted_is_unwritten)) return finish();
  on_loss("object files have been deleted; objects lost on this node: " +
          std::to_string(super_.meta_files - accounted_for_));
}

void Opening::on_loss(const std::string& what) {
  // Owners take a process that has kept running for one that has lost nothing.
  if (limit_ != UINT64_MAX) return context_.fail(what);
  context_.notice(what);
  stage_ = Stage::halted;
  if (context_.options.on_loss == StoreOptions::OnLoss::go_on) accept_loss();
}

void Opening::accept_loss() {
  if (is_new_) return begin_format();
  lost_batches_ = true;
  finish();
}

// A file without metadata: of a first write that never was in the journal, or the metadata are lost.
void Opening::drop_or_report(ObjectKey key, const Entry& entry) {
  const bool announced = std::ranges::any_of(announced_, [&](const auto& objects) { return objects.has(key); });
  if (!entry.object && announced) {
    changes_.drop_files(cache_.activate(key, cache_.entry(key)));
  } else if (!entry.object || (entry.object->exists && entry.object->meta.torn)) {
    context_.notice("object " + to_string(key) + " has lost its metadata; it must be recovered from other nodes");
  }
}

void Opening::finish() {
  stage_ = Stage::noting;
  journal_.end_replay();
  if (journal_.super().placed_sequence > journal_.completed()) must_mirror_ = true;
  if (!note_checked() || !erase_leftovers()) return;
  stage_ = Stage::done;
  if (lost_batches_) {
    // Metadata and later batches bear the numbers of the lost ones, of two laps at most. None may be used again.
    skipped_through_ = journal_.next_sequence() + 2 * super_.capacity / block_size;
    journal_.replayed(skipped_through_, context_.random.next(), journal_.end().position);
  }
  check_pending();
  context_.layout->end_replay();
  cache_.set_was_loaded(limit_ != UINT64_MAX);  // after a reopening, any object may have been
  for (const auto& [key, entry] : cache_.entries())
    if (entry.object_file && !entry.meta_file) drop_or_report(key, entry);
}

}  // namespace sd::store_detail
