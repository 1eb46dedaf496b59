#include "sim/machines/disk.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/assert.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/limits.hpp"
#include "core/base/runs.hpp"
#include "core/store/extent/extent_area.hpp"
#include "sim/checkers/device_model.hpp"
#include "sim/faults/stored_journal.hpp"

namespace sd::sim {

namespace {
// What a power loss does to volatile sectors: usually one of the extremes, which find the most mistakes.
enum : unsigned { lose_all, keep_all, keep_some };

constexpr Time hang = seconds(100'000);
// Longer reads are those of a journal at a start, when nothing is written.
constexpr std::size_t longest_early_read = 64 << 10;

bool same_directory(const FileId& a, const FileId& b) { return a.kind == b.kind && a.disk == b.disk; }

// Rot stays within the redundancy of an extent store's log: it spares one copy of each block.
bool is_spared_log_page(const journal::ExtentRoot& root, std::uint64_t number) {
  if (number < root.first_log_block()) return false;
  const std::uint64_t block = number - root.first_log_block();
  return block < 2 * root.log_blocks && block / root.log_blocks != block % root.log_blocks / 2 % 2;
}

// After a drive has grown, its size no longer tells where the log is.
journal::ExtentRoot stored_geometry(const SimDisk& disk, std::uint8_t drive, std::uint64_t file_bytes) {
  const auto super = journal::decode_super(disk.peek({FileKind::journal, 0, 0, drive}, 0, journal::area_offset));
  return super && super->extents ? *super->extents : store_detail::extent_geometry(file_bytes);
}

// Of a write.
std::uint64_t end_of(const DiskOp& op) {
  std::uint64_t end = op.offset;
  for (const Slice& slice : op.slices) end += slice.size();
  return end;
}

// A compiler that knows a page to be the most puts string instructions in place of these calls, which are much slower.
[[gnu::noinline]] void copy_bytes(std::byte* to, const std::byte* from, std::size_t n) { std::memcpy(to, from, n); }
[[gnu::noinline]] void clear_bytes(std::byte* bytes, std::size_t n) { std::memset(bytes, 0, n); }

}  // namespace

constinit SimDisk::Bytes SimDisk::shared_zeros{};

bool SimDisk::is_bad_sync(FileId file, std::uint32_t per_thousand) {
  const FileKind kind = file.kind == FileKind::extents ? FileKind::object : file.kind;
  return config.bad_syncs_of.value_or(kind) == kind && decisions_.chance(Site::disk_fault, per_thousand, 1000);
}

Time SimDisk::latency(const DiskOp& op) {
  const DiskOp::Kind kind = op.kind;
  if (config.hangs) return hang;
  Time low = config.write_min;
  Time high = config.write_max;
  if (kind == DiskOp::Kind::read || kind == DiskOp::Kind::list) {
    low = config.read_min;
    high = config.read_max;
  } else if (kind == DiskOp::Kind::sync || kind == DiskOp::Kind::sync_directory) {
    low = config.sync_min;
    high = config.sync_max;
    if (is_bad_sync(op.file, config.stall_per_thousand)) return config.stall;
  }
  return decisions_.between(Site::disk_latency, low, high) * config.slow_factor;
}

SimDisk::Memory SimDisk::new_page() {
  ++pages_;
  if (spare_.empty()) return Memory(new Bytes);
  Memory memory = std::move(spare_.back());
  spare_.pop_back();
  return memory;
}

SimDisk::Memory SimDisk::zero_page() {
  ++pages_;
  return Memory(&shared_zeros);
}

// Before its bytes are changed.
void SimDisk::unshare(Memory& memory) {
  if (memory.get() != &shared_zeros) return;
  recycle(std::move(memory));
  memory = new_page();
  clear_bytes(memory->data(), page_size);
}

SimDisk::Memory SimDisk::copy_page(const Memory& page) {
  if (!page) return {};
  if (page.get() == &shared_zeros) return zero_page();
  Memory memory = new_page();
  copy_bytes(memory->data(), page->data(), page_size);
  return memory;
}

void SimDisk::recycle_page(Memory&& memory) {
  --pages_;
  if (memory.get() != &shared_zeros && spare_.size() < 1024)
    spare_.push_back(std::move(memory));
  else
    memory.reset();
}

// The page, after saving what a crash could bring back. `whole`: every byte is about to be replaced.
SimDisk::Page& SimDisk::page_to_write(File& file, std::uint64_t number, bool whole) {
  Page& page = file.pages[number];
  if (!page.dirty) {
    page.dirty = true;
    file.dirty.push_back(number);
    if (whole)
      page.base = std::move(page.current);
    else
      page.base = copy_page(page.current);
  } else if (page.in_sync && !page.has_middle) {
    page.has_middle = true;
    page.middle = copy_page(page.current);
  }
  page.stranded = false;
  if (whole) page.unreadable = false;
  if (!page.current) page.current = zero_page();
  return page;
}

// Bytes that lie within one page. `zeros`: they are known to be.
void SimDisk::write_page(File& file, std::uint64_t at, const std::byte* from, std::size_t length, bool zeros) {
  const bool whole = length == page_size;
  Memory& current = page_to_write(file, at / page_size, whole).current;
  const bool was_zeros = current.get() == &shared_zeros;
  if ((whole || was_zeros) && (zeros || is_zero({from, length}))) {
    if (!was_zeros) recycle(std::exchange(current, zero_page()));
    return;
  }
  if (was_zeros && whole) recycle(std::exchange(current, new_page()));
  unshare(current);
  copy_bytes(current->data() + at % page_size, from, length);
}

SimDisk::File& SimDisk::file_for_write(FileId id) {
  auto [at, created] = files_.try_emplace(id);
  if (created) at->second.created = ++stamp_;
  return at->second;
}

void SimDisk::zero_range(File& file, std::uint64_t begin, std::uint64_t end) {
  file.pages.each(begin / page_size, pages_up_to(end), [&](std::uint64_t number, const Page&) {
    const std::uint64_t from = std::max(begin, number * page_size) - number * page_size;
    const std::uint64_t to = std::min(end, (number + 1) * page_size) - number * page_size;
    const bool whole = from == 0 && to == page_size;
    Memory& current = page_to_write(file, number, whole).current;
    if (whole) return recycle(std::move(current));
    unshare(current);
    clear_bytes(current->data() + from, to - from);
  });
}

// Whole pages at the end of the file, as far as they are new. Returns where that ends.
std::uint64_t SimDisk::append_zeros(File& file, std::uint64_t at, std::uint64_t end) {
  for (; at >= file.size && at % page_size == 0 && at + page_size <= end; file.size = at += page_size) {
    Page& page = file.pages[at / page_size];
    if (page.dirty || page.current) break;
    page.dirty = true;
    page.current = zero_page();
    file.dirty.push_back(at / page_size);
  }
  return at;
}

// What of the write lies in that range of the file.
void SimDisk::write_range(File& file, const DiskOp& op, Range range) {
  std::uint64_t begin = op.offset;
  std::span<const std::byte> zeros;  // a new journal is filled with one slice, many times over
  for (const Slice& slice : op.slices) {
    std::uint64_t at = std::max(begin, range.begin);
    const std::uint64_t end = std::min(begin + slice.size(), range.end);
    const bool all_zeros = (slice.data() == zeros.data() && slice.size() == zeros.size()) ||
                           (at < end && slice.size() > page_size && is_zero(slice.bytes()));
    if (all_zeros) zeros = slice.bytes();
    if (all_zeros) at = append_zeros(file, at, end);
    while (at < end) {
      const std::uint64_t to = std::min(end, at - at % page_size + page_size);
      write_page(file, at, slice.data() + (at - begin), to - at, all_zeros);
      file.size = std::max(file.size, to);
      at = to;
    }
    begin += slice.size();
  }
}

void SimDisk::note_damage(FileId file) {
  const bool of_vdis =
      file.kind == FileKind::object || file.kind == FileKind::object_meta || file.kind == FileKind::cache;
  if (!of_vdis) ++stats_.metadata_damage;
}

// Says ok, and the write is nowhere, or where another file's bytes should be.
Status SimDisk::write_elsewhere(DiskOp& op) {
  if (op.file.kind == FileKind::object_meta || op.file.kind == FileKind::extents) durability.disable();
  ++stats_.injected_errors;
  note_damage(op.file);
  if (op.file.kind == FileKind::extents) return misdirect(op);
  file_for_write(op.file);  // the file system creates it, whatever the drive does with the data
  std::vector<FileId> others;
  for (const auto& [id, file] : files_)
    if (id.kind == op.file.kind && id != op.file) others.push_back(id);
  if (others.empty() || decisions_.choose(Site::disk_fault, 2) == 0) return Status::ok;
  op.file = others[decisions_.choose(Site::disk_fault, others.size())];
  return perform_write(op);
}

Status SimDisk::perform_write(const DiskOp& op, Range range) {
  const std::uint64_t length = end_of(op) - op.offset;
  if (pages_ * page_size + length > config.capacity && fixed_size(op.file) == 0 && used() + length > config.capacity) {
    // Rewriting pages that exist needs no space.
    const auto file = files_.find(op.file);
    std::uint64_t missing = 0;
    for (std::uint64_t number = op.offset / page_size; number < pages_up_to(op.offset + length); ++number) {
      const Page* page = file == files_.end() ? nullptr : file->second.pages.find(number);
      if (!page || !page->current) ++missing;
    }
    if (missing > 0) return Status::no_space;
  }
  before_change(op.file, {op.offset, op.offset + length});
  write_range(file_for_write(op.file), op, range);
  return Status::ok;
}

void SimDisk::free_file(File& file) {
  file.pages.each([&](std::uint64_t, Page& page) {
    recycle(std::move(page.current));
    recycle(std::move(page.base));
    recycle(std::move(page.middle));
  });
  file.pages = {};
}

void SimDisk::perform_remove(FileId id) {
  before_change(id, everything);
  const auto at = files_.find(id);
  if (at == files_.end()) return;
  File& file = at->second;
  if (file.entry_durable && !graves_.contains(id)) {
    settle(file, lose_all);
    graves_.emplace(id, Grave{std::move(file), ++stamp_});
  } else {
    free_file(file);
  }
  files_.erase(at);
}

void SimDisk::begin_sync(File& file, std::uint32_t slot) {
  file.running_sync = slot + 1;
  file.sync_size = file.size;
  for (const std::uint64_t number : file.dirty) file.pages[number].in_sync = !file.pages[number].stranded;
}

// It ends and makes nothing durable.
void SimDisk::forget_sync(File& file) {
  file.running_sync = 0;
  for (const std::uint64_t number : file.dirty) {
    Page* const at = file.pages.find(number);
    if (!at) continue;
    Page& page = *at;
    page.in_sync = page.has_middle = false;
    recycle(std::move(page.middle));
  }
  next_sync(file);
}

void SimDisk::end_sync(FileId id, bool ok) {
  File& file = files_.at(id);
  file.running_sync = 0;
  if (ok) {
    file.durable_size = file.sync_size;
    std::size_t kept = 0;
    for (const std::uint64_t number : file.dirty) {
      Page* const at = file.pages.find(number);
      if (!at) continue;
      Page& page = *at;
      if (page.in_sync) {
        page.in_sync = false;
        recycle(std::move(page.base));
        if (!page.has_middle) {
          page.dirty = false;
          if (!page.current) file.pages.erase(number);
          continue;
        }
        page.base = std::move(page.middle);
        page.has_middle = false;
      }
      file.dirty[kept++] = number;
    }
    file.dirty.resize(kept);
  } else {
    strand(file);
    if (decisions_.choose(Site::disk_crash, 4) == 0) evict(id, file);
  }
  next_sync(file);
}

// The running sync has failed.
void SimDisk::strand(File& file) {
  const unsigned mode = decisions_.choose(Site::disk_crash, 2) == 0 ? lose_all : keep_some;
  for (const std::uint64_t number : file.dirty) {
    Page* const page = file.pages.find(number);
    if (!page || !std::exchange(page->in_sync, false)) continue;
    if (std::exchange(page->has_middle, false)) {  // written since, so it is dirty again
      recycle(std::move(page->middle));
      continue;
    }
    Memory cached = copy_page(page->current);
    settle_page(*page, mode);
    page->base = std::exchange(page->current, std::move(cached));
    page->dirty = page->stranded = true;
  }
}

// Stranded pages leave the cache: reads see the medium again.
void SimDisk::evict(FileId id, File& file) {
  before_change(id, everything);
  std::erase_if(file.dirty, [&](std::uint64_t number) {
    Page* const page = file.pages.find(number);
    if (!page || !page->stranded) return false;
    settle_page(*page, lose_all);
    if (!page->current) file.pages.erase(number);
    return true;
  });
}

void SimDisk::next_sync(File& file) {
  if (!file.waiting_syncs.empty()) {
    const std::uint32_t next = file.waiting_syncs.front();
    file.waiting_syncs.erase(file.waiting_syncs.begin());
    begin_sync(file, next);
  }
}

// Decides what the medium holds of a page, and makes that its only content.
void SimDisk::settle_page(Page& page, unsigned mode) {
  static const Bytes zeros{};
  if (!page.dirty) return;
  if (std::exchange(page.stranded, false)) mode = lose_all;
  if (mode == keep_all) {
    recycle(std::move(page.base));
    recycle(std::move(page.middle));
  } else if (mode == lose_all) {
    recycle(std::move(page.current));
    recycle(std::move(page.middle));
    page.current = std::move(page.base);
  } else {
    Memory result = new_page();
    std::uint64_t choices = decisions_.bits(Site::disk_crash);
    for (std::size_t at = 0; at < page_size; at += sector, choices >>= 2) {
      const Memory& from = (choices & 2) != 0                      ? page.current
                           : (choices & 1) != 0 && page.has_middle ? page.middle
                                                                   : page.base;
      std::memcpy(result->data() + at, from ? from->data() + at : zeros.data() + at, sector);
      if (&from != &page.current) ++stats_.lost_sectors;
    }
    recycle(std::move(page.base));
    recycle(std::move(page.middle));
    recycle(std::move(page.current));
    page.current = std::move(result);
  }
  page.dirty = page.in_sync = page.has_middle = false;
}

void SimDisk::settle(File& file, unsigned mode) {
  std::uint64_t size = file.size;
  if (mode == lose_all)
    size = file.durable_size;
  else if (mode == keep_some && file.size != file.durable_size && decisions_.choose(Site::disk_crash, 2) == 0)
    size = file.durable_size;
  for (const std::uint64_t number : file.dirty) {
    Page* const at = file.pages.find(number);
    if (!at) continue;
    settle_page(*at, mode);
    if (!at->current) file.pages.erase(number);
  }
  file.dirty.clear();
  file.size = size;
  file.durable_size = size;
  drop_pages_from(file, size);
}

// Only for content that is settled: nothing beyond the end of the file may come back when it grows again.
void SimDisk::drop_pages_from(File& file, std::uint64_t size) {
  file.pages.each(size / page_size, file.pages.no_end, [&](std::uint64_t number, Page& page) {
    const std::uint64_t begin = number * page_size;
    if (begin >= size) {
      recycle(std::move(page.current));
      file.pages.erase(number);
    } else if (!page.reads_as_zeros()) {
      clear_bytes(page.current->data() + (size - begin), page_size - (size - begin));
    }
  });
}

bool SimDisk::holds_zeros(const File& file, std::uint64_t offset, std::size_t length) const {
  bool zeros = true;
  file.pages.each(offset / page_size, pages_up_to(offset + length),
                  [&](std::uint64_t, const Page& page) { zeros = zeros && page.reads_as_zeros(); });
  return zeros;
}

void SimDisk::read_into(const File& file, std::uint64_t offset, std::byte* out, std::size_t length) const {
  const std::uint64_t end = offset + length;
  std::uint64_t done = offset;
  file.pages.each(offset / page_size, pages_up_to(end), [&](std::uint64_t number, const Page& page) {
    if (page.reads_as_zeros()) return;
    const std::uint64_t from = std::max(offset, number * page_size), to = std::min(end, (number + 1) * page_size);
    if (from > done) clear_bytes(out + (done - offset), from - done);
    copy_bytes(out + (from - offset), page.current->data() + from % page_size, to - from);
    done = to;
  });
  if (end > done) clear_bytes(out + (done - offset), end - done);
}

// Most of what is read at a start is journal that was never written to; nobody writes to what a disk returned.
Slice SimDisk::read_slice(const File& file, std::uint64_t offset, std::size_t length) {
  if (length > limits::block_size && holds_zeros(file, offset, length)) {
    if (zeros_.size() < length) zeros_ = pool_.zeros(length);
    return zeros_.part(0, length);
  }
  Slice data = pool_.allocate(length);
  read_into(file, offset, data.mutable_data(), length);
  return data;
}

// Reads under way keep what is there now.
void SimDisk::before_change(FileId id, Range range) {
  if (!config.takes_time) return;
  for (Slot& slot : slots_) {
    const DiskOp& op = slot.op;
    if (!slot.busy || op.kind != DiskOp::Kind::read || op.file != id || op.length > longest_early_read) continue;
    if (op.offset >= range.end || op.offset + op.length <= range.begin || std::exchange(slot.overtaken, true)) continue;
    slot.early = peek(id, op.offset, op.length);
  }
}

// What of a write happens at its start: all up to some sector, or from there on.
void SimDisk::begin_write(const DiskOp& op) {
  const std::uint64_t first = op.offset / sector, sectors = (end_of(op) + sector - 1) / sector - first;
  const std::uint64_t border = (first + decisions_.choose(Site::disk_time, sectors + 1)) * sector;
  perform_write(op, decisions_.choose(Site::disk_time, 2) == 0 ? Range{0, border} : Range{border, everything.end});
}

// Some sectors as they were when the read began, the others as they are.
Slice SimDisk::mixed_read(const Slot& slot, const File& file, std::uint64_t offset, std::size_t length) {
  Slice data = pool_.allocate(length);
  read_into(file, offset, data.mutable_data(), length);
  const std::size_t both = std::min(length, slot.early.size());
  if (std::memcmp(data.data(), slot.early.data(), both) == 0) return data;
  const std::uint64_t border = decisions_.choose(Site::disk_time, both / sector + 1) * sector;
  std::memcpy(data.mutable_data(), slot.early.data(), border);
  return data;
}

SimDisk::Started SimDisk::start(Time now, DiskOp&& op) {
  check_bounds(op);
  std::uint32_t number = 0;
  if (free_slots_.empty()) {
    number = static_cast<std::uint32_t>(slots_.size());
    slots_.emplace_back();
  } else {
    number = free_slots_.back();
    free_slots_.pop_back();
  }
  ++in_flight_;
  ++stats_.operations;
  Time done_at = queue.done_at(now, op, latency(op));
  Slot& slot = slots_[number];
  slot.busy = true;
  slot.began = now;
  slot.stamp = ++stamp_;
  slot.fails =
      op.kind == DiskOp::Kind::read && decisions_.chance(Site::disk_fault, config.read_error_per_million, 1'000'000);
  if (op.kind == DiskOp::Kind::write || op.kind == DiskOp::Kind::sync)
    slot.fails = decisions_.chance(Site::disk_fault, config.write_error_per_million, 1'000'000);
  log_durability.before(op, durability);
  durability.require(inherited_.admit(op), "a process reads a page that its predecessor may have failed to sync");
  slot.checked = durability.start(op);
  slot.op = std::move(op);
  slot.early.clear();
  slot.overtaken = false;
  if (config.takes_time && slot.op.kind == DiskOp::Kind::write && !slot.fails && config.lost_write_per_million == 0)
    begin_write(slot.op);
  if (slot.op.kind == DiskOp::Kind::sync) {
    ++stats_.syncs;
    const auto at = files_.find(slot.op.file);
    if (at != files_.end()) {
      File& file = at->second;
      done_at = std::max(done_at, file.sync_free_at + 1);
      file.sync_free_at = done_at;
      if (file.running_sync == 0)
        begin_sync(file, number);
      else
        file.waiting_syncs.push_back(number);
    }
  }
  return {number, done_at};
}

Time SimDisk::oldest(Time now) const {
  Time first = now;
  for (const Slot& slot : slots_)
    if (slot.busy) first = std::min(first, slot.began);
  return now - first;
}

DiskDone SimDisk::finish(std::uint32_t number) {
  DiskDone done = perform(number);
  durability.finish(slots_[number].checked, done);
  return done;
}

DiskDone SimDisk::perform(std::uint32_t number) {
  Slot& slot = slots_[number];
  SD_ASSERT(slot.busy, "a disk operation finishes once");
  DiskOp op = std::move(slot.op);
  slot.op = {};
  slot.busy = false;
  free_slots_.push_back(number);
  --in_flight_;
  DiskDone done;
  done.tag = op.tag;
  done.kind = op.kind;
  done.disk = op.file.disk;
  const auto at = files_.find(op.file);
  if (slot.fails || has_failed(op.file.disk) ||
      (op.kind == DiskOp::Kind::read && !readable(op.file, op.offset, op.length))) {
    ++stats_.injected_errors;
    // After a failed write or sync, a store cannot tell what its drive holds.
    if (op.file.disk == 0 || !has_failed(op.file.disk))
      op.kind == DiskOp::Kind::read ? note_damage(op.file) : void(++stats_.metadata_damage);
    done.status = Status::io_error;
    if (op.kind == DiskOp::Kind::sync && at != files_.end() && at->second.running_sync == number + 1)
      end_sync(op.file, false);
    return done;
  }
  const bool of_store = op.file.kind >= FileKind::journal;
  switch (op.kind) {
    case DiskOp::Kind::read: {
      if (at == files_.end()) {
        done.status = Status::not_found;
        break;
      }
      const File& file = at->second;
      const std::uint64_t end = std::min<std::uint64_t>(op.offset + op.length, file.size);
      if (end > op.offset)
        done.data = slot.early.empty() ? read_slice(file, op.offset, end - op.offset)
                                       : mixed_read(slot, file, op.offset, end - op.offset);
      if (op.file.kind == FileKind::extents) done.data = with_garbage_in_holes(file, op.offset, std::move(done.data));
      break;
    }
    case DiskOp::Kind::write:
      if (op.file.kind >= FileKind::object &&
          decisions_.chance(Site::disk_fault, config.lost_write_per_million, 1'000'000))
        done.status = write_elsewhere(op);
      else
        done.status = perform_write(op);
      break;
    case DiskOp::Kind::sync:
      if (at == files_.end()) {
        done.status = Status::not_found;
      } else if (at->second.running_sync == number + 1) {
        if (config.lying_sync && of_store) {
          durability.disable();  // lost batches may come back, and durable ones vanish
          ++stats_.metadata_damage;
          forget_sync(at->second);
          if (op.uncached) evict(op.file, at->second);
          break;
        }
        const bool fails = is_bad_sync(op.file, config.sync_error_per_thousand);
        end_sync(op.file, !fails);
        if (op.uncached && !fails) evict(op.file, at->second);
        if (fails) {
          ++stats_.injected_errors;
          ++stats_.metadata_damage;
          done.status = Status::io_error;
        }
      }
      // Otherwise the file was removed and made anew while the sync was under way: nothing of the new one is covered.
      break;
    case DiskOp::Kind::sync_directory:
      for (auto& [id, file] : files_)
        if (same_directory(id, op.file) && file.created <= slot.stamp) file.entry_durable = true;
      for (auto grave = graves_.begin(); grave != graves_.end();) {
        if (same_directory(grave->first, op.file) && grave->second.removed <= slot.stamp) {
          free_file(grave->second.file);
          grave = graves_.erase(grave);
        } else {
          ++grave;
        }
      }
      break;
    case DiskOp::Kind::remove: perform_remove(op.file); break;
    case DiskOp::Kind::punch:
      before_change(op.file, {op.offset, op.offset + op.length});
      if (at == files_.end())
        done.status = Status::not_found;
      else if (op.file.kind != FileKind::extents || decisions_.chance(Site::extents, 3, 4))
        zero_range(at->second, op.offset, std::min<std::uint64_t>(op.offset + op.length, at->second.size));
      break;
    case DiskOp::Kind::truncate: {
      before_change(op.file, {op.offset, everything.end});
      File& file = file_for_write(op.file);
      if (op.offset < file.size) zero_range(file, op.offset, file.size);
      file.size = op.offset;
      break;
    }
    case DiskOp::Kind::list:
      for (const auto& [id, file] : files_)
        if (same_directory(id, op.file)) done.files.push_back(id);
      break;
  }
  return done;
}

// What is in flight there fails when its time has come.
void SimDisk::fail_disk(std::uint8_t disk) {
  failed_disks_.insert(disk);
  ++stats_.injected_errors;
  for (auto at = files_.begin(); at != files_.end();) {
    if (at->first.disk != disk) {
      ++at;
      continue;
    }
    forget_sync(at->second);
    free_file(at->second);
    at = files_.erase(at);
  }
}

// Each sector of the write happens or not.
void SimDisk::tear(const DiskOp& op) {
  if (perform_write(op, {0, 0}) != Status::ok) return;  // makes the file, if there is room for all of it
  for (std::uint64_t at = op.offset / sector * sector, end = end_of(op); at < end; at += sector)
    if (decisions_.choose(Site::disk_crash, 2) == 0) write_range(files_.at(op.file), op, {at, at + sector});
}

// What was asked for but not yet done when the process ended: each operation happens, does not, or stops half-way.
void SimDisk::kill_in_flight() {
  durability.process_died();
  log_durability = {};
  for (std::uint32_t number = 0; number < slots_.size(); ++number) {
    Slot& slot = slots_[number];
    if (!slot.busy) continue;
    const std::uint64_t outcome = decisions_.choose(Site::disk_crash, 3);
    if (slot.op.kind == DiskOp::Kind::write && outcome == 1) {
      tear(slot.op);
    } else if (slot.op.kind == DiskOp::Kind::write && outcome == 2) {
      perform_write(slot.op);
    } else if (outcome == 2 && slot.op.kind == DiskOp::Kind::remove) {
      perform_remove(slot.op.file);
    }
    slot.op = {};
    slot.busy = false;
    free_slots_.push_back(number);
    --in_flight_;
  }
  for (auto& [id, file] : files_) {
    file.running_sync = 0;
    file.waiting_syncs.clear();
    file.sync_free_at = 0;
    for (const std::uint64_t number : file.dirty) {
      Page* const at = file.pages.find(number);
      if (!at) continue;
      at->in_sync = false;
      if (at->has_middle) {
        // The sync may have reached the medium before the process died.
        if (decisions_.choose(Site::disk_crash, 2) == 0) {
          recycle(std::move(at->base));
          at->base = std::move(at->middle);
        } else {
          recycle(std::move(at->middle));
        }
        at->has_middle = false;
      }
    }
  }
}

void SimDisk::process_died() {
  kill_in_flight();
  inherited_.on_process_died(durability.ledger());
}

void SimDisk::wipe() {
  kill_in_flight();
  durability = {};
  inherited_ = {};
  for (auto& [id, file] : files_) free_file(file);
  for (auto& [id, grave] : graves_) free_file(grave.file);
  files_.clear();
  drives_.clear();
  graves_.clear();
}

void SimDisk::wipe(std::uint8_t disk) {
  durability.disable();
  fail_disk(disk);
  failed_disks_.erase(disk);
  drives_.erase(disk);
}

void SimDisk::power_lost() {
  kill_in_flight();
  durability.power_lost();
  inherited_ = {};
  const std::uint64_t draw = decisions_.choose(Site::disk_crash, 6);
  const unsigned mode = draw < 3 ? lose_all : draw == 3 ? keep_all : keep_some;
  for (auto at = files_.begin(); at != files_.end();) {
    File& file = at->second;
    const bool vanishes =
        !file.entry_durable && (mode == lose_all || (mode == keep_some && decisions_.choose(Site::disk_crash, 2) == 0));
    if (vanishes) {
      free_file(file);
      at = files_.erase(at);
    } else {
      settle(file, mode);
      file.entry_durable = true;
      ++at;
    }
  }
  for (auto& [id, grave] : graves_) {
    const bool back = !files_.contains(id) &&
                      (mode == lose_all || (mode == keep_some && decisions_.choose(Site::disk_crash, 2) == 0));
    if (back)
      files_.emplace(id, std::move(grave.file));
    else
      free_file(grave.file);
  }
  graves_.clear();
}

// Number 0 of no file if there is none.
SimDisk::PageId SimDisk::any_stored_page(FileKind kind, bool any_extent) {
  std::vector<std::pair<FileId, std::uint64_t>> candidates;
  for (const auto& [id, file] : files_) {
    if (id.kind != kind && id.kind != FileKind::extents) continue;
    const auto root = id.kind == FileKind::extents ? stored_geometry(*this, id.disk, file.size) : journal::ExtentRoot{};
    file.pages.each([&](std::uint64_t number, const Page& page) {
      if (!page.current || page.dirty || number * page_size >= file.size) return;
      if (is_spared_log_page(root, number)) return;
      if (any_extent || content_kind(id, page) == kind) candidates.emplace_back(id, number);
    });
  }
  if (candidates.empty()) return {};
  return candidates[decisions_.choose(Site::disk_fault, candidates.size())];
}

bool SimDisk::flip_bit(FileKind kind) {
  const auto [id, number] = any_stored_page(kind);
  if (id == FileId{}) return false;
  if (kind != FileKind::object) durability.disable();
  if (kind != FileKind::object) note_damage(id);
  const std::uint64_t bit = decisions_.choose(Site::disk_fault, page_size * 8);
  unshare(files_[id].pages[number].current);
  (*files_[id].pages[number].current)[bit / 8] ^= std::byte{1} << (bit % 8);
  ++stats_.flipped_bits;
  return true;
}

// Null where there are only zeros.
SimDisk::Bytes* SimDisk::stored_page(FileId id, std::uint64_t offset) {
  if (id.kind != FileKind::object) durability.disable();  // the caller damages it
  ++stats_.aimed_damage;
  if (id.kind != FileKind::extents) note_damage(id);
  const auto file = files_.find(id);
  const Page* page = file == files_.end() ? nullptr : file->second.pages.find(offset / page_size);
  return !page || page->reads_as_zeros() ? nullptr : page->current.get();
}

bool SimDisk::flip_bit_at(FileId id, std::uint64_t offset) {
  Bytes* page = stored_page(id, offset);
  if (!page) return false;
  (*page)[offset % page_size] ^= std::byte{1};
  ++stats_.flipped_bits;
  return true;
}

bool SimDisk::overwrite(FileId id, std::uint64_t offset, std::span<const std::byte> bytes) {
  for (const std::byte byte : bytes) {
    Bytes* page = stored_page(id, offset);
    if (!page) return false;
    (*page)[offset++ % page_size] = byte;
  }
  return true;
}

bool SimDisk::flip_bit_held_by(const SimDisk& other, const std::function<bool(Oid)>& eligible) {
  std::vector<PageId> candidates = twins_in_extents(other);
  for (const auto& [id, file] : files_) {
    const auto theirs = other.files_.find(id);
    if (id.kind != FileKind::object || theirs == other.files_.end() || !eligible(Oid{id.id})) continue;
    const StoredJournal journal(other, id.disk);
    file.pages.each(0, pages_up_to(file.size), [&](std::uint64_t number, const Page& page) {
      const Page* twin = theirs->second.pages.find(number);
      if (!page.current || !twin || !twin->current) return;
      if (*page.current == *twin->current && *page.current != Bytes{} &&
          !journal.replaces({Oid{id.id}, id.strip}, number, crc32c(*page.current)))
        candidates.emplace_back(id, number);
    });
  }
  if (candidates.empty()) return false;
  const auto [id, number] = candidates[decisions_.choose(Site::disk_fault, candidates.size())];
  const std::uint64_t bit = decisions_.choose(Site::disk_fault, page_size * 8);
  (*files_[id].pages[number].current)[bit / 8] ^= std::byte{1} << (bit % 8);
  ++stats_.flipped_bits;
  return true;
}

std::vector<SimDisk::GuestPage> SimDisk::guest_pages() const {
  std::vector<GuestPage> found;
  for (const auto& [id, file] : files_) {
    if (id.kind != FileKind::object && id.kind != FileKind::extents) continue;
    file.pages.each([&](std::uint64_t number, const Page& page) {
      if (page.reads_as_zeros() || page.dirty) return;
      if (const auto at = DeviceModel::payload_sector(*page.current))
        found.push_back({id, number, *at, crc32c(*page.current)});
    });
  }
  return found;
}

void SimDisk::damage(const GuestPage& page, bool unreadable) {
  File& file = files_.at(page.file);
  if (unreadable) {
    file.spoilt = file.pages[page.number].unreadable = true;
  } else {
    (*file.pages[page.number].current)[decisions_.choose(Site::disk_fault, page_size)] ^= std::byte{1};
    ++stats_.flipped_bits;
  }
}

std::shared_ptr<const SimDisk::Image> SimDisk::image() const {
  auto image = std::make_shared<Image>();
  image->drives = drives_;
  for (const auto& [id, file] : files_) {
    Image::Content& content = image->files[id];
    content.size = file.size;
    file.pages.each([&](std::uint64_t number, const Page& page) {
      if (page.current)
        content.pages.emplace_back(number, page.reads_as_zeros() ? &shared_zeros : new Bytes(*page.current));
    });
  }
  return image;
}

void SimDisk::lose_last_frame(FileId id, bool zeros) {
  note_damage(id);
  ++stats_.injected_errors;
  File& file = files_.at(id);
  const std::uint64_t size = (file.size - 1) / page_size * page_size - page_size;
  drop_pages_from(file, size);
  file.size = file.durable_size = zeros ? size + 2 * page_size : size;
}

void SimDisk::restore(const Image& image, bool keep_cluster_log) {
  const auto current = keep_cluster_log ? this->image() : nullptr;
  wipe();
  drives_ = image.drives;
  ++stats_.metadata_damage;
  durability.disable();
  ++stats_.injected_errors;
  for (const auto& [id, content] : image.files)
    if (id.kind != FileKind::raft) add_file(id, content);
  for (const auto& [id, content] : (current ? *current : image).files)
    if (id.kind == FileKind::raft) add_file(id, content);
}

void SimDisk::add_copy(const Image& image, std::uint8_t from, std::uint8_t number) {
  wipe(number);
  if (const auto drive = image.drives.find(from); drive != image.drives.end()) drives_[number] = drive->second;
  for (const auto& [id, content] : image.files)
    if (id.disk == from) add_file({id.kind, id.strip, id.id, number}, content);
}

void SimDisk::add_file(FileId id, const Image::Content& content) {
  File& file = files_[id];
  file.created = ++stamp_;
  file.entry_durable = true;
  file.size = file.durable_size = content.size;
  for (const auto& [number, bytes] : content.pages) file.pages[number].current = copy_page(bytes);
}

bool SimDisk::spoil_page(FileKind kind) {
  const auto [id, number] = any_stored_page(kind, true);
  if (id == FileId{}) return false;
  files_[id].spoilt = files_[id].pages[number].unreadable = true;
  return true;
}

void SimDisk::spoil_page_at(FileId id, std::uint64_t offset) {
  if (stored_page(id, offset)) files_[id].spoilt = files_[id].pages[offset / page_size].unreadable = true;
}

bool SimDisk::readable(FileId id, std::uint64_t offset, std::uint64_t length) const {
  const auto file = files_.find(id);
  if (file == files_.end() || !file->second.spoilt) return true;
  bool all = true;
  file->second.pages.each(offset / page_size, pages_up_to(offset + length),
                          [&](std::uint64_t, const Page& page) { all = all && !page.unreadable; });
  return all;
}

std::uint64_t SimDisk::used(FileKind kind) const {
  std::uint64_t pages = 0;
  for (const auto& [id, file] : files_)
    if (id.kind == kind) file.pages.each([&](std::uint64_t, const Page& page) { pages += page.current ? 1 : 0; });
  return pages * page_size;
}

std::uint64_t SimDisk::heap_bytes() const {
  std::uint64_t pages = spare_.size();
  for (const auto& [id, file] : files_)
    file.pages.each([&](std::uint64_t, const Page& page) {
      for (const Memory* memory : {&page.current, &page.base, &page.middle})
        pages += *memory && memory->get() != &shared_zeros ? 1 : 0;
    });
  return pages * page_size;
}

std::vector<FileId> SimDisk::files() const {
  std::vector<FileId> result;
  for (const auto& [id, file] : files_) result.push_back(id);
  return result;
}

std::vector<std::byte> SimDisk::peek(FileId id, std::uint64_t offset, std::size_t length) const {
  const auto at = files_.find(id);
  if (at == files_.end() || offset >= at->second.size) return {};
  std::vector<std::byte> out(std::min<std::uint64_t>(length, at->second.size - offset));
  read_into(at->second, offset, out.data(), out.size());
  return out;
}

}  // namespace sd::sim
